"""The etcd client that all programs share: connections to the members, and the layout of the counter's etcd keys.

Code that only one program needs belongs in that program.
"""

"""The status of the whole system as one replica sees it, for `/status` and the live page.

Counting must not depend on anything here, nor wait for it.
"""

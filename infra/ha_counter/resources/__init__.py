"""The resources that the program declares. Each part of the system has its own module.

The parts share `pods`, `spread`, `workloads` and `shared`.
"""

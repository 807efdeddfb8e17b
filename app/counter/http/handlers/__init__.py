"""The Falcon resources of the HTTP interface, one module for each path: who may use it, and how it answers."""

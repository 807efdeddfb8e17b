"""The Falcon resources, one module per route. Those of the client port check the client's permissions."""

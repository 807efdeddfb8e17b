"""The Falcon resources, one module per route. Each checks the client's permissions and builds the response."""

"""The HTTP server and the Falcon app, which read requests, start the work for them, and send the responses.

Code that counts belongs in `counter.protocol`.
"""

"""The HTTP server and the Falcon app, which read requests, start the work for them, and send the responses.

`two_step_app.py` shows the path of a request. Code that counts belongs in `counter.protocol`.
"""

"""A node's HTTPS server: daphne, embedded in the process's own event loop.

`site.py` starts `server.py` with the Django application. A connection passes `tls_or_redirect.py` and `tls.py`, then
`channel.py` (HTTP) or `websocket.py`, and reaches the application through `serving.py` and `compression.py`.
"""

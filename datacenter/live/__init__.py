"""Live updates: the daemon's changes are pushed to open pages as HTML fragments, over one WebSocket for each page.

`feed.py` receives a change, applies it to its `snapshot.py`, and adds it to a batch (`batching.py`). `render.py`
renders the batch once for all pages, and `consumers.py` sends it from each page's `send_queue.py`. Fragments that
depend on the user come from `topics.py`.
"""

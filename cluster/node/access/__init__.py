"""Authentication and authorization on a node. Start at `directory.py`, `sign_in.py` and `rights.py`."""

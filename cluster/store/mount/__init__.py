"""The store as a FUSE file system at /etc/pve. It reaches the store only through `backend.py`.

`session.py` mounts it. A request passes from `server.py` through `calls.py`, which decodes it, to `operations.py`,
`file_operations.py` or `read_operations.py`.
"""

from cluster.store.mount.session import Mount

__all__ = ["Mount"]

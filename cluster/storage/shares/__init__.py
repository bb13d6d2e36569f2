"""NFS, CIFS and CephFS shares that the node mounts."""

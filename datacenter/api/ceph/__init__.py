"""/nodes/{node}/ceph and /cluster/ceph."""

"""A client of an existing Ceph cluster: the connection, its reports, and the kernel's RBD devices."""

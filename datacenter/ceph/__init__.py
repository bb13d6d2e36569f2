"""The Ceph section: the deployment wizard, the state of the cluster, and its routine operations."""

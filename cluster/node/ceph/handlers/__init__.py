"""The handlers behind Proxmox VE's Ceph API. Each checks a change before it starts the task."""

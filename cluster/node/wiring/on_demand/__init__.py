"""The handlers that are imported for their first request. Their constructors must not subscribe to anything."""

# The `cluster/control/*_requests.py` that each module serves. Any other request loads them in turn.
SUBSYSTEMS = {
    "guests": ("guest", "container", "migration", "device", "agent", "hibernation", "snapshot", "bulk", "capability"),
    "storage": ("storage", "scan", "disk", "backup", "job", "replication", "availability"),
    "network": ("network", "network_test", "rollout", "sdn", "vnet", "firewall"),
    "peer_lines": (),
    "guest_dialogs": ("preview", "deployment", "ssh_key"),
    "administration": ("host", "apt", "update", "acme", "what_if", "notification"),
    "accounts": ("access", "realm", "session"),
    "ceph": ("ceph", "ceph_operation"),
    "acceptance": ("acceptance",),
    "metric_servers": ("metrics",),
}
WITH_CEPH = ("administration", "ceph")  # their handlers receive Ceph's services

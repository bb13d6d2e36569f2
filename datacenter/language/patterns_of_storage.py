"""Why a node does not have a storage or runs no machines, as patterns like those of `patterns.py`."""

from django.utils.translation import gettext_noop as _

# fmt: off
# --- `cluster/storage/measuring.py`, `cluster/node/storage/listing.py`
OF_STORAGE = (
    _("Nothing is mounted at {path}."),
    _("A different share is mounted at {path}: {text}."),
    _("The storage is not responding."),
    _("{path}: No such file or directory."),
    _("{path}: Not a directory."),
    _("{path}: Permission denied."),
    _("{path}: Stale file handle."),
    _("{path}: Input/output error."),
    _("The storage is not enabled on this node."),
    _("The storage is disabled."),
    _("Storage type {name} is not supported."),
    _("The node is offline."),
    _("The status is not available yet."),
    # --- `cluster/hypervisor/`
    _("libvirt is not running on this node: install libvirt-daemon-system and qemu-system-x86."),
    _("libvirt is not responding on this node: {text}"),
    _("This node shares its host with other nodes and cannot run guests."),
)
# fmt: on

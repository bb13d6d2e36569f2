"""What Proxmox VE's API has and this one has not, with the reason: such a path answers 501, a path nobody has 404.

A beginning stands for all below it, `*` for any one step. An entry may name a method alone of a path that is answered
otherwise. The first that fits is the reason given.
"""

from __future__ import annotations

GUESTS = "Quire does not support this guest operation yet"
STORAGE = "Quire does not support this storage operation yet"
DISKS = "Quire does not support this disk operation"
PACKAGES = "Quire does not change repositories or show changelogs: use the host's package manager"
HOST = "Quire does not manage this host setting: change it directly on the host"
CONSOLE = "Quire provides the node shell only through termproxy"
SDN = "Quire supports simple, VLAN and VXLAN zones, but no controllers, fabrics, VNet firewalls, external IPAM or DNS"
SUBSCRIPTION = "Quire does not require a subscription"

# "METHOD /path" or "/path" for all methods.
REASONS: dict[str, str] = {
    "/nodes/*/qemu": GUESTS,
    "/nodes/*/lxc": GUESTS,
    "/nodes/*/query-oci-repo-tags": STORAGE,
    "/nodes/*/storage": STORAGE,
    "/nodes/*/scan": STORAGE,
    "/nodes/*/disks": DISKS,
    "/nodes/*/apt": PACKAGES,
    "/nodes/*/sdn": SDN,
    "/nodes/*/hosts": HOST,
    "/nodes/*/services": HOST,
    "/nodes/*/subscription": SUBSCRIPTION,
    "/nodes/*/execute": CONSOLE,
    "/nodes/*/vncshell": CONSOLE,
    "/nodes/*/spiceshell": CONSOLE,
    "/nodes/*/rrd": "Quire does not render graph images: use rrddata to read the metrics",
    "/cluster/qemu": GUESTS,
    "/cluster/sdn": SDN,
    "/access/vncticket": CONSOLE,
}
_PATTERNS = [(*key.rpartition(" ")[::2], reason) for key, reason in REASONS.items()]


def reason(method: str, segments: list[str]) -> str | None:
    """Why this is not here, when it is known elsewhere."""
    for wanted, path, why in _PATTERNS:
        steps = path.split("/")[1:]
        same = all(step in ("*", segment) for step, segment in zip(steps, segments, strict=False))
        if same and wanted in ("", method) and len(steps) <= len(segments):
            return why
    return None

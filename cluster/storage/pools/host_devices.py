"""The block devices on which a pool of the host may be. Blocking."""

from __future__ import annotations

from pathlib import Path

from cluster.formats.lvm_filter import GUEST_LINKS


def stable_names(root: Path = Path("/")) -> list[str]:
    """The names that survive a reboot, preferred ones first. A guest's disk may hold a pool of the same name."""
    of_guests = {each.name for each in root.glob(f"{GUEST_LINKS[1:]}/*")}
    links = (each for kind in ("by-id", "by-path") for each in sorted(root.glob(f"dev/disk/{kind}/*")))
    return [str(each) for each in links if each.is_symlink() and each.resolve().name not in of_guests]

"""The UUID by which an answer file names the installation that it may erase. Pure.

It is that of the physical volume or array. Neither can change while the system runs, so a tag of the volume group
takes precedence.
"""

from __future__ import annotations

GROUP, ROOT_DEVICE = "pve", "pve-root"
TAG_PREFIX = "quire-uuid="


def released_path(node: str) -> str:
    """The store file with the UUID that the node's latest Reinstall file names."""
    return f"nodes/{node}/reinstall-uuid"


def from_tags(tags: str) -> str:
    """`tags` is LVM's report field vg_tags."""
    return next((each.removeprefix(TAG_PREFIX) for each in tags.strip().split(",") if each.startswith(TAG_PREFIX)), "")

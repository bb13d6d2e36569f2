"""Looks up the name of the guest that a task or an event is about."""

from __future__ import annotations

import re

from cluster.replica.tree import Tree

NAME_CHARACTERS_MAX = 128
_NAME = re.compile(rb"^(?:host)?name:[ \t]*(\S+)", re.MULTILINE)


def guest_name(tree: Tree, vmid: int) -> str:
    """Empty if the guest has no name or does not exist. The config is not parsed, so that a broken one has a name."""
    guest = tree.guests.get(vmid)
    main_section = (tree.entries[guest.inode].data or b"").partition(b"\n[")[0] if guest else b""
    found = _NAME.search(main_section)
    return found[1].decode(errors="replace")[:NAME_CHARACTERS_MAX] if found else ""

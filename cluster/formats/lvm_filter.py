"""LVM's device filters, as far as they concern guest disks. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence

# udev's links to guest volumes, their replicas and their partitions. Other zvols and RBD images may be the host's own.
GUEST_LINKS = "^/dev/(zvol|rbd)/.*(/|_)(vm|base)-[0-9]+-"
REJECT_GUESTS = f'"r%{GUEST_LINKS}%"'


def hides(settings: str, names: Sequence[str]) -> bool:
    """Whether LVM ignores the device that has these names. `settings` is the output of `lvmconfig devices`."""
    filters = re.findall(r"(?m)^\s*(?:global_)?filter=(.*)", settings)
    for rules in (re.findall(r'"([ar]).(.*?)."(?=,|\]?$)', each) for each in filters):
        verdicts = {next((action for action, pattern in rules if _matches(pattern, name)), "") for name in names}
        if "r" in verdicts and "a" not in verdicts:
            return True
    return False


def _matches(pattern: str, name: str) -> bool:
    try:
        return bool(re.search(pattern.replace("\\\\", "\\"), name))
    except re.error:
        return False

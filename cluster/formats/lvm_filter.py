"""LVM's device filters, as far as they concern guest disks. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence

GUEST_LINKS = "/dev/disk/quire-guest"  # has a link to each guest disk; see `cluster/host_disks/isolation/`
REJECT_GUESTS = f'"r|^{GUEST_LINKS}/|"'
_MARK = "# Quire maintains this line, which hides guest disks."  # the package's postrm deletes it


def with_own_filter(local: str, main: str) -> str:
    """The new text of lvmlocal.conf. `main` is that of lvm.conf. No filter of the administrator is overridden.

    LVM joins the `filter` of both files, but a pattern there that accepts all devices would win. It does not join
    `global_filter`."""
    local = without_own_filter(local)
    both = f"{main}\n{local}"
    key = "global_filter" if _sets(both, "filter") and not _sets(both, "global_filter") else "filter"
    if _sets(local, key):
        return local
    separator = "\n" if local and not local.endswith("\n") else ""
    return f"{local}{separator}devices {{ {key} = [ {REJECT_GUESTS} ] }} {_MARK}\n"


def without_own_filter(local: str) -> str:
    return "".join(line for line in local.splitlines(keepends=True) if _MARK not in line)


def _sets(text: str, key: str) -> bool:
    bare = re.sub(r'"(?:[^"\\]|\\.)*"|#.*', "", text)  # without strings and comments
    return bool(re.search(rf"\b{key}\s*=", bare))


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

"""Checks by its version whether the installed corosync has the fixes for known security advisories. Pure.

Distributions backport fixes, so only Debian 12's revisions are known. Other old versions are reported as uncertain."""

from __future__ import annotations

import re
from collections.abc import Sequence

from cluster.health.findings import Finding, finding
from cluster.health.survey import NodeFacts
from cluster.message import Message, listed

CODE = "engine-fixes"
# Advisories, and the revision of Debian 12's 3.1.7-1 that is the first without each.
FIXED_IN = {"CVE-2025-30472": 1, "CVE-2026-35091": 2, "CVE-2026-35092": 2}
OLDEST, OLDEST_DEBIAN = (3, 1, 7), "3.1.7-1+deb12u2"
LAST_UNFIXED = (3, 1, 10)  # the newest release that is older than the last of the three advisories
NAMED_MAX = 4
DEBIAN_12 = re.compile(r"3\.1\.7-1(?:\+deb12u(\d+))?")


def about_engine_fixes(nodes: Sequence[NodeFacts]) -> list[Finding]:
    """One finding for each affected or uncertain version, or one for all nodes if there is none."""
    running: dict[tuple[str, str], list[str]] = {}
    for node in nodes:
        if node.corosync:
            running.setdefault((node.corosync, node.corosync_package), []).append(node.name)
    found = [each for versions, names in sorted(running.items()) for each in _about(*versions, names)]
    if not running or found:
        return found
    if len(nodes) > 1:
        return [finding(CODE, "ok", Message("corosync has the required security fixes on all nodes."))]
    return [finding(CODE, "ok", Message("corosync has the required security fixes on this node."))]


def _about(version: str, package: str, names: Sequence[str]) -> list[Finding]:
    upstream = tuple(int(part) for part in re.findall(r"\d+", version)[:3])
    installed, debian = package or version, DEBIAN_12.fullmatch(package)
    who = listed(names, NAMED_MAX) if len(names) > NAMED_MAX else ", ".join(names)
    own_revision = int(debian[1] or 0) if debian else 0
    lacking = [each for each, revision in FIXED_IN.items() if own_revision < revision]
    if upstream < OLDEST or (debian and lacking):
        sentence = Message(
            "corosync {installed} on {who} lacks security fixes ({names}).",
            installed=installed,
            who=who,
            names=", ".join(lacking),
        )
        advice = Message(
            "Upgrade corosync, one node at a time; Debian 12 has the fixes since {oldest_debian}.",
            oldest_debian=OLDEST_DEBIAN,
        )
        return [finding(CODE, "warning", sentence, names[0], advice)]
    if debian or upstream > LAST_UNFIXED:
        return []
    sentence = Message("corosync {installed} on {who} may lack security fixes.", installed=installed, who=who)
    advice = Message("Check that the package changelog lists {names}.", names=", ".join(FIXED_IN))
    return [finding(CODE, "info", sentence, names[0], advice)]

"""The report as plain text, for a bug tracker."""

from __future__ import annotations

import ipaddress
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime

from cluster.control.acceptance_requests import CHECK_TITLES, AcceptanceResult, AcceptanceRun, CheckStatus
from cluster.storage.definition import Storage

HIDDEN = "[hidden]"
LABELS: dict[CheckStatus, str] = {"ok": "OK", "skipped": "SKIPPED", "warning": "WARNING", "error": "FAILED"}
_PRIVATE_SETTINGS = (
    "server",
    "portal",
    "target",
    "monhost",
    "export",
    "share",
    "username",
    "domain",
    "fsid",
    "restic-repository",
)
_FILE_ENDINGS = "cfg|conf|disks|json|log|partial|py|qcow2|raw|service|so|sock|socket|vmdk"
_PRIVATE = re.compile(
    "|".join(
        (
            r"[a-z][a-z0-9+]*://[^\s'\"]+",
            r"(?:password|passwd|secret|token|key)=[^\s,'\"]+",
            r"[\w.+-]+@[\w.-]*\w",  # users and email addresses
            r"(?:[0-9a-f]{2}:){5,}[0-9a-f]{2}",  # MAC addresses and fingerprints
            r"(?:enx|wlx)[0-9a-f]{12}",  # NICs that are named after their MAC addresses
            r"(?<![0-9])(?:[0-9]{1,3}\.){3}[0-9]{1,3}",
            rf"(?<![\w.-])(?:[\w-]+\.)+(?!(?:{_FILE_ENDINGS})\b)[a-z]{{2,}}[0-9]*(?![\w-]|\.\w)",  # host names
        )
    ),
    re.IGNORECASE,
)
_MAYBE_IPV6 = re.compile(r"[0-9a-f]*:[0-9a-f]*:[0-9a-f:]*", re.IGNORECASE)


def title(result: AcceptanceResult) -> str:
    check = " ".join(filter(None, [CHECK_TITLES[result["check"]], result["subject"]]))
    return f"{result['node']}: {check}" if result["node"] else check


def line(result: AcceptanceResult) -> str:
    duration = f" ({result['seconds']:g} s)" if result["seconds"] else ""
    details = " ".join(f"{result['message']} {result['advice']}".split())
    return f"{LABELS[result['status']]:8}{title(result)}{duration}{details and '. '}{details}"


def render(run: AcceptanceRun, leftovers: Sequence[int], storages: Iterable[Storage]) -> str:
    settings = (each.properties.get(key, "") for each in storages for key in _PRIVATE_SETTINGS)
    private = {word for value in settings for word in re.split(r"[\s,;]+", value) if len(word) > 1}
    names = {word for each in run["results"] for word in (each["node"], *each["subject"].split())}
    return "".join(f"{each}\n" for each in _lines(run, leftovers, private - names, names))


def redacted(text: str, private: Iterable[str] = (), names: Iterable[str] = ()) -> str:
    """Hides addresses and the `private` words. The `names` of tested objects stay, even if they contain a dot."""
    kept = set(names)
    text = _PRIVATE.sub(lambda found: found[0] if found[0] in kept else HIDDEN, text)
    for word in sorted(private, key=len, reverse=True):
        text = re.sub(rf"(?<![\w-]){re.escape(word)}(?![\w-])", HIDDEN, text)
    return _MAYBE_IPV6.sub(lambda found: HIDDEN if _has_ipv6(found[0]) else found[0], text)


def _has_ipv6(text: str) -> bool:
    """It may be followed by a port, and have a colon on either side."""
    for candidate in (text, text.strip(":"), text.strip(":").rpartition(":")[0], text.partition(":")[2]):
        try:
            ipaddress.IPv6Address(candidate)
        except ValueError:
            continue
        return True
    return False


def _lines(run: AcceptanceRun, leftovers: Sequence[int], private: set[str], names: set[str]) -> Iterator[str]:
    counts = Counter(each["status"] for each in run["results"])
    started = datetime.fromtimestamp(run["starttime"], UTC).strftime("%Y-%m-%d %H:%M UTC")
    yield f"Quire acceptance test: {run['status']}"
    yield f"Started {started} on {run['node']}, and ran for {run['seconds']} s."
    yield ", ".join(f"{label}: {counts[status]}" for status, label in LABELS.items())
    if run["status"] in ("stopped", "interrupted"):
        yield f"Last step: {run['step']}"
    if leftovers:
        yield f"Temporary VMs that are not deleted yet: {', '.join(map(str, leftovers))}"
    yield ""
    yield from (f"{node}: {description}" for node, description in run["hosts"].items())
    yield ""
    for each in sorted(run["results"], key=lambda each: each["status"] != "error"):
        message, advice = (redacted(text, private, names) for text in (each["message"], each["advice"]))
        yield line({**each, "message": message, "advice": advice})

"""What the dialogs of jobs and of guests' backups have in common: storages, modes and retention."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster import codec
from cluster.errors import InvalidInput
from datacenter.api import internal_call
from datacenter.sheets.fields import ADVANCED, INLINE, Choices, Field, Layout, Values

GIB = 1 << 30
KEEP = {
    "keep-last": _("Keep last"),
    "keep-hourly": _("Keep hourly"),
    "keep-daily": _("Keep daily"),
    "keep-weekly": _("Keep weekly"),
    "keep-monthly": _("Keep monthly"),
    "keep-yearly": _("Keep yearly"),
}
KEEP_FIELDS = tuple(
    Field(name, label, "number", layout=INLINE, parameter=f"prune-backups.{name}") for name, label in KEEP.items()
)
AS_THE_NODE = ("", _("Node default"))
MODE = Field(
    "mode", _("Mode"), "choice", optional=True, layout=ADVANCED, value="snapshot",
    choices=(
        ("snapshot", _("Snapshot (no downtime)")), ("suspend", _("Suspend")), ("stop", _("Stop and restart")),
        AS_THE_NODE,
    ),
)  # fmt: skip
COMPRESS = Field(
    "compress", _("Compression"), "choice", optional=True, layout=ADVANCED, value="zstd",
    choices=(("zstd", "zstd"), ("gzip", "gzip"), ("lzo", "lzo"), ("0", _("None")), AS_THE_NODE),
)  # fmt: skip


def retention_fields(*, advanced: bool = False) -> tuple[Field, ...]:
    """The counts, and the checkbox that overrides them."""
    layout = Layout(advanced=advanced, group=_("Backup retention"))
    counts = (replace(field, layout=replace(layout, inline=True)) for field in KEEP_FIELDS)
    return (*counts, Field("keep-all", _("Keep all backups"), "check", layout=layout))


def retention_values(setting: str) -> dict[str, str]:
    """`prune-backups` as values of the retention fields."""
    pairs = (each.strip().partition("=") for each in setting.split(","))
    return {name: count for name, _sign, count in pairs if name in (*KEEP, "keep-all") and count != "0"}


def retention_of(typed: Values) -> str:
    """`prune-backups` as the fields stand; empty where they say nothing."""
    if typed.get("keep-all") == "1":
        return "keep-all=1"
    return ",".join(f"{name}={count}" for name in KEEP if (count := typed.get(name, "").strip()))


def with_retention(typed: dict[str, Any]) -> dict[str, Any]:
    """Raises InvalidInput for a count that is not a whole number."""
    if invalid := [name for name in KEEP if not re.fullmatch(r"[0-9]{0,9}", typed.get(name, "").strip())]:
        raise InvalidInput("invalid retention", fields=dict.fromkeys(invalid, gettext("Enter a whole number.")))
    others = {name: value for name, value in typed.items() if name not in (*KEEP, "keep-all")}
    return others | ({"prune-backups": keep} if (keep := retention_of(typed)) else {})


async def storages(request: Any, content: str) -> list[dict[str, Any]]:
    """A row for each node that has one for this content."""
    rows = codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources", {"type": "storage"}))
    return [each for each in rows if content in each.get("content", "").split(",")]


async def storage_choices(request: Any, content: str, node: str = "") -> Choices:
    """Those that outlive a node first, then by their room."""
    found: dict[str, tuple[int, int]] = {}
    for each in await storages(request, content):
        if each["status"] == "available" and node in ("", each["node"]):
            told = (each.get("shared", 0), each["avail"])
            found[each["storage"]] = min(found.get(each["storage"], told), told)
    return tuple(
        (name, gettext("%(storage)s, %(free)s GiB free") % {"storage": name, "free": left // GIB})
        for name, (_shared, left) in sorted(found.items(), key=lambda one: one[1], reverse=True)
    )

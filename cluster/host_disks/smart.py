"""Reads the output of `smartctl -H -A -f brief -l ssd`. Pure."""

from __future__ import annotations

import re

from cluster.control.disk_requests import Smart, SmartAttribute

_HEALTH = re.compile(r"(?m)^SMART (?:overall-health self-assessment test result|Health Status): *(.+?)\s*$")
_ATTRIBUTE = re.compile(r"(?m)^([ \d]{2}\d) (\S+) +(\S{6}\+?) +(\d+) +(\d+|---) +(\d+|---) +(\S+) +(.*)$")
_USED = re.compile(r"(?im)^Percentage used(?: endurance indicator)?: *(\d+)%")
# From ATA's device statistics. Some drives that do not count their wear report 255.
_ATA_USED = re.compile(r"(?m) (?!255 )(\d+) +\S+ +Percentage Used Endurance Indicator")
# For drives without it: the ATA attributes whose normalized value is the remaining life in percent.
# Vendors disagree on the IDs, and some keep the value at 100.
_LIFE = (
    "Media_Wearout_Indicator", "Wear_Leveling_Count", "SSD_Life_Left", "SSD_Life_Left_Perc", "Percent_Lifetime_Remain",
    "Percent_Life_Remaining", "Remaining_Lifetime_Perc",
)  # fmt: skip


def read(output: str) -> Smart:
    health = _HEALTH.search(output)
    smart: Smart = {"health": health[1] if health else "UNKNOWN"}
    used = None
    if attributes := [_attribute(*each) for each in _ATTRIBUTE.findall(output)]:
        smart["type"], smart["attributes"], used = "ata", attributes, _ATA_USED.search(output)
    elif health and (text := output[health.end(1) :].partition("\n")[2]).strip():
        smart["type"], smart["text"], used = "text", text, _USED.search(text)
    if used:
        smart["wearout"] = max(100 - int(used[1]), 0)
    return smart


def remaining_life(smart: Smart) -> int | None:
    """Of an SSD, in percent."""
    values = {each["name"]: each["value"] for each in smart.get("attributes", ())}
    return smart.get("wearout", next((min(values[name], 100) for name in _LIFE if name in values), None))


def _attribute(
    id_: str, name: str, flags: str, value: str, worst: str, threshold: str, fail: str, raw: str
) -> SmartAttribute:
    return {
        "id": id_,
        "name": name,
        "flags": flags,
        "value": int(value),
        "normalized": int(value),
        "worst": int(worst.strip("-") or 0),
        "threshold": int(threshold.strip("-") or 0),
        "fail": fail,
        "raw": raw,
    }

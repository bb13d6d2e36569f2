"""The options of the cluster's, a node's and a guest's firewall: what each may be, and is where nothing is said."""

from __future__ import annotations

import re
from typing import Literal

from cluster.firewall.file import FirewallFile, Row
from cluster.message import Message

Level = Literal["cluster", "node", "guest"]
LOG_LEVELS = ("emerg", "alert", "crit", "err", "warning", "notice", "info", "debug", "nolog")
ACTIONS = ("ACCEPT", "DROP", "REJECT")

_ON, _OFF, _LOG = ("0|1", "1"), ("0|1", "0"), ("|".join(LOG_LEVELS), "nolog")
_POLICIES = {"policy_in": ("|".join(ACTIONS), "DROP"), "policy_out": ("|".join(ACTIONS), "ACCEPT")}
_RATE = r"(((enable=)?[01]|burst=[0-9]{1,6}|rate=[1-9][0-9]{0,5}/(second|minute|hour|day))(,|$))+"
USED: dict[Level, dict[str, tuple[str, str]]] = {
    "cluster": {
        "enable": ("[0-9]{1,12}", "0"), **_POLICIES, "policy_forward": ("ACCEPT|DROP", "ACCEPT"),
        "log_ratelimit": (_RATE, "1"),
    },
    "node": {
        "enable": _ON, "ndp": _ON, "nosmurfs": _ON, "nf_conntrack_allow_invalid": _OFF, "log_level_in": _LOG,
        "log_level_out": _LOG, "log_level_forward": _LOG,
    },
    "guest": {
        "enable": _OFF, **_POLICIES, "dhcp": _ON, "ndp": _ON, "radv": _OFF, "macfilter": _ON, "ipfilter": _OFF,
        "log_level_in": _LOG, "log_level_out": _LOG,
    },
}  # fmt: skip
_TRUTHS = {"yes": "1", "on": "1", "true": "1", "no": "0", "off": "0", "false": "0"}


def options_of(file: FirewallFile, level: Level) -> Row:
    return {key: normal(level, key, file.options.get(key, "")) or usual for key, (_, usual) in USED[level].items()}


def normal(level: Level, key: str, text: str) -> str:
    """Empty for what it cannot be."""
    text = text.upper() if key.startswith("policy") else _TRUTHS.get(text.lower(), text.lower())
    return text if re.fullmatch(USED[level][key][0] if key in USED[level] else r"[\w,:=/ -]+", text, re.ASCII) else ""


def unused(file: FirewallFile, level: Level) -> list[str]:
    """A sentence for each that does nothing."""
    return [
        Message("Option {key} is not supported and is ignored.", key=key)
        for key, text in file.options.items()
        if (key not in USED[level] and text not in ("0", "nolog") and key not in ("nftables", "ebtables"))
        or not normal(level, key, text)
    ]

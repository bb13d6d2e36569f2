"""What the calls of a firewall take, beside the node and the guest in their paths."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta

from datacenter.api.parameter_tables import Fields
from datacenter.api.types import Count, Digest, Filter, Text, WordList

Seconds = Annotated[int, Meta(ge=5, le=3600, description="a number of seconds from 5 to 3600")]
Direction = Literal["in", "out", "forward", "group"]

# `trial` and `anyway` are Quire's own.
CHANGE: Fields = {"digest": Digest, "trial": Seconds, "anyway": bool}
DELETE: Fields = {"delete": WordList}
RULE: Fields = {
    "enable": Count,
    **dict.fromkeys(
        ("macro", "iface", "source", "dest", "proto", "sport", "dport", "icmp-type", "log", "comment"), Text
    ),
}
NEW_RULE: Fields = RULE | {"type*": Direction, "action*": Filter, "pos": Count}
CHANGED_RULE: Fields = RULE | DELETE | {"type": Direction, "action": Filter, "moveto": Count}
ALIAS: Fields = {"name*": Filter, "cidr*": Text, "comment": Text}
ENTRY: Fields = {"cidr*": Text, "nomatch": bool, "comment": Text}
SECTION: Fields = {"comment": Text, "rename": Filter}


def _options(truths: str, numbers: str, texts: str) -> Fields:
    return {name: type_ for type_, names in ((bool, truths), (Count, numbers), (Text, texts)) for name in names.split()}


CLUSTER_OPTIONS = _options("ebtables", "enable", "policy_in policy_out policy_forward log_ratelimit")
NODE_OPTIONS = _options(
    "enable ndp nosmurfs tcpflags nftables nf_conntrack_allow_invalid protection_synflood log_nf_conntrack",
    "nf_conntrack_max nf_conntrack_tcp_timeout_established nf_conntrack_tcp_timeout_syn_recv protection_synflood_rate"
    " protection_synflood_burst",
    "nf_conntrack_helpers log_level_in log_level_out log_level_forward tcp_flags_log_level smurf_log_level",
)
GUEST_OPTIONS = _options(
    "enable dhcp ndp radv macfilter ipfilter", "", "policy_in policy_out log_level_in log_level_out"
)

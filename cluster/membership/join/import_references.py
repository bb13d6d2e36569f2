"""Rewrites an imported guest's references to storages, mappings and networks. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping

from cluster.firewall import file as firewall
from cluster.formats.text import read_text
from cluster.guests.host_resources import host_resources
from cluster.guests.properties import parse_properties, split_option

_SETTING = re.compile(r"(?m)^([ \t]*([A-Za-z][\w-]*)[ \t]*:[ \t]*)(.*)$")
_STORAGE = re.compile(r"(?<![^=,\s])[A-Za-z][\w.-]*(?=:\S)")
_NIC = re.compile(r"net[0-9]+")
_NO_VOLUMES = re.compile(r"ipconfig[0-9]+|nameserver|args|description|cipassword|entrypoint|env")


def rewritten(
    data: bytes, storages: Mapping[str, str], mappings: Mapping[str, str], disconnected: Collection[str]
) -> bytes:
    """A guest config with the new names, and with its NICs on the `disconnected` bridges down, in all sections."""

    def value_of(key: str, value: str) -> str:
        if _NIC.fullmatch(key):
            if parse_properties(value).get("bridge") not in disconnected:
                return value
            return ",".join(
                [*(each for each in value.split(",") if split_option(each)[0] != "link_down"), "link_down=1"]
            )
        if used := host_resources({key: value}):
            name = mappings.get(used[0].mapping_path)
            former = rf"(^|,\s*|(?i:mapping|dirid)\s*=\s*){re.escape(used[0].mapping)}(?=\s*(?:,|#|$))"
            return re.sub(former, lambda found: f"{found[1]}{name}", value) if name else value
        if key == "vmstatestorage":
            return storages.get(value.strip(), value)
        return value if _NO_VOLUMES.fullmatch(key) else _STORAGE.sub(lambda one: storages.get(one[0], one[0]), value)

    before = read_text(data, "cp1252").text
    after = _SETTING.sub(lambda found: found[1] + value_of(found[2].lower(), found[3]), before)
    return data if after == before else after.encode()


def rewritten_record(data: bytes, storages: Mapping[str, str]) -> bytes:
    """A JSON record with the new storage names in its volume IDs."""
    names = {former.encode(): name.encode() for former, name in storages.items()}
    return re.sub(rb'("volid":\s*")([\w.-]+)(?=:)', lambda found: found[1] + names.get(found[2], found[2]), data)


def bridges(data: bytes) -> list[tuple[str, str]]:
    """Each NIC of a guest config with its bridge, in all sections."""
    settings = ((key.lower(), value) for _, key, value in _SETTING.findall(read_text(data, "cp1252").text))
    return sorted({(key, parse_properties(value).get("bridge", "")) for key, value in settings if _NIC.fullmatch(key)})


def datacenter_names(guest_rules: bytes, cluster_rules: bytes) -> list[str]:
    """The security groups, IP sets and aliases of `cluster.fw` that a guest's firewall file names."""
    cluster = firewall.parse(cluster_rules)
    defined = {*cluster.groups, *cluster.sets, *(str(each["name"]).lower() for each in cluster.aliases)}
    return sorted(defined & set(re.findall(r"[\w-]+", re.sub("#.*", "", read_text(guest_rules).text.lower()))))

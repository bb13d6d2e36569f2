"""The instance ID of Quire up to 0.4.0, which its VMs keep. Pure.

These documents are only hashed. Any change to them makes cloud-init set those VMs up again.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any

from cluster.guests import ssh_keys
from cluster.guests.cloud_init import NEWER_HASH, mac_of, options, words
from cluster.guests.keys import series_name, series_of
from cluster.guests.properties import is_true


def instance_id(values: Mapping[str, str], guest_id: int, snippets: Mapping[str, str]) -> str:
    user = snippets.get("user") or "#cloud-config\n" + _yaml(_user(values, guest_id))
    network = snippets.get("network") or _yaml(_network(values))
    return hashlib.sha1((user + network).encode(), usedforsecurity=False).hexdigest()


def _yaml(document: Mapping[str, Any]) -> str:
    import yaml  # many nodes never need it

    return str(yaml.safe_dump(document, sort_keys=False, allow_unicode=True, width=1000))


def _user(values: Mapping[str, str], guest_id: int) -> dict[str, Any]:
    host, _, domain = values.get("name", f"VM{guest_id}").partition(".")
    domain = domain or next(iter(words(values.get("searchdomain", ""))), "")
    data: dict[str, Any] = {"hostname": host, "manage_etc_hosts": True}
    if domain:
        data["fqdn"] = f"{host}.{domain}"
    if user := values.get("ciuser"):
        data["user"] = user
        if user == "root":
            data["disable_root"] = False
    if NEWER_HASH.fullmatch(password := values.get("cipassword", "")):
        data["user"] = ({"name": user} if user else {}) | {"hashed_passwd": password, "lock_passwd": False}
    elif password:
        data["password"] = password
    if keys := ssh_keys.keys_of(values.get("sshkeys", "")):
        data["ssh_authorized_keys"] = keys
    upgrade = is_true(values.get("ciupgrade"), True)
    return data | {"chpasswd": {"expire": False}, "users": ["default"], "package_upgrade": upgrade}


def _network(values: Mapping[str, str]) -> dict[str, Any]:
    numbers = sorted(series[1] for key in values if (series := series_of(key)) and series[0] == "net")
    has_config = any(series_name(key) == "ipconfig" for key in values)
    entries: list[dict[str, Any]] = []
    for number in numbers:
        config = values.get(f"ipconfig{number}", "" if has_config or number != numbers[0] else "ip=dhcp")
        if config and (mac := mac_of(values[f"net{number}"])):
            subnets = _subnets(options(f"ipconfig{number}", config))
            entries.append({"type": "physical", "name": f"eth{number}", "mac_address": mac, "subnets": subnets})
    servers, domains = words(values.get("nameserver", "")), words(values.get("searchdomain", ""))
    if servers or domains:
        entries.append({"type": "nameserver", "address": servers, "search": domains})
    return {"version": 1, "config": entries}


def _subnets(given: Mapping[str, str]) -> list[dict[str, str]]:
    found = []
    for address, gateway, static, automatic in (
        ("ip", "gw", "static", {"dhcp": "dhcp4"}),
        ("ip6", "gw6", "static6", {"dhcp": "dhcp6", "auto": "ipv6_slaac"}),
    ):
        if (text := given.get(address, "")) in automatic:
            found.append({"type": automatic[text]})
        elif text:
            found.append({"type": static, "address": text} | ({"gateway": given[gateway]} if gateway in given else {}))
    return found

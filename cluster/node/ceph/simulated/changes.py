"""The commands that change the simulated cluster. Each takes the state and Ceph's arguments."""

from __future__ import annotations

import base64
import errno
import os
import struct
from collections.abc import Callable
from functools import partial

from cluster.node.ceph.client import CephRefusal
from cluster.node.ceph.simulated.state import Row, State
from cluster.storage.ceph.crushtool import MAPPINGS

_POOL_OPTIONS = ("pg_num_min", "target_size_bytes", "target_size_ratio")


def new_key(state: State, entity: str, caps: list[str]) -> list[Row]:
    key = base64.b64encode(struct.pack("<HIIH", 1, 0, 0, 16) + os.urandom(16)).decode()
    entry = state.keys.setdefault(entity, {"entity": entity, "key": key})
    entry["caps"] = dict(zip(caps[::2], caps[1::2], strict=True))
    return [entry]


def _create_pool(state: State, given: Row) -> None:
    profile = state.profiles.get(given.get("erasure_code_profile", ""))
    size = int(profile["k"]) + int(profile["m"]) if profile else given.get("size", 3)
    row = {
        "pool": max((each["pool"] for each in state.pools.values()), default=0) + 1,
        "pool_name": given["pool"],
        "type": 3 if profile else 1,
        "size": size,
        "min_size": min(int(profile["k"]) + 1, size - 1) if profile else min(size, 2),
        "pg_num": given.get("pg_num", 32),
        "pg_placement_num": given.get("pg_num", 32),
        "pg_autoscale_mode": given.get("autoscale_mode", "on"),
        "crush_rule": _rule_id(state, given.get("rule", "replicated_rule")),
        "flags_names": "hashpspool",
        "erasure_code_profile": given.get("erasure_code_profile", ""),
        "application_metadata": {},
        "options": {},
    }
    state.pools.setdefault(given["pool"], row)


def _set_pool(state: State, given: Row) -> None:
    pool, key, text = state.pools[given["pool"]], given["var"], given["val"]
    value = float(text) if key == "target_size_ratio" else int(text) if text.isdecimal() else text
    if key == "crush_rule":
        value = _rule_id(state, text)
        _switch(state.moved_pools, [given["pool"]], is_on=True)
    if key == "size":
        pool["min_size"] = min(int(text), 2)
        _switch(state.moved_pools, [given["pool"]], is_on=False)
    (pool["options"] if key in _POOL_OPTIONS else pool)[key] = value


def _rule_id(state: State, name: str) -> int:
    return {each["name"]: number for number, each in enumerate(state.rules)}[name]


def _create_rule(state: State, given: Row) -> None:
    if all(each["name"] != given["name"] for each in state.rules):
        state.rules.append({key: given[key] for key in ("name", "root", "type", "class") if key in given})


def _move_host(state: State, given: Row) -> None:
    """Only into a rack, or back to the root."""
    state.racks[given["name"]] = dict(each.split("=", 1) for each in given["args"]).get("rack", "")


def _set_class(state: State, given: Row) -> None:
    for each in given["ids"]:
        state.osds[int(each)].assigned_class = given["class"]


def _enable_application(state: State, given: Row) -> None:
    state.pools[given["pool"]]["application_metadata"][given["app"]] = {}


def _delete_pool(state: State, given: Row) -> None:
    state.pools.pop(given["pool"], None)
    state.contents.pop(given["pool"], None)
    _switch(state.moved_pools, [given["pool"]], is_on=False)


def _set_profile(state: State, given: Row) -> None:
    state.profiles[given["name"]] = dict(each.split("=", 1) for each in given["profile"])


def _create_file_system(state: State, given: Row) -> None:
    pools = state.file_systems[given["fs_name"]] = (given["metadata"], given["data"])
    state.fs_settings[given["fs_name"]] = {}
    for each in pools:
        _enable_application(state, {"pool": each, "app": "cephfs"})


def _mark(state: State, given: Row, *, is_in: bool) -> None:
    for each in given["ids"]:
        state.osds[int(each)].is_in = is_in
    state.rebalance()


def _reweight(state: State, given: Row) -> None:
    state.osds[int(given["name"].removeprefix("osd."))].weight = given["weight"]
    state.rebalance()


def _destroy_osd(state: State, given: Row, *, keep_id: bool) -> None:
    number = int(given["id"])
    if state.is_up(name := f"osd.{number}"):
        raise CephRefusal(f"{name} is not `down`.", errno.EBUSY)
    state.keys.pop(name, None)
    state.started.pop(name, None)
    if keep_id:
        state.osds[number].is_destroyed = True
    else:
        state.osds.pop(number, None)
        _switch(state.noout, [name], is_on=False)


def _switch(flags: list[str], names: list[str], *, is_on: bool) -> None:
    flags[:] = sorted({*flags, *names} if is_on else set(flags).difference(names))


def _flag(state: State, given: Row, *, is_on: bool) -> None:
    _switch(state.flags, ["pauserd", "pausewr"] if given["key"] == "pause" else [given["key"]], is_on=is_on)


def _unconfigure(state: State, given: Row) -> None:
    key = given["who"], given["name"]
    state.settings = [each for each in state.settings if (each["section"], each["name"]) != key]


def _configure(state: State, given: Row) -> None:
    _unconfigure(state, given)
    row = {"section": given["who"], "name": given["name"], "value": given["value"]}
    state.settings.append(row | {"level": "advanced", "can_update_at_runtime": True, "mask": ""})


# These concern details that are not simulated.
ACCEPTED = (
    "config-key set",
    "fs fail",
    "mds fail",
    "mgr fail",
    "osd crush add-bucket",
    MAPPINGS,
    "osd crush remove",
    "osd crush rm-device-class",
    "osd deep-scrub",
    "osd down",
    "osd require-osd-release",
    "osd reweight",
    "osd scrub",
)
COMMANDS: dict[str, Callable[[State, Row], object]] = {
    "auth get-or-create": lambda state, given: new_key(state, given["entity"], given["caps"]),
    "auth caps": lambda state, given: new_key(state, given["entity"], given["caps"]),
    "auth del": lambda state, given: state.keys.pop(given["entity"], None),
    "auth rm": lambda state, given: state.keys.pop(given["entity"], None),
    "config rm": _unconfigure,
    "config set": _configure,
    "fs new": _create_file_system,
    "fs rm": lambda state, given: state.file_systems.pop(given["fs_name"], None),
    "fs set": lambda state, given: state.fs_settings[given["fs_name"]].update({given["var"]: given["val"]}),
    "mon remove": lambda state, given: state.monitors.pop(given["name"], None),
    "osd crush move": _move_host,
    "osd crush reweight": _reweight,
    "osd crush rule create-replicated": _create_rule,
    "osd crush set-device-class": _set_class,
    "osd destroy": partial(_destroy_osd, keep_id=True),
    "osd erasure-code-profile rm": lambda state, given: state.profiles.pop(given["name"], None),
    "osd erasure-code-profile set": _set_profile,
    "osd in": partial(_mark, is_in=True),
    "osd out": partial(_mark, is_in=False),
    "osd pool application enable": _enable_application,
    "osd pool create": _create_pool,
    "osd pool delete": _delete_pool,
    "osd pool set": _set_pool,
    "osd purge": partial(_destroy_osd, keep_id=False),
    "osd set": partial(_flag, is_on=True),
    "osd set-group": lambda state, given: _switch(state.noout, given["who"], is_on=True),
    "osd unset": partial(_flag, is_on=False),
    "osd unset-group": lambda state, given: _switch(state.noout, given["who"], is_on=False),
}

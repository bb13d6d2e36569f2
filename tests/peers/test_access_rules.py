"""Who may what by the same `user.cfg`: Proxmox VE's own answers beside ours."""

from __future__ import annotations

import json
from typing import Any

import pytest

from cluster.access.permissions import Permissions
from cluster.access.user_cfg import UserConfig, parse
from cluster.control.access_requests import Permissions as Asked
from cluster.errors import Forbidden
from cluster.node.access.acl_handlers import may_read_permissions
from cluster.node.access.rights import Rights
from tests.peers import peer_data

RULES = json.loads(peer_data("access/pve-access-rules.json").read_bytes())["cases"]
EFFECTIVE = json.loads(peer_data("access/pve-effective.json").read_bytes())["cases"]
WHO_MAY_ASK = json.loads(peer_data("access/pve-who-may-ask.json").read_bytes())


def rights_of(config: UserConfig) -> Rights:
    return Rights(lambda: config, lambda: 0.0)


@pytest.mark.parametrize("case", RULES, ids=[case["test"] for case in RULES])
def test_roles_and_privileges_hold_where_they_hold_in_proxmox_ve(case: dict[str, Any]) -> None:
    rules = Permissions(parse(case["cfg"].encode()))
    ask = {"roles": rules.roles, "perm": rules.held}
    ours = [[kind, who, path, ",".join(sorted(ask[kind](who, path)))] for kind, who, path, _ in case["asks"]]
    assert ours == case["asks"]


@pytest.mark.parametrize("case", EFFECTIVE, ids=[case["name"] for case in EFFECTIVE])
def test_everything_somebody_may_is_listed_as_by_proxmox_ve(case: dict[str, Any]) -> None:
    rights = rights_of(parse(case["cfg"].encode()))
    ours = {
        who: {path: row["privs"] for row in rights.everywhere(who) for path in row["paths"]}
        for who in case["effective"]
    }
    assert ours == case["effective"]


@pytest.mark.parametrize("case", EFFECTIVE, ids=[case["name"] for case in EFFECTIVE])
def test_a_ticket_tells_clients_the_same_as_proxmox_ve(case: dict[str, Any]) -> None:
    rights = rights_of(parse(case["cfg"].encode()))
    assert {who: rights.capabilities(who) for who in case["cap"]} == case["cap"]


@pytest.mark.parametrize("case", WHO_MAY_ASK["cases"], ids=[case["name"] for case in WHO_MAY_ASK["cases"]])
def test_who_may_ask_for_whose_permissions(case: dict[str, Any]) -> None:
    rights = rights_of(parse(WHO_MAY_ASK["cfg"].encode()))
    request = Asked(case["caller"], case["userid"])
    if case["refused"]:
        with pytest.raises(Forbidden):
            may_read_permissions(rights, request)
    else:
        may_read_permissions(rights, request)

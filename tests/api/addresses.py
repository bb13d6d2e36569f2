"""Example URLs of the endpoints, and the users who may call them."""

from typing import Any

from tests.api.fake_node import UPID

IN_PATH = {"node": "alpha", "upid": UPID, "userid": "bob@pve", "realm": "pve", "storage": "local", "iface": "eth0"}


def address(path: str) -> str:
    steps = (IN_PATH.get(step.strip("{}"), "thing") if step.startswith("{") else step for step in path.split("/"))
    return "/".join(steps)


def may(permission: Any, privileges: frozenset[str]) -> bool:
    if "check" not in permission:
        return bool(permission["user"] != "root@pam")
    word, *rest = permission["check"]
    if word == "perm":
        wanted = set(rest[1])
        return bool(wanted & privileges) if "any" in rest else wanted <= privileges
    parts = [may(each, privileges) for each in rest]
    return all(parts) if word == "and" else any(parts)

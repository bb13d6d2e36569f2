"""Permission checks for the configuration store. Each raises Forbidden.

Only root@pam may read private keys, `priv/` and `nodes/*/priv/`, or change any file but the datacenter options.
"""

from __future__ import annotations

from cluster.access.names import ROOT
from cluster.control.store_requests import StoreRead, StoreWrite
from cluster.errors import Forbidden
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.store.mount.attributes import is_private

OPTIONS = "datacenter.cfg"


def _resolved(path: str) -> str:
    """The path that `Tree.find` looks up: it skips `.` too, so the checks must not see one."""
    return "/".join(part for part in path.split("/") if part not in ("", "."))


def is_visible(user: str, path: str) -> bool:
    path = _resolved(path)
    return user == ROOT or not (is_private(path) or path.endswith(".key"))


def visible_path(user: str, path: str) -> str:
    """The normalized path, if `user` may see it."""
    if not is_visible(user, path):
        raise Forbidden(Message("Only {user} may read {path}.", user=ROOT, path=_resolved(path)))
    return _resolved(path)


def root(rights: Rights, request: require.ForUser) -> None:
    if request.user != ROOT:
        raise Forbidden(Message("Only {user} may change the configuration.", user=ROOT))


def write(rights: Rights, request: StoreWrite) -> None:
    """The options have their own privilege, as in Proxmox VE. Writing any other file gives full control."""
    if request.path == OPTIONS:
        rights.demand(request.user, "/", "Sys.Modify")
    else:
        root(rights, request)


def read(rights: Rights, request: StoreRead) -> None:
    """Most files describe the whole cluster. The site filters the options for each user."""
    rights.demand_active(request.user)
    match _resolved(request.path).split("/"):
        case ["nodes", node, "config"]:
            rights.demand(request.user, f"/nodes/{node}", "Sys.Audit")
        case parts if parts != [OPTIONS]:
            require.audit(rights, request)

"""Permission checks for the configuration store, by the declarations in `cluster/store_files/catalog.py`."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.access.names import ROOT
from cluster.control.store_requests import StoreRead, StoreWrite
from cluster.errors import Forbidden
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.store_files.catalog import declaration_of, guest_of, node_of
from cluster.store_files.declaration import Readers
from cluster.store_files.masks import Secrets


@dataclass(frozen=True)
class Viewer:
    """The store as one user may see it. Every handler that returns paths or content goes through this."""

    rights: Rights
    user: str

    def checked(self, path: str) -> str:
        """The normalized path. Raises Forbidden."""
        path = _resolved(path)
        if self.user == ROOT:
            return path
        readers = declaration_of(path).readers
        if readers is Readers.ROOT:
            raise Forbidden(Message("Only {user} may read {path}.", user=ROOT, path=path))
        if readers is Readers.NODE and self.rights.may(self.user, "/", "Sys.Audit"):
            return path
        for acl_path, privilege in readers.value:
            self.rights.demand(self.user, acl_path.format(node=node_of(path), guest=guest_of(path)), privilege)
        return path

    def sees(self, path: str) -> bool:
        try:
            self.checked(path)
        except Forbidden:
            return False
        return True

    def secrets(self, path: str) -> Secrets:
        """Those to hide from the user. Return only the masked content's digest, or a secret could be guessed by it."""
        secrets = declaration_of(self.checked(path)).secrets
        if secrets is None or self.user == ROOT or self.rights.may(self.user, "/", secrets.privilege):
            return Secrets(())
        return secrets


def _resolved(path: str) -> str:
    """The path that `Tree.find` looks up: it skips `.` too, so the checks must not see one."""
    return "/".join(part for part in path.split("/") if part not in ("", "."))


def root(rights: Rights, request: require.ForUser) -> None:
    if request.user != ROOT:
        raise Forbidden(Message("Only {user} may change the configuration.", user=ROOT))


def write(rights: Rights, request: StoreWrite) -> None:
    if privilege := declaration_of(request.path).write_privilege:
        rights.demand(request.user, "/", privilege)
    else:
        root(rights, request)


def read(rights: Rights, request: StoreRead) -> None:
    rights.demand_active(request.user)
    Viewer(rights, request.user).checked(request.path)

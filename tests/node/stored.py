"""A store in memory that already holds some files, and permissions from a table."""

from cluster.access import user_cfg
from cluster.errors import Forbidden, Unauthenticated
from cluster.node.access.rights import Rights
from cluster.node.guests.config.files import GuestFiles
from cluster.replica.operations import Command, Mkdir, Write
from tests.node.guests.office import MemoryStore

ACCOUNTS = """\
user:alice@pve:1:0::::::
user:bob@pve:1:0::::::
user:charlie@pve:1:0::::::
token:alice@pve!ci:0:0::
group:staff:bob@pve::
"""


def apply(store, operations):
    store.tree.apply(Command("r", 1, 0, "root@pam", "api", tuple(operations)))


def store_with(files):
    store = MemoryStore()
    for path, text in files.items():
        folder = path.rpartition("/")[0]
        data = text.encode() if isinstance(text, str) else text
        apply(store, [*([Mkdir(folder, parents=True)] if folder else []), Write(path, data)])
    return store


def guest_files(configs, files=None):
    """As alpha sees them. The keys of `configs` are like `alpha/lxc/101`."""
    return GuestFiles("alpha", store_with({f"nodes/{key}.conf": text for key, text in configs.items()} | (files or {})))


def rights_of_alice(*grants):
    """Each grant is like `/vms/100 VM.Audit`, and does not propagate."""
    lines = (
        f"role:R{number}:{privilege}:\nacl:0:{path}:alice@pve:R{number}:\n"
        for number, (path, privilege) in enumerate(map(str.split, grants))
    )
    config = user_cfg.parse((ACCOUNTS + "".join(lines)).encode())
    return Rights(lambda: config, lambda: 0.0)


def is_allowed(check, *arguments):
    try:
        check(*arguments)
    except (Forbidden, Unauthenticated):
        return False
    return True

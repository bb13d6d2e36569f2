"""Every path that Quire writes has a complete declaration."""

import importlib
import re
from pathlib import Path

import pytest

from cluster.alerts import edits
from cluster.formats.sections import Section
from cluster.network.sdn import files as sdn
from cluster.node.certificates import custom, first_start
from cluster.node.firewall import files as firewall_files
from cluster.replica.tree import Tree
from cluster.store.mount.attributes import is_private
from cluster.store_files.catalog import FILES, declaration_of
from cluster.store_files.declaration import Readers
from tests.releases.before import unpack
from tests.store.scribe import Scribe
from tests.store_files.written_paths import UNKNOWN, WRITERS, written_by

ROOT = Path(__file__).resolve().parents[2]
# Only these may write a path that cannot be read from their source. Prefer a constant or a function for the path.
COMPUTED = (
    # Paths that a user chose, or that are in a store already
    "store.", "node.store.", "membership.join.import_content", "membership.removal.tombstone",
    "membership.rename.changes", "node.guests.config.files", "node.guests.lifecycle.deleted", "node.firewall.trials",
    "node.guests.lifecycle.trashed_volumes",
    # Paths from the catalog, or from a table that it is built from
    "store_files.", "node.access.acl_handlers", "node.storage.pool_handlers", "node.storage.drafts",
    "node.storage.handlers", "membership.removal.archived_guests",
    # The functions in WRITERS, whose callers are checked
    "availability.files", "node.access.directory", "node.guests.config.address_changes", "node.membership.host",
    "replication.records",
    # Checked by test_computed_paths_are_declared
    "node.sdn.address_sync", "node.sdn.changes", "node.acme.certificates", "node.certificates.handlers",
    "node.certificates.own_files", "node.firewall.changes", "node.alerts.watch",
    # Not the store
    "backup.archives.",
)  # fmt: skip


def undeclared(paths):
    return {path for path in paths if declaration_of(path) not in FILES}


def test_every_path_that_the_code_writes_is_declared():
    writes, found = re.compile(rf"\b({'|'.join(WRITERS)})[(\[]"), {}
    for file in (ROOT / "cluster").rglob("*.py"):
        if writes.search(file.read_text()):
            name = ".".join(file.relative_to(ROOT / "cluster").with_suffix("").parts)
            paths = undeclared(written_by(importlib.import_module(f"cluster.{name}")))
            found[name] = paths - {UNKNOWN} if name.startswith(COMPUTED) else paths
    missing = {name: paths for name, paths in found.items() if paths}
    assert found and not missing, f"Declare these in cluster/store_files/catalog.py; {UNKNOWN} is a run-time value"


def test_the_paths_of_a_new_feature_are_found(tmp_path, monkeypatch):
    (tmp_path / "new_feature.py").write_text(
        'FOLDER = "priv/quotas"\n'
        'def path_of(user): return f"{FOLDER}/{user}"\n'
        "def save(user, node, draft, other):\n"
        '    path = f"nodes/{node}/quota"\n'
        '    draft.put(path, b""), Write(path_of(user), b""), writes({"quota.cfg": b""}), Write(other, b"")\n'
    )
    monkeypatch.syspath_prepend(tmp_path)
    found = undeclared(written_by(importlib.import_module("new_feature")))
    assert found == {"priv/quotas/100", "nodes/100/quota", "quota.cfg", UNKNOWN}


def test_computed_paths_are_declared():
    networks = [each for each in vars(sdn).values() if isinstance(each, str) and each.startswith("sdn/")]
    certificates = [
        *first_start.shared_files(Tree()),
        *first_start.certificate_paths("a"),
        *custom.certificate_paths("a"),
    ]
    alerts = edits.replaced(
        lambda _path: None, edits.Edit(Section("webhook", "ops", {"url": "https://ops.example"}), "s"), "root@pam"
    )
    assert len(alerts) == 2
    assert undeclared([*networks, *certificates, firewall_files.path_of("/nodes/a"), *alerts]) == set()


@pytest.mark.parametrize("archive", ["0.3.0.node.txz", "0.4.0.node.txz", "0.4.0.cluster.txz"])
def test_every_file_of_a_configured_node_is_declared(tmp_path, archive):
    unpack(archive, tmp_path)
    scribe = Scribe(next(tmp_path.rglob("store.db")), make=False)
    scribe.disk.close()
    tree = scribe.machine.tree
    assert tree.guests and undeclared(tree.path_of(each.inode) for each in tree.walk() if not each.is_dir) == set()


def test_each_declaration_is_complete_and_reachable():
    for file in FILES:
        example = re.sub(r"\*+", "x", file.pattern).format(node="alpha", guest=100)
        assert declaration_of(example) is file
        assert ("{guest}" in file.pattern) == (file.deletion is not None), example
        assert file.readers is Readers.ROOT or not (is_private(example) or example.endswith(".key")), example
        assert example == file.pattern or not (file.nodes or file.without_guest), example
        assert not (file.secrets and file.write_privilege) or file.secrets.privilege == file.write_privilege, example


def test_only_root_reads_the_copy_of_a_private_key():
    for path in ("pve-www.key.bak", "nodes/alpha/pve-ssl.key~", "nodes/alpha/.pveproxy-ssl.key.swp"):
        assert declaration_of(path).readers is Readers.ROOT

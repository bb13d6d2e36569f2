"""Which storages there are, read from the file as people write it."""

from __future__ import annotations

import pytest

from cluster.storage.definition import LOCAL_PATH, Storage, api_settings, storages
from cluster.storage.kinds import CONTENT


def named(text: str, name: str = "nas") -> Storage:
    return next(each for each in storages(text.encode()) if each.name == name)


NAS = "nfs: nas\n\tserver 10.0.0.9\n\texport /srv\n"


@pytest.mark.parametrize("text", [NAS, NAS.replace("nfs:", "NFS:"), NAS.replace("\texport", "  # by hand\n\texport")])
def test_a_type_in_capitals_and_a_comment_between_change_nothing(text: str) -> None:
    found = named(text)
    assert (found.kind, found.shared, found.path) == ("nfs", True, "/mnt/pve/nas")
    assert (found.properties["export"], found.content) == ("/srv", ("images",))


@pytest.mark.parametrize(("line", "disabled"), [("disable", True), ("disable 1", True), ("disable 0", False)])
def test_a_storage_is_disabled_by_what_the_line_says_not_by_its_being_there(line: str, disabled: bool) -> None:
    assert named(f"{NAS}\t{line}\n").disabled is disabled


@pytest.mark.parametrize("nodes", ["alpha,beta", "alpha beta", "alpha;beta", "alpha, beta"])
def test_nodes_are_listed_with_commas_or_blanks(nodes: str) -> None:
    found = named(f"{NAS}\tnodes {nodes}\n")
    assert [found.is_for(node) for node in ("alpha", "beta", "gamma")] == [True, True, False]
    assert api_settings(found)["nodes"] == "alpha,beta"


@pytest.mark.parametrize(
    "text",
    [
        "",
        "dir: local\n\tpath /elsewhere\n",
        "lvm: local\n\tvgname a\n",
        "dir: local\n\tpath /var/lib/vz\n\tnodes alpha\n",
    ],
)
def test_local_is_on_every_node_at_its_own_place(text: str) -> None:
    local = storages(text.encode())[0]
    assert (local.name, local.kind, local.path, local.nodes) == ("local", "dir", LOCAL_PATH, ())
    assert [each.name for each in storages(text.encode())] == ["local"]


def test_local_keeps_what_the_file_says_of_its_content() -> None:
    assert storages(b"dir: local\n\tpath /var/lib/vz\n\tcontent iso,backup\n")[0].content == ("iso", "backup")
    assert storages(b"")[0].content == CONTENT


def test_content_nobody_names_is_what_the_type_usually_has() -> None:
    assert named("dir: nas\n\tpath /a\n").content == ("images", "rootdir")
    assert named("dir: nas\n\tpath /a\n\tcontent none\n").content == ()
    assert named("dir: nas\n\tpath /a\n\tcontent iso,unheard\n").content == ("iso",)


@pytest.mark.parametrize(
    ("lines", "mounted"),
    [("", ""), ("is_mountpoint yes", "/a/b"), ("is_mountpoint", "/a/b"), ("is_mountpoint no", ""),
     ("is_mountpoint /a", "/a")],
)  # fmt: skip
def test_a_folder_may_have_to_be_mounted_first(lines: str, mounted: str) -> None:
    assert named(f"dir: nas\n\tpath /a/b\n\t{lines}\n").must_be_mounted == mounted


def test_other_types_are_told_as_they_are_written() -> None:
    vault = named("pbs: vault\n\tserver 10.0.0.8\n\tport 8007\n\tdatastore a\n\tskip-cert-verification\n", "vault")
    assert api_settings(vault) == {
        "storage": "vault", "type": "pbs", "shared": 1, "server": "10.0.0.8", "port": 8007, "datastore": "a",
        "skip-cert-verification": 1,
    }  # fmt: skip
    assert not vault.is_used

"""Storages are added, changed and taken away, and nothing else in the file is."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.storage import edits

OTHERS = b"# by hand\npbs: vault\n\tserver 10.0.0.8\n\tfingerprint AB\n"
DATA = OTHERS + b"\ndir: data\n\tpath /srv/data\n\tcontent iso\n\tnodes alpha\n"


def test_a_storage_is_added_beside_the_others() -> None:
    given = {"path": "/srv/data", "content": "iso", "nodes": "alpha"}
    assert edits.added(OTHERS, "dir", "data", given) == DATA


def test_a_network_share_has_its_place_below_the_usual_one() -> None:
    written = edits.added(b"", "nfs", "nas", {"server": "nas.example.org", "export": "/srv/vm", "options": "vers=4.2"})
    assert written.decode() == (
        "nfs: nas\n\texport /srv/vm\n\tpath /mnt/pve/nas\n\tserver nas.example.org\n\toptions vers=4.2\n"
    )


def test_a_change_leaves_what_it_does_not_name() -> None:
    written = edits.changed(DATA, "data", {"content": "images,iso"}, ["nodes"])
    assert written == OTHERS + b"\ndir: data\n\tpath /srv/data\n\tcontent images,iso\n"
    assert edits.changed(DATA, "data", {"path": "/srv/data"}, ()) == DATA


def test_a_storage_is_taken_away() -> None:
    assert edits.removed(DATA, "data") == OTHERS
    assert edits.removed(DATA, "vault") == DATA.replace(OTHERS + b"\n", b"# by hand\n")


def test_local_can_be_changed_before_the_file_names_it() -> None:
    written = edits.changed(b"", "local", {"content": "iso"}, ())
    assert written == b"dir: local\n\tpath /var/lib/vz\n\tcontent iso\n"


def _added(kind: str, name: str, **given: str) -> Callable[[], object]:
    return lambda: edits.added(DATA, kind, name, {key.replace("_", "-"): value for key, value in given.items()})


@pytest.mark.parametrize(
    ("act", "field"),
    [
        (_added("dir", "1st", path="/a"), "storage"),
        (_added("dir", "more"), "path"),
        (_added("dir", "more", path="relative"), "path"),
        (_added("dir", "more", path="/srv/../etc"), "path"),
        (_added("dir", "more", path="/srv/\nshared"), "path"),
        (_added("dir", "more", path="/a", server="10.0.0.1"), "server"),
        (_added("dir", "more", path="/a", content="images,none"), "content"),
        (_added("dir", "more", path="/a", content="holidays"), "content"),
        (_added("dir", "more", path="/a", nodes="alpha,be ta"), "nodes"),
        (_added("dir", "more", path="/a", content_dirs="iso=../secret"), "content-dirs"),
        (_added("dir", "more", path="/a", content_dirs="iso=one,backup=one"), "content-dirs"),
        (_added("nfs", "more", server="10.0.0.1"), "export"),
        (_added("nfs", "more", server="10.0.0.300", export="/a"), "server"),
        (_added("nfs", "more", server="10.0.0.3", export="/a", format="subvol"), "format"),
        (_added("nfs", "more", server="10.0.0.3", export="/a", options="ro,soft #"), "options"),
        (_added("iscsi", "more", portal="a"), "type"),
        (lambda: edits.changed(DATA, "data", {"path": "/other"}, ()), "path"),
        (lambda: edits.changed(DATA, "data", {}, ("path",)), "path"),
        (lambda: edits.changed(DATA, "data", {"nodes": "beta"}, ("nodes",)), "nodes"),
        (lambda: edits.changed(b"", "local", {"nodes": "beta"}, ()), "nodes"),
    ],
)
def test_a_setting_that_is_wrong_is_named(act: Callable[[], object], field: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        act()
    assert set(refused.value.fields) == {field}


def test_what_contradicts_the_file_is_refused() -> None:
    for name in ("data", "vault", "local"):
        with pytest.raises(Conflict, match=f"'{name}' already defined"):
            edits.added(DATA, "dir", name, {"path": "/a"})
    with pytest.raises(Conflict, match="type pbs"):
        edits.changed(DATA, "vault", {"nodes": "alpha"}, ())
    with pytest.raises(Conflict, match="cannot be removed"):
        edits.removed(DATA, "local")
    for act in (lambda: edits.removed(DATA, "gone"), lambda: edits.changed(DATA, "gone", {}, ())):
        with pytest.raises(NotFound, match="'gone' does not exist"):
            act()

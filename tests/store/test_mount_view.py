"""FUSE node IDs are never reused, even when the tree is replaced."""

from __future__ import annotations

import errno

import pytest

from cluster.replica.operations import AnyOperation, Command, Mkdir, Remove, Rename, Write
from cluster.replica.tree import Tree
from cluster.store.mount.protocol import ROOT_NODE
from cluster.store.mount.results import Failure
from cluster.store.mount.view import View


def tree(*operations: AnyOperation) -> Tree:
    made = Tree(1, 1_700_000_000, 1)
    change(made, *operations)
    return made


def change(changed: Tree, *operations: AnyOperation, view: View | None = None) -> None:
    applied = changed.apply(Command("r", 1, 1_700_000_001_000, "u", "mount", operations))
    if view is not None:
        view.follow(applied)


def node(view: View, path: str) -> int:
    """Look up each component, as the kernel does."""
    number = ROOT_NODE
    for name in path.split("/"):
        entry = view.child(number, name)
        assert entry is not None
        number = view.node_of(entry.inode)
        view.add_lookup(number)
    return number


def lookup_errno(view: View, number: int) -> int:
    with pytest.raises(Failure) as gone:
        view.entry(number)
    return gone.value.errno


def test_node_ids_of_a_replaced_tree_are_never_reused() -> None:
    view = View()
    given: set[int] = set()
    for turn in range(5):
        names = [f"file-{(turn + place) % 4}" for place in range(4)]  # each tree assigns the inodes differently
        view.replace(tree(*(Write(name, f"{name} {turn}".encode()) for name in names)))
        numbers = {node(view, name) for name in names}
        assert len(numbers) == 4
        assert not numbers & given
        assert {lookup_errno(view, number) for number in given} <= {errno.ESTALE}
        given |= numbers


def test_unchanged_files_keep_their_node_ids_without_invalidation() -> None:
    same = (Mkdir("priv"), Write("priv/key", b"key"), Mkdir("nodes"), Write("nodes/note", b"a"))
    view = View()
    view.replace(tree(*same))
    numbers = {path: node(view, path) for path in ("priv", "priv/key", "nodes", "nodes/note")}
    assert view.replace(tree(*same, Write("nodes/note", b"b"), Write("new", b""))) == {
        (numbers["nodes"], "note"),
        (ROOT_NODE, "new"),
    }
    assert [view.entry(numbers[path]).name for path in ("priv", "priv/key", "nodes")] == ["priv", "key", "nodes"]
    assert lookup_errno(view, numbers["nodes/note"]) == errno.ESTALE


def test_the_same_entry_in_another_folder_is_another_file() -> None:
    """The inode, name and content are equal, but the path is not."""
    view = View()
    view.replace(tree(Mkdir("priv"), Write("priv/key", b"key")))
    key = node(view, "priv/key")
    view.replace(tree(Mkdir("open"), Write("open/key", b"key")))
    assert lookup_errno(view, key) == errno.ESTALE


def test_a_node_id_survives_a_rename_but_not_a_recreation() -> None:
    store = tree(Write("one", b"one"), Write("two", b"two"))
    view = View()
    view.replace(store)
    one, two = node(view, "one"), node(view, "two")
    change(store, Rename("one", "three"), Remove("two"), view=view)
    change(store, Write("two", b"again"), view=view)
    assert (node(view, "three"), lookup_errno(view, two)) == (one, errno.ENOENT)
    assert node(view, "two") not in (one, two)


def test_a_forgotten_node_id_is_not_reused() -> None:
    view = View()
    view.replace(tree(Write("one", b"one")))
    first = node(view, "one")
    assert not view.forget(first, 0)
    assert view.forget(first, 1)
    assert node(view, "one") > first


def test_a_directory_is_sorted_once_for_all_pages_of_a_listing_and_again_when_its_names_change() -> None:
    view, original = View(), tree(Write("a", b""), Write("b", b""), Mkdir("folder"))
    view.replace(original)
    first = view.inodes_in(0)
    change(original, Write("a", b"other content"), Write("folder/c", b""), view=view)
    assert view.inodes_in(0) is first
    for operation in (Write("d", b""), Remove("a"), Rename("folder/c", "c"), Rename("d", "b"), Rename("b", "folder/b")):
        change(original, operation, view=view)
        for inode, names in original.children.items():
            assert view.inodes_in(inode) == sorted(names.values())


def test_the_fast_path_excludes_directories_removed_files_and_aliases() -> None:
    view, original = View(), tree(Write("a", b""), Write("gone", b""), Mkdir("folder"))
    view.replace(original)
    plain, gone, folder = (node(view, name) for name in ("a", "gone", "folder"))
    change(original, Remove("gone"), view=view)
    view.bind(1 << 61, view.inode_of(plain))
    assert [one for one in (ROOT_NODE, plain, gone, folder, 1 << 61, 999) if view.is_plain_file(one)] == [plain]

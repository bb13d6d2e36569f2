"""After any changes of the store, a guest index equals a scan of all guests."""

import contextlib
from types import SimpleNamespace

from hypothesis import given
from hypothesis import strategies as st

from cluster.errors import StoreRefusal
from cluster.node.guests.config.index import GuestIndex
from cluster.replica.operations import Expect, Mkdir, Remove, Rename, Write
from cluster.replica.tree import Tree
from tests.node.stored import apply

FOLDERS = ["nodes/alpha/qemu-server", "nodes/alpha/lxc", "nodes/beta/qemu-server"]
PATHS = st.builds("{}/{}.conf".format, st.sampled_from(FOLDERS), st.integers(100, 103))
WRITES = st.builds(Write, PATHS, st.sampled_from([b"", b"a", b"b"]))
# A failed `Expect` rolls back the operations before it.
OPERATIONS = WRITES | st.builds(Remove, PATHS) | st.builds(Rename, PATHS, PATHS) | st.just(Expect("missing", "0" * 40))
STEPS = st.lists(st.lists(OPERATIONS, min_size=1, max_size=3) | st.sampled_from(["read", "reload"]), max_size=30)


def empty_store():
    store = SimpleNamespace(tree=Tree())
    apply(store, [Mkdir(each, parents=True) for each in FOLDERS])
    return store


@given(STEPS)
def test_the_index_equals_a_scan_and_earlier_results_stay_unchanged(steps):
    store, results = empty_store(), []

    def value(guest_id):
        guest = store.tree.guests[guest_id]
        data = store.tree.entries[guest.inode].data
        return (guest.node, guest.kind, data) if data else None

    index = GuestIndex(lambda: store.tree, value)
    for step in [*steps, "read"]:
        if step == "read":
            results.append((index(), [(each, value(each)) for each in sorted(store.tree.guests) if value(each)]))
        elif step == "reload":
            store.tree = Tree.from_entries(store.tree.walk(), store.tree.version)
        else:
            with contextlib.suppress(StoreRefusal):
                apply(store, step)
    assert [list(found.items()) for found, _ in results] == [scanned for _, scanned in results]


def test_only_changed_guests_are_computed_again():
    store, computed = empty_store(), []
    index = GuestIndex(lambda: store.tree, computed.append)
    apply(store, [Write(f"{FOLDERS[0]}/{each}.conf", b"a") for each in range(100, 110)])
    index()
    computed.clear()
    apply(store, [Write(f"{FOLDERS[0]}/103.conf", b"b"), Remove(f"{FOLDERS[0]}/109.conf"), Write("user.cfg", b"")])
    index()
    assert computed == [103]

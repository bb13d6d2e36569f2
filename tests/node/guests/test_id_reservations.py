"""The next free guest ID on three real daemons."""

from concurrent.futures import ThreadPoolExecutor

from cluster.control.guest_requests import NextGuestId
from tests.node.trio import store, trio
from tests.waiting import wait_until


def next_id(node):
    return node.client.call(NextGuestId())["vmid"]


def test_nodes_return_distinct_ids_in_turn_in_parallel_and_without_quorum(made_trio, tmp_path):
    with trio(made_trio, tmp_path) as nodes:
        assert [next_id(node) for node in nodes] == [100, 101, 102]
        with ThreadPoolExecutor(12) as threads:
            assert sorted(threads.map(next_id, nodes * 12)) == list(range(103, 139))
        for node in nodes[1:]:
            node.stop()
        wait_until(lambda: not store(nodes[0])["writable"], "alpha loses quorum")
        assert next_id(nodes[0]) == 139

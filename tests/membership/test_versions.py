"""Repairs of corosync.conf without quorum, and how such a file meets the committed one."""

import pytest

from cluster.corosync import conf
from cluster.errors import Conflict, InvalidInput
from cluster.membership import versions
from cluster.membership.links.plan import LinkSpec
from cluster.model import Link, Node


def node(number, name):
    return Node(name, number, 1, (Link(0, f"10.0.0.{number}"),))


TWO = conf.add_node(conf.new("office", node(1, "alpha")), node(2, "beta"))
MOVED = versions.repaired(TWO, [LinkSpec(0, {"alpha": "10.9.0.1", "beta": "10.9.0.2"})])


def addresses(document):
    return {each.name: each.links[0].address for each in document.nodes()}


def test_a_repair_changes_only_addresses_and_raises_the_version():
    assert addresses(MOVED) == {"alpha": "10.9.0.1", "beta": "10.9.0.2"}
    assert MOVED.config_version == TWO.config_version + 1 and versions.has_same_members(MOVED, TWO)


@pytest.mark.parametrize(
    "spec",
    [
        LinkSpec(0, {}, remove=True),
        LinkSpec(0, {}, priority=5),
        LinkSpec(1, {"alpha": "10.9.0.1", "beta": "10.9.0.2"}),
        LinkSpec(0, {"gamma": "10.9.0.3"}),
        LinkSpec(0, {"alpha": "10.0.0.2"}),
    ],
)
def test_a_repair_refuses_anything_else(spec):
    with pytest.raises((InvalidInput, Conflict)):
        versions.repaired(TWO, [spec])


def test_a_file_is_usable_only_on_a_host_that_has_its_addresses():
    assert versions.is_usable(MOVED, 1, {"10.9.0.1"})
    assert not versions.is_usable(MOVED, 1, {"10.0.0.1"}) and not versions.is_usable(MOVED, 3, {"10.9.0.1"})


def test_a_repair_of_an_outdated_file_never_changes_the_members():
    committed = conf.add_node(conf.rename_node(TWO, "beta", "second"), node(3, "gamma"))
    merged = versions.to_commit(committed, conf.with_version(MOVED, 50), {}, is_trusted=True)
    assert addresses(merged) == {"alpha": "10.9.0.1", "second": "10.9.0.2", "gamma": "10.0.0.3"}
    assert versions.has_same_members(merged, committed) and merged.config_version == 51


@pytest.mark.parametrize(("is_trusted", "name"), [(True, "edited"), (False, "office")])
def test_other_settings_are_committed_only_from_a_trusted_file(is_trusted, name):
    wanted = versions.to_commit(TWO, conf.rename_cluster(MOVED, "edited"), {}, is_trusted=is_trusted)
    assert (wanted.cluster_name, addresses(wanted)) == (name, addresses(MOVED))


def test_an_address_that_its_online_node_lacks_is_not_committed():
    wanted = versions.to_commit(TWO, MOVED, {1: {"10.9.0.1"}, 2: {"10.0.0.2"}}, is_trusted=True)
    assert addresses(wanted) == {"alpha": "10.9.0.1", "beta": "10.0.0.2"}
    assert versions.needs_restart(MOVED, wanted) and not versions.needs_restart(TWO, TWO)

"""Which corosync.conf a host takes from its peers. Its version never falls."""

from cluster.corosync import conf
from cluster.membership import versions
from tests.membership.examples import document_of


def file(nodes, version):
    return conf.with_version(document_of(nodes), version)


def test_the_committed_content_wins_at_the_highest_version():
    for local, expected in [
        (None, file(3, 5)), (file(2, 4), file(3, 5)), (file(2, 5), file(3, 5)), (file(2, 7), file(3, 7)),
        (file(3, 5), None), (file(3, 7), None),
    ]:  # fmt: skip
        assert versions.following_quorum(file(3, 5), local) == expected


def test_without_quorum_only_newer_content_is_taken():
    for committed, version, expected in [
        (file(3, 6), 6, file(3, 6)), (file(3, 6), 8, file(3, 8)), (file(3, 5), 5, None), (None, 4, None),
        (file(3, 4), 6, file(2, 6)),
    ]:  # fmt: skip
        assert versions.following_peers(committed, version, file(2, 5)) == expected


def test_a_hosts_own_change_of_the_members_stays_unless_it_is_outdated():
    for local, offered, is_outdated, expected in [
        (file(2, 6), file(3, 6), False, file(3, 6)), (file(2, 5), file(3, 6), False, None),
        (file(3, 7), file(3, 6), True, None), (file(4, 7), file(3, 6), False, None),
        (file(4, 7), file(3, 6), True, file(3, 6)), (file(4, 7), None, True, None),
    ]:  # fmt: skip
        assert versions.with_missed_members(file(2, 4), local, offered, is_outdated) == expected


def test_another_port_needs_a_restart_and_another_node_does_not():
    moved = conf.parse(conf.render(file(2, 5)).replace("linknumber: 0", "linknumber: 0\n mcastport: 65535"))
    assert versions.needs_restart(file(2, 5), moved) and not versions.needs_restart(file(3, 5), file(2, 6))

"""Which node a guest is moved to, and the limits and figures of that migration."""

from dataclasses import replace

import pytest

from cluster.guests.forecast import allowed_pause_s, forecast, restart_forecast
from cluster.guests.migration import Constraints, Host, Image, Migrant, Space
from cluster.guests.migration_planner import plan
from cluster.guests.placement import advice, emptying
from tests.guests.tables import config


def node(name, used, **more):
    return Host(name, memory=1000, memory_free=1000 - used, **more)


def vm(guest_id, memory, **rules):
    return Migrant(guest_id, config(""), {}, True, memory, memory, constraints=Constraints(**rules))


def test_above_80_percent_the_smallest_sufficient_vm_moves_to_a_node_that_stays_within_70():
    guests = [vm(100, 20), vm(101, 50), vm(102, 200)]
    for here, there, expected in ((800, 0, 0), (801, 0, 100), (850, 650, 101), (850, 651, 100), (851, 0, 102)):
        found = advice(guests, node("a", here), [node("b", there)])
        assert (found.migrant.guest_id if found else 0) == expected, (here, there)
    assert advice(guests, node("a", 900), [node("b", 600)]).migrant.guest_id == 101


def test_the_largest_guest_gets_the_emptiest_node_that_its_rules_allow():
    def targets(required=None, **rules):
        plans = emptying([vm(100, 50, **rules), vm(101, 300)], node("a", 0), [node("b", 200), node("c", 100)], required)
        return plans[100].target + plans[101].target

    assert (targets(), targets(companions={101}), targets({101: ["b"]})) == ("bc", "cc", "cb")
    assert targets({100: ["c"]}, opponents={101}) == "c"


def test_a_guest_that_fits_exactly_can_migrate():
    guest = replace(vm(100, 400), config=config("scsi0: s:100/a.raw & scsi1: s:100/b.raw,ro=1"))
    guest = replace(guest, images={"s:100/a.raw": Image("a", 100, 10), "s:100/b.raw": Image("b", 200, 20)})
    for used, room, blockers in ((600, 120, 0), (601, 120, 1), (600, 119, 1)):
        target = node("b", used, storages={"t": Space(room=room)})
        found = plan(guest, node("a", 0), target, {"s": "t", "": "other"})
        assert (len(found.hindrances), found.disk_bytes, found.new_storages) == (blockers, 30, {"t"})


def test_only_an_older_minor_version_of_qemu_causes_a_warning():
    versions = ((9, 1, 9), (9, 2, 0), (10, 0, 0))
    plans = [plan(vm(100, 1), node("a", 0, qemu=(9, 2, 4)), node("b", 0, qemu=each)) for each in versions]
    assert [len(each.warnings) for each in plans] == [1, 0, 0]


def test_the_allowed_downtime_doubles_every_five_rounds_up_to_two_seconds():
    assert [allowed_pause_s(0.1, rounds) for rounds in (4, 5, 10, 24, 25)] == [0.1, 0.2, 0.4, 1.6, 2]
    assert allowed_pause_s(3, 10) == 3


def test_copying_disks_adds_to_the_duration_but_not_to_the_downtime():
    for estimate in (lambda disks: forecast(disks, 500, 0, 100), lambda disks: restart_forecast(disks, 10**9, 100)):
        without, with_disks = estimate(0), estimate(700)
        assert with_disks.duration_s - without.duration_s == pytest.approx(7) and with_disks.pause_s == without.pause_s
    assert forecast(700, 0, 0, 100).duration_s == 7

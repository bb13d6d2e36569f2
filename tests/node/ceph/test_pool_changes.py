"""A change of a pool is refused if its I/O would stop or its data would not fit. Risky settings cause warnings."""

from datetime import date
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cluster.ceph import changes, summary
from cluster.ceph.forecast import Forecast
from cluster.ceph.pools import PoolSettings, changed, risk
from cluster.errors import InvalidInput
from cluster.node.ceph.components.pools import Pools
from tests.node.ceph.answers import TIB, Answers, rule_steps

RULES = [
    {"rule_id": 0, "rule_name": "hosts", "steps": rule_steps("host")},
    {"rule_id": 1, "rule_name": "disks", "steps": rule_steps("osd")},
    {"rule_id": 2, "rule_name": "slow", "steps": rule_steps("host", "hdd")},
    {"rule_id": 3, "rule_name": "racks", "steps": rule_steps("rack", "ssd")},
]


def in_racks(*racks, attached=3):
    """Each rack lists its hosts by number. Only the first `attached` racks are below the rule's root."""
    answers = Answers()
    buckets = [
        {"id": -10 - at, "name": f"rack{at}", "type": "rack", "children": [-2 - each for each in hosts]}
        for at, hosts in enumerate(racks)
    ]
    children = [each["id"] for each in buckets[:attached]] or [-2, -3, -4]
    answers["osd tree"]["nodes"][0]["children"] = children
    answers["osd tree"]["nodes"] += buckets
    return answers


def with_pool(answers, **pool):
    answers["osd crush rule dump"] = RULES
    answers["osd dump"]["pools"][0] = (
        {"pg_num": 32, "application_metadata": {}} | answers["osd dump"]["pools"][0] | pool
    )
    return answers


def risks(answers, **pool):
    maps = with_pool(answers, **pool).maps()
    return [each for each in (risk(maps.pools[0]), Forecast(maps).unplaced(maps.pools[0])) if each]


async def check(answers, *, has_objects=True, storages=("vms",), **settings):
    def returning(value):
        async def call(*_arguments):
            return value

        return call

    client = SimpleNamespace(
        command=answers.command,
        maps=returning(with_pool(answers).maps()),
        has_objects=returning(has_objects),
    )
    await Pools(client, SimpleNamespace(on_pool=lambda _: storages)).check_change("vms", PoolSettings(**settings))


def uneven():
    """Nodes with 5, 2 and 2 TiB hold 2.7 TiB in two copies."""
    answers = with_pool(Answers(), size=2, min_size=1)
    for leaf, weight in zip(answers["osd tree"]["nodes"][-3:], (5, 2, 2), strict=True):
        leaf["crush_weight"] = weight
    answers["df"]["pools"][0]["stats"] |= {"stored": int(2.7 * TIB), "bytes_used": int(5.4 * TIB)}
    return answers


@pytest.mark.parametrize(
    ("answers", "settings", "field", "reason"),
    [
        (Answers(), {"size": 5, "min_size": 4, "crush_rule": "hosts"}, "min_size", "only 3"),
        (Answers(), {"crush_rule": "slow"}, "crush_rule", "only 0"),
        (Answers(), {"crush_rule": "racks"}, "crush_rule", "only 0"),
        (in_racks([0, 1, 2]), {"crush_rule": "racks"}, "crush_rule", "only 1"),
        (in_racks([0, 1], [2]), {"min_size": 3, "crush_rule": "racks"}, "crush_rule", "only 2"),
        (Answers().stop(0), {"min_size": 3}, "min_size", "only 2"),
        (Answers(5).stop(0), {"min_size": 3}, "min_size", "stop all I/O"),
        (Answers(5), {"size": 5, "min_size": 4}, "min_size", "stop all I/O"),  # until the new copies are complete
        (uneven(), {"size": 3}, "size", "135 % full"),
    ],
)
async def test_a_change_that_would_block_or_overfill_the_pool_is_refused(answers, settings, field, reason):
    with pytest.raises(InvalidInput) as refused:
        await check(answers, **settings)
    assert reason in refused.value.fields[field]


async def test_other_changes_are_accepted_also_during_an_outage():
    await check(Answers(3, 2), size=5, min_size=3, crush_rule="disks")
    await check(Answers(5).stop(0, out=True), min_size=3)
    await check(with_pool(Answers(), crush_rule=3), crush_rule="hosts")
    for minimum in (1, 2):
        await check(Answers().stop(0).stop(1), min_size=minimum, crush_rule="hosts")


async def test_an_empty_pool_may_wait_for_its_osds_unless_a_storage_uses_it():
    await check(Answers(), has_objects=False, storages=(), crush_rule="slow")
    await check(Answers(5), has_objects=False, size=5, min_size=4)
    with pytest.raises(InvalidInput):
        await check(Answers(), has_objects=False, crush_rule="slow")
    files = with_pool(Answers(), application_metadata={"cephfs": {}})
    with pytest.raises(InvalidInput):
        await check(files, has_objects=False, storages=(), crush_rule="slow")


async def test_crushtool_overrules_the_estimate():
    answers = with_pool(Answers())
    answers["crushtool"] = {"1": 0}
    assert summary.summarize(answers.maps(), date(2026, 1, 1))["state"] == "error"
    answers["osd dump"]["pg_temp"] = [{"pgid": f"1.{each:x}"} for each in range(32)]
    assert summary.summarize(answers.maps(), date(2026, 1, 1))["state"] == "warning"


@pytest.mark.parametrize("has_manager", [True, False])
def test_a_smaller_size_frees_space_and_a_larger_one_keeps_the_overhead(has_manager):
    def forecast(size):
        return Forecast(maps, changes.with_pool(maps, changed(maps.pools[0], PoolSettings(size=size), maps)))

    maps = with_pool(Answers(4, stored=TIB * 8 // 10)).maps()
    maps = replace(maps, osds=tuple(replace(each, used=TIB * 92 // 100) for each in maps.osds))
    maps = maps if has_manager else replace(maps, managers=())
    assert forecast(2).obstacle == "" and "112 % full" in forecast(4).obstacle
    assert ("size is unknown" in str(forecast(2).warnings())) != has_manager


def test_a_pool_that_its_rule_cannot_place_is_an_error_although_ceph_is_healthy():
    found = summary.summarize(with_pool(Answers(), crush_rule=3).maps(), date(2026, 1, 1))
    assert (found["state"], found["headline"]) == ("error", "Pool has no OSDs")
    assert "rule racks" in found["checks"][0]["details"][0]
    assert (found["pg_states"], found["capacity"]["tolerance"]) == ({"stale+active+clean": 32}, "")
    found = summary.summarize(with_pool(in_racks([0, 1], [2]), crush_rule=3).maps(), date(2026, 1, 1))
    assert (found["state"], found["headline"]) == ("warning", "Pool cannot place all replicas")


@pytest.mark.parametrize(
    ("answers", "count"),
    [
        (in_racks(), 0),
        (in_racks([0, 1], [2], []), 2),
        (in_racks([0], [1], [2], attached=1), 1),
        (in_racks([0], [1], [2]).stop(0, out=True), 2),
    ],
)
def test_a_rule_with_too_few_racks_causes_a_warning(answers, count):
    (warning,) = risks(answers, crush_rule=3)
    assert f"only {count} of its 3" in warning and "rack" in warning


def test_a_minimum_equal_to_the_size_causes_a_warning():
    assert risks(in_racks([0], [1], [2]), crush_rule=3) == []
    assert "freeze" in risks(Answers(), min_size=3)[0]
    assert len(risks(Answers(), size=1, min_size=1)) == 1


def test_an_osd_outside_the_crush_map_is_reported():
    answers = with_pool(Answers(4))
    answers["osd tree"]["nodes"][4]["children"] = []
    (finding,) = summary.summarize(answers.maps(), date(2026, 1, 1))["checks"]
    assert (finding["title"], finding["details"]) == ("OSD not in the CRUSH map", ["osd.3"])

"""The steps that Ceph's operations plan, and the cleanup after a cancellation."""

from msgspec.structs import asdict, replace

from cluster.ceph.maps import Check
from cluster.ceph.operations import cancellation, growth, replacement, restart, retirement
from cluster.ceph.operations.preflight import GIB
from cluster.ceph.operations.record import Operation, Plan, Status, Step
from cluster.ceph.operations.survey import disk_id
from cluster.control.ceph_operation_requests import Deploy
from tests.ceph_logic.clusters import FILES, ceph, services
from tests.node.ceph.plans import DISK, NETWORK, TIB, preflight


def listed(steps):
    return ", ".join(f"{each.node} {each.daemon or each.action}" for each in steps)


def deployed(hosts="abc", settings=None, **of_last):
    check = preflight(names=hosts, **of_last)
    change = Deploy(network=NETWORK, disks=tuple(disk_id(each, DISK) for each in hosts), **settings or {})
    return check, growth.deploy(check, **asdict(change))


def test_a_deployment_has_three_or_five_monitors_and_the_chosen_settings():
    assert [len(deployed(hosts)[1].setup.monitors) for hosts in ("abc", "abcd", "abcde")] == [3, 3, 5]
    check, plan = deployed("abcd", {"size": 4, "min_size": 3, "cephfs": True, "encrypted": True})
    assert (check.errors, plan.setup.size, plan.setup.min_size, plan.setup.pg_num) == ([], 4, 3, 32)
    assert [each.node for each in plan.steps if each.daemon and each.daemon.kind == "mds"] == [*"abc"]
    assert [each.spec.encrypted for each in plan.steps if each.spec] == [True] * 4
    assert growth.metadata_server("1st").id == "m1st"


def test_the_limits_of_the_preflight_checks():
    assert [bool(deployed(clock_s=(s, s))[0].errors) for s in (0.05, 0.051, -0.051)] == [False, True, True]
    assert [bool(deployed(memory=size)[0].warnings) for size in (12 * GIB, 12 * GIB - 1)] == [False, True]
    assert "freeze" in deployed(settings={"min_size": 3})[0].warnings[0]
    for size, warnings in [(TIB * 13 // 10, []), (2 * TIB, ["25 %"])]:
        check = preflight(names="abc", disks=(disk := replace(DISK, size=size),))
        check.estimate(check.osd_steps(0, {"a": [DISK], "b": [DISK], "c": [disk]}, False))
        assert [each[:4] for each in check.warnings] == warnings


def test_a_new_node_gets_the_services_that_are_missing():
    for maps, monitor, daemons in [
        *((ceph(mons=mons), None, "z mon.z, ") for mons in ("a", "ab", "abcd")),
        *((ceph(mons=mons), None, "") for mons in ("abc", "abcde")),
        (ceph(), True, "z mon.z, "),
        (ceph(mons="ab"), False, ""),
        (ceph(file_systems=FILES, metadata_servers=services("ab")), None, "z mds.z, "),
        (ceph(file_systems=FILES, metadata_servers=services("aBC", "up:active")), None, "z mds.z, "),
        (ceph(file_systems=FILES, metadata_servers=services("abc")), None, ""),
    ]:
        check = preflight(maps, "abcdez")
        plan = growth.add_node(check, name="z", disks=[disk_id("z", DISK)], monitor=monitor, encrypted=None)
        assert (listed(plan.steps), check.errors) == (f"z install, {daemons}z create-osd", [])
    for flag in ("noup", "noin"):
        growth.add_disks(check := preflight(ceph(flags=(flag,)), "abc"), disks=[disk_id("a", DISK)], encrypted=None)
        assert flag in check.errors[-1]


def test_a_working_disk_is_drained_only_if_the_others_have_room():
    for disks, first in {"abcd": "a drain, ", "abc": "", "Abcd": ""}.items():
        check = preflight(ceph(disks), "abcd")
        plan = replacement.replace_disk(check, osdid=0, disk=disk_id("a", DISK), encrypted=None)
        assert (listed(plan.steps), check.errors) == (f"{first}a stop-osds, a destroy-osd, a create-osd, a recover", [])


def test_a_retired_node_is_replaced_before_it_goes_and_a_lost_one_afterwards():
    for maps, dead, steps, error in [
        (ceph("abcd"), False, "d install, d mon.d, c drain, c stop-osds, c remove-node", ""),
        (ceph("abCd", "abC"), True, "a remove-node, d install, d mon.d, a recover", ""),
        (ceph("abd", "abcd"), False, "c remove-node", ""),
        (ceph("abd", "abd", managers=services("ca", "active")), False, "b install, b mgr.b, c remove-node", ""),
        (ceph("abcD", "abd"), False, "c drain, c stop-osds, c remove-node", "down: osd.3"),
        (ceph("abc", "abd"), False, "c drain, c stop-osds, c remove-node", "only 2"),
    ]:
        plan = retirement.retire_node(check := preflight(maps, "abcd"), name="c", dead=dead, degraded=False)
        assert listed(plan.steps) == steps and error in str(check.errors) and bool(error) == bool(check.errors)
    retirement.retire_node(check := preflight(ceph(""), "abc"), name="c", dead=False, degraded=False)
    assert "three monitors" in check.errors[0]


def test_a_restart_skips_current_daemons_and_reduces_cephfs():
    servers, settings = services("abc", "up:active", version="18.2.7"), {"files": {"max_mds": "2"}}
    check = preflight(ceph(file_systems=FILES, metadata_servers=servers), "abc")
    options = {"node": "", "stale": ["a", "b"], "force": False, "noout": [1], "timeout_s": 30, "fs_settings": settings}
    plan = restart.restart(check, "mds", **options)
    assert listed(plan.steps) == "b reduce-fs, b mds.b, a mds.a, b restore-fs"
    assert [each.stage for each in plan.steps] == [0, 1, 2, 3] and plan.steps[-1].settings == settings["files"]
    assert [each.noout for each in restart.restart(check, "osd", **options).steps] == [False, True, False]
    unstable = "FS_DEGRADED MON_CLOCK_SKEW MON_DOWN OBJECT_UNFOUND OSD_DOWN PG_AVAILABILITY PG_DEGRADED SLOW_OPS"
    for code in unstable.split():
        maps = ceph(checks=(Check(code=code, severity="HEALTH_WARN", summary=""),))
        assert restart.health_obstacle(maps, force=False) and not restart.health_obstacle(maps, force=True)
    for code, is_muted in {
        "MGR_MODULE_ERROR": False,
        "DAEMON_OLD_VERSION": False,
        "OSD_UNREACHABLE": False,
        "OSD_FULL": True,
    }.items():
        maps = ceph(checks=(Check(code=code, severity="HEALTH_ERR", summary="", is_muted=is_muted),))
        assert not restart.health_obstacle(maps, force=False)


def test_a_cancellation_deletes_ceph_only_before_the_first_pool():
    deployment = "install create-osd create-pool verify"
    for kind, actions, done, cleanup in [
        ("deploy", deployment, 0, ""),
        ("deploy", deployment, 1, ", a purge, a clean-host"),
        ("deploy", deployment, 2, ""),
        ("add-disks", "install create-osd", 1, ", a discard-osds"),
        ("replace-disk", "drain destroy-osd", 1, ", a discard-osds, a restore-osds"),
        ("restart", "reduce-fs restart restore-fs", 1, ", a clear-noout, a restore-fs"),
    ]:
        steps = tuple(Step(n, "a", action, noout=action == "restart") for n, action in enumerate(actions.split()))
        operation = Operation(Plan(kind=kind, title="", steps=steps), Status(id="", user="", node="a"))
        operation = operation.advanced("a", done).failed("a", "First.").failed("a", "Second.")
        assert operation.status.message.endswith("First.")
        assert ("deleted" in cancellation.consequence(operation)) == (kind == "deploy" and done < 2)
        canceled = cancellation.canceled(operation, "root@pam", "a", ["a"])
        assert listed(canceled.remaining("a")) == f"a halt{cleanup}" and canceled.key == ("", 1)
        assert cancellation.canceled(canceled, "root@pam", "a", ["a"]).status.state == "ended"


def test_an_operation_on_the_wrong_node_is_refused():
    other = disk_id("b", DISK)
    for plan, options, error in [
        (replacement.replace_disk, {"osdid": 0, "disk": other, "encrypted": None}, "only disks of a"),
        (growth.add_node, {"name": "d", "disks": [other], "monitor": None, "encrypted": None}, "only disks of d"),
        (growth.add_node, {"name": "b", "disks": [other], "monitor": None, "encrypted": None}, "already has OSDs"),
        (growth.add_disks, {"disks": [disk_id("e", DISK)], "encrypted": None}, "witness"),
        (retirement.retire_node, {"name": "d", "dead": False, "degraded": False}, "no Ceph daemons"),
        (retirement.retire_node, {"name": "a", "dead": False, "degraded": True}, "permanently lost"),
    ]:
        plan(check := preflight(ceph(), "abcde", is_witness=True), **options)
        assert error in check.errors[0]


def test_a_stage_begins_when_all_nodes_have_finished_the_one_before():
    steps = (Step(0, "a", "install"), Step(0, "b", "install"), Step(1, "a", "initialize"))
    operation = Operation(Plan(kind="deploy", title="", steps=steps), Status(id="", user="", node="a"))
    for node, done, following in [("a", 1, "b install"), ("b", 1, "a initialize"), ("a", 2, "")]:
        operation = operation.advanced(node, done)
        assert (listed(operation.current.values()), operation.is_running) == (following, bool(following))

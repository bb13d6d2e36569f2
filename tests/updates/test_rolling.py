"""The transitions of a rolling update."""

import pytest

from cluster.control.update_requests import RollingUpdate, Turn
from cluster.errors import Conflict
from cluster.updates import rolling


def run(step, state="running", *, first="done", start=100, changed=200):
    return RollingUpdate("1", "bob@pve", start, changed, (Turn("alpha", first), Turn("beta", step)), state, "reason")


def test_a_command_never_cuts_the_step_of_an_online_node_short():
    for before, command, online, after in (
        (run("upgrade"), "pause", ["beta"], "pausing"), (run("upgrade"), "pause", ["alpha"], "paused"),
        (run("waiting"), "pause", ["beta"], "paused"), (run("upgrade", "failed"), "pause", ["beta"], "failed"),
        (run("upgrade"), "cancel", ["alpha"], "canceled"), (run("upgrade", "paused"), "cancel", ["beta"], "canceled"),
    ):  # fmt: skip
        assert rolling.controlled(before, command, "eve@pve", online).state == after
    for before, command in (
        (run("upgrade", "pausing"), "cancel"),
        (run("done"), "resume"),
        (run("health", "canceled"), "resume"),
    ):
        with pytest.raises(Conflict):
            rolling.controlled(before, command, "eve@pve", ["beta"])
    resumed = rolling.controlled(run("health", "failed"), "resume", "eve@pve", [])
    assert (resumed.state, resumed.user, resumed.message) == ("running", "eve@pve", "")


def test_an_update_ends_with_its_last_node_and_fails_at_its_current_one():
    assert rolling.with_turn(run("upgrade"), Turn("beta", "reboot")) == run("reboot")
    assert rolling.with_turn(run("refresh"), Turn("beta", "skipped")) == run("skipped", "done")
    assert rolling.with_turn(run("return", "canceled"), Turn("beta", "done")).state == "canceled"
    failed = rolling.failed(run("upgrade"), "No space.")
    assert failed.state == "failed" and "beta: No space." in failed.message
    assert rolling.failed(run("done", "done"), "No space.").state == "done"


def test_an_update_is_under_way_from_its_start_and_between_nodes():
    active = [run("waiting"), run("upgrade", "pausing"), run("waiting", first="waiting", start=50)]
    idle = [None, run("waiting", "paused"), run("upgrade", "failed"), run("waiting", first="waiting", start=51)]
    assert [each for each in active + idle if rolling.is_under_way(each, 50)] == active


def test_an_update_is_late_after_an_hour_by_both_clocks_and_a_reboot_may_take_45_minutes():
    for one in (run("waiting"), run("waiting", start=200, changed=100)):
        times = ((3801, 3601), (3800, 3601), (3801, 3600))
        assert [rolling.is_late(one, *each) for each in times] == [True, False, False]
    assert [rolling.offline_limit_s(Turn("beta", step)) / 60 for step in ("reboot", "health")] == [45, 10]

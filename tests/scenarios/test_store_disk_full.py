"""The store's contract when a disk is full: on one node, and on a majority, under load.

A store has some room of its own (its log on disk is made long once), so it goes on for a while on a full disk.

Who writes on such a node hears of it at once and never waits; the others go on while they are a majority; and once
there is room again, the node is back by itself.
"""

from __future__ import annotations

import errno
import shutil
import time
from collections.abc import Callable
from typing import Any

import pytest

from cluster.control import check_requests, status_requests, store_requests
from cluster.errors import NoQuorum, OutcomeUnknown, StoreRefusal
from demo.places import OWN_STATE
from demo.visitor import eventually
from tests.scenarios.consoles import heard, shell
from tests.scenarios.evidence import ask
from tests.scenarios.filler import filling_up
from tests.scenarios.healing import PAUSE_S, await_one_store, await_write, watch_healing
from tests.scenarios.load import FAILED, OK, UNKNOWN, Load
from tests.scenarios.office import NAMES, Office

BALLAST = f"{OWN_STATE}/ballast"
FULL_S = 30.0
ANSWERS = 20
pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]


def fill(office: Office, name: str) -> None:
    """The last byte goes too: a block at a time once no more large pieces fit."""
    for block in ("1M", "4k"):
        said = office.lab.output(name, ["dd", "if=/dev/zero", f"of={BALLAST}-{block}", f"bs={block}", "conv=fsync"])
        assert "No space left" in said


def fill_nearly(office: Office, name: str) -> None:
    """Leaves at most 60 MiB, whatever the size of the disk."""
    surplus = shutil.disk_usage(office.lab.path(name, OWN_STATE)).free - (60 << 20)
    office.lab.path(name, f"{BALLAST}-1M").write_bytes(bytes(max(surplus, 0)))


def make_room(office: Office, name: str) -> None:
    for block in ("1M", "4k"):
        office.lab.path(name, f"{BALLAST}-{block}").unlink(missing_ok=True)


@pytest.mark.parametrize("victims", [["gamma"], ["beta", "gamma"]], ids=" and ".join)
def test_a_full_disk_is_told_at_once_and_over_when_there_is_room(
    office: Office, victims: list[str], tell: Callable[[str], None]
) -> None:
    others = [name for name in NAMES if name not in victims]
    try:
        fill_nearly(office, victims[0])
        before = disk_finding(office, victims[0])
        assert before["severity"] == "warning" and "MiB free. Free up space" in before["sentence"]
        with Load(office.nodes, size=50_000, pause_s=0.01) as filling:
            time.sleep(0.5)
            for name in victims:
                fill(office, name)
            for name in victims:
                await_full(office, filling, name)
        with Load(office.nodes) as load:
            full_at = time.monotonic()
            for name in victims:
                await_answers(load, name)
                assert not load.acknowledged_by(name, full_at), f"{name} acknowledged what it cannot keep"
                assert_refused_without_waiting(office, name)
                assert ask(office[name], store_requests.StoreRead("corosync.conf"))["data"], "reading goes on"
                assert "is full. Free up disk space" in standing(office, name)["trouble"]
                assert not standing(office, name)["writable"]
                finding = disk_finding(office, name)
                assert finding["severity"] == "error" and "is full" in finding["sentence"]
            if len(others) > len(victims):
                await_write(load, others[0])
            else:
                assert_minority_names_the_full_disks(office, others[0], victims)
            logs = office.logs()
            for name in victims:
                make_room(office, name)
            healing = watch_healing(office.lab, load)
    finally:
        for name in victims:
            make_room(office, name)
    assert [standing(office, name)["trouble"] for name in victims] == [""] * len(victims)
    tell(f"disk full on {', '.join(victims)}: {healing}; {office.judged(load, logs)}; before: {office.judged(filling)}")


def test_a_member_boots_with_a_full_disk(office: Office) -> None:
    alpha, gamma = office["alpha"], office["gamma"]
    office.cut_power(["gamma"])
    eventually("alpha notices the power cut", lambda: "gamma" not in alpha.online(), FULL_S)
    office.lab.start("gamma")
    gamma.enter = office.lab.enter("gamma")
    for ring_id in office.lab.path("gamma", "/var/lib/corosync").glob("ringid_*"):
        ring_id.unlink()  # corosync does not flush it
    with filling_up(office.lab, "gamma"):
        office.start(["gamma"])
        eventually("gamma reports the cause", lambda: "is full" in standing(office, "gamma")["trouble"], FULL_S)
        assert "gamma" in gamma.command("cat", "/etc/pve/corosync.conf").stdout
        eventually("alpha manages gamma", lambda: alpha.get("/nodes/gamma/disks/usage")["avail"] == 0, FULL_S)
        with shell(alpha, "gamma") as line:
            line.send(b"0:14:echo $((6*7))\r")
            heard(line, b"42")
        ask(alpha, store_requests.StoreWrite("while-gamma-is-full", b"x"))
    await_one_store(office.nodes, FULL_S)
    ask(gamma, store_requests.StoreWrite("gamma-is-back", b"x"))
    on_disk = office.lab.path("gamma", f"{office.lab.disk('gamma')}/var/lib/corosync")
    eventually("the ring ID is on disk again", lambda: list(on_disk.glob("ringid_*")), FULL_S)


def await_full(office: Office, load: Load, name: str) -> None:
    """Until the node's store has used up what room it had of its own; else the failure says how all of them stand."""
    until_s = time.monotonic() + FULL_S
    while "is full" not in standing(office, name)["trouble"]:
        assert time.monotonic() < until_s, (
            f"{name} still has room: {[standing(office, one) for one in NAMES]}; {load}; "
            f"{office.lab.output(name, ['df', '-k', OWN_STATE])}{office.lab.output(name, ['ls', '-ls', OWN_STATE])}"
        )
        time.sleep(PAUSE_S)


def standing(office: Office, name: str) -> dict[str, Any]:
    found: dict[str, Any] = ask(office[name], status_requests.Status())["cluster"]["store"]
    return found


def disk_finding(office: Office, name: str) -> dict[str, Any]:
    return next(finding for finding in ask(office[name], check_requests.CheckNode()) if finding["code"] == "disk")


def assert_minority_names_the_full_disks(office: Office, name: str, victims: list[str]) -> None:
    def names_them() -> bool:
        store = standing(office, name)
        return not store["writable"] and all(f"{victim} reports: The disk" in store["reason"] for victim in victims)

    eventually(f"{name} reports whose disks are full", names_them, FULL_S)
    with pytest.raises((StoreRefusal, NoQuorum, OutcomeUnknown)):
        ask(office[name], store_requests.StoreWrite(f"alone-on-{name}", b"x", timeout_s=1))
    assert ask(office[name], store_requests.StoreRead("corosync.conf"))["data"], "reading goes on"


def await_answers(load: Load, name: str) -> None:
    def answered() -> int:
        return sum(f"-{name}-" in call.process for outcome in (OK, FAILED, UNKNOWN) for call in load.changes(outcome))

    eventually(f"{name} has answered {ANSWERS} writes", lambda: answered() >= ANSWERS, FULL_S)


def assert_refused_without_waiting(office: Office, name: str) -> None:
    """The write may wait longer than `ask` does, so the refusal cannot come from its timeout."""
    with pytest.raises(StoreRefusal) as refused:
        ask(office[name], store_requests.StoreWrite(f"no-room-on-{name}", b"x", timeout_s=30))
    assert refused.value.errno == errno.ENOSPC, refused.value.message

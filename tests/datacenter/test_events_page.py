"""Datacenter → Events over a real daemon: who may look, what is chosen, and the files."""

from __future__ import annotations

import csv
import io
import json

import pytest

from cluster.control.access_requests import UserAdd
from cluster.events import timeline
from cluster.events.recorded import Recorded
from tests.datacenter.event_pages import node as node
from tests.datacenter.event_pages import root as root
from tests.datacenter.reader import Reader, text
from tests.node.alone import Alone

PLACE = "/datacenter/events"


async def test_what_happened_is_shown_with_who_did_it(node: Alone, root: Reader) -> None:
    await node.write("notes.txt", "an unrelated write just before")
    await node.write("datacenter.cfg", "keyboard: de\n")
    node.daemon.timeline.recorder._fold_now()
    page = text(await root.get(PLACE))
    assert "Changed the datacenter options" in page and "was written" not in page
    page = text(await root.get(PLACE, kind="all"))
    assert "datacenter.cfg was written." in page and "root@pam" in page and "written on alpha via" in page
    assert "The Quire service started." in page.replace("&#x27;", "'")


async def test_only_what_is_chosen_is_shown_and_nothing_is_said_to_be_nothing(node: Alone, root: Reader) -> None:
    shown = await root.get(f"{PLACE}/shown", kind="lock")
    assert "No matching events" in text(shown)
    assert shown.headers["HX-Push-Url"] == f"{PLACE}?kind=lock"
    assert "service started" in text(await root.get(f"{PLACE}/shown", kind="node", node="alpha"))
    assert "service started" not in text(await root.get(f"{PLACE}/shown", kind="node", until="1971-01-01T00:00"))
    for wrong in ({"kind": "nonsense"}, {"since": "yesterday"}):
        assert (await root.get(PLACE, **wrong)).status_code == 400


async def test_files_hold_what_is_chosen_and_no_formula(node: Alone, root: Reader) -> None:
    node.daemon.timeline.recorder.record(
        node.daemon.timeline.recorder.events[0].__class__("lock", "lock-taken", "=1+1")
    )
    answer = await root.get(f"{PLACE}/file.csv", kind="lock")
    assert answer.headers["Content-Disposition"].startswith('attachment; filename="events-')
    (row,) = csv.DictReader(io.StringIO(answer.content.decode()))
    assert (row["node"], row["code"], row["about"]) == ("alpha", "lock-taken", "'=1+1")
    whole = json.loads((await root.get(f"{PLACE}/file.json")).content)
    assert {row["code"] for row in whole["events"]} >= {"started", "lock-taken"}
    assert (await root.get(f"{PLACE}/file.xml")).status_code == 400


async def test_who_may_not_audit_sees_nothing(node: Alone) -> None:
    await node.ask(UserAdd(userid="alice@pve", user="root@pam"))
    page = await Reader(node, "alice@pve").get(PLACE)
    assert page.status_code == 403


async def test_changes_to_credentials_nodes_and_guests_are_in_the_log(node: Alone, root: Reader) -> None:
    await node.write("nodes/alpha/qemu-server/100.conf", "name: payroll\n", door="cli")
    for path in ("priv/shadow.cfg", "nodes/alpha/config", "firewall/100.fw", "snapshot-schedules.cfg"):
        await node.write(path, "\n")
    node.daemon.timeline.recorder._fold_now()
    page = text(await root.get(PLACE))
    for words in ("guest config files", "a password", "node options", "firewall of payroll (100)", "scheduled jobs"):
        assert words in page


@pytest.mark.parametrize(("lost_s", "is_cause"), [(950, False), (1002, True)])
def test_a_failure_is_not_blamed_on_an_outage_before_the_task(lost_s: int, is_cause: bool) -> None:
    failed = Recorded("task", "task-failed", f"UPID:alpha:1:1:{1000:X}:qmstart:100:root@pam:", "", time_s=1005)
    events = timeline.place({"alpha": [Recorded("quorum", "quorum-lost", "", "", time_s=lost_s), failed]})
    assert bool(timeline.rows(events, timeline.Chosen())[0]["cause"]) == is_cause

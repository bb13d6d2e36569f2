"""The witness on the Cluster page: how it stands, what the dialogs ask of the daemon, and its place in the drawing."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

import pytest

from cluster.control.witness_requests import RemoveWitness, SetUpWitness
from cluster.errors import Conflict
from cluster.health.summary import quorum_standing
from cluster.model import WitnessSeen, WitnessState
from datacenter.membership import topology
from datacenter.membership.witness_words import standing
from tests.datacenter.conftest import Visitor, text
from tests.datacenter.fake_daemon import FakeDaemon

SET_UP, REMOVE = "/datacenter/cluster/witness", "/datacenter/cluster/witness/remove"
HERE = WitnessSeen(True, "Connected", True, 1e9, True, tls=True)
PLAIN = replace(HERE, tls=False)
GONE = WitnessSeen(True, "Connecting", False, 1e9)
LINE = "quire-witness:e30"


def witness(*seen: WitnessSeen, **other: Any) -> WitnessState:
    named = tuple(zip(("alpha", "beta"), seen, strict=False))
    told = {"votes": 1, "connected": any(one.connected for one in seen), "since_s": 1e9, "managed": True} | other
    return WitnessState("10.0.0.9", "ffsplit", 1, seen=named, **told)


@pytest.mark.parametrize(
    ("state", "level", "says"),
    [
        (witness(HERE, HERE), "good", "It provides 1 vote."),
        (witness(HERE, GONE), "warning", "Not connected: beta."),
        (witness(HERE, PLAIN), "warning", "from beta to 10.0.0.9 does not use TLS"),
        (witness(HERE, replace(HERE, tls=None)), "good", "It provides 1 vote."),
        (witness(GONE, GONE, votes=0), "bad", "No node can reach 10.0.0.9. It does not vote"),
        (witness(resting=True, votes=0), "plain", "while the node count is odd"),
        (WitnessState(advice="Two is an even number."), "plain", "Two is an even number."),
    ],
)
def test_how_it_stands(daemon: FakeDaemon, state: WitnessState, level: str, says: str) -> None:
    daemon.form(2)
    stands = standing(replace(daemon.cluster, witness=state))
    assert stands.level == level and says in stands.sentence


async def test_how_each_node_is_connected_is_said_in_the_page_s_language(visitor: Visitor, daemon: FakeDaemon) -> None:
    daemon.form(2)
    daemon.cluster = replace(daemon.cluster, witness=witness(HERE, GONE))
    page = text(await visitor.get("/datacenter/cluster", Accept_Language="de"))
    assert "Verbunden" in page and "Wird verbunden" in page and "Connect" not in page


async def test_the_page_shows_it_with_every_node_and_without_one_how_to_get_it(
    visitor: Visitor, daemon: FakeDaemon
) -> None:
    daemon.form(2)
    daemon.cluster = replace(daemon.cluster, witness=WitnessState(advice="Two is an even number."))
    page = text(await visitor.get("/datacenter/cluster"))
    assert "Set up QDevice" in page and "Recommended with an even node count" in page
    assert "Two is an even number." in text(await visitor.get(SET_UP))
    daemon.cluster = replace(daemon.cluster, witness=witness(HERE, GONE))
    page = text(await visitor.get("/datacenter/cluster"))
    assert "Remove QDevice" in page and "Degraded" in page and "1 of 1" in page and "Connecting" in page
    assert re.search(r"TLS</dt><dd>Yes<", page)
    daemon.cluster = replace(daemon.cluster, witness=witness(HERE, PLAIN))
    assert re.search(r"TLS</dt><dd>No<", text(await visitor.get("/datacenter/cluster")))


async def test_what_is_pasted_is_what_the_daemon_is_asked(visitor: Visitor, daemon: FakeDaemon) -> None:
    daemon.form(2)
    assert 'name="force"' not in text(await visitor.get(SET_UP))
    assert (await visitor.post(SET_UP, {"invitation": f"  {LINE} "})).status_code == 200
    assert daemon.last(SetUpWitness) == SetUpWitness(LINE, False, "root@pam")
    daemon.form(3)
    assert 'name="force"' in text(await visitor.get(SET_UP))


async def test_a_refusal_stands_at_the_field(visitor: Visitor, daemon: FakeDaemon) -> None:
    daemon.form(2)
    for line in ("", "x" * 3000):
        answer = await visitor.post(SET_UP, {"invitation": line})
        assert answer.status_code == 422 and 'data-field="invitation"' in text(answer)
    daemon.refusals[SetUpWitness] = Conflict("A witness needs real corosync.")
    answer = await visitor.post(SET_UP, {"invitation": LINE})
    assert answer.status_code == 422 and "needs real corosync" in text(answer)


async def test_removing_it_wants_its_host_typed(visitor: Visitor, daemon: FakeDaemon) -> None:
    daemon.form(2)
    daemon.cluster = replace(daemon.cluster, witness=witness(HERE, HERE))
    assert "loses quorum when either node fails" in text(await visitor.get(REMOVE))
    answer = await visitor.post(REMOVE, {"confirm": "yes"})
    assert answer.status_code == 422 and 'data-field="confirm"' in text(answer)
    assert not any(isinstance(one, RemoveWitness) for one in daemon.asked)
    assert (await visitor.post(REMOVE, {"confirm": "10.0.0.9"})).status_code == 200
    assert daemon.last(RemoveWitness).user == "root@pam"


def test_the_drawing_has_it_apart_with_a_line_to_every_node(daemon: FakeDaemon) -> None:
    daemon.form(2)
    drawing = topology.seen(replace(daemon.cluster, witness=witness(HERE, GONE)))
    assert (drawing.spots[-1].label, drawing.spots[-1].votes, drawing.spots[-1].name) == ("10.0.0.9", 1, "")
    lines = [line for line in drawing.lines if line.link == topology.WITNESS_LINK]
    assert [line.level for line in lines] == ["good", "bad"]
    assert lines[1].name == "QDevice" and "beta is not connected to the QDevice." in [one.sentence for one in lines]
    resting = topology.seen(replace(daemon.cluster, witness=witness(resting=True, votes=0)))
    assert resting.spots[-1].word == "QDevice, inactive"
    assert not [line for line in resting.lines if line.link == topology.WITNESS_LINK]


def test_the_banner_names_it(daemon: FakeDaemon) -> None:
    daemon.form(2)
    assert (
        "The QDevice 10.0.0.9 provides 1 vote."
        in quorum_standing(replace(daemon.cluster, witness=witness(HERE))).sentence
    )
    gone = quorum_standing(replace(daemon.cluster, witness=witness(GONE, votes=0)))
    assert gone.level == "warning" and gone.word == "QDevice offline" and "10.0.0.9 is not responding" in gone.sentence

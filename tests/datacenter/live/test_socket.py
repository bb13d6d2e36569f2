"""The live WebSocket: authentication, the messages in both directions, and topics."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import replace
from typing import Any
from urllib.parse import quote

import pytest
from channels.layers import get_channel_layer
from channels.testing import WebsocketCommunicator

from cluster.control import session_requests
from cluster.control.request import as_plain
from cluster.errors import Unavailable
from cluster.model import Change
from datacenter.api.permission import SIGNED_IN
from datacenter.live import consumers, topics
from datacenter.live.send_queue import IN_FLIGHT_MAX
from datacenter.routing import sockets
from datacenter.sheets.privileges import Privileges
from datacenter.summary import live as summary
from datacenter.templatetags.quire import mark
from tests.datacenter.conftest import cookie_of, ticket
from tests.datacenter.fake_daemon import FakeDaemon
from tests.datacenter.websocket_line import HOST, OWN

WAIT_S = 10

Open = Callable[..., Awaitable[WebsocketCommunicator]]


def connect(
    life: int = 1, origin: bytes | None = OWN, path: str = "/live", host: bytes = HOST, others: bytes = b"other=1; "
) -> WebsocketCommunicator:
    headers = [(b"host", host), (b"cookie", others + f"{cookie_of(life)}={quote(ticket(life), safe='')}".encode())]
    if origin is not None:
        headers.append((b"origin", origin))
    return WebsocketCommunicator(sockets, path, headers)


@pytest.fixture
async def opened(daemon: FakeDaemon) -> AsyncIterator[Open]:
    """Open a page's socket; changes of the daemon reach it."""
    layer: Any = get_channel_layer()
    sending: list[asyncio.Future[None]] = []
    sockets_open: list[WebsocketCommunicator] = []

    def send(change: Change) -> None:
        message = {"type": "live.change", "change": as_plain(change), "source": daemon.source}
        sending.append(asyncio.ensure_future(layer.group_send("live", message)))

    async def open_one(path: str = "/live") -> WebsocketCommunicator:
        socket = connect(daemon.life, path=path)
        assert (await socket.connect(WAIT_S))[0]
        sockets_open.append(socket)
        return socket

    daemon.listener = send
    yield open_one
    for socket in sockets_open:
        await socket.disconnect(timeout=WAIT_S)
    await asyncio.gather(*sending)


async def receive_until(socket: WebsocketCommunicator, what: str) -> str:
    """The next message with `what` in it."""
    while True:
        message: str = await socket.receive_from(WAIT_S)
        if what in message:
            return message


async def closed_with(socket: WebsocketCommunicator) -> int:
    connected, code = await socket.connect(WAIT_S)
    if connected:
        said = await socket.receive_output(WAIT_S)
        assert said["type"] == "websocket.close"
        code = said["code"]
    await socket.disconnect(timeout=WAIT_S)
    return int(code or 0)


# --- who gets one -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "origin",
    [
        None,
        b"null",
        b"https://evil.example",
        b"https://node.example",
        b"https://node.example:8007",
        b"http://node.example:8006",
        b"https://NODE.example:8006",
        b"https://node.example.:8006",
        b"https://xn--nde-sna.example:8006",
        b"https://node.example:8006.evil.example",
    ],
)
async def test_t32_a_page_of_another_site_is_closed_before_it_opens(daemon: FakeDaemon, origin: bytes | None) -> None:
    socket = connect(origin=origin)
    connected, code = await socket.connect(WAIT_S)
    assert not connected and code == consumers.FOREIGN_ORIGIN
    await socket.disconnect(timeout=WAIT_S)


async def test_an_invalid_ticket_closes_the_socket(daemon: FakeDaemon) -> None:
    assert await closed_with(connect(life=9)) == consumers.NOT_SIGNED_IN


async def test_a_daemon_that_does_not_answer_means_try_again_later(daemon: FakeDaemon) -> None:
    daemon.refusals[session_requests.CheckTicket] = Unavailable("The daemon of this node does not answer.")
    assert await closed_with(connect()) == consumers.TRY_AGAIN_LATER


@pytest.mark.parametrize(
    "others", [b"a[]=1; ", b'j={"a": "b, c"}; ', "ä=ü; ".encode("latin-1"), b"; ;=; ;", b"x; ", b'q="; ', b"$Path=/; "]
)
async def test_t32_odd_cookies_of_other_sites_on_this_host_close_nobodys_socket(
    daemon: FakeDaemon, others: bytes
) -> None:
    socket = connect(others=others)
    assert (await socket.connect(WAIT_S))[0]
    assert "live-flow" in await receive_until(socket, "live-flow")
    await socket.disconnect(timeout=WAIT_S)


async def test_there_is_no_other_socket(daemon: FakeDaemon) -> None:
    socket = connect(path="/elsewhere")
    assert await socket.connect(WAIT_S) == (False, 4404)


# --- what it hears ----------------------------------------------------------------------------------------------------


async def test_a_page_receives_a_full_update_and_then_each_change(daemon: FakeDaemon, opened: Open) -> None:
    daemon.form(3)
    socket = await opened()
    initial = await receive_until(socket, 'id="cluster-nodes"')
    assert "gamma" in initial and f'data-change-number="{daemon.number}"' in initial
    daemon.set_online("gamma", False)
    change = await receive_until(socket, 'id="node-state-gamma"')
    assert 'data-state="offline"' in change and "Live" in initial


async def test_a_page_that_is_up_to_date_is_sent_nothing_it_has(daemon: FakeDaemon, opened: Open) -> None:
    daemon.form(3)
    socket = await opened(f"/live?at={quote(daemon.source)}:{daemon.number}")
    first = await receive_until(socket, "live-mark")
    assert "live-flow" in first and "cluster-nodes" not in first
    late = await opened("/live?at=former:3")
    assert "cluster-nodes" in await receive_until(late, "cluster-nodes")


async def test_a_node_page_receives_that_nodes_updates(daemon: FakeDaemon, opened: Open) -> None:
    daemon.form(3)
    socket = await opened()
    await socket.send_json_to({"topics": ["node-summary/beta"]})
    await receive_until(socket, 'id="node-details-beta"')
    daemon.run_guests(3)
    await receive_until(socket, "of 1 running")
    await socket.send_json_to({"topics": ["node-head/beta"]})
    await receive_until(socket, "Enter maintenance mode")
    nodes = tuple(replace(node, maintenance=node.name == "beta") for node in daemon.cluster.nodes)
    daemon.show(replace(daemon.cluster, nodes=nodes))
    await receive_until(socket, "Exit maintenance mode")


async def test_a_user_without_sys_audit_gets_guests_in_the_tree_but_no_nodes(daemon: FakeDaemon, opened: Open) -> None:
    daemon.form(3)
    daemon.hold_nothing()
    socket = await opened()
    await socket.send_json_to({"topics": ["tree/server"]})
    empty = await receive_until(socket, "tree-list")
    daemon.run_guests(1)
    tree = await receive_until(socket, "guest-100")
    assert "/nodes/" not in empty + tree and "beta" not in empty + tree and "office" not in empty + tree


async def test_a_user_without_sys_audit_gets_only_their_own_tasks(daemon: FakeDaemon, opened: Open) -> None:
    daemon.form(3)
    daemon.hold_nothing()
    socket = await opened()
    await socket.send_json_to({"topics": ["own-tasks"]})
    await receive_until(socket, "No recent tasks")
    daemon.hear_of_task("UPID:beta:00000001:00000009:68A1B6C3:qmstart:101:bob@pve:")
    daemon.hear_of_task("UPID:beta:00000002:00000009:68A1B6C3:qmstart:102:root@pam:")
    assert "Start VM 101" not in await receive_until(socket, "Start VM 102")


async def test_a_user_without_sys_audit_sees_a_watched_task_end(daemon: FakeDaemon, opened: Open) -> None:
    daemon.hold_nothing()
    upid = daemon.begin("qmcreate", ("first step",), lambda: None)
    socket = await opened()
    await socket.send_json_to({"watch": upid})
    await receive_until(socket, "<ol")
    daemon.go_on()
    assert f"task-status-{mark(upid)}" in await receive_until(socket, ">Done<")


async def test_a_watched_log_comes_whole_and_then_line_by_line(daemon: FakeDaemon, opened: Open) -> None:
    upid = daemon.begin("clustercreate", ("first step", "second step"), lambda: None)
    socket = await opened()
    await receive_until(socket, "first step")
    await socket.send_to(json.dumps({"watch": upid}))
    whole = await receive_until(socket, "<ol")
    assert "first step" in whole and "hx-swap-oob=true" in whole
    daemon.go_on()
    added = await receive_until(socket, "beforeend")
    assert "second step" in added and "first step" not in added


async def test_a_window_that_opens_late_receives_the_final_status(daemon: FakeDaemon, opened: Open) -> None:
    """The window was made while it ran; what was pushed until it was on the page had no place there."""
    upid = daemon.begin("clustercreate", ("first step",), lambda: None)
    socket = await opened()
    daemon.go_on()
    await receive_until(socket, ">Done<")
    await socket.send_to(json.dumps({"watch": upid}))
    assert f'id="task-status-{mark(upid)}"' in await receive_until(socket, ">Done<")


async def test_a_task_that_ends_while_its_log_is_fetched_stays_done(daemon, opened, monkeypatch):
    asked, may_answer, call = asyncio.Event(), asyncio.Event(), consumers.gateway.call

    async def delayed(request, *more):
        if isinstance(request, consumers.TaskLog) and not asked.is_set():
            asked.set()
            await may_answer.wait()
        return await call(request, *more)

    upid = daemon.begin("clustercreate", ("first step",), lambda: None)
    socket = await opened()
    await receive_until(socket, "first step")
    monkeypatch.setattr(consumers.gateway, "call", delayed)
    await socket.send_to(json.dumps({"watch": upid}))
    await asked.wait()
    daemon.go_on()
    await receive_until(socket, ">Done<")
    may_answer.set()
    await socket.send_to(json.dumps({"node": "@storages"}))  # answered after everything that the watch sends
    while "store-changed" not in (message := await socket.receive_from(WAIT_S)):
        assert 'data-level="running"' not in message


async def test_a_gap_in_the_log_reloads_it(daemon: FakeDaemon, opened: Open) -> None:
    upid = daemon.begin("clustercreate", ("first step",), lambda: None)
    socket = await opened()
    await socket.send_to(json.dumps({"watch": upid}))
    await receive_until(socket, "hx-swap-oob=true")
    daemon.logs[upid] += ["lost one", "lost two"]
    daemon.log(upid, "after the hole")
    whole = await receive_until(socket, "after the hole")
    assert "lost one" in whole and "beforeend" not in whole


async def test_filtered_items_do_not_use_the_send_window(daemon: FakeDaemon, opened: Open) -> None:
    """Lines of a log it does not show: it can never say that it has seen them."""
    daemon.form(3)
    upid = daemon.begin("clustercreate", ("first step",), lambda: None)
    socket = await opened()
    await receive_until(socket, 'id="cluster-nodes"')
    for number in range(IN_FLIGHT_MAX + 1):
        daemon.log(upid, f"line {number}")
        await asyncio.sleep(0.001)
    daemon.set_online("gamma", False)
    assert 'data-state="offline"' in await receive_until(socket, 'id="node-state-gamma"')


async def test_watching_an_unknown_task_is_harmless(daemon: FakeDaemon, opened: Open) -> None:
    socket = await opened()
    await socket.send_to(json.dumps({"watch": "UPID:nothing"}))
    daemon.form(2)
    await receive_until(socket, "cluster-nodes")


async def test_an_idle_page_receives_heartbeats(
    daemon: FakeDaemon, opened: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(consumers, "PULSE_S", 0.05)
    socket = await opened()
    await receive_until(socket, "live-pulse")


@pytest.mark.usefixtures("lasting_access_caches")
async def test_t69_a_ticket_that_is_withdrawn_ends_its_sockets(
    daemon: FakeDaemon, opened: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(consumers, "RECHECK_S", 0.05)
    socket = await opened()
    daemon.life = 5
    while (said := await socket.receive_output(WAIT_S))["type"] != "websocket.close":
        pass
    assert said["code"] == consumers.NOT_SIGNED_IN


@pytest.mark.usefixtures("lasting_access_caches")
async def test_t69_a_right_taken_away_ends_the_sockets_that_were_opened_with_it(
    daemon: FakeDaemon, opened: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(consumers, "RECHECK_S", 0.05)
    socket = await opened()
    await receive_until(socket, "cluster-nodes")
    daemon.held = {}
    while (said := await socket.receive_output(WAIT_S))["type"] != "websocket.close":
        pass
    assert said["code"] == consumers.RIGHTS_CHANGED


# --- what it may say --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "said",
    [
        "hello",
        "[]",
        '{"seen": -1}',
        '{"seen": "x"}',
        '{"do": "harm"}',
        '{"watch": 5}',
        '{"watch": "%s"}' % ("U" * 257),
        "{" * 2000,
    ],
)
async def test_an_invalid_message_closes_the_socket(daemon: FakeDaemon, opened: Open, said: str) -> None:
    socket = await opened()
    await socket.send_to(said)
    while (heard := await socket.receive_output(WAIT_S))["type"] != "websocket.close":
        pass
    assert heard["code"] == consumers.NOT_UNDERSTOOD


async def test_a_binary_message_closes_the_socket(daemon: FakeDaemon, opened: Open) -> None:
    socket = await opened()
    await socket.send_to(bytes_data=b"\x00")
    while (heard := await socket.receive_output(WAIT_S))["type"] != "websocket.close":
        pass
    assert heard["code"] == consumers.NOT_UNDERSTOOD


# --- topics -----------------------------------------------------------------------------------------------------------


async def test_a_reload_that_the_summary_postpones_needs_no_further_change(
    daemon: FakeDaemon, opened: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(summary, "REST_PER_WORK", 1e9)  # the longest pause, as after a slow reload
    daemon.form(3)
    daemon.run_guests(12)
    socket = await opened()
    await socket.send_json_to({"topics": ["summary/beta"]})
    await receive_until(socket, "4 guests stay down")
    daemon.run_guests(15)
    await receive_until(socket, "5 guests stay down")


async def test_a_failed_update_is_retried_without_a_further_change(
    daemon: FakeDaemon, opened: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def busy_at_first(update: topics.Update) -> list[str]:
        update.state["runs"] = update.state.get("runs", 0) + 1
        if update.state["runs"] < 4:
            raise Unavailable("The daemon is busy.")
        return ["<p>recovered</p>"]

    monkeypatch.setitem(topics.registered(), "busy", topics.Topic(busy_at_first, SIGNED_IN, 0.05))
    socket = await opened()
    await socket.send_json_to({"topics": ["busy"]})
    await receive_until(socket, "recovered")


async def test_a_topic_is_rendered_for_its_user_and_sends_only_what_changed(
    daemon: FakeDaemon, opened: Open, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def offline(update: topics.Update) -> list[str]:
        privs = await Privileges.of(update.request)
        names = [node.name for node in update.snapshot.cluster.nodes if node.online is False]
        return [f"<p>{update.argument} for {privs.user}</p>", f"<p>offline: {names}</p>"]

    monkeypatch.setitem(topics.registered(), "offline", topics.Topic(offline, SIGNED_IN, 60))
    daemon.form(3)
    socket = await opened()
    await socket.send_json_to({"topics": ["offline/report", "no-such-topic"]})
    assert await receive_until(socket, "offline: ") == "<p>report for root@pam</p><p>offline: []</p>"
    daemon.set_online("gamma", False)
    assert await receive_until(socket, "offline: ") == "<p>offline: ['gamma']</p>"
    await socket.send_json_to({"topics": ["offline/report"], "restart": ["offline/report"]})
    assert "report for root@pam" in await receive_until(socket, "offline: ")

"""/metrics: who may read it, and that what it says is what there is."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from django.test import AsyncClient
from prometheus_client.exposition import generate_latest
from prometheus_client.parser import text_string_to_metric_families

from cluster.control import access_requests as ask
from cluster.model import AlertState, ClusterState, LinkState, MachineState, NodeState, Quorum, StorageState, TaskState
from cluster.replica.phases import Phase
from datacenter import gateway
from datacenter.live.snapshot import Snapshot
from datacenter.metrics.families import PHASES, Exposition
from tests.cast import ALICE
from tests.node.alone import Alone, alone

OWN, OTHER = "192.0.2.11", "192.0.2.99"
COUNTS = {
    "store": {"phase": "active", "bytes": 2048, "bytes_max": 1 << 27, "entries": 17, "scrub": None},
    "tasks": {"ok": 3, "warnings": 0, "failed": 1},
}


def read(text: str) -> dict[tuple[str, ...], float]:
    """Every sample by its name and the values of its labels."""
    families = text_string_to_metric_families(text)
    return {(each.name, *each.labels.values()): each.value for family in families for each in family.samples}


# --- what is said -----------------------------------------------------------------------------------------------------


def said(cluster: ClusterState, *tasks: TaskState) -> dict[tuple[str, ...], float]:
    return read(generate_latest(Exposition(Snapshot("life", 1, cluster, tasks), COUNTS)).decode())


def test_a_node_tells_of_its_votes_links_machines_and_storages() -> None:
    links = (LinkState(2, 0, True, latency_us=250, loss=0.0, flaps=2), LinkState(2, 1, False))
    storages = (StorageState("local", True, 1.0, 1000, 400, 600), StorageState("nfs", False, 1.0, reason="Away."))
    own = NodeState(
        "alpha", 1, 1, local=True, online=True, version="0.2.0", certificate_ends_s=2e9, link_states=links,
        storages=storages, machines=(MachineState(100, "running", 1.0, 1.5, 1 << 30, disk_read=7),),
    )  # fmt: skip
    nodes = (own, NodeState("beta", 2, 1, online=False, version="0.1.0"), NodeState("gamma", 3, 1))
    found = said(ClusterState("alpha", "office", 1, nodes, Quorum(True, 3, 2, 2)))
    assert found["quire_quorate",] == 1 and found["quire_votes",] == 2 and found["quire_votes_needed",] == 2
    assert found["quire_node_online", "beta"] == 0 and ("quire_node_online", "gamma") not in found
    assert found["quire_node_info", "beta", "0.1.0"] == 1
    assert found["quire_certificate_expiry_timestamp_seconds", "alpha"] == 2e9
    assert found["quire_link_latency_seconds", "0", "beta"] == 0.00025 and found["quire_link_up", "1", "beta"] == 0
    assert ("quire_link_latency_seconds", "1", "beta") not in found
    assert found["quire_link_flaps_total", "0", "beta"] == 2
    assert found["quire_storage_used_bytes", "local"] == 400 and ("quire_storage_size_bytes", "nfs") not in found
    assert found["quire_machine_cpu_cores", "100"] == 1.5 and found["quire_machine_disk_read_bytes_total", "100"] == 7
    assert [found["quire_store_phase", phase] for phase in PHASES].count(1) == 1
    assert found["quire_store_writes_total",] == 17 and found["quire_tasks_total", "failed"] == 1


def test_look_alike_figures_have_their_own_series() -> None:
    guest = MachineState(100, "paused", 1.0, memory=1, memory_host=2, disk_read=3, disk_written=4, net_in=5, net_out=6)
    own = NodeState(
        "alpha",
        1,
        1,
        online=True,
        clock_apart_s=-7,
        machines=(guest,),
        link_states=(LinkState(2, 0, True, loss=0.5, retries=8),),
        storages=(StorageState("local", True, 1.0, 1000, 400, 550),),
    )
    found = said(ClusterState("alpha", "office", 1, (own, NodeState("beta", 2, 1)), Quorum(True, 5, 4, 3)))
    expected = {
        "cluster_nodes": 2,
        "votes_expected": 5,
        "votes": 4,
        "votes_needed": 3,
        "node_clock_offset_seconds": -7,
        "link_loss_ratio": 0.5,
        "storage_up": 1,
        "storage_size_bytes": 1000,
        "machine_running": 0,
        "machine_memory_bytes": 1,
        "machine_disk_read_bytes_total": 3,
        "machine_disk_written_bytes_total": 4,
        "machine_network_received_bytes_total": 5,
        "machine_network_sent_bytes_total": 6,
        "store_size_bytes": 2048,
        "store_size_limit_bytes": 1 << 27,
    }
    assert {key[0].removeprefix("quire_"): value for key, value in found.items()}.items() >= expected.items()


def test_a_node_whose_engine_is_silent_has_no_quorum_and_no_votes() -> None:
    found = said(ClusterState("alpha", "office", nodes=(NodeState("alpha", 1, 1, local=True, online=True),)))
    assert found["quire_quorate",] == 0 and ("quire_votes",) not in found


def test_every_phase_of_the_store_is_told() -> None:
    assert set(PHASES) == {phase.value for phase in Phase}


def test_only_this_nodes_own_alerts_and_tasks_are_counted() -> None:
    alerts = [
        AlertState(f"disk/{node}", "disk", node, "Full.", 1.0, silenced=node == "gamma")
        for node in ("alpha", "beta", "gamma")
    ]
    tasks = [TaskState(f"UPID:{node}", node, 1, 1, 1, "clustercreate", "", "root@pam") for node in ("alpha", "beta")]
    found = said(ClusterState("alpha", alerts=tuple(alerts)), *tasks)
    assert found["quire_alerts", "disk"] == 1 and found["quire_tasks_running",] == 1


def test_a_name_that_needs_quoting_stays_one_label() -> None:
    node = NodeState('al"pha\n', 1, 1, local=True, online=True)
    assert said(ClusterState(node.name, nodes=(node, replace(node, name="b\\"))))["quire_node_online", node.name] == 1


# --- who may read it --------------------------------------------------------------------------------------------------


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        yield started
        await gateway.client().close()


async def scrape(client: str, headers: dict[str, str] | None = None, host: str = OWN) -> Any:
    """As Prometheus on the host `client` reads the node at `OWN`."""
    sent = {"Host": f"{host}:8006", **(headers or {})}
    return await AsyncClient().request(
        method="GET", path="/metrics", scheme="https", client=[client, 40000], server=[OWN, 8006],
        headers=[(name.lower().encode(), value.encode()) for name, value in sent.items()],
    )  # fmt: skip


async def test_the_node_itself_reads_without_a_token_and_nobody_else(node: Alone) -> None:
    found = await scrape(OWN)
    assert found.status_code == 200 and found["Content-Type"].startswith("text/plain; version=0.0.4")
    numbers = read(found.content.decode())
    assert numbers["quire_store_writable",] == 1 and numbers["quire_store_phase", "active"] == 1
    assert numbers["quire_store_writes_total",] > 0 and numbers["quire_store_size_bytes",] > 0
    refused = await scrape(OTHER)
    assert refused.status_code == 401 and b"takes an API token" in refused.content and b"quire_" not in refused.content


async def test_a_proxy_on_the_node_is_not_the_node_itself(node: Alone) -> None:
    assert (await scrape(OWN, host="pve.example")).status_code == 401
    for name in ("X-Forwarded-For", "Forwarded", "Via"):
        assert (await scrape(OWN, {name: OTHER})).status_code == 401


async def test_a_token_reads_from_anywhere_if_its_user_may_see_the_cluster(node: Alone) -> None:
    await node.ask(ask.UserAdd("root@pam", ALICE))
    made = await node.ask(ask.TokenAdd(ALICE, ALICE, "scraper", privsep=False))
    token = {"Authorization": f"PVEAPIToken {made['full-tokenid']}={made['value']}"}
    assert (await scrape(OTHER, token)).status_code == 403
    await node.ask(ask.AclChange("root@pam", "/", ["PVEAuditor"], users=[ALICE]))
    assert (await scrape(OTHER, token)).status_code == 200
    assert (await scrape(OWN, {"Authorization": "PVEAPIToken alice@pve!scraper=wrong"})).status_code == 401


async def test_what_cannot_be_asked_is_told_as_such(settings: Any, tmp_path: Path) -> None:
    settings.QUIRE_SOCKET = str(tmp_path / "nobody.sock")
    found = await scrape(OWN)
    assert found.status_code == 503 and found.content.startswith(b"No metrics: ")
    await gateway.client().close()

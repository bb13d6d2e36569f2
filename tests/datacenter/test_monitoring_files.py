"""The rules for alerts, the dashboard and docs/tasks/metrics.md are about metrics that there are."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from cluster.ceph.maps import Maps, Service
from cluster.ceph.summary import figures
from cluster.model import (
    AlertState,
    ClusterState,
    LinkState,
    MachineState,
    NodeState,
    Quorum,
    Revision,
    StorageState,
    StoreState,
    TotemState,
)
from datacenter.live.snapshot import Snapshot
from datacenter.metrics.families import Exposition

ROOT = Path(__file__).resolve().parents[2]
RULES, CASES = ROOT / "datacenter/metrics/alerts.yml", Path(__file__).with_name("alerts_test.yml")
DASHBOARD, MANUAL = ROOT / "datacenter/metrics/dashboard.json", ROOT / "docs/tasks/metrics.md"
NAME = re.compile(r"\bquire_\w+")
needs_promtool = pytest.mark.skipif(shutil.which("promtool") is None, reason="prometheus is not installed")


def told() -> dict[str, tuple[str, str]]:
    """Labels and meaning of each metric of a node that has something of everything."""
    own = NodeState(
        "alpha", 1, 1, local=True, online=True, version="1", certificate_ends_s=1.0, totem=TotemState(retransmits=0),
        link_states=(LinkState(2, 0, True, latency_us=1, loss=0.0),),
        storages=(StorageState("local", True, 1.0, 2, 1, 1),), machines=(MachineState(100, "running", 1.0),),
    )  # fmt: skip
    nodes = (own, NodeState("beta", 2, 1, online=True))
    store, alerts = StoreState(True, "", Revision(1, 1), ""), (AlertState("disk/alpha", "disk", "alpha", "Full.", 1.0),)
    cluster = ClusterState("alpha", "office", 1, nodes, Quorum(True, 2, 2, 2), store=store, alerts=alerts)
    scrub = {"time_s": 1.0, "took_s": 1.0, "findings": []}
    counts = {
        "store": {"phase": "active", "bytes": 1, "bytes_max": 2, "entries": 1, "scrub": scrub},
        "tasks": {"ok": 0, "warnings": 0, "failed": 0},
    }
    found, ceph = {}, figures(Maps(fsid="", managers=(Service(name="alpha", host="alpha", state="active"),)))
    for family in Exposition(Snapshot("life", 1, cluster), counts, ceph).collect():
        name = family.name + ("_total" if family.type == "counter" else "")
        labels = {label for sample in family.samples for label in sample.labels}
        found[name] = (", ".join(sorted(labels)), family.documentation)
    return found


def expressions(panels: list[dict[str, Any]]) -> Iterator[str]:
    for panel in panels:
        yield from (target["expr"] for target in panel["targets"])


@needs_promtool
@pytest.mark.slow
def test_each_rule_fires_when_it_should_and_not_otherwise() -> None:
    ran = subprocess.run(
        ["promtool", "test", "rules", CASES.name], cwd=CASES.parent, capture_output=True, text=True, timeout=60
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr
    rules = {rule["alert"] for group in yaml.safe_load(RULES.read_text())["groups"] for rule in group["rules"]}
    cases = [case for test in yaml.safe_load(CASES.read_text())["tests"] for case in test["alert_rule_test"]]
    assert {case["alertname"] for case in cases if case.get("exp_alerts")} == rules


@needs_promtool
@pytest.mark.slow
def test_the_dashboard_asks_what_prometheus_understands(tmp_path: Path) -> None:
    asked = [
        expression.replace("$__rate_interval", "5m").replace("$cluster", ".*")
        for expression in expressions(json.loads(DASHBOARD.read_text())["panels"])
    ]
    rules = [{"record": f"panel:{number}", "expr": expression} for number, expression in enumerate(asked)]
    (tmp_path / "rules.yml").write_text(yaml.safe_dump({"groups": [{"name": "dashboard", "rules": rules}]}))
    ran = subprocess.run(
        ["promtool", "check", "rules", tmp_path / "rules.yml"], capture_output=True, text=True, timeout=60
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.parametrize("file", [RULES, DASHBOARD], ids=lambda file: file.name)
def test_only_metrics_that_exist_are_asked_for(file: Path) -> None:
    assert set(NAME.findall(file.read_text())) - told().keys() == set()


def test_the_manual_lists_every_metric() -> None:
    rows = [f"| `{name}` | {labels} | {meaning} |" for name, (labels, meaning) in told().items()]
    assert [line for line in MANUAL.read_text().splitlines() if line.startswith("| `quire_")] == rows

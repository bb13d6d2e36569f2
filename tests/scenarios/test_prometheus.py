"""A real Prometheus, set up as docs/tasks/metrics.md says, reads a cluster and notices that a node is gone. About 20
s."""

from __future__ import annotations

import json
import re
import shlex
import shutil
import subprocess
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from demo.visitor import Visit, eventually
from tests.places import own_port
from tests.scenarios.conftest import demo_of

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(shutil.which("prometheus") is None, reason="prometheus is not installed"),
]

ROOT = Path(__file__).resolve().parents[2]
MANUAL, RULES = ROOT / "docs/tasks/metrics.md", ROOT / "datacenter/metrics/alerts.yml"
SEEN_S = 30.0


@pytest.fixture(scope="module")
def office() -> Iterator[Visit]:
    with demo_of("loopback", 2) as visit:
        visit.form()
        yield visit


@pytest.fixture
def prometheus(office: Visit, tmp_path: Path) -> Iterator[str]:
    """Where its API is."""
    (tmp_path / "token").write_text(make_token(office))
    authority = office.first.pvecm("store", "show", "pve-root-ca.pem", "--consistent")
    assert authority.returncode == 0, authority.stderr
    (tmp_path / "ca.pem").write_text(authority.stdout)
    (tmp_path / "prometheus.yml").write_text(configuration(office, tmp_path))
    port = own_port()
    command = [
        "prometheus", f"--config.file={tmp_path}/prometheus.yml", f"--storage.tsdb.path={tmp_path}/data",
        f"--web.listen-address=127.0.0.1:{port}",
    ]  # fmt: skip
    with (tmp_path / "log").open("w") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log, cwd=tmp_path)
    try:
        yield f"http://127.0.0.1:{port}/api/v1"
    finally:
        process.terminate()
        process.wait(SEEN_S)


def make_token(office: Visit) -> str:
    """By the manual's own commands."""
    block = re.search(r"```console\n(.*?)```", MANUAL.read_text(), re.DOTALL)
    assert block is not None
    for line in f"{block[1].strip()} --output-format json".splitlines():
        output = office.first.tool(*shlex.split(line)[1:])
    token = json.loads(output)
    return f"{token['full-tokenid']}={token['value']}"


def configuration(office: Visit, folder: Path) -> str:
    block = re.search(r"```yaml\n(.*?)```", MANUAL.read_text(), re.DOTALL)
    assert block is not None
    text = block[1]
    for there, here in (
        ("/etc/prometheus/quire.token", folder / "token"), ("/etc/prometheus/quire-ca.pem", folder / "ca.pem"),
        ("/etc/prometheus/quire-alerts.yml", RULES),
    ):  # fmt: skip
        assert there in text
        text = text.replace(there, str(here))
    config = yaml.safe_load(text)
    targets = [node.url.removeprefix("https://") for node in office.nodes.values()]
    config["scrape_configs"][0]["static_configs"][0]["targets"] = targets
    return yaml.safe_dump({"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, **config})


def ask(prometheus: str, path: str) -> Any:
    with urllib.request.urlopen(f"{prometheus}/{path}", timeout=SEEN_S) as answer:
        return json.load(answer)["data"]


def test_prometheus_reads_every_node_and_notices_that_one_is_gone(office: Visit, prometheus: str) -> None:
    def health() -> list[str]:
        return [f"{each['health']} {each['lastError']}".strip() for each in ask(prometheus, "targets")["activeTargets"]]

    eventually("both nodes are read", lambda: health() == ["up", "up"], SEEN_S)

    def rules() -> dict[str, Any]:
        return {rule["name"]: rule for group in ask(prometheus, "rules")["groups"] for rule in group["rules"]}

    eventually("all rules were judged", lambda: {rule["health"] for rule in rules().values()} == {"ok"}, SEEN_S)
    assert rules()["QuireQuorumLost"]["state"] == "inactive"
    office["beta"].kill()
    eventually("lost quorum is noticed", lambda: rules()["QuireQuorumLost"]["state"] == "pending", SEEN_S)
    (lost,) = rules()["QuireQuorumLost"]["alerts"]
    assert lost["labels"]["cluster"] == "office"
    assert lost["labels"]["instance"] == office.first.url.removeprefix("https://")

"""What a node loads before it answers: every start pays for it, in time and in memory."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

from cluster.control.blocking import BlockingClient
from cluster.control.replication_requests import ReplicationJobs
from demo.visitor import ROOT
from tests.datacenter import launched as launcher
from tests.datacenter.served import Served
from tests.waiting import wait_until

state = launcher.state

# Libraries that wait until what they are for is used.
LATER = {"segno", "prometheus_client", "ldap3", "webauthn", "joserfc", "pycdlib", "yaml", "redis", "polib", "shtab"}
MODULES_MAX = 2705  # about 2,688 on Python 3.11; run `script/bench start` before raising it
LOADING = """
import os, sys, django
os.environ["DJANGO_SETTINGS_MODULE"] = "datacenter.settings"
django.setup()
import datacenter.management.commands.runnode, datacenter.asgi, datacenter.urls
print(*sys.modules)
"""


def imported(log):
    return set(re.findall(r"^import '([\w.]+)'", log.read_text(), re.MULTILINE))


def preload(state):
    variables = {"QUIRE_STATE": str(state / "alpha")}
    subprocess.run([sys.executable, "-m", "cluster.cli.preload"], cwd=ROOT, env=variables, check=True, timeout=100)


@pytest.mark.slow
def test_daemon_and_pages_start_without_the_libraries_of_what_few_use() -> None:
    ran = subprocess.run([sys.executable, "-c", LOADING], cwd=ROOT, capture_output=True, text=True, timeout=100)
    assert ran.returncode == 0, ran.stderr
    assert LATER.intersection(ran.stdout.split()) == set()


@pytest.mark.slow
@pytest.mark.parametrize("command", ["manage.py runnode", "-m quire node"])
def test_a_node_imports_none_of_its_own_code_after_preloading(command: str, state: Path) -> None:
    """Such an import could load another release's code during an upgrade."""
    log = state / "log"
    arguments = [sys.executable, "-v", *command.split(), "--web", *launcher.node_options(state)]
    with launcher.running(arguments, log) as process:
        node = Served(process, state, launcher.PORT)
        wait_until(lambda: launcher.answers(node))
        assert node.request("GET", "/")[0].status == 200
        at_start = imported(log)
        preload(state)
        preloaded = imported(log)
        launcher.first_light(node)
        headers = launcher.sign_in(node)
        for path in ("machines", "palette/index", "summary/history?timeframe=hour"):
            assert node.request("GET", f"/datacenter/{path}", headers=headers)[0].status == 200
    assert "cluster.node.daemon" in at_start
    assert at_start.isdisjoint(("cluster.node.ceph.assembly", "datacenter.ceph.state"))
    assert len(at_start) <= MODULES_MAX
    late = {name for name in imported(log) - preloaded if name.startswith(("cluster.", "datacenter."))}
    assert all(name.startswith("datacenter.language.formats") for name in late), late  # constants that Django loads
    assert imported(log) & set(LATER) == set()


@pytest.mark.slow
def test_the_daemon_imports_a_subsystem_for_its_first_request(state):
    replication = "cluster.node.replication.handlers"
    on_demand = {replication, "cluster.node.devices.handlers", "datacenter.api.table"}
    on_demand.add("cluster.node.metric_servers.sender")
    log, socket = state / "log", state / "alpha/control.sock"
    with launcher.running([sys.executable, "-v", "-m", "quire", "node", *launcher.node_options(state)], log):
        wait_until(socket.exists)
        assert on_demand & imported(log) == set()
        assert BlockingClient(socket).call(ReplicationJobs("root@pam")) == []
        assert on_demand & imported(log) == {replication}
        preload(state)
        assert on_demand <= imported(log)

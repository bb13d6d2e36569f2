"""What a node loads before it answers: every start pays for it, in time and in memory."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

from demo.visitor import ROOT
from tests.datacenter import test_launcher_services as launcher
from tests.datacenter.served import Served, eventually

state = launcher.state

# Libraries that wait until what they are for is used.
LATER = {"segno", "prometheus_client", "ldap3", "webauthn", "joserfc", "pycdlib", "yaml", "redis", "polib", "shtab"}
MODULES_MAX = 2600  # about 2,500 on Python 3.11; run `script/bench start` before raising it
LOADING = """
import os, sys, django
os.environ["DJANGO_SETTINGS_MODULE"] = "datacenter.settings"
django.setup()
import datacenter.management.commands.runnode, datacenter.asgi, datacenter.urls
print(*sys.modules)
"""


@pytest.mark.slow
def test_daemon_and_pages_start_without_the_libraries_of_what_few_use() -> None:
    ran = subprocess.run([sys.executable, "-c", LOADING], cwd=ROOT, capture_output=True, text=True, timeout=100)
    assert ran.returncode == 0, ran.stderr
    assert LATER.intersection(ran.stdout.split()) == set()


@pytest.mark.slow
@pytest.mark.parametrize("command", ["manage.py runnode", "-m quire node"])
def test_a_node_loads_its_own_code_at_start(command: str, state: Path) -> None:
    """A late import would block the event loop, and could load another release's code during an upgrade."""
    log = state / "log"

    def imported() -> set[str]:
        return set(re.findall(r"^import '([\w.]+)'", log.read_text(), re.MULTILINE))

    arguments = [sys.executable, "-v", *command.split(), "--web", *launcher.node_options(state)]
    with launcher.running(arguments, log) as process:
        node = Served(process, state, launcher.PORT)
        eventually(lambda: launcher.answers(node), 40)
        assert node.request("GET", "/")[0].status == 200
        at_start = imported()
        launcher.first_light(node)
        headers = launcher.sign_in(node)
        for path in ("machines", "palette/index", "summary/history?timeframe=hour"):
            assert node.request("GET", f"/datacenter/{path}", headers=headers)[0].status == 200
    assert "cluster.node.daemon" in at_start
    assert len(at_start) <= MODULES_MAX
    late = {name for name in imported() - at_start if name.startswith(("cluster.", "datacenter."))}
    assert all(name.startswith("datacenter.language.formats") for name in late), late  # constants that Django loads
    assert imported() & set(LATER) == set()

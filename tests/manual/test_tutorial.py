"""The tutorial on a demo with real corosync and simulated guests."""

from __future__ import annotations

import functools
import subprocess
import urllib.parse
from pathlib import Path

import pytest

from demo.machines import lab_of
from demo.visitor import Visit, eventually
from tests.manual.pages import ROOT, blocks
from tests.manual.tutorial import IMAGE_URL, PAGE, Command, Tutorial, command_blocks, image_server
from tests.scenarios.conftest import demo_of

# These need a whole host, so only tests/hosts/test_tutorial.py runs them.
HOST_ONLY = ("apt ", "echo ", "systemctl ", "mount ")


def test_every_command_of_the_tutorial_is_assigned_to_a_node() -> None:
    written = [line[2:] for line in PAGE.read_text(encoding="utf-8").splitlines()[1:] if line.startswith(("# ", "$ "))]
    assert {command.line for block in command_blocks() for command in block} == set(written)
    assert {block.info for block in blocks(PAGE)} == {("console",)}


def shell(visit: Visit, command: Command) -> str:
    if command.line.startswith(HOST_ONLY):
        return ""
    node = visit[command.node]
    variables = (f"PATH={ROOT}/.venv/bin:/usr/bin:/bin", f"QUIRE_SOCKET={node.socket}")
    words, answers = [*node.enter, "env", *variables, "sh", "-c", command.line], f"{visit.password}\nyes\n"
    ran = subprocess.run(words, input=answers, capture_output=True, text=True, timeout=120)
    assert ran.returncode == 0, f"{command}\n{ran.stdout}{ran.stderr}"
    return ran.stdout


def mount_share(visit: Visit) -> None:
    """A directory stands in for the NFS share."""
    (share := visit.state / "share").mkdir()
    script = f"mount -t tmpfs none /mnt; mkdir -p /mnt/pve/nas; mount --bind {share} /mnt/pve/nas"
    for node in visit.nodes.values():
        node.command("sh", "-ec", script).check_returncode()


@pytest.mark.corosync
@pytest.mark.slow
@pytest.mark.timeout(400)
def test_the_tutorial_leads_to_a_vm_that_is_backed_up_and_fails_over(tmp_path: Path) -> None:
    with demo_of("corosync", 3, hypervisor="simulated") as visit, image_server(tmp_path, visit.first) as image_url:
        mount_share(visit)
        tutorial = Tutorial(
            nodes=visit.nodes,
            run_command=functools.partial(shell, visit),
            wait_for=functools.partial(eventually, timeout_s=120, pause_s=0.3),
            replacements={"192.0.2.11": str(urllib.parse.urlsplit(visit.first.url).hostname), IMAGE_URL: image_url},
        )
        tutorial.run_until_ha()
        tutorial.enable_ha()
        lab_of(visit).kill("alpha")
        tutorial.observe_failover()

"""Real apt and dpkg, on a root directory and a repository of the test's own."""

import asyncio
import subprocess
import sys

import pytest

from cluster.errors import Busy, TaskFailed
from cluster.node.host import apt, packages
from cluster.node.host.system import RealSystem
from cluster.node.updates.local import LocalUpdates
from lab.apt_repository import source_line
from tests.node.alone import alone
from tests.node.host.apt_root import install, offer
from tests.node.host.apt_root import root as root
from tests.waiting import until

pytestmark = pytest.mark.slow


async def run(root, script=apt.UPGRADE, owner="test"):
    lines = []
    await apt.Apt(root / "job", has_systemd=False).run(script, owner, lines.append)
    return "\n".join(lines)


async def test_an_upgrade_keeps_a_changed_config_file_and_answers_no_prompt(root):
    (root / "etc/tool.conf").write_text("local\n")
    offer(
        root, "tool", "2", {"etc/tool.conf": "two\n", "DEBIAN/postinst": "#!/bin/sh\nread answer || echo no answer\n"}
    )
    log = await run(root)
    assert "Setting up tool (2)" in log and "no answer" in log
    assert (root / "etc/tool.conf").read_text() == "local\n"
    assert packages.updates() == [] and not packages.is_reboot_required()


async def test_a_security_fix_is_marked_until_it_is_installed_even_if_a_later_version_replaces_it(root):
    fix = offer(root, "tool", "2", suite="lab-security")
    offer(root, "tool", "3")
    await run(root, apt.REFRESH, "")
    assert [(row["Version"], "Security" in row) for row in packages.updates()] == [("3", True)]
    install(fix)
    assert [(row["Version"], "Security" in row) for row in packages.updates()] == [("3", False)]


async def test_a_new_kernel_is_installed_as_a_dependency_and_requires_a_reboot(root):
    offer(root, "linux-image-9.9", "1")
    offer(root, "tool", "2", fields="Depends: linux-image-9.9\n")
    await run(root)
    assert packages.is_reboot_required()


async def test_a_failed_package_is_named_and_a_fixed_version_repairs_it(root):
    offer(root, "tool", "2", {"DEBIAN/postinst": "#!/bin/sh\nexit 1\n"})
    with pytest.raises(TaskFailed, match="Installing tool failed"):
        await run(root)
    assert packages.has_unfinished()
    offer(root, "tool", "3")
    assert "Setting up tool (3)" in await run(root) and not packages.has_unfinished()


async def test_no_package_is_removed(root):
    install(offer(root, "other", "1", {"other": ""}))
    offer(root, "tool", "2", fields="Conflicts: other\nReplaces: other\nEssential: yes\n")
    with pytest.raises(TaskFailed, match="would remove packages"):
        await run(root)
    assert (root / "other").exists()


async def test_a_missing_repository_fails_the_refresh(root):
    (root / "etc/apt/sources.list").write_text(source_line(root / "nothing", "lab"))
    with pytest.raises(TaskFailed, match="apt failed: .*nothing"):
        await run(root, apt.REFRESH, "")


async def test_a_held_lock_is_reported_with_its_process(root):
    holding = "import fcntl, sys; fcntl.lockf(file := open(sys.argv[1], 'w'), fcntl.LOCK_EX); print(); sys.stdin.read()"
    holder = await asyncio.create_subprocess_exec(
        sys.executable, "-uc", holding, apt.LOCKS[0], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    )
    await holder.stdout.readline()
    assert f"(PID {holder.pid})" in apt.held_lock()
    with pytest.raises(TaskFailed, match=f"held by process {holder.pid}"):
        await run(root)
    holder.stdin.close()
    await holder.wait()
    assert apt.held_lock() == ""


async def test_an_upgrade_outlives_its_follower_and_only_its_owner_collects_the_result(root):
    waiting = f"#!/bin/sh\necho once >>{root}/began; until [ -e {root}/go ]; do sleep 0.05; done; exit 1\n"
    offer(root, "tool", "2", {"DEBIAN/postinst": waiting})
    following = asyncio.create_task(run(root))
    await until((root / "began").exists, "the script did not begin")
    following.cancel()
    with pytest.raises(Busy):
        await run(root, owner="another")
    (root / "go").touch()
    with pytest.raises(TaskFailed, match="Installing tool failed"):
        await run(root)
    assert (root / "began").read_text() == "once\n"


async def test_a_package_that_is_kept_back_is_named_in_a_warning(root, monkeypatch):
    monkeypatch.setattr("cluster.node.power.systemd.SYSTEMD", root / "none")
    offer(root, "tool", "2", fields="Depends: missing\n")
    async with alone(root / "node") as node:
        tasks = node.daemon.tasks
        upid = LocalUpdates("alpha", RealSystem(root), tasks, None, node.daemon.updates.release, None).upgrade(
            "root@pam"
        )
        ended = await tasks.wait(upid, 120)
        assert (ended.status, ended.failed) == ("WARNINGS: 1", False)

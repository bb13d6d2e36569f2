"""The life of the Debian package on a plain Debian with systemd: installed, in use, without power, upgraded, purged."""

from __future__ import annotations

import re
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.version import VERSION
from demo.sample_images import upload_placeholder
from demo.visitor import eventually
from tests.packages.checkout import repacked
from tests.packages.debian_host import MAKE_S, DebianHost, begin_to_make
from tests.places import on_the_machines_network

ROOT = Path(__file__).resolve().parents[2]
pytestmark = [pytest.mark.corosync, pytest.mark.timeout(900)]
EXPOSURE_MAX = 2.5
START_S = 180.0
ONLY_THEIR_OWN_CODE = {"psutil", "zope_interface"}  # the other compiled libraries embed third-party code
UNITS = ("quire-node.service", "quire-web.service")
AMONG_THE_NODE_S_PROCESSES = """
sleep 600 &
echo $! >/sys/fs/cgroup/system.slice/quire-node.service/cgroup.procs
systemctl stop quire-node.service
wait $!
kill -l $?
"""
DIES_WHILE_A_GUEST_IS_FROZEN = """
import asyncio, os, signal
from cluster.hypervisor.freezing import frozen

async def ask(command, wait_s):
    while command == "guest-fsfreeze-freeze" and not os.path.exists("/run/timer"):
        await asyncio.sleep(0.05)

async def back_up():
    timer = "touch /run/timer; until [ -e /run/ended ]; do sleep 0.05; done; touch /run/thawed"
    async with frozen(ask, ["sh", "-c", timer], print):
        os.kill(os.getpid(), signal.SIGKILL)

asyncio.run(back_up())
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("debian")


@pytest.fixture(scope="module")
def made(folder: Path) -> Iterator[tuple[Path, DebianHost]]:
    """The package, and a host that has never seen it."""
    making = begin_to_make(folder / "host")
    host = DebianHost(folder / "host")
    try:
        package = build(f"{VERSION}+test1")
        assert making.wait(MAKE_S) == 0
        host.finish()
        host.boot()
        host.connect()
        yield package, host
    finally:
        making.terminate()
        making.wait()
        host.cut_power()
        for built in (ROOT / "dist").glob(f"quire*_{VERSION}+test*.deb"):
            built.unlink()


def build(version: str) -> Path:
    done = subprocess.run(
        on_the_machines_network("timeout", str(MAKE_S), str(ROOT / "script/build-deb"), version),
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stderr
    (package,) = (ROOT / "dist").glob(f"quire_{version}_*.deb")
    return package


@pytest.fixture(scope="module")
def before(made: tuple[Path, DebianHost]) -> set[str]:
    """But the ring id of Debian's sample cluster, which starts with the host, now or in a moment."""
    return made[1].files() - {"/var/lib/corosync/ringid_1"}


@pytest.fixture(scope="module")
def host(made: tuple[Path, DebianHost], before: set[str]) -> DebianHost:
    package, host = made
    host.install(package)
    return host


def test_the_copyright_file_covers_every_bundled_library(made: tuple[Path, DebianHost], tmp_path: Path) -> None:
    subprocess.run(["dpkg-deb", "--extract", made[0], tmp_path], check=True, timeout=120)
    text = (tmp_path / "usr/share/doc/quire/copyright").read_text()
    libraries = {each.name for each in tmp_path.glob("usr/lib/quire/lib/*/site-packages/*.dist-info")}
    wanted = (*libraries, "@novnc/novnc", "Mozilla Public License", "@xterm/xterm", "uplot", "Idiomorph", "lunr")
    assert libraries and [name for name in wanted if name not in text] == []
    assert (tmp_path / "usr/share/doc/quire/html/search/lunr.js").is_file()
    records = tmp_path.glob("usr/lib/quire/lib/*/site-packages/*.dist-info/RECORD")
    compiled = {each.parent.name.partition("-")[0] for each in records if ".so," in each.read_text()}
    reviewed = (ROOT / "packaging/debian/copyright.bundled").read_text().lower().replace("-", "_")
    assert {name for name in compiled if name not in reviewed} == ONLY_THEIR_OWN_CODE


@pytest.mark.exhaustive
def test_lintian_reports_no_errors(made: tuple[Path, DebianHost]) -> None:
    packages = made[0].parent.glob(f"quire*_{VERSION}+test1_*.deb")
    done = subprocess.run(["lintian", "--fail-on=error", *packages], capture_output=True, text=True, timeout=MAKE_S)
    assert done.returncode == 0, done.stdout


def test_an_installed_node_runs_and_root_signs_in_with_the_host_s_password(host: DebianHost) -> None:
    eventually("root signs in", host.visited.sign_in, START_S)
    assert [host.state(unit) for unit in UNITS] == ["active", "active"]
    assert host.run("quire", "version").strip() == VERSION


def test_debian_s_sample_of_a_cluster_is_put_aside(host: DebianHost) -> None:
    assert host.state("corosync.service") == "inactive"
    assert host.run("ls", "/etc/corosync").split() == ["corosync.conf.debian", "uidgid.d"]


def test_the_web_service_is_shut_off_from_the_host(host: DebianHost) -> None:
    told = host.run("systemd-analyze", "security", "--no-pager", "quire-web.service")
    exposure = re.search(r"exposure level for quire-web.service: ([\d.]+)", told)
    assert exposure and float(exposure[1]) <= EXPOSURE_MAX
    user = host.run("stat", "-c", "%U", f"/proc/{host.state('quire-web.service', 'MainPID')}")
    assert user.strip() == "quire-web"


def test_the_confined_web_service_can_receive_an_upload(host: DebianHost) -> None:
    node = eventually("root signs in", host.visited.sign_in, START_S)
    assert node.task_end(upload_placeholder(node)) == "OK"
    host.run("find", "/var/lib/vz/template", "-type", "f", "-delete")


def test_a_cluster_is_there_again_after_a_power_cut_though_the_network_comes_late(host: DebianHost) -> None:
    host.run("pvecm", "create", "office")
    host.run("sh", "-c", "echo kept >/etc/pve/note && sync /etc/pve/note")
    host.cut_power()
    host.boot()
    eventually(
        "the node waits for the network", lambda: "waiting" in host.state("quire-node.service", "StatusText"), START_S
    )
    assert host.state("quire-node.service") == "activating"
    host.connect()
    eventually("root signs in", host.visited.sign_in, START_S)
    assert "Quorate:          Yes" in host.run("pvecm", "status")
    assert host.run("cat", "/etc/pve/note") == "kept\n"


@pytest.mark.exhaustive
def test_an_upgrade_under_load_loses_no_acknowledged_write(
    host: DebianHost, made: tuple[Path, DebianHost], folder: Path
) -> None:
    newer = repacked(made[0], folder / "newer", (f"{VERSION}+test1", f"{VERSION}+test2"))
    acknowledged: list[int] = []
    ended = threading.Event()

    def write() -> None:
        number = 0
        while not ended.is_set():
            number += 1
            line = f"echo {number} | pvecm store write load-{number}"
            if host.visited.command("sh", "-c", line).returncode == 0:
                acknowledged.append(number)

    writer = threading.Thread(target=write)
    process = host.state("quire-node.service", "MainPID")
    writer.start()
    try:
        eventually("writes are acknowledged", lambda: len(acknowledged) > 5, START_S)
        host.install(newer)
        upgraded = len(acknowledged)
        eventually("writes are acknowledged again", lambda: len(acknowledged) > upgraded + 5, START_S)
    finally:
        ended.set()
        writer.join()
    assert host.state("quire-node.service", "MainPID") != process
    kept = {name for name in host.run("pvecm", "store", "ls", "/").split() if name.startswith("load-")}
    assert {f"load-{number}" for number in acknowledged} <= kept


def test_the_daemon_imports_nothing_from_a_version_that_is_only_unpacked(host: DebianHost) -> None:
    app = "/usr/lib/quire/app"
    host.run("systemctl", "restart", "quire-node.service")
    host.run("/var/lib/dpkg/info/quire.prerm", "upgrade", "99")
    folders = (f"{app}/cluster/node", f"{app}/datacenter/api")
    for each in folders:
        host.run("mv", each, f"{each}.hidden")
    try:
        assert "root@pam" in host.run("pveum", "user", "list")
    finally:
        for each in folders:
            host.run("mv", f"{each}.hidden", each)


def test_a_stop_is_asked_of_the_daemon_alone_which_needs_other_programs_to_finish(host: DebianHost) -> None:
    assert host.run("sh", "-c", AMONG_THE_NODE_S_PROCESSES).strip() == "KILL"  # what is left after it, and no sooner
    assert " /etc/pve " not in host.run("cat", "/proc/mounts")
    host.run("systemctl", "start", "quire-node.service")


def test_the_timer_that_thaws_a_guest_outlives_the_service_that_froze_it(host: DebianHost) -> None:
    service = ("systemd-run", "--wait", "--collect", "/usr/lib/quire/bin/python", "-B", "-c")
    assert "status=KILL" in host.visited.command(*service, DIES_WHILE_A_GUEST_IS_FROZEN, timeout_s=START_S).stderr
    host.run("touch", "/run/ended")
    eventually("the guest is thawed", lambda: "thawed" in host.run("ls", "/run").split(), 30)


def test_a_purge_leaves_the_host_as_it_was(host: DebianHost, before: set[str]) -> None:
    image = host.folder / "var/lib/vz/images/100/disk.raw"
    image.parent.mkdir(parents=True)
    image.write_text("somebody's work")
    assert "left in /var/lib/vz" in host.run("dpkg", "--purge", "quire")
    left = host.files()
    ours = {path for path in left - before if not path.startswith("/var/lib/vz")}
    assert (sorted(ours), sorted(before - left)) == ([], [])
    assert host.state("corosync.service") == "inactive"


def test_it_is_not_installed_beside_proxmox_ve_and_says_why(
    host: DebianHost, made: tuple[Path, DebianHost], folder: Path
) -> None:
    (folder / "other/DEBIAN").mkdir(parents=True)
    (folder / "other/DEBIAN/control").write_text(
        "Package: pve-cluster\nVersion: 1\nArchitecture: all\nMaintainer: Alice\nDescription: has the real one's name\n"
    )
    subprocess.run(["dpkg-deb", "--build", folder / "other", folder / "other.deb"], check=True, timeout=30)
    host.install(folder / "other.deb")
    refused = host.visited.command("dpkg", "--install", f"/root/{made[0].name}")
    assert refused.returncode != 0 and "this host runs Proxmox VE" in refused.stderr

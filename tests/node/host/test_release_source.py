"""An uploaded release on one daemon, with real gpgv, apt and dpkg on the test's own root directory."""

import gzip
import re
import socket
import subprocess
from pathlib import Path

import pytest

from cluster.control import update_requests as requests
from cluster.errors import Conflict, InvalidInput
from cluster.node.host import packages
from cluster.node.host.release_source import ReleaseSource
from cluster.node.host.system import RealSystem
from cluster.updates import release
from tests.node.alone import alone
from tests.node.host.apt_root import install, offer, root  # noqa: F401
from tests.packages.publisher import PAST, changed, members, packed, publishing
from tests.waiting import until

pytestmark = pytest.mark.slow
PACKAGE = "quire_1.5.0_all.deb"
POSTINST = '#!/bin/sh\necho once >>"$DPKG_ROOT/began"; timeout 120 sh -c \'until [ -e "$DPKG_ROOT/go" ]; do sleep 0.05; done\'\n'  # noqa: E501


@pytest.fixture(scope="module")
def publisher():
    with publishing() as publisher:
        yield publisher


@pytest.fixture(scope="module")
def files(publisher):
    return members(publisher.release("1.5.0", {"version": "1.5.0", "DEBIAN/postinst": POSTINST}))


@pytest.fixture
def host(root, publisher, files, monkeypatch):  # noqa: F811
    def system(state_dir):
        real = RealSystem(state_dir)
        real.release_source = ReleaseSource(root)
        return real

    monkeypatch.setattr("cluster.node.wiring.guests.SimulatedSystem", system)
    monkeypatch.setattr("cluster.node.power.systemd.SYSTEMD", root / "none")
    monkeypatch.setattr("cluster.node.host.ceph_daemons.running", list)  # those of other tests
    install(publisher.package("1.4.0"))
    install(publisher.home / "repository/quire-archive-keyring.deb")
    return root


@pytest.fixture
def offline(host):
    """The mirror refuses connections, and its last package list offers an update."""
    offer(host, "tool", "2")
    subprocess.run(["apt-get", "update"], check=True, capture_output=True)
    with socket.socket() as closed, (host / "apt.conf").open("a", buffering=1) as config:
        config.write('Acquire::Retries "0";\nAcquire::http::Proxy "DIRECT";\n')
        closed.bind(("127.0.0.1", 0))
        mirror = f"127.0.0.1:{closed.getsockname()[1]}"
        for file in list(host.glob("var/lib/apt/lists/*_dists_*")):
            file.rename(file.with_name(f"{mirror}_dists_{file.name.partition('_dists_')[2]}"))
        (host / "etc/apt/sources.list").write_text(f"deb [trusted=yes arch=all] http://{mirror} lab main\n")
        assert pending() == ["tool"]
        yield mirror


def pending():
    return [each["Package"] for each in packages.updates()]


async def upload(node, data):
    place = Path(await node.ask(requests.PlaceRelease(len(data))))
    place.write_bytes(data)  # noqa: ASYNC240
    upid = await node.ask(requests.UploadRelease(place.name, 0, len(data)))
    return (await node.daemon.tasks.wait(upid, 120)).status


async def update_ends(node):
    read = node.daemon.updates.record.read
    await until(lambda: read().state != "running", "the update did not end")
    return read()


def stored(host):
    patterns = ("var/lib/quire-release/*", "etc/apt/sources.list.d/*", "node/uploads/*", "**/outside.deb")
    return {path for pattern in patterns for path in host.glob(pattern)}


def invalid_archives(publisher, files, host):
    publisher.add_key("expired", "1y")
    (host / release.KEYRING).write_bytes(publisher.gpg("--export"))
    publisher.add_key("foreign")
    signed = files["InRelease"]

    def with_signature(*options, **more):
        return packed(files | {"InRelease": publisher.sign_again(signed, *options, **more)})

    def without(name):
        return packed({key: value for key, value in files.items() if key != name})

    for name, data in {
        PACKAGE: changed(files[PACKAGE]),
        "Packages": changed(files["Packages"]),
        "InRelease": signed.replace(b"Quire", b"Other"),
    }.items():
        yield packed(files | {name: data}), f"{name} is missing or was modified"
    yield packed(files | {"InRelease": signed + b"Suite: other\n"}), "was modified"
    yield without(PACKAGE), "is missing"
    yield without("Packages"), "is missing"
    yield without("InRelease"), "not signed"
    yield packed(files | {"InRelease": publisher.gpg("--decrypt", given=signed)}), "not signed"
    yield with_signature(key="foreign"), "not in quire-archive-keyring"
    yield with_signature(PAST, key="expired"), "has expired"
    yield with_signature(edit=lambda text: b"Valid-Until: 1 Jan 2021 00:00 UTC\n" + text), "expired on 2021-01-01"
    yield with_signature(edit=lambda text: re.sub(rb"Date: .*", b"Date: 1 Jan 2999 00:00 UTC", text)), "node's clock"
    yield publisher.release("1.4.0~rc1").read_bytes(), "older than the installed 1.4.0"
    yield publisher.release("1.6.0").read_bytes(), "would skip a release"
    for name in ("../../outside.deb", f"{host}/outside.deb", "unlisted.deb"):
        yield packed(files | {name: b""}), "not part of a release"
    yield packed(files | {PACKAGE: str(host / "version")}), "not part of a release"
    large = packed(files | {"Packages": bytes(release.INDEX_BYTES_MAX + 1)})
    for data in (b"", files[PACKAGE], packed(files)[:600], gzip.compress(packed(files)), large):
        yield data, "not a complete release archive"


async def test_an_invalid_archive_is_refused_with_its_reason_and_the_earlier_upload_stays(host, publisher, files):
    cases = list(invalid_archives(publisher, files, host))
    async with alone(host / "node") as node:
        assert await upload(node, packed(files)) == "OK"
        before = stored(host)
        for data, reason in cases:
            assert reason in await upload(node, data)
            assert stored(host) == before
        with pytest.raises(InvalidInput, match="at most 512 MiB"):
            await node.ask(requests.PlaceRelease(513 << 20))


def test_a_release_for_another_processor_is_refused():
    with pytest.raises(InvalidInput, match="no quire package for arm64"):
        release.versions("Package: quire\nVersion: 1\nArchitecture: amd64\n", "arm64")


async def test_the_update_continues_in_the_daemon_that_the_package_restarts(host, files):
    try:
        async with alone(host / "node") as node:
            assert await upload(node, packed(files)) == "OK"
            await node.ask(requests.StartUpdate(reboot="never"))
            await until((host / "began").exists, "the postinst did not begin")
            with pytest.raises(Conflict, match="in progress"):
                await node.ask(requests.DeleteRelease())
        async with alone(host / "node") as node:
            (host / "go").touch()
            run = await update_ends(node)
    finally:
        (host / "go").touch()
    assert (run.state, run.message, (host / "began").read_text()) == ("done", "", "once\n")
    assert packages.installed_versions()["quire"] == "1.5.0" and stored(host) == set()


async def test_the_update_is_not_done_while_the_package_is_pinned_or_the_old_daemon_runs(host, files):
    (host / "go").touch()
    (pin := host / "etc/apt/preferences.d/quire").write_text("Package: quire\nPin: version 1.4.0\nPin-Priority: 999\n")
    async with alone(host / "node") as node:
        assert await upload(node, packed(files)) == "OK"
        await node.ask(requests.StartUpdate(reboot="never"))
        assert "did not install the uploaded release 1.5.0" in (await update_ends(node)).message
        pin.unlink()
        await node.ask(requests.ControlUpdate("resume"))
        read = node.daemon.updates.record.read
        await until(lambda: bool(read().message), "it did not wait")
        assert "to restart with the new release" in read().message
    async with alone(host / "node") as node:
        assert (await update_ends(node)).state == "done"


async def test_a_package_that_is_modified_after_the_upload_is_not_installed(host, files):
    (host / "go").touch()
    async with alone(host / "node") as node:
        assert await upload(node, packed(files)) == "OK"
        next(host.glob(f"var/lib/quire-release/*/{PACKAGE}")).write_bytes(changed(files[PACKAGE]))
        await node.ask(requests.StartUpdate(reboot="never"))
        assert "Hash Sum mismatch" in (await update_ends(node)).message
    assert packages.installed_versions()["quire"] == "1.4.0"


async def test_without_a_mirror_only_the_release_is_installed_with_a_warning(host, files, offline):
    try:
        async with alone(host / "node") as node:
            await node.ask(requests.StartUpdate(reboot="never"))
            assert offline in (await update_ends(node)).message  # there is no release yet
            assert await upload(node, packed(files)) == "OK"
            await node.ask(requests.ControlUpdate("resume"))
            read = node.daemon.updates.record.read
            await until(lambda: (host / "began").exists() or read().state == "failed", "nothing was installed")
            assert read().message == ""
        async with alone(host / "node") as node:
            (host / "go").touch()
            run = await update_ends(node)
            assert (await node.daemon.tasks.wait(run.nodes[0].tasks["upgrade"], 120)).status == "WARNINGS: 1"
    finally:
        (host / "go").touch()
    assert run.state == "done" and offline in run.nodes[0].warning and "are skipped" in run.nodes[0].warning
    assert packages.installed_versions()["quire"] == "1.5.0" and pending() == ["tool"] and stored(host) == set()


async def test_without_a_mirror_a_node_that_has_the_release_does_not_stop_the_update(host, publisher, offline):
    async with alone(host / "node") as node:
        assert await upload(node, publisher.release("1.4.0").read_bytes()) == "OK"
        await node.ask(requests.StartUpdate(reboot="never"))
        run = await update_ends(node)
    assert (run.state, run.nodes[0].step) == ("done", "skipped") and offline in run.nodes[0].warning


async def test_without_a_mirror_a_modified_package_is_refused_and_the_step_can_be_repeated(host, files, offline):
    (host / "go").touch()
    async with alone(host / "node") as node:
        assert await upload(node, packed(files)) == "OK"
        (package := next(host.glob(f"var/lib/quire-release/*/{PACKAGE}"))).write_bytes(changed(files[PACKAGE]))
        await node.ask(requests.StartUpdate(reboot="never"))
        assert "Hash Sum mismatch" in (await update_ends(node)).message
        package.write_bytes(files[PACKAGE])
        assert (await node.daemon.tasks.wait(await node.ask(requests.UpgradePackages()), 120)).status == "WARNINGS: 1"
    assert packages.installed_versions()["quire"] == "1.5.0" and stored(host) == set()
    async with alone(host / "node") as node:
        await node.ask(requests.ControlUpdate("resume"))
        assert (await update_ends(node)).state == "done"


async def test_with_a_mirror_its_updates_are_installed_together_with_the_release(host, files):
    (host / "go").touch()
    offer(host, "tool", "2")
    async with alone(host / "node") as node:
        assert await upload(node, packed(files)) == "OK"
        assert (await node.daemon.tasks.wait(await node.ask(requests.UpgradePackages()), 120)).status == "OK"
    assert packages.installed_versions().items() >= {("quire", "1.5.0"), ("tool", "2")}

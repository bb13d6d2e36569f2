"""Answer files when a join is interrupted or the old installation is alive, on real daemons."""

import socketserver
import ssl
import threading
import time
from urllib.parse import urlsplit

import pytest
from msgspec.structs import replace

from cluster.first_boot import section
from demo.partitions import accepts_write
from demo.visitor import Refused, eventually
from tests.first_boot.demo_nodes import address_of, boot, lose, new_file, token_of
from tests.first_boot.samples import MEMBER
from tests.scenarios.conftest import demo_of
from tests.waiting import DEADLINE_S

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]
DNS = {"domain": "example.com", "dns": "192.0.2.53"}


@pytest.fixture
def cluster():
    with demo_of("loopback", 3, hypervisor="simulated") as cluster:
        boot(cluster, "alpha", section.parse({"create": "office"}))
        cluster.join("beta", may_warn=True)
        yield cluster


def file_for(cluster, name="gamma", **params):
    return new_file(cluster, name, cidr=address_of(cluster[name]), disks="SERIAL1", **DNS, **params)


def call(cluster, settings, path="", **params):
    shown = {"token": token_of(settings), "time": int(time.time()), "link0": address_of(cluster["gamma"])}
    return cluster.first.post(f"/cluster/config/tokens/nodes/gamma{path}", **shown, **params)


def retire(cluster, settings, **params):
    call(cluster, settings, "/retire", address=address_of(cluster["gamma"]), **params)


@pytest.fixture
def reinstallation(cluster):
    cluster.join("gamma", may_warn=True)
    cluster["gamma"].kill()
    eventually("gamma is offline", lambda: "gamma" not in cluster.first.online() and accepts_write(cluster.first), 90)
    return file_for(cluster, reinstall=1)


def test_the_token_is_revoked_when_the_old_installation_returns(cluster, reinstallation):
    cluster["gamma"].start_again()
    eventually("it is revoked", lambda: cluster.first.get("/cluster/config/tokens")[0]["state"] == "revoked", 30)


def test_a_node_that_returns_changes_its_uuid_even_if_the_token_was_revoked(cluster):
    boot(cluster, "gamma", file_for(cluster))
    cluster["gamma"].kill()
    eventually("gamma is offline", lambda: "gamma" not in cluster.first.online() and accepts_write(cluster.first), 90)
    params = {"name": "gamma", "password": "correct horse", "reinstall": 1, **DNS}
    answers = cluster.first.post("/cluster/config/answer-file", **params)["content"]
    cluster.first.delete("/cluster/config/tokens?name=gamma")
    cluster["gamma"].start_again()
    eventually("it has a new UUID", (file := cluster.state / "gamma/simulated-root/etc/system-uuid").exists, DEADLINE_S)
    assert "overwrite-uuid" in answers and file.read_text() not in answers


def test_a_node_that_serves_its_certificate_is_not_retired(cluster, reinstallation):
    context, url = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), urlsplit(cluster["gamma"].url)
    context.load_cert_chain(cluster.state / "gamma/tls/cert.pem", cluster.state / "gamma/tls/key.pem")

    class Server(socketserver.TCPServer):
        allow_reuse_address = True

    with Server((url.hostname, url.port), socketserver.BaseRequestHandler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        try:
            with pytest.raises(Refused, match="gamma still serves its certificate"):
                retire(cluster, reinstallation)
        finally:
            server.shutdown()
    retire(cluster, reinstallation)


def test_a_token_never_declares_a_node_lost():
    with demo_of("loopback", 4, hypervisor="simulated") as cluster:
        alpha, *others = cluster.nodes.values()
        boot(cluster, "alpha", section.parse({"create": "office"}))
        for node in others:
            cluster.join(node.name, may_warn=True)
        lose(cluster, "gamma")
        eventually("quorum", lambda: accepts_write(alpha), 90)
        settings = file_for(cluster, reinstall=1)
        lose(cluster, "beta")
        with pytest.raises(Refused, match="gamma cannot be replaced now"):
            retire(cluster, settings)


def test_a_first_boot_continues_after_a_lost_response(cluster):
    settings = file_for(cluster)
    with pytest.raises(Refused, match="already an address of gamma"):
        new_file(cluster, "delta", cidr=address_of(cluster["gamma"]), disks="SERIAL1", **DNS)
    call(cluster, settings)
    assert "completed. This node is in" in boot(cluster, "gamma", settings)


def test_a_manual_join_attaches_the_disks_of_a_failed_first_boot(cluster):
    settings = replace(file_for(cluster), mounts=MEMBER.disks.mounts, zfs_hostid="007f0101")
    file_for(cluster)
    banner, etc = boot(cluster, "gamma", settings), cluster.state / "gamma/simulated-root/etc"
    assert "was revoked" in banner and not (etc / "hostid").exists()
    cluster["gamma"].kill()
    cluster["gamma"].start_again()
    cluster.join("gamma", may_warn=True)
    assert MEMBER.disks.mounts[0].uuid in (etc / "systemd/system/mnt-pve-data.mount").read_text()
    assert (etc / "hostid").exists()
    assert "data disks" in banner and "data disks" not in boot(cluster, "gamma")


def test_custom_host_settings_are_restored_or_reported(cluster):
    etc = cluster.state / "gamma/simulated-root/etc"
    etc.mkdir(parents=True, exist_ok=True)
    (etc / "hosts").write_text("192.0.2.40 nas\n")
    (etc / "fstab").write_text(share := "nas:/export /mnt/nas nfs defaults 0 0\n")
    boot(cluster, "gamma", file_for(cluster))
    lose(cluster, "gamma")
    eventually("quorum", lambda: accepts_write(cluster.first), 90)
    params = {"name": "gamma", "password": "correct horse", "reinstall": 1, **DNS}
    assert "/etc/fstab" in str(cluster.first.post("/cluster/config/answer-file", **params)["warnings"])
    cluster["gamma"].start_again()
    banner = boot(cluster, "gamma", file_for(cluster, reinstall=1))
    assert "completed. This node is in" in banner and "/etc/fstab" in banner
    assert "192.0.2.40 nas\n" in (etc / "hosts").read_text()
    assert (copy := cluster.state / "gamma/not-restored/etc/fstab").read_text() == share
    copy.unlink()
    assert "/etc/fstab" not in boot(cluster, "gamma")

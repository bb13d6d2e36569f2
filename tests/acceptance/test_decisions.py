"""The guest's replies, the choice of nodes, bridges and migrations, and the report's redaction."""

import pytest

from cluster.acceptance import guest, plan, report
from cluster.errors import TaskFailed
from cluster.model import NodeState
from cluster.network.host.model import Interface, Link
from cluster.storage.definition import storages
from lab.guest import SECTOR, build


@pytest.mark.slow
def test_the_packaged_boot_sector_is_the_assembled_source(tmp_path):
    assert build(tmp_path / "guest.raw", "acceptance.s", SECTOR).read_bytes() == guest.BOOT_SECTOR


@pytest.mark.parametrize(
    ("change", "cause"),
    [({"errors": 1}, "I/O errors"), ({"checksum": 0}, "disk does not have"), ({"written": 0}, "RAM")],
)
def test_a_guest_that_has_lost_something_fails(change, cause):
    reply = guest.Reply(1, 7, guest.checksum(7), 0)
    guest.check(reply, 7, rebooted=False)
    with pytest.raises(TaskFailed, match=cause):
        guest.check(reply._replace(**change), 7, rebooted=False)


def test_a_late_reply_to_an_earlier_command_is_ignored():
    output = b"noise=%08x%s;=%08x%s" % (1, b"0" * 24, 2, b"0" * 24)
    assert guest.reply_to(2, output) is None and guest.reply_to(2, output + b";").number == 2


@pytest.mark.parametrize(
    ("state", "status", "cause"),
    [
        ({"online": False}, "error", "beta is offline."),
        ({"version": "0.4.0"}, "error", "beta runs Quire 0.4.0"),
        ({"maintenance": True}, "error", "beta is in maintenance mode."),
        ({"is_witness": True, "version": "0.4.0"}, "skipped", "beta is a witness node"),
    ],
)
def test_a_node_that_cannot_take_part_is_named(state, status, cause):
    usual = {"online": True, "version": "0.5.0"}
    assert plan.node_obstacle(NodeState("beta", 2, 1, **usual)) is None
    obstacle = plan.node_obstacle(NodeState("beta", 2, 1, **usual | state))
    assert obstacle.status == status and obstacle.message.startswith(cause)


def test_thirty_nodes_take_thirty_migrations():
    nodes = [f"node{number}" for number in range(30)]
    sources, targets = zip(*plan.ring(nodes), strict=True)
    assert sorted(sources) == sorted(targets) == sorted(nodes) and plan.ring(nodes[:1]) == []


@pytest.mark.parametrize(
    ("ports", "linked", "problem"),
    [
        (("eno1",), ("eno1", "vmbr0"), ""),
        (None, ("eno1",), "The bridge is configured, but does not exist."),
        ((), ("eno1",), "The bridge is not connected to its port eno1."),
        (("eno1",), (), "The bridge's port eno1 has no link."),
        (("eno1",), ("eno1",), "The bridge is down."),
    ],
)
def test_a_bridge_is_compared_with_its_settings(ports, linked, problem):
    def bridge(name, ports=()):
        return {name: Interface(name=name, type="bridge", ports=ports)}

    running = {} if ports is None else bridge("vmbr0", ports)
    links = dict.fromkeys(linked, Link(carrier=True))
    assert plan.bridges(bridge("vmbr0", ("eno1",)) | bridge("docker0"), running, links) == {"vmbr0": problem}


@pytest.mark.parametrize(
    "private",
    [
        "192.0.2.11",
        "2001:db8::1",
        "fe80::1",
        "2001:db8:1:2:3:4:5:6",
        "::ffff:192.0.2.1",
        "BC:24:11:00:01:02",
        "nas.example.org",
        "https://ann:hunter2@backup/repo",
        "ann@pve",
        "password=hunter2",
        "filer7",
        "/volume1/customers",
        "ntp.dc1",
        "nas_1.corp.example.com",
        "enx525400000001",
        "sftp:backuphost:/srv/acme",
    ],
)
@pytest.mark.parametrize(
    "text", ["Cannot reach {}.", "connect to [{}]:2049 failed", "tcp:{}:60000 refused", "'{}': gone"]
)
def test_the_report_hides_addresses_and_secrets(private, text):
    defined = storages(b"nfs: nas\n\tserver filer7\n\texport /volume1/customers\n\tpath /mnt/pve/nas\n")
    defined = [*defined, *storages(b"dir: far\n\tpath /far\n\trestic-repository sftp:backuphost:/srv/acme\n")]
    result = {"check": "storage", "node": "beta", "subject": "nas", "status": "error", "seconds": 0}
    run = {"status": "failed", "starttime": 0, "node": "alpha", "seconds": 1, "hosts": {}}
    written = report.render(run | {"results": [result | {"message": text.format(private), "advice": ""}]}, [], defined)
    line = written.splitlines()[-1]
    assert line.startswith("FAILED  beta: Storage nas. ") and report.HIDDEN in line
    assert not any(part in line for part in (private, "hunter2", "192.0", "db8", ":5:6"))


def test_the_report_keeps_what_explains_a_failure():
    text = "At 12:30:45, nas.fast:901/vm-901-disk-0.raw in storage.cfg on eth0.50 failed with QEMU 10.0.2: I/O error."
    assert report.redacted(text, names=["nas.fast"]) == text

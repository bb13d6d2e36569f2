"""The target kills an incoming QEMU only while the source still has the VM."""

import contextlib
import signal
import struct
import subprocess
from unittest.mock import AsyncMock, Mock

import pytest

from cluster.hypervisor import migrating_qemu
from cluster.hypervisor.incoming_control import PREPARE_CALL, IncomingControl
from cluster.hypervisor.outgoing_control import FINISH_CALL
from cluster.hypervisor.topology_flags import TopologyFlags


def message(call, arguments):
    return struct.pack(">I16s8x", 28 + len(arguments), call) + arguments


DOMAIN = b"<domain><name>old web</name></domain>"
PREPARE = message(PREPARE_CALL, struct.pack(">2I16s2I40s2I", 1, 15, b"destination_xml", 7, len(DOMAIN), DOMAIN, 0, 0))
COMPLETE, CANCEL = (message(FINISH_CALL, struct.pack(">I", canceled)) for canceled in (0, 1))


@pytest.mark.parametrize(
    ("sent", "expected"),
    [(b"", []), (PREPARE, ["old web"]), (PREPARE + CANCEL, ["old web"]), (PREPARE + COMPLETE, [])],
    ids=["unused", "prepared", "canceled", "completed"],
)
async def test_a_vm_is_abandoned_unless_the_source_has_requested_its_completion(sent, expected):
    abandoned = []
    control = IncomingControl(Mock(write=AsyncMock()), TopologyFlags((10, 0), "GenuineIntel"), abandoned.append)
    await control.write(sent)
    control.close()
    control.close()
    assert abandoned == expected


@pytest.mark.parametrize("job", ["migration in", "migration out", "none"])
def test_a_running_vm_of_the_same_name_is_spared(tmp_path, monkeypatch, job):
    monkeypatch.setattr(migrating_qemu, "STATE_FOLDER", tmp_path)
    metadata = "<domain type='kvm'><job type='none' async='migration in'/></domain>"
    (tmp_path / "web.xml").write_text(f"<domstatus><job type='none' async='{job}'/>{metadata}</domstatus>")
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        (tmp_path / "web.pid").write_text(str(process.pid))
        with contextlib.closing(migrating_qemu.MigratingQemu("web")) as qemu:
            qemu.kill_if_incoming()
    assert process.returncode == (-signal.SIGKILL if job == "migration in" else 0)

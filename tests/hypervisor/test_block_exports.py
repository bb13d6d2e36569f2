"""NBD exports, on a simulated QEMU monitor."""

import pytest

from cluster.errors import TaskFailed
from cluster.hypervisor.block_exports import activate_disks


class Qemu:
    def __init__(self, is_serving):
        self.is_serving, self.activated = is_serving, []

    async def monitor(self, guest_id, command, arguments):
        match command:
            case "query-block":
                return [{"inserted": {"node-name": "disk"}}]
            case "query-chardev":
                return [{"label": "charmonitor", "filename": "unix:/vm/monitor.sock,server=on"}]
            case "block-export-add":
                self.activated.append(arguments["node-name"])
            case "nbd-server-start" if not self.is_serving:
                self.is_serving = True
            case "nbd-server-stop" if self.is_serving:
                self.is_serving = False
            case _:
                raise TaskFailed(f"{command} failed")
        return None


@pytest.mark.parametrize("was_interrupted", [False, True])
async def test_activating_the_disks_leaves_no_server_running(was_interrupted):
    qemu = Qemu(is_serving=was_interrupted)
    await activate_disks(qemu.monitor, 100)
    assert qemu.activated == ["disk"] and not qemu.is_serving

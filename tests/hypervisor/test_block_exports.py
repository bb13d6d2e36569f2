"""NBD exports, on a simulated monitor and on QEMU."""

import asyncio
import contextlib
import json
import socket
import subprocess

import pytest

from cluster.errors import TaskFailed, Unavailable
from cluster.hypervisor.block_exports import activate_disks, flush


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


@contextlib.contextmanager
def qemu_with_disk(image, faults):
    """Yields the monitor of a QEMU with the block node `disk`, whose file has blkdebug's `faults`."""
    file = {"driver": "file", "filename": str(image)}
    file = {"driver": "blkdebug", "inject-error": faults, "image": file} if faults else file
    with socket.socket(socket.AF_UNIX) as listener, socket.socket(socket.AF_UNIX) as client:
        listener.bind(path := str(image.with_name("monitor")))
        listener.listen()
        client.connect(path)
        words = ["qemu-system-x86_64", "-machine", "none", "-nodefaults", "-display", "none"]
        words += ["-chardev", f"socket,id=charmonitor,fd={listener.fileno()},server=on,wait=off"]
        words += ["-mon", "charmonitor,mode=control"]
        words += ["-blockdev", json.dumps({"driver": "qcow2", "node-name": "disk", "file": file})]
        with subprocess.Popen(words, pass_fds=[listener.fileno()]) as qemu, client.makefile("rw") as stream:
            listener.close()  # so that QEMU's exit ends the connection

            def execute(command, arguments):
                print(json.dumps({"execute": command, "arguments": arguments or {}}), file=stream, flush=True)
                reply = next(each for each in map(json.loads, stream) if each.keys() & {"return", "error"})
                if "error" in reply:
                    raise TaskFailed(reply["error"]["desc"])
                return reply["return"]

            try:
                execute("qmp_capabilities", None)
                yield lambda guest_id, command, arguments: asyncio.to_thread(execute, command, arguments)
            finally:
                qemu.kill()


@pytest.fixture
def image(tmp_path):
    subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", tmp_path / "disk", "1M"], check=True)
    return tmp_path / "disk"


async def write(monitor):
    await monitor(100, "human-monitor-command", {"command-line": 'qemu-io disk "write -q -P 7 0 64k"'})


def is_written(image):
    read = subprocess.run(["qemu-io", "-r", "-U", "-c", "read -P 7 0 64k", image], capture_output=True, check=False)
    return read.returncode == 0


@pytest.mark.slow
async def test_a_flush_puts_the_tables_of_an_image_on_disk(image):
    with qemu_with_disk(image, []) as monitor:
        await write(monitor)
        assert not is_written(image)
        await flush(monitor, 100, "disk")
        assert is_written(image)


@pytest.mark.slow
async def test_a_flush_reports_an_io_error(image):
    with qemu_with_disk(image, [{"event": "write_aio", "iotype": "flush", "errno": 5}]) as monitor:
        await write(monitor)
        with pytest.raises(Unavailable, match="Input/output error"):
            await flush(monitor, 100, "disk")

"""A reboot into a kernel that lacks a loaded module, on a made-up root directory."""

import pytest

from cluster.control.host_requests import HostPower, PlanHostPower
from cluster.control.update_requests import Turn
from cluster.errors import Conflict
from cluster.node.host import kernel_modules
from tests.node.alone import alone
from tests.node.operations import run

OLD, NEW = "6.12.9+deb13-amd64", "6.12.48+deb13-amd64"
LOADED = """zfs 4018176 6 - Live 0x0 (POE)
zavl 20480 1 zfs, Live 0x0 (POE)
nvidia_drm 77824 0 - Live 0x0 (POE)
livepatch_1 16384 1 - Live 0x0 (OEK)
crc32c_intel 16384 0 - Live 0x0
"""


def write(path, text=""):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def install(root, release, *modules):
    write(root / f"boot/vmlinuz-{release}")
    write(root / f"lib/modules/{release}/modules.dep", "".join(f"updates/dkms/{each}:\n" for each in modules))
    for each in modules:
        write(root / f"lib/modules/{release}/updates/dkms/{each}")


@pytest.fixture
def root(tmp_path):
    write(tmp_path / "proc/modules", LOADED)
    write(tmp_path / "proc/sys/kernel/osrelease", f"{OLD}\n")
    install(tmp_path, OLD)
    return tmp_path


def test_a_new_kernel_needs_the_loaded_out_of_tree_modules(root):
    write(root / f"boot/vmlinuz-{NEW}.dpkg-new")
    assert kernel_modules.reboot_obstacle(root) == ""
    install(root, NEW)
    assert f"nvidia_drm, zfs. Install linux-headers-{NEW}" in kernel_modules.reboot_obstacle(root)
    install(root, NEW, "zfs.ko.xz", "nvidia-current-drm.ko")
    assert kernel_modules.reboot_obstacle(root) == ""
    (root / f"lib/modules/{NEW}/updates/dkms/zfs.ko.xz").unlink()
    assert ": zfs." in kernel_modules.reboot_obstacle(root)


@pytest.mark.slow
async def test_neither_the_api_nor_a_rolling_update_reboots(root, monkeypatch):
    async def obstacle():
        return kernel_modules.reboot_obstacle(root)

    install(root, NEW)
    async with alone(root / "node") as node:
        monkeypatch.setattr(system := node.daemon.system, "reboot_obstacle", obstacle)
        with pytest.raises(Conflict, match="zfs"):
            await node.ask(HostPower("reboot"))
        assert "zfs" in str((await node.ask(PlanHostPower("shutdown")))["warnings"])
        stopped = await run(node, Turn("alpha", "reboot", boot_id=system.boot_id()))
        assert stopped.state == "failed" and "zfs" in stopped.message


def test_the_running_kernel_needs_the_modules_that_dkms_failed_to_rebuild(root):
    write(root / "var/lib/dkms/zfs/2.3.2/source")
    assert f": zfs. Install linux-headers-{OLD}" in kernel_modules.reboot_obstacle(root)
    install(root, OLD, "zfs.ko.xz")
    assert kernel_modules.reboot_obstacle(root) == ""


def test_a_second_build_of_a_kernel_version_is_newer(root):
    install(root, "6.12.9+deb13+1-amd64")
    assert "6.12.9+deb13+1-amd64" in kernel_modules.reboot_obstacle(root)

"""The instructions for what the first boot could not apply."""

from cluster.first_boot.section import ClusterSection
from cluster.node.installation.host import SimulatedInstalledHost
from cluster.node.installation.remaining import INSTALL_ZFS, RemainingSteps
from tests.first_boot.samples import MEMBER


async def attached(root, **settings):
    steps, warnings = RemainingSteps(root, SimulatedInstalledHost(root, False)), []
    steps.keep(ClusterSection(**settings))
    await steps.attach_disks(warnings.append)
    return steps, warnings


async def test_zfs_is_requested_until_it_is_installed(tmp_path):
    steps, _ = await attached(tmp_path, zfs_hostid="007f0101")
    assert INSTALL_ZFS in steps.instructions()[0]
    (tmp_path / "usr/sbin").mkdir(parents=True)
    (tmp_path / "usr/sbin/zpool").touch()
    assert not steps.instructions()


async def test_a_failed_mount_keeps_its_uuid(tmp_path):
    (tmp_path / "etc").touch()
    steps, warnings = await attached(tmp_path, mounts=MEMBER.disks.mounts)
    assert "was not mounted" in warnings[0] and "mounts.toml" in steps.instructions()[0]
    assert MEMBER.disks.mounts[0].uuid in (tmp_path / "not-restored/mounts.toml").read_text()

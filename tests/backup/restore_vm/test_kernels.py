"""The choice of a kernel for the file restore VM."""

import pytest

from cluster.backup.restore_vm import kernels
from cluster.errors import Unavailable


@pytest.mark.parametrize(("running", "chosen"), [("6.1.0-9", "6.1.0-9"), ("6.1.0-8", "6.1.0-10")])
def test_the_newest_complete_kernel_replaces_a_removed_one(tmp_path, running, chosen):
    (tmp_path / "boot").mkdir()
    for release in ("6.1.0-9", "6.1.0-10", "6.1.0-11"):
        (tmp_path / f"boot/vmlinuz-{release}").touch()
    for release in ("6.1.0-8", "6.1.0-9", "6.1.0-10"):
        (tmp_path / "lib/modules" / release).mkdir(parents=True)
        (tmp_path / "lib/modules" / release / "modules.dep.bin").touch()
    assert kernels.find([tmp_path], running).release == chosen


def test_without_a_kernel_the_package_is_named(tmp_path):
    with pytest.raises(Unavailable, match="linux-image-amd64"):
        kernels.find([tmp_path], "6.1.0-9")

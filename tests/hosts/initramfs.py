"""Debian's own initramfs for a test host, built at full speed. Test hosts normally boot with a minimal one."""

import tempfile
from pathlib import Path

from tests.hosts import package

FROM_HOST = ("etc/udev/rules.d", "etc/lvm", "usr/share/initramfs-tools/*/quire", "usr/share/initramfs-tools/*/*/quire")
BUILD = """
mkdir root work
mount -t overlay -o "lowerdir=$1:$0,upperdir=upper,workdir=work" overlay root
touch root/dev/null; mount --bind /dev/null root/dev/null
mkdir -p root/etc/mdadm; echo 'ARRAY <ignore> UUID=00000000:00000000:00000000:00000000' >root/etc/mdadm/mdadm.conf
printf 'MODULES=list\\nRESUME=none\\nFSTYPE=ext4\\nCOMPRESSLEVEL=1\\n' >root/etc/initramfs-tools/conf.d/lab
printf '%s\\n' virtio_pci virtio_blk crc32c_generic ext4 >root/etc/initramfs-tools/modules
chroot root mkinitramfs -o /initrd.lab "$(ls root/lib/modules)"
cp root/initrd.lab "$2"
"""


def build(host, programs):
    """With the host's udev rules and Quire's scripts. `programs` is a directory with more files for `/`."""
    target = host.folder / "initrd.img"
    with tempfile.TemporaryDirectory(dir=host.folder) as folder:
        Path(folder, "upper").mkdir()
        files = package.run(*host.command("sh", "-c", f"cd /; tar c {' '.join(FROM_HOST)}"))
        package.run("tar", "x", "-C", "upper", input=files, cwd=folder)
        package.run("unshare", "--mount", "sh", "-ec", BUILD, host.image.tree, programs, target, cwd=folder)
    return target

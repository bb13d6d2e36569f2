"""The disk image of a Debian release, built by the scripts beside this file. Needs root and a Debian mirror."""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from lab.debian_hosts.cache import HOSTS, cached, digest
from lab.kernel import LabError

HERE = Path(__file__).parent
SUITES = {12: "bookworm", 13: "trixie"}
BUILD_S = 3600


@dataclass(frozen=True)
class Image:
    tree: Path  # the same files, for running the release's programs at full speed in a chroot
    folder: Path  # disk.raw, vmlinuz, initrd.img, the SSH key, and the saved states


def debian(release: int, dependencies: str, prefix: Sequence[str] = ()) -> Image:
    """`dependencies` is as in a control file. `prefix` is a command that gives the build access to the mirror."""
    parent = HOSTS / f"debian{release}"
    template = _built(prefix, HOSTS, "template.sh") / "template.tar.zst"
    tree = _built(prefix, parent, "tree.sh", SUITES[release], dependencies) / "root"
    return Image(tree, _built(prefix, parent, "disk.sh", str(tree), str(template), inputs=[HERE / "overlay"]))


def zfs(image: Image, prefix: Sequence[str] = ()) -> Path:
    """The archive with OpenZFS for the image's kernel. Debian ships only its source."""
    return _built(prefix, image.folder.parent, "zfs.sh", str(image.tree)) / "zfs.tar"


def ifupdown2(image: Image, prefix: Sequence[str] = ()) -> Path:
    """The directory with the packages that replace ifupdown with ifupdown2."""
    return _built(prefix, image.folder.parent, "ifupdown2.sh", str(image.tree))


def scanners(image: Image, prefix: Sequence[str] = ()) -> Path:
    """The directory with mdadm and other programs that scan disks."""
    return _built(prefix, image.folder.parent, "scanners.sh", str(image.tree))


def ceph(image: Image, prefix: Sequence[str] = ()) -> Path:
    """An apt repository with Ceph's servers."""
    return _built(prefix, image.folder.parent, "ceph.sh", str(image.tree))


def ceph_installed(image: Image, prefix: Sequence[str] = ()) -> Path:
    """The result of installing them, which takes an emulated host eight minutes."""
    return _built((), image.folder.parent, "ceph_installed.sh", str(image.tree), str(ceph(image, prefix)))


def _built(prefix: Sequence[str], parent: Path, script: str, *arguments: str, inputs: Sequence[Path] = ()) -> Path:
    def build(folder: Path) -> None:
        command = [*prefix, "unshare", "--mount", "timeout", str(BUILD_S), str(HERE / script), *arguments]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        if done.returncode:
            raise LabError(f"{script} failed with status {done.returncode}: {done.stderr[-2000:]}")

    return cached(parent / f"{Path(script).stem}-{digest(HERE / script, *arguments, *inputs)}", build)

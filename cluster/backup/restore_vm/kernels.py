"""Finds an installed kernel for the file restore VM, and the files of its modules."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from cluster.errors import Unavailable
from cluster.message import Message
from cluster.process import blocking

ROOTS = (Path("/"), Path(sys.executable).parents[1] / "kernel")  # script/fetch-kernel fills the second
MODPROBE_S = 120.0


@dataclass(frozen=True, slots=True)
class Kernel:
    root: Path
    release: str

    @property
    def image(self) -> Path:
        return self.root / f"boot/vmlinuz-{self.release}"

    @property
    def modules(self) -> Path:
        return self.root / "lib/modules" / self.release

    def module_files(self, modprobe: str, names: Iterable[str]) -> set[Path]:
        """With their dependencies and modprobe's indexes. Modules that this kernel lacks are left out."""
        # The host's configuration may disable file systems, which is no concern of the VM.
        options = ("--config", os.devnull, "--dirname", str(self.root), "--set-version", self.release)
        listed = blocking.run(modprobe, *options, "--show-depends", "--all", *names, timeout_s=MODPROBE_S).text
        found = re.findall(rf"(?m)^insmod .*/modules/{re.escape(self.release)}/(\S+)", listed)
        return {*(self.modules / each for each in (*found, "modules.softdep")), *self.modules.glob("modules.*.bin")}


def find(roots: Iterable[Path], running: str) -> Kernel:
    """The running kernel if it is still installed, otherwise the newest. Raises Unavailable."""
    for root in roots:
        kernels = (Kernel(root, each.name.removeprefix("vmlinuz-")) for each in root.glob("boot/vmlinuz-*"))
        if complete := [each for each in kernels if (each.modules / "modules.dep.bin").exists()]:
            return max(complete, key=lambda each: (each.release == running, _version(each.release)))
    raise Unavailable(Message("File restore needs the package {package} on this node.", package="linux-image-amd64"))


def _version(release: str) -> list[int]:
    return [int(each) for each in re.findall("[0-9]+", release)]

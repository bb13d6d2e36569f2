"""The apt source of an uploaded release. Blocking.

Each upload has its own directory. Replacing the source file thus switches atomically, and apt never reuses an index.
"""

from __future__ import annotations

import os
import re
import shutil
from pathlib import Path

from cluster.node.engine.corosync_files import write_durably
from cluster.node.host.files import text_of
from cluster.updates import release

# The upload checks the dates. If apt did too, a release that expires while it waits would block Debian's updates.
# With copy: instead of file:, apt 3.0 reports a modified package as "Undetermined Error".
SOURCE = """\
# Written by Quire for an uploaded release, and deleted once that is installed.
Types: deb
URIs: file:{folder}
Suites: ./
Signed-By: {keyring}
Check-Valid-Until: no
"""


class ReleaseSource:
    def __init__(self, root: Path) -> None:
        self.keyring = root / release.KEYRING
        self._folder = root / "var/lib/quire-release"  # the user _apt cannot enter the state directory
        self.file = root / "etc/apt/sources.list.d/quire-release.sources"

    def index(self) -> str:
        """Empty without a release."""
        return text_of(self._folder / active / release.INDEX) if (active := self._active()) else ""

    def stage(self, upload: str) -> Path:
        """An empty directory, which replaces any other that apt does not use."""
        self.prune()
        (folder := self._folder / upload).mkdir(parents=True)
        for each in (self._folder, folder):
            each.chmod(0o755)
        return folder

    def activate(self, upload: str) -> None:
        for folder in (self._folder / upload, self._folder):
            descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
            try:
                os.fsync(descriptor)
            finally:
                os.close(descriptor)
        self.file.parent.mkdir(parents=True, exist_ok=True)
        write_durably(self.file, SOURCE.format(folder=self._folder / upload, keyring=self.keyring).encode(), 0o644)
        self.prune()

    def remove(self) -> None:
        active = self._active()
        self.file.unlink(missing_ok=True)
        if active:
            shutil.rmtree(self._folder / active, ignore_errors=True)

    def prune(self) -> None:
        for folder in self._folder.glob("*"):
            if folder.name != self._active():
                shutil.rmtree(folder, ignore_errors=True)

    def _active(self) -> str:
        found = re.search(r"^URIs: .*/([0-9a-f]+)$", text_of(self.file), re.MULTILINE)
        return found[1] if found else ""

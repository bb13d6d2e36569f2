"""Ceph's own commands on a lab node, to check and to compare with what Quire does."""

from __future__ import annotations

import json
import subprocess
from dataclasses import dataclass
from typing import Any

from cluster.process.base import SYSTEM_PATH
from lab.hosts import Lab
from lab.kernel import LabError

COMMAND_S = 300


@dataclass(frozen=True)
class CephTools:
    lab: Lab
    node: str

    def run(self, *words: object, given: bytes = b"") -> bytes:
        command = [*self.lab.enter(self.node), "env", f"PATH={SYSTEM_PATH}", *map(str, words)]
        ran = subprocess.run(command, input=given, capture_output=True, timeout=COMMAND_S, check=False)
        if ran.returncode:
            raise LabError(f"{words[0]} failed on {self.node}: {ran.stderr.decode()[-600:]}")
        return ran.stdout

    def ceph(self, *words: object, given: bytes = b"") -> Any:
        output = self.run("ceph", "--format=json", *words, given=given)
        return json.loads(output) if output.strip() else None

    def is_clean(self) -> bool:
        """Whether all monitors and OSDs are up, and all data has all of its copies."""
        status = self.ceph("status")
        return (
            len(status["quorum"]) == status["monmap"]["num_mons"]
            and status["osdmap"]["num_up_osds"] == status["osdmap"]["num_osds"]
            and [each["state_name"] for each in status["pgmap"]["pgs_by_state"]] == ["active+clean"]
        )

"""The directory that keeps Proxmox VE's recorded answers, and the outcome of each sequence's last replay."""

import json
import os
from dataclasses import asdict

from tests.compare.nodes import Broken, Result
from tests.compare.run import Outcome, Recorded
from tests.compare.state import Setup, State
from tests.compare.steps import Step


class Archive:
    """Each sequence has its own files, so that runs of different sequences can share the directory."""

    def __init__(self, directory):
        self._directory = directory

    def save_setup(self, setup):
        self._save("setup", asdict(setup))

    def setup(self):
        if not self._path("setup").exists():
            raise Broken(f"{self._directory} has no recording. Give the URL of a Proxmox VE node.")
        return Setup(**self._load("setup"))

    def save_recording(self, area, seed, recording):
        self._path(f"outcomes/{area}.{seed}").unlink(missing_ok=True)
        self._save(f"recordings/{area}.{seed}", [asdict(each) for each in recording])

    def recording(self, area, seed):
        return [
            Recorded(Step(**each["step"]), Result(**each["result"]), each["after"] and State(**each["after"]))
            for each in self._load(f"recordings/{area}.{seed}")
        ]

    def recorded(self, sequences):
        return [(area, seed) for area, seed in sequences if self._path(f"recordings/{area}.{seed}").exists()]

    def save_outcome(self, outcome):
        self._save(f"outcomes/{outcome.area}.{outcome.seed}", asdict(outcome))

    def outcomes(self, sequences):
        names = (f"outcomes/{area}.{seed}" for area, seed in sequences)
        return [Outcome(**self._load(name)) for name in names if self._path(name).exists()]

    def _path(self, name):
        return self._directory / f"{name}.json"

    def _load(self, name):
        return json.loads(self._path(name).read_text())

    def _save(self, name, value):
        path = self._path(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        (partial := path.with_suffix(f".{os.getpid()}")).write_text(json.dumps(value))
        partial.replace(path)

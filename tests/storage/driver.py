"""A storage's real worker process, on this machine or on a test host, with QEMU's tools to read what a guest would."""

import itertools
import json
import subprocess
from dataclasses import asdict

from cluster.control.failures import from_wire
from cluster.storage import worker_calls

MIB = 1 << 20
_GUESTS = itertools.count(1000)


class Driver:
    """`there` turns a command into one that runs where the storage is. `scratch` is a directory on that machine."""

    def __init__(self, storage, scratch, there=lambda *words: words, worker=None):
        self.storage, self.scratch, self._there = storage, scratch, there
        self.format = "raw" if storage.can.is_pool else "qcow2"
        variables = (f"{name}={value}" for name, value in worker_calls.environment().items())
        command = worker or ("env", *variables, *worker_calls.command("cluster.storage.worker"))
        self._worker = subprocess.Popen(there(*command), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_error):
        self._worker.communicate(timeout=60)

    def __call__(self, operation, /, **given):
        request = {"storage": asdict(self.storage), "act": operation, "given": given}
        print(json.dumps(request), file=self._worker.stdin, flush=True)
        response = json.loads(next(line for line in self._worker.stdout if not line.startswith("%")))  # not progress
        if "error" in response:
            raise from_wire(response["error"])
        return response["answer"]

    def run(self, *words):
        ran = subprocess.run(self._there(*words), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=600)
        assert ran.returncode == 0, f"{words}: {ran.stdout}{ran.stderr}"
        return ran.stdout

    def new_guest(self):
        return next(_GUESTS)

    def new_disk(self, *writes, size=8 * MIB):
        name = self("allocate", guest=self.new_guest(), size=size, format=self.format)
        if writes:
            self.io(name, *writes)
        return name

    def io(self, name, *commands):
        """Commands of qemu-io. `read -P BYTE OFFSET LENGTH` fails unless the range holds only that byte."""
        source = self("attach", name=name)
        mode = ["-r"] if all(each.startswith("read") for each in commands) else []
        words = (word for each in commands for word in ("-c", each))
        self.run("qemu-io", *mode, "-f", source["format"], *words, source["path"])

    def copy(self, name, target=None, snapshot=""):
        """Copies a volume as the daemon does, and returns the name of the copy on the `target` driver."""
        target, view = target or self, snapshot if self.storage.can.is_pool else ""
        source = self("attach", name=name, snapshot=view)
        origin = {"source": source["path"], "source_format": source["format"], "snapshot": "" if view else snapshot}
        copy = target("copy", guest=self.new_guest(), format=target.format, **origin)
        self("detach", name=name, snapshot=view)
        return copy

    def names(self, guest):
        return [each["name"] for each in self("list", guest=guest)]

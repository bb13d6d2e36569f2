"""Runs Quire's commands against a demo node."""

import asyncio
import shlex
import subprocess
import sys

from tests.cli.node import ROOT, environment


class Shell:
    def __init__(self, node):
        self.node = node

    async def __call__(self, line, stdin="", *, fails=False):
        """The output, or the error output of a command that must fail."""
        program, *words = shlex.split(line)
        command = [sys.executable, "-m", f"cluster.cli.{program.replace('-', '_')}", *words]
        variables = environment(self.node.daemon.options.socket)
        done = await asyncio.to_thread(
            subprocess.run, command, input=stdin, cwd=ROOT, env=variables, capture_output=True, text=True, timeout=120
        )
        assert bool(done.returncode) == fails and "Traceback" not in done.stderr, f"{line}\n{done.stdout}{done.stderr}"
        self.warnings = done.stderr
        return done.stderr if fails else done.stdout

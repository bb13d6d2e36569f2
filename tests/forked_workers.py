"""Forks the storage workers of a daemon that runs inside a test: importing is most of what a worker costs.

A daemon in a process of its own starts its workers normally.
"""

import asyncio
import os
import sys
import threading
from asyncio.base_subprocess import BaseSubprocessTransport
from asyncio.subprocess import DEVNULL, PIPE, STDOUT, Process, SubprocessStreamProtocol

from cluster.process import aio
from tests import preloaded


class ForkedTransport(BaseSubprocessTransport):
    def _start(self, args, stdin, stdout, stderr, env, shell, bufsize, **options):
        ours, theirs = [None] * 3, []
        for number, stream in enumerate((stdin, stdout, stderr)):
            if stream == PIPE:
                reading, writing = os.pipe()
                theirs.append(writing if number else reading)
                ours[number] = os.fdopen(reading, "rb", 0) if number else os.fdopen(writing, "wb", 0)
            elif stream == DEVNULL:
                theirs.append(os.open(os.devnull, os.O_RDWR))
            elif stream == STDOUT:
                theirs.append(os.dup(theirs[1]))
            else:
                theirs.append(os.dup(number if stream is None else stream))
        try:
            self._proc = preloaded.start(args[1:], env, theirs, "workers", **options)
        finally:
            for descriptor in theirs:
                os.close(descriptor)
        self._proc.stdin, self._proc.stdout, self._proc.stderr = ours
        self._ending = self._proc.open_end_notice()
        self._loop.add_reader(self._ending, self._ended)

    def _ended(self):
        self._loop.remove_reader(self._ending)
        self._ending.close()
        self._process_exited(self._proc.wait())


def fork_workers(patch):
    start_normally, test_process = aio.start, os.getpid()

    async def start(*command, **options):
        # Another process or thread may be in other namespaces.
        is_here = os.getpid() == test_process and threading.current_thread() is threading.main_thread()
        if not (is_here and command[0] == sys.executable and command[-1] in preloaded.WORKERS):
            return await start_normally(*command, **options)
        loop = asyncio.get_running_loop()
        protocol, connected = SubprocessStreamProtocol(options.pop("limit", 1 << 16), loop), loop.create_future()
        options = {"stdin": PIPE, "stdout": PIPE, "stderr": None, "shell": False, "bufsize": 0} | options
        transport = ForkedTransport(loop, protocol, command, waiter=connected, **options)
        try:
            await connected
        except asyncio.CancelledError:
            transport.close()
            await transport._wait()
            raise
        return Process(transport, protocol, loop)

    patch.setattr(aio, "start", start)

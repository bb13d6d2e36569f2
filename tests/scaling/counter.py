"""Counts the work that one request causes in the site and in the daemon, without the daemon's background work."""

import contextlib
import sys
import threading
from collections import Counter
from contextvars import ContextVar
from functools import cache
from unittest import mock

from cluster.control import protocol
from demo.bench.stalls.sandbox import ROOT

BYTES_PER_STEP = 32  # compiled code encodes and decodes the messages, so their size stands for that work
COUNTED = (f"{ROOT}/cluster/", f"{ROOT}/datacenter/")

# When a guest starts or stops, its node sends the states of all its running guests to the other nodes.
BROADCAST = "MachineWatch.tell"
SIMULATED_MEMORY = "this_host.<locals>.<genexpr>"

_counter = ContextVar("counter", default=None)


@cache
def _is_counted(file, function):
    """Simulations are left out: their cost is not that of the real programs."""
    return file.startswith(COUNTED) and "simulat" not in file and function != SIMULATED_MEMORY


class WorkCounter:
    """`steps` has the executed lines by function, and the bytes on the control socket."""

    def __init__(self):
        self.steps = Counter()
        self._is_counting = False
        threading.settrace(self._enter)

    @contextlib.contextmanager
    def counting(self):
        read_request, frame = protocol.read_request, protocol.frame
        self.steps = steps = Counter()

        def begin_request(raw):
            _counter.set(steps)  # in the daemon's task for this request, and the tasks that it starts
            return read_request(raw)

        def count_frame(payload):
            steps["the control socket"] += len(payload) // BYTES_PER_STEP
            return frame(payload)

        token = _counter.set(steps)
        self._is_counting = True
        with mock.patch.multiple(protocol, read_request=begin_request, frame=count_frame):
            sys.settrace(self._enter)
            try:
                yield
            finally:
                sys.settrace(None)
                self._is_counting = False
                _counter.reset(token)

    def _enter(self, frame, _event, _argument):
        code, steps = frame.f_code, self.steps
        if not (self._is_counting and _counter.get() is steps and _is_counted(code.co_filename, code.co_qualname)):
            return None
        if code.co_qualname == BROADCAST:
            self._is_counting = False
            return self._resume_on_return
        name = f"{code.co_filename.removeprefix(f'{ROOT}/')}:{code.co_qualname}"

        def count(_frame, event, _argument):
            steps[name] += event == "line"
            return count

        return count

    def _resume_on_return(self, _frame, event, _argument):
        self._is_counting = event == "return"
        return self._resume_on_return

"""Runs rounds: start operations and pause each at some step, perhaps kill a daemon, resume, and check the result."""

from __future__ import annotations

import contextlib
import random
import re
import select
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from cluster.control.guest_requests import DestroyGuest, EndGuest, PurgeGuest
from cluster.control.task_requests import TaskStatus
from cluster.errors import NotFound, QuireError, StoreRefusal
from tests.node.guests.races.nodes import is_connected
from tests.node.guests.races.operations import IDS, Generator, Operation, check_contents
from tests.node.guests.races.state import BLANK, CONFIG, Images, State, Violation, stored_images
from tests.node.trio import one_store

DEADLINE_S, POLL_S = 60.0, 0.01
QUEUED_S = 0.3  # an operation that takes no step for this long is assumed to wait for a paused one
KILL_SHARE = 0.12
IN_PROGRESS = re.compile(r"^(lock:|snapstate:|\[special:unfinished).*", re.MULTILINE)
USUAL_NAME = re.compile(r"vm-\d+-disk-\d+")


class Rounds:
    def __init__(self, nodes, folder, seed):
        self.nodes, self._seed, self._random, self._images = nodes, seed, random.Random(seed), Images(folder)
        self.counts, self._history = Counter(), []
        self._calls, self._paused, self._has_killed = [], [], False
        with ThreadPoolExecutor() as self._pool:
            self._wait(self._delete_guests)
        self.state = State(nodes.values(), self._images)

    def _delete_guests(self):
        """Those of an earlier test. Returns the configs that it found; a template needs a second call."""
        found = {path: node for node in self.nodes.values() for path in node.texts("qemu-server", "deleted-guests")}
        for path, node in found.items():
            if match := CONFIG.search(path):
                guest_id = int(match[1])
                requests = [PurgeGuest(guest_id)] if match[2] else [EndGuest(guest_id, "stop"), DestroyGuest(guest_id)]
                for request in requests:
                    self.start(Operation("cleanup", node.name, request))
        for path in () if found else stored_images(self.nodes.values()):
            path.unlink()
        return " ".join(found)

    def run(self, count):
        for _ in range(count):
            with self.round():
                involved = {self._random.choice(IDS)}
                for _ in range(self._random.randint(1, 4)):
                    operation = self._random_operation(involved)
                    involved |= {slot.guest_id for flow in operation.flows for slot in flow} & set(IDS)
                    self.start(operation, pause_at=self._random.randint(1, 9))
                if self._random.random() < KILL_SHARE:
                    busy = [node for node, _, _ in self._paused]
                    self.kill(self._random.choice([*self.nodes, *busy, *busy]))

    def build(self, guest_id, name=""):
        return Generator(self.nodes, self.state, self._random, guest_id).build(name)

    def _random_operation(self, involved):
        while True:
            guest_id = self._random.choice(sorted(involved) if self._random.random() < 0.7 else IDS)
            with contextlib.suppress(IndexError, FileNotFoundError):  # not applicable to this guest
                return self.build(guest_id)

    @contextlib.contextmanager
    def round(self):
        self._calls, self._has_killed = [], False
        self._history.append(f"--- {self.state.owners} {dict(self.state.volumes)}")
        with ThreadPoolExecutor() as self._pool:
            try:
                yield
                self._finish()
                self._check()
            except Violation as error:
                raise Violation("\n".join([f"seed {self._seed}: {error}", *self._history[-30:]])) from None
            finally:
                while self._paused:
                    self._paused.pop()[2].close()

    def start(self, operation, pause_at=None):
        """Returns when it has ended, is queued, or has reached the step with the number or name `pause_at`."""
        self._history.append(f"{operation.node}: {operation.request}")
        call = self._pool.submit(self.nodes[operation.node].client.call, operation.request, DEADLINE_S)
        self._calls.append((operation, call))
        self.counts["overlaps"] += bool(self._paused)
        self._advance(operation, pause_at)

    def kill(self, name):
        self._history.append(f"kill {name}")
        self._has_killed = True
        self.counts["kills"] += 1
        self.nodes[name].kill()
        if self._random.random() < 0.5:  # the other node continues without quorum
            while self._paused:
                self._paused.pop()[2].close()
        self.nodes[name].start_without_waiting()
        self._wait(lambda: "" if is_connected(self.nodes.values()) else f"{name} does not return")

    def _next_step(self):
        listeners = {node.steps: name for name, node in self.nodes.items()}
        for listener in select.select(listeners, [], [], POLL_S)[0]:
            connection = listener.accept()[0]
            connection.settimeout(DEADLINE_S)
            return listeners[listener], connection.recv(100).decode().strip(), connection
        return None

    def _advance(self, operation, pause_at=None):
        number, last_s, patience_s = 0, time.monotonic(), QUEUED_S if self._paused else DEADLINE_S
        while not operation.status and time.monotonic() < last_s + patience_s:
            if (step := self._next_step()) is None:
                self._collect()
                continue
            node, name, connection = step
            number, last_s = number + 1, time.monotonic()
            operation.has_begun |= bool(pause_at) and not self._paused and "commit" not in name
            if pause_at in (number, name):
                self._history.append(f"    pauses on {node} at step {number}, {name}")
                self._paused.append((node, operation, connection))
                return
            connection.close()

    def _collect(self):
        for operation, call in self._calls:
            if operation.status or not call.done():
                continue
            if isinstance(call.exception(), QuireError):
                operation.status = call.exception().message
            elif upid := (call.result() or {}).get("upid"):
                task = self.nodes[operation.node].client.call(TaskStatus(upid))
                operation.status = task["status"] if task["end_time_s"] is not None else ""
            else:
                operation.status = "OK"
            if operation.status:
                self._history.append(f"    {operation.name} -> {operation.status}")

    def _finish(self):
        self._random.shuffle(self._paused)
        while self._paused:
            _, operation, connection = self._paused.pop()
            self._history.append(f"resume {operation.name}")
            connection.close()
            self._advance(operation)
        self._wait(self._unfinished_work)

    def _wait(self, obstacle):
        deadline_s = time.monotonic() + DEADLINE_S
        while reason := obstacle():
            if time.monotonic() > deadline_s:
                raise Violation(reason)
            while time.monotonic() < deadline_s and (step := self._next_step()):
                step[2].close()

    def _unfinished_work(self):
        self._collect()
        left = [f"{operation.name} does not end" for operation, _ in self._calls if not operation.status]
        for node in self.nodes.values():
            left += [f"{upid} does not end" for upid in node.running_tasks()]
            try:
                texts = node.texts("qemu-server", "deleted-guests", "migration-leftovers")
            except (NotFound, StoreRefusal) as error:  # a file was removed after it had been listed
                return error.message
            left += [f"{path} remains" for path in texts if "leftovers" in path]
            left += [f"{path} keeps {match[0]}" for path, text in texts.items() if (match := IN_PROGRESS.search(text))]
            trash = (text for path, text in texts.items() if "deleted-guests" in path)
            left += [f"the trash holds the name {match[0]}" for text in trash if (match := USUAL_NAME.search(text))]
        return "; ".join(left) or ("" if one_store(list(self.nodes.values())) else "the stores differ")

    def _check(self):
        operations = [operation for operation, _ in self._calls]
        for each in operations:
            self.counts[each.name] += each.succeeded
            if "internal error" in each.status.lower():
                raise Violation(f"{each.name} has crashed")
            if each.has_begun and re.search("does not exist|No such file", each.status):
                raise Violation(f"a volume or guest was deleted while {each.name} used it")
        before, self.state = self.state, State(self.nodes.values(), self._images)
        effective = [each for each in operations if each.succeeded or self._has_killed]
        check_contents(before.contents, self.state.contents, effective, before.attached)
        for path, content in sorted(self.state.writable.items()):
            if content == BLANK or self._random.random() < 0.1:
                self._images.write(path)  # as the guest's operating system would
        self.state = State(self.nodes.values(), self._images)

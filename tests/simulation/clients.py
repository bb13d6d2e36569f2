"""Sequential clients that record their calls for `tests/history`.

They use a few registers (write, create, compare-and-set, remove, and both kinds of read), and locks with fenced writes.
"""

from __future__ import annotations

import errno
from typing import TYPE_CHECKING

from cluster.replica.effects import Done, NotSent, Outcome, Refused, Unknown
from cluster.replica.events import ReadCancelled, ReadRequested
from cluster.replica.operations import AnyOperation, Expect, Expire, Holding, Mkdir, Remove, Write, digest_of
from tests.history.call import Call, Recorder
from tests.simulation.requests import Request

if TYPE_CHECKING:
    from tests.simulation.process import Process
    from tests.simulation.world import World

CLIENTS = 8
HOT_PATHS = 3
LOCKS = 2
CALLS_PER_PATH = 380
SESSION_WAITS_S = 1.0
READ_WAITS_S = 10.0
INFORMATIVE_ERRORS = {errno.EEXIST, errno.ENOENT, errno.ESTALE}  # refusals that reveal the register's state


class Client:
    def __init__(self, name: str, world: World) -> None:
        self.recorder = Recorder(name, lambda: world.clock.now_s)
        self.busy = False
        self.floor = 0  # the highest index this session has seen
        self.node_id = 0
        self.known: dict[str, str | None] = {}
        self.tokens: dict[str, int] = {}


class Clients:
    def __init__(self, world: World) -> None:
        self.world, self.rng = world, world.rng
        self.clients = [Client(f"client {number}", world) for number in range(1, CLIENTS + 1)]
        self._used: dict[int, int] = {}
        self._values = 0
        self._reading: dict[str, tuple[Client, Call]] = {}
        self._reads = 0

    @property
    def calls(self) -> list[Call]:
        return [call for client in self.clients for call in client.recorder.calls]

    @property
    def waiting_reads(self) -> list[str]:
        return sorted(self._reading)

    def start_call(self) -> None:
        """A random client starts its next call, unless it is busy."""
        client = self.rng.choice(self.clients)
        if client.busy:
            return
        running = [node_id for node_id in self.world.votes if node_id in self.world.processes]
        if running and (client.node_id not in running or self.rng.random() < 0.1):
            client.node_id = self.rng.choice(running)
        choice = self.rng.random()
        if choice < 0.25:
            self._session_read(client, self._path(), self.world.clock.now_s)
        elif choice < 0.45:
            self._read(client, self._path())
        elif choice < 0.85:
            self._change(client, self._path())
        else:
            self._use_lock(client, f"priv/lock/L{self.rng.randrange(LOCKS)}")

    def _path(self) -> str:
        """A hot path. Paths rotate, to bound the linearizability checker's search."""
        slot = self.rng.randrange(HOT_PATHS)
        used = self._used[slot] = self._used.get(slot, 0) + 1
        return f"k{slot}.{used // CALLS_PER_PATH}"

    def _value(self) -> str:
        self._values += 1
        return f"v{self._values}"

    # --- changes ----------------------------------------------------------------------------------------------------

    def _change(self, client: Client, path: str) -> None:
        kind = self.rng.choice(("write", "write", "create", "cas", "cas", "remove"))
        value = None if kind == "remove" else self._value()
        content = (value or "").encode()
        expect = client.known.get(path)
        operations: tuple[AnyOperation, ...] = (Write(path, content, create=kind == "create"),)
        if kind == "remove":
            operations = (Remove(path),)
        elif kind == "cas":
            operations = (Expect(path, digest_of(expect.encode()) if expect is not None else ""), *operations)
        call = client.recorder.invoke(kind, path, value=value, expect=expect if kind == "cas" else None)
        self._submit(client, call, operations)

    def _submit(self, client: Client, call: Call, operations: tuple[AnyOperation, ...]) -> None:
        client.busy = True
        retry_unknown = self.rng.random() < 0.8
        node_id = client.node_id

        def then(request: Request) -> None:
            client.busy = False
            assert request.outcome is not None
            self._record_outcome(client, call, request.outcome)

        request = self.world.requests.submit(operations, then=then, retry_unknown=retry_unknown, node_id=node_id)
        call.request_id, call.node_id = request.request_id, node_id

    def _record_outcome(self, client: Client, call: Call, outcome: Outcome) -> None:
        if isinstance(outcome, Done):
            revision = (outcome.revision.epoch, outcome.revision.index)
            client.floor = max(client.floor, outcome.revision.index)
            client.known[call.path] = call.value
            client.recorder.returned(call, "OK", revision=revision)
        elif isinstance(outcome, Refused):
            place = outcome.revision
            revision = (place.epoch, place.index) if place is not None else None
            client.floor = max(client.floor, place.index if place is not None else 0)
            is_informative = call.kind in ("create", "cas", "remove") and outcome.errno in INFORMATIVE_ERRORS
            client.recorder.returned(call, "REFUSED" if is_informative else "FAILED", revision=revision)
        elif isinstance(outcome, NotSent):
            client.recorder.returned(call, "FAILED")
        else:
            assert isinstance(outcome, Unknown)

    # --- locks ------------------------------------------------------------------------------------------------------

    def _use_lock(self, client: Client, lock: str) -> None:
        """Make a fenced write, or release, acquire or expire the lock."""
        guarded = f"guarded.{lock.rpartition('/')[2]}"
        token = client.tokens.get(lock)
        choice = self.rng.random()
        if token is not None and choice < 0.6:
            value = self._value()
            call = client.recorder.invoke("write", guarded, value=value, lock=lock, token=token)
            self._submit(client, call, (Holding(lock, token), Write(guarded, value.encode())))
        elif token is not None and choice < 0.75:
            del client.tokens[lock]
            self.world.requests.submit((Holding(lock, token), Remove(lock)), node_id=client.node_id)
        elif choice < 0.85:
            self._acquire(client, lock)
        else:
            self._expire(client, lock)

    def _acquire(self, client: Client, lock: str) -> None:
        client.busy = True
        call = client.recorder.invoke("lock", lock)

        def then(request: Request) -> None:
            client.busy = False
            if isinstance(request.outcome, Done):
                token = client.tokens[lock] = self.world.judge.tokens[request.request_id]
                revision = (request.outcome.revision.epoch, request.outcome.revision.index)
                client.floor = max(client.floor, revision[1])
                client.recorder.returned(call, "OK", revision=revision, token=token)
            elif not isinstance(request.outcome, Unknown):
                client.recorder.returned(call, "FAILED")

        folders = (Mkdir("priv/lock", parents=True), Mkdir(lock))
        call.request_id = self.world.requests.submit(folders, then=then, node_id=client.node_id).request_id

    def _expire(self, client: Client, lock: str) -> None:
        process = self.world.processes.get(client.node_id)
        entry = process.replica.machine.tree.find(lock) if process is not None else None
        if entry is not None:
            if any(lock in other.tokens for other in self.clients):
                self.world.judge.saw("S9 lock expired while held")
            self.world.requests.submit((Expire(lock, entry.version),), node_id=client.node_id)

    # --- reads ------------------------------------------------------------------------------------------------------

    def _session_read(self, client: Client, path: str, began_s: float, call: Call | None = None) -> None:
        """A monotonic read, which waits briefly if the node is behind the session."""
        if call is None:
            call = client.recorder.invoke("session-read", path, node_id=client.node_id)
        client.busy = False
        process = self.world.processes.get(client.node_id)
        if process is not None and not process.paused and process.replica.machine.log.commit.index >= client.floor:
            self._record_read(client, call, process)
        elif self.world.clock.now_s - began_s < SESSION_WAITS_S:
            client.busy = True
            self.world.clock.after(0.2, self._session_read, client, path, began_s, call)
        else:
            client.recorder.returned(call, "FAILED")
            client.node_id = 0

    def _read(self, client: Client, path: str) -> None:
        """A linearizable read, which times out if the node dies."""
        process = self.world.processes.get(client.node_id)
        if process is None:
            return
        self._reads += 1
        read_id = f"read{self._reads}"
        client.busy = True
        self._reading[read_id] = client, client.recorder.invoke("read", path, node_id=client.node_id)
        process.feed(ReadRequested(read_id))
        if read_id in self._reading:
            self.world.clock.after(READ_WAITS_S, self._cancel_read, read_id, process)

    def may_read(self, process: Process, read_id: str) -> None:
        waiting = self._reading.pop(read_id, None)
        if waiting is not None:
            waiting[0].busy = False
            self._record_read(*waiting, process)
            self.world.judge.saw("linearizable read")

    def may_not_read(self, read_id: str) -> None:
        waiting = self._reading.pop(read_id, None)
        if waiting is not None:
            client, call = waiting
            client.busy = False
            client.recorder.returned(call, "FAILED")

    def _cancel_read(self, read_id: str, process: Process) -> None:
        if read_id in self._reading:
            process.feed(ReadCancelled(read_id))
            self.may_not_read(read_id)

    def _record_read(self, client: Client, call: Call, process: Process) -> None:
        self.world.judge.saw_read(process)
        machine = process.replica.machine
        entry = machine.tree.find(call.path)
        value = entry.data.decode() if entry is not None and entry.data is not None else None
        commit = machine.log.commit
        client.known[call.path] = value
        client.floor = max(client.floor, commit.index)
        client.recorder.returned(call, "OK", value=value, revision=(commit.epoch, commit.index))

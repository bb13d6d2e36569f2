"""When a node restarts corosync, and with which file. `tests/campaign/` shows the same on real corosync."""

from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock

import pytest

from cluster.corosync import conf
from cluster.corosync.conf.link_edits import set_link
from cluster.engine.base import LoadedConfig
from cluster.errors import Unavailable
from cluster.membership import versions
from cluster.model import Link, Node
from cluster.node.membership.host_configuration import LAGGING_S, POLL_S, HostConfiguration
from cluster.node.membership.stalled_ring import StalledRing
from cluster.replica.tree import Tree


def saved(document, version=None):
    return conf.parse(conf.render(conf.with_version(document, version) if version else document))


ALPHA, BETA = (Node(name, number, 1, (Link(0, f"10.0.0.{number}"),)) for number, name in ((1, "alpha"), (2, "beta")))
RUNNING = saved(conf.new("office", ALPHA))
JOINED, MISTYPED = saved(conf.add_node(RUNNING, BETA)), saved(set_link(RUNNING, 0, {"alpha": "10.9.9.9"}), 5)
LAGGING_POLLS, SILENT_POLLS = int(LAGGING_S / POLL_S) + 1, 60


class Host:
    """A daemon that starts while corosync runs with `loaded`, and finds `committed` in its store and on its disk."""

    def __init__(self, folder, committed=RUNNING, *, file=None, loaded=RUNNING, writable=True):
        self.options = Fake(engine="corosync", configuration=folder / "corosync.conf")
        self.committed, self.loaded, self.restarts, self.now_s = committed, loaded, 0, 0
        self.addresses, self.pending, self.is_silent, self.offered = ["10.0.0.1"], [], False, None
        self.written = self.adopted = b""
        self.save((file or committed).source)
        engine = Fake(configuration=AsyncMock(side_effect=lambda: LoadedConfig(self.loaded.config_version)))
        self.store = store = Fake(is_open=True, is_listed=True, clustered=True, tree=Tree())
        store.connection = Fake(connected=True, idle=False, engine=engine, service=self)
        store.replica = Fake(writable=writable, members=(1, 3), machine=Fake(uncommitted_writes=lambda _: self.pending))
        store.driver = Fake(propose=AsyncMock(side_effect=None if writable else Unavailable("timed out")))
        store.engine_document, store.own_copy = lambda: self.committed, lambda: self.file
        self.workflows, self.cards = AsyncMock(), {1: self, 3: Fake(addresses=["10.0.0.3"])}
        self.start_daemon()

    def start_daemon(self):
        check = Fake(validate=AsyncMock(return_value=Fake(errors=())), is_only_rejected=AsyncMock(return_value=False))
        self.service = HostConfiguration(
            self.options, self.store, self.workflows, self, check, Fake(card=self.cards.get), lambda: False
        )
        self.service.clock_s, self.ring = lambda: self.now_s, StalledRing(self.store, self.service)
        self.service.on_start()

    @property
    def file(self):
        return versions.parse_or_none(self.options.configuration.read_bytes())

    def save(self, text):
        self.options.configuration.write_bytes(text)

    def running_pid(self):
        return 100 + self.restarts

    def is_usable(self, file):
        return versions.is_usable(file, 1, self.addresses)

    async def install(self, document):
        if document is not None:
            self.written = versions.text_of(document).encode()
            self.save(self.written)
        self.loaded, self.restarts = self.file, self.restarts + 1
        self.service.on_start()

    async def adopt(self, document):
        await self.install(document)
        self.adopted = self.written

    def commit(self, file):
        self.committed = file
        if self.file.config_version < file.config_version:
            self.save(file.source)
        self.service.on_commit()

    def lose_connection(self):
        self.store.connection.connected = False
        self.service.on_start()

    async def restarts_after(self, polls):
        for _ in range(polls):
            self.now_s += POLL_S
            if not self.is_silent:
                self.ring.on_message()
            await self.service._reconcile()
            await self.ring.poll()
        return self.restarts


@pytest.fixture
async def read_only(tmp_path):
    host = Host(tmp_path, writable=False)
    await host.restarts_after(1)
    return host


# --- a missed reload --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("committed", "writable", "restarts"), [(JOINED, False, 1), (JOINED, True, 0), (MISTYPED, False, 0)]
)
async def test_only_a_read_only_node_restarts_and_never_with_a_mistyped_address(
    tmp_path, committed, writable, restarts
):
    host = Host(tmp_path, writable=writable)
    await host.restarts_after(1)
    host.commit(committed)
    assert await host.restarts_after(LAGGING_POLLS + 2) == restarts


async def test_a_new_address_that_is_committed_right_after_the_start_restarts_corosync(tmp_path):
    host = Host(tmp_path)
    host.addresses.append("10.9.9.9")
    host.commit(MISTYPED)
    assert await host.restarts_after(1) == 1


@pytest.mark.parametrize(("file", "restarts"), [(JOINED, 1), (MISTYPED, 0)])
async def test_a_corosync_with_an_unknown_earlier_file_is_restarted_once_a_reload_has_failed(tmp_path, file, restarts):
    host = Host(tmp_path, file)
    assert await host.restarts_after(LAGGING_POLLS - 1) == 0
    assert await host.restarts_after(3 * LAGGING_POLLS) == restarts


@pytest.mark.parametrize(("writable", "restarts"), [(True, 0), (False, 1)])
async def test_a_corosync_that_reloads_after_the_daemon_has_started_restarts_only_without_quorum(
    tmp_path, writable, restarts
):
    host = Host(tmp_path, JOINED, writable=writable)
    await host.restarts_after(3)
    host.loaded = JOINED
    assert await host.restarts_after(3 * LAGGING_POLLS) == restarts


async def test_each_version_gets_its_own_time_for_a_reload(read_only):
    for version in (5, 6):
        read_only.commit(saved(JOINED, version))
        assert await read_only.restarts_after(LAGGING_POLLS - 1) == 0
    assert await read_only.restarts_after(1) == 1


async def test_a_new_address_is_applied_although_the_store_is_reopened_first(tmp_path):
    host = Host(tmp_path)
    await host.restarts_after(1)
    host.addresses.append("10.9.9.9")
    host.commit(MISTYPED)
    host.service.on_start()
    assert await host.restarts_after(2) == 1


async def test_a_missing_address_does_not_keep_a_lagging_corosync_from_restarting(read_only):
    read_only.addresses.clear()
    read_only.commit(JOINED)
    assert await read_only.restarts_after(3 * LAGGING_POLLS) == 1


async def test_a_corosync_that_responds_only_sometimes_is_restarted_no_later(read_only):
    read_only.commit(JOINED)
    for poll in range(LAGGING_POLLS):
        read_only.loaded = RUNNING if poll % 2 else LoadedConfig()
        await read_only.restarts_after(1)
    assert read_only.restarts == 1


async def test_a_restarted_corosync_that_does_not_respond_has_not_missed_a_reload(read_only):
    read_only.commit(JOINED)
    assert await read_only.restarts_after(LAGGING_POLLS) == 1
    read_only.loaded = LoadedConfig()
    assert await read_only.restarts_after(3 * LAGGING_POLLS) == 1


# --- a silent ring ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("state", "restarts"),
    [("stalled", 2), ("disconnected", 2)]
    + [(state, 0) for state in ("no quorum", "just settled", "writable", "stopped", "mistyped file", "long timeout")],
)
async def test_only_a_ring_without_messages_and_writes_is_restarted(tmp_path, state, restarts):
    async def propose(*_operations, **_options):
        host.ring.on_message()
        raise Unavailable("timed out")

    slow = conf.parse(RUNNING.source.replace(b"totem {", b"totem {\n  token: 30000"))
    committed = {"mistyped file": MISTYPED, "long timeout": slow}.get(state, RUNNING)
    host = Host(tmp_path, committed, writable=state == "writable")
    host.is_silent = state != "no quorum"
    host.store.connection.connected = state not in ("stopped", "disconnected")
    host.store.connection.idle = state == "stopped"
    if state == "just settled":
        host.store.driver.propose = propose
    assert await host.restarts_after(2 * SILENT_POLLS) == restarts


@pytest.mark.parametrize("is_connected", [True, False])
@pytest.mark.parametrize(
    "edit",
    [saved(JOINED, 50).source, MISTYPED.source, saved(JOINED, RUNNING.config_version).source, b"totem {"],
    ids=["newer", "mistyped", "same version", "unparsable"],
)
async def test_a_stall_ends_without_loading_an_unfinished_edit(read_only, edit, is_connected):
    read_only.is_silent, read_only.loaded = True, LoadedConfig()
    read_only.save(edit)
    if not is_connected:
        read_only.lose_connection()
    assert (await read_only.restarts_after(SILENT_POLLS), read_only.loaded) == (1, RUNNING)


@pytest.mark.parametrize("origin", ["reloaded", "restarted by hand", "repaired", "in the log"])
async def test_a_stall_does_not_revert_a_finished_edit(read_only, origin):
    read_only.is_silent = True
    read_only.save(JOINED.source)
    if origin == "reloaded":
        read_only.loaded = JOINED
    elif origin == "restarted by hand":
        read_only.lose_connection()
        read_only.running_pid = lambda: 7
    elif origin == "repaired":
        read_only.written = JOINED.source
    else:
        read_only.pending = [JOINED.source]
    assert (await read_only.restarts_after(SILENT_POLLS), read_only.loaded) == (1, JOINED)


async def test_a_corosync_that_has_just_started_gets_its_own_time(read_only):
    read_only.is_silent = True
    await read_only.restarts_after(SILENT_POLLS // 2)
    read_only.running_pid = lambda: 7
    assert await read_only.restarts_after(SILENT_POLLS // 2) == 0


# --- a host file that is ahead of the store ---------------------------------------------------------------------------


async def test_a_commit_replaces_an_edit_that_was_saved_without_quorum(read_only):
    read_only.save(saved(RUNNING, 50).source)
    read_only.commit(JOINED)
    assert read_only.file == JOINED


@pytest.mark.parametrize("missed_a_commit", [False, True])
async def test_a_newer_host_file_does_not_revert_a_later_commit_after_a_reboot(tmp_path, missed_a_commit):
    local = saved(set_link(RUNNING, 1, {"alpha": "10.0.1.1"}), 50)
    host = Host(tmp_path, file=local, loaded=local)
    host.addresses.append("10.0.1.1")
    if missed_a_commit:
        host.service.on_commit()
    host.start_daemon()
    await host.restarts_after(1)
    _, write = host.workflows.commit.await_args.args[0]
    assert list(conf.parse(write.data).link_numbers()) == ([0] if missed_a_commit else [0, 1])


@pytest.mark.parametrize("is_connected", [True, False])
@pytest.mark.parametrize(
    ("committed", "missed_a_commit", "pending", "offered", "address", "result"),
    [
        (JOINED, True, [], JOINED, "10.0.0.9", ["10.0.0.9", "10.0.0.2"]),
        (JOINED, True, [], RUNNING, "10.0.0.1", ["10.0.0.1", "10.0.0.2"]),  # the edited address is a typo
        (JOINED, True, [], JOINED, "10.0.0.7", ["10.0.0.9"]),  # the host has neither address
        (JOINED, False, [], JOINED, "10.0.0.9", ["10.0.0.9"]),  # the file may be the commit of a removal
        (JOINED, True, [b"x"], JOINED, "10.0.0.9", ["10.0.0.9"]),
        (JOINED, True, [], saved(RUNNING, 50), "10.0.0.9", ["10.0.0.9"]),  # the store is outdated
        (JOINED, True, [], saved(JOINED, 9), "10.0.0.9", ["10.0.0.9", "10.0.0.2"]),
        (JOINED, True, [], saved(RUNNING, 9), "10.0.0.9", ["10.0.0.9"]),  # the member has left again
        (JOINED, True, [], None, "10.0.0.9", ["10.0.0.9"]),
        (RUNNING, False, [], JOINED, "10.0.0.9", ["10.0.0.9", "10.0.0.2"]),  # the store has missed the join too
        (RUNNING, False, [], saved(JOINED, 50), "10.0.0.9", ["10.0.0.9", "10.0.0.2"]),
    ],
)
async def test_a_newer_host_file_gets_a_missed_member_without_quorum(
    tmp_path, is_connected, committed, missed_a_commit, pending, offered, address, result
):
    local = saved(set_link(RUNNING, 0, {"alpha": "10.0.0.9"}), 50)
    host = Host(tmp_path, committed, file=local, loaded=local, writable=False)
    host.addresses, host.pending, host.offered = [address], pending, offered
    host.store.connection.connected = is_connected
    if missed_a_commit:
        host.service.on_commit()
    host.start_daemon()
    assert await host.restarts_after(3 * LAGGING_POLLS) == len(result) - 1
    assert (host.file.config_version, list(versions.addresses_in(host.file).values())) == (50, result)


async def test_a_newer_host_file_follows_two_missed_joins_in_turn(tmp_path):
    host = Host(tmp_path, file=saved(RUNNING, 50), loaded=saved(RUNNING, 50), writable=False)
    for host.offered in (JOINED, saved(conf.add_node(JOINED, Node("delta", 4, 1, (Link(0, "10.0.0.4"),))))):
        await host.restarts_after(LAGGING_POLLS)
        assert versions.has_same_members(host.file, host.offered)

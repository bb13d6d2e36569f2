"""Restarting a corosync that has missed a reload."""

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
from cluster.replica.tree import Tree

ALPHA, BETA = (Node(name, number, 1, (Link(0, f"10.0.0.{number}"),)) for number, name in ((1, "alpha"), (2, "beta")))
RUNNING = conf.new("office", ALPHA)
JOINED, MISTYPED = conf.add_node(RUNNING, BETA), conf.with_version(set_link(RUNNING, 0, {"alpha": "10.9.9.9"}), 5)
LAGGING_POLLS = int(LAGGING_S / POLL_S) + 1


async def poll(service, times, every_s=POLL_S):
    for _ in range(times):
        now_s = round(service.clock_s() + every_s)
        service.clock_s = lambda now_s=now_s: now_s
        await service._reconcile()


def driver(writable):
    return Fake(propose=AsyncMock(side_effect=None if writable else Unavailable("timed out")))


@pytest.mark.parametrize(
    ("committed", "writable", "restarts"), [(JOINED, False, 1), (JOINED, True, 0), (MISTYPED, False, 0)]
)
async def test_only_a_read_only_node_restarts_and_never_with_a_mistyped_address(committed, writable, restarts):
    engine = Fake(configuration=AsyncMock(return_value=LoadedConfig(RUNNING.config_version)))
    store = Fake(is_open=True, clustered=True, tree=Tree(), connection=Fake(connected=True, engine=engine))
    store.replica, store.engine_document, store.own_copy = (
        Fake(writable=writable, members=()),
        lambda: committed,
        lambda: committed,
    )
    store.driver = driver(writable)
    readmission = Fake(install=AsyncMock(), is_usable=lambda document: document is not MISTYPED)
    service = HostConfiguration(Fake(engine="corosync"), store, None, readmission, None, None, lambda: False, RUNNING)
    await poll(service, LAGGING_POLLS + 2)
    assert readmission.install.await_count == restarts


@pytest.mark.parametrize("missed_a_commit", [False, True])
async def test_a_newer_host_file_does_not_revert_a_later_commit_after_a_reboot(tmp_path, missed_a_commit):
    local = conf.parse(conf.render(conf.with_version(set_link(RUNNING, 1, {"alpha": "10.0.1.1"}), 50)))
    options = Fake(engine="loopback", configuration=tmp_path / "corosync.conf")
    options.configuration.write_bytes(local.source)
    engine, host = Fake(configuration=AsyncMock(return_value=LoadedConfig(50))), AsyncMock()
    store = Fake(is_open=True, is_listed=True, clustered=True, tree=Tree(), replica=Fake(writable=True))
    store.connection = Fake(connected=True, engine=engine)
    store.engine_document, store.own_copy = lambda: RUNNING, lambda: local
    check = Fake(validate=AsyncMock(return_value=Fake(errors=())))
    before, rebooted = (HostConfiguration(options, store, host, None, check, None, lambda: False) for _ in range(2))
    if missed_a_commit:
        before.on_commit()
    await rebooted._reconcile()
    _, write = host.commit.await_args.args[0]
    assert list(conf.parse(write.data).link_numbers()) == ([0] if missed_a_commit else [0, 1])


@pytest.mark.parametrize(
    ("missed_a_commit", "pending", "offered", "address", "result"),
    [
        (True, [], [JOINED], "10.0.0.9", ["10.0.0.9", "10.0.0.2"]),
        (True, [], [RUNNING], "10.0.0.1", ["10.0.0.1", "10.0.0.2"]),  # the edited address is a typo
        (True, [], [JOINED], "10.0.0.7", ["10.0.0.9"]),  # the host has neither address
        (False, [], [JOINED], "10.0.0.9", ["10.0.0.9"]),
        (True, [b"x"], [JOINED], "10.0.0.9", ["10.0.0.9"]),
        (True, [], [JOINED, conf.with_version(RUNNING, 50)], "10.0.0.9", ["10.0.0.9"]),  # the store is outdated
        (True, [], [conf.with_version(JOINED, 9)], "10.0.0.9", ["10.0.0.9", "10.0.0.2"]),
        (True, [], [conf.with_version(RUNNING, 9)], "10.0.0.9", ["10.0.0.9"]),  # the member has left again
        (True, [], [], "10.0.0.9", ["10.0.0.9"]),
    ],
)
async def test_a_newer_host_file_gets_a_missed_member_without_quorum(
    tmp_path, missed_a_commit, pending, offered, address, result
):
    files = [conf.parse(conf.render(conf.with_version(set_link(RUNNING, 0, {"alpha": "10.0.0.9"}), 50)))]
    options = Fake(engine="corosync", configuration=tmp_path / "corosync.conf")
    options.configuration.write_bytes(files[0].source)
    store = Fake(
        is_open=True, is_listed=True, clustered=True, tree=Tree(), replica=Fake(writable=False, members=(1, 3))
    )
    store.connection, store.engine_document, store.own_copy = Fake(connected=True), lambda: JOINED, lambda: files[-1]
    store.replica.machine = Fake(uncommitted_writes=lambda path: pending)
    readmission = Fake(install=AsyncMock(side_effect=files.append), offered=lambda: offered)
    readmission.is_usable = lambda file: versions.is_usable(file, 1, [address])
    board = Fake(card=lambda node_id: Fake(addresses=[address] if node_id == 1 else ()))
    before, rebooted = (HostConfiguration(options, store, None, readmission, None, board, lambda: False) for _ in "12")
    if missed_a_commit:
        before.on_commit()
    await poll(rebooted, 3 * LAGGING_POLLS)
    assert len(files) == len(result) and files[-1].config_version == 50
    assert list(versions.addresses_in(files[-1]).values()) == result


async def test_a_new_address_that_is_committed_right_after_the_start_restarts_corosync():
    files = [RUNNING]
    engine = Fake(configuration=AsyncMock(return_value=LoadedConfig(RUNNING.config_version)))
    store = Fake(is_open=True, clustered=True, tree=Tree(), connection=Fake(connected=True, engine=engine))
    store.engine_document = store.own_copy = lambda: files[-1]
    readmission = Fake(install=AsyncMock(), is_usable=lambda document: True)
    service = HostConfiguration(Fake(engine="loopback"), store, None, readmission, None, None, lambda: False)
    service.on_start()
    files.append(conf.parse(conf.render(MISTYPED)))
    service.on_commit()
    await service._reconcile()
    assert readmission.install.await_count == 1


class Host:
    """A daemon that starts while corosync runs with `RUNNING`, and finds `file` on its disk and in its store."""

    def __init__(self, file, *, writable=True):
        self.file, self.loaded, self.restarts, self.addresses = file, RUNNING, 0, ["10.0.0.1"]
        engine = Fake(configuration=AsyncMock(side_effect=lambda: LoadedConfig(self.loaded.config_version)))
        store = Fake(is_open=True, clustered=True, tree=Tree(), connection=Fake(connected=True, engine=engine))
        store.replica, store.driver = Fake(writable=writable, members=(1, 2)), driver(writable)
        store.engine_document = store.own_copy = lambda: self.file
        readmission = Fake(install=self.restart, is_usable=lambda file: versions.is_usable(file, 1, self.addresses))
        board = Fake(card=lambda node_id: self if node_id == 1 else Fake(addresses=()))
        self.service = HostConfiguration(Fake(engine="corosync"), store, None, readmission, None, board, lambda: False)
        self.service.on_start()

    async def restart(self, _document):
        self.loaded, self.restarts = self.file, self.restarts + 1
        self.service.on_start()

    def commit(self, file):
        self.file = file
        self.service.on_commit()

    async def restarts_after(self, polls, every_s=POLL_S):
        await poll(self.service, polls, every_s)
        return self.restarts


@pytest.mark.parametrize(("file", "restarts"), [(JOINED, 1), (MISTYPED, 0)])
async def test_a_corosync_with_an_unknown_earlier_file_is_restarted_once_a_reload_has_failed(file, restarts):
    host = Host(file)
    assert await host.restarts_after(LAGGING_POLLS - 1) == 0
    assert await host.restarts_after(3 * LAGGING_POLLS) == restarts


@pytest.mark.parametrize(("writable", "restarts"), [(True, 0), (False, 1)])
async def test_a_corosync_that_reloads_after_the_daemon_has_started_restarts_only_without_quorum(writable, restarts):
    host = Host(JOINED, writable=writable)
    await host.restarts_after(3)
    host.loaded = JOINED
    assert await host.restarts_after(3 * LAGGING_POLLS) == restarts


async def test_each_version_gets_its_own_time_for_a_reload():
    host = Host(RUNNING, writable=False)
    for version in (5, 6):
        host.commit(conf.parse(conf.render(conf.with_version(JOINED, version))))
        assert await host.restarts_after(LAGGING_POLLS - 1) == 0
    assert await host.restarts_after(1) == 1


async def test_a_new_address_is_applied_although_the_store_is_reopened_first():
    host = Host(RUNNING)
    await host.restarts_after(1)
    host.addresses.append("10.9.9.9")
    host.commit(MISTYPED)
    host.service.on_start()
    assert await host.restarts_after(2) == 1


async def test_a_missing_address_does_not_keep_a_lagging_corosync_from_restarting():
    host = Host(RUNNING, writable=False)
    host.addresses.clear()
    host.commit(JOINED)
    assert await host.restarts_after(3 * LAGGING_POLLS) == 1


async def test_a_corosync_that_responds_slowly_or_only_sometimes_is_restarted_no_later():
    host = Host(RUNNING, writable=False)
    await host.restarts_after(1)
    host.commit(JOINED)
    for _ in range(2):
        for host.loaded in (RUNNING, LoadedConfig()):
            await host.restarts_after(1, every_s=LAGGING_S / 3)
    assert host.restarts == 1


async def test_a_restarted_corosync_that_does_not_respond_is_not_restarted_again():
    host = Host(RUNNING, writable=False)
    await host.restarts_after(1)
    host.commit(JOINED)
    assert await host.restarts_after(LAGGING_POLLS) == 1
    host.loaded = LoadedConfig()
    assert await host.restarts_after(3 * LAGGING_POLLS) == 1

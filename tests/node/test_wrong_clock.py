"""A real daemon whose wall clock is wrong for a while: nothing expires early, and nothing revoked returns."""

import re
import time
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime
from urllib.parse import quote, unquote

import pytest
import time_machine

from cluster.control import backup_requests as backups
from cluster.control import guest_requests as guests
from cluster.control import session_requests as sessions
from cluster.control.access_requests import UserAdd
from cluster.control.link_requests import SetExpected
from cluster.control.node_requests import ForwardCall
from cluster.control.snapshot_requests import CreateSnapshotSchedule
from cluster.errors import Unauthenticated
from cluster.membership.links import trial as link_trial
from cluster.node.ages import Ages
from cluster.node.certificates import certificate_authority
from cluster.node.guests.lifecycle.deleted import KEPT_S
from cluster.node.guests.tasks import Account
from cluster.node.status.messages import Announcement
from cluster.replica.machine import CONFIGURATION
from cluster.secret import Secret
from tests.cast import ALICE
from tests.control.tls import answer, saying, tls_server
from tests.node.access.accounts import PASSWORD, written
from tests.node.aging import let_pass
from tests.node.alone import alone
from tests.node.backup.office import ROOT, Office
from tests.node.ceph.rig import cluster
from tests.waiting import until

DAY_S = 86400
BEHIND_S, AHEAD_S = -30 * DAY_S, 30 * DAY_S


@contextmanager
def clock(offset_s):
    with time_machine.travel(time.time() + offset_s, tick=True):
        yield


@pytest.fixture
async def office(tmp_path):
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        yield Office(node)


async def is_in_trash(office):
    deleted = office.daemon.guests.deleted
    deleted.purge_expired()
    return not office.daemon.guests.tasks.is_held(100) and bool(deleted.all())


async def test_the_trash_survives_a_correction_a_restart_and_a_clock_that_is_ahead(tmp_path):
    with clock(BEHIND_S):
        async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
            await Office(node).machine()
            await node.daemon.guests.deleted.delete(100, ROOT)
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        assert await is_in_trash(Office(node))
        (row,) = await node.ask(guests.DeletedGuests())
        assert row["until"] > time.time() + 6 * DAY_S
        with clock(AHEAD_S):
            assert await is_in_trash(Office(node))
        let_pass(node.daemon.ages, KEPT_S)
        assert not await is_in_trash(Office(node))


async def test_running_time_adds_up_over_daily_reboots(tmp_path):
    for day in range(7):
        with clock(day * DAY_S):
            ages = Ages(tmp_path / "ages.json")
            ages.observe("trash", ["entry"])
            assert ages.shifts_s("trash") == {}, "downtime is no error of the clock"
            let_pass(ages, 3600)
        with clock(day * DAY_S + 3600):
            await ages.close()
    assert round(ages.age_s("trash", "entry") / 3600) == 7


async def test_the_last_deleted_guest_is_restored_whatever_its_date(office):
    deleted = office.daemon.guests.deleted
    for name, offset_s in (("first", 0), ("second", BEHIND_S)):
        with clock(offset_s):
            await office.machine(name=name)
            await deleted.delete(100, ROOT)
    await deleted.bring_back(100, ROOT)
    assert office.values(100)["name"] == "second"


@pytest.mark.parametrize("offset_s", [BEHIND_S, AHEAD_S])
async def test_a_misdated_backup_counts_in_the_order_of_its_creation(office, offset_s):
    await office.machine()
    created = [await office.back_up()]
    for hours, wrong_s in enumerate((offset_s, 0, 0), 1):
        let_pass(office.daemon.ages, 3600)
        with clock(hours * 3600 + wrong_s):
            created.append(await office.back_up(prune_backups="keep-last=2"))
        with clock(hours * 3600):
            marks = {
                each["volid"]: each["mark"] for each in await office.ask(backups.PlanPruning("local", "keep-last=2"))
            }
        assert [marks.get(each) for each in created[-2:]] == ["keep", "keep"]
    assert created[0] not in marks
    assert (created[1] in marks) == (offset_s > 0)


async def test_a_misdated_configuration_backup_is_not_pruned_as_the_oldest(office, tmp_path):
    saver, created = office.daemon.jobs._work.config_backups, []
    values = {"dumpdir": str(folder := tmp_path / "dump"), "prune-backups": "keep-last=2", "remove": "1"}
    for offset_s in (0, 3600 + BEHIND_S, 7200):
        let_pass(office.daemon.ages, 3600)
        with clock(offset_s):
            await saver.save(Account(""), values, "")
        created += set(folder.iterdir()) - set(created)
    assert [each.exists() for each in created[-2:]] == [True, True]


async def test_a_misdated_snapshot_is_not_deleted_as_the_oldest(office):
    scheduler, created = office.daemon.snapshot_scheduler, []
    await office.machine()
    with clock(2 * BEHIND_S):
        await office.ask(CreateSnapshotSchedule(ROOT, "auto", {"schedule": "hourly", "keep-last": "2", "vmid": "100"}))
    for offset_s in (0, 3600 + BEHIND_S, 7200):
        let_pass(office.daemon.ages, 3600)
        with clock(offset_s):
            await scheduler.start_due()
            await until(lambda: not scheduler.running)
        names = office.daemon.guests.files.find(100).config.snapshots.keys()
        created += names - set(created)
    assert len(created) == 3 and set(created[-2:]) <= names


async def sign_in(office):
    ticket = Secret((await office.ask(sessions.Login(ALICE, PASSWORD)))["ticket"])
    await written(office.node)
    return ticket


async def is_valid(office, ticket):
    try:
        await office.ask(sessions.CheckTicket(ticket))
    except Unauthenticated:
        return False
    return True


async def test_a_clock_that_was_ahead_revives_no_ticket(office):
    await office.ask(UserAdd(ROOT, ALICE, PASSWORD))
    ticket = await sign_in(office)
    await office.ask(sessions.SignOut(ticket))
    with clock(AHEAD_S):
        await sign_in(office)
    assert not await is_valid(office, ticket)
    for _ in range(2):
        await office.daemon.access.rotation.rotate()
        await sign_in(office)
        assert not await is_valid(office, ticket)
    assert not office.daemon.access.directory.sessions().ended, "the revocation ends with its key"


async def test_a_user_signs_in_after_a_revocation_with_a_later_date_and_can_be_signed_out_again(office):
    await office.ask(UserAdd(ROOT, ALICE, PASSWORD))
    with clock(DAY_S):
        await office.daemon.access.sessions.end_all(ALICE, ROOT)
    ticket = await sign_in(office)
    assert await is_valid(office, ticket)
    await office.daemon.access.sessions.end_all(ALICE, ROOT)
    assert not await is_valid(office, ticket)


async def test_a_clock_that_is_behind_ends_all_sessions(tmp_path):
    async with alone(tmp_path / "alpha") as node:
        await node.ask(UserAdd(ROOT, ALICE, PASSWORD))
        ticket = await sign_in(Office(node))
        with clock(AHEAD_S):  # drops the session from the list
            await node.ask(UserAdd(ROOT, "bob@pve", PASSWORD))
            await node.ask(sessions.Login("bob@pve", PASSWORD))
            await written(node)
    async with alone(tmp_path / "alpha") as node:
        with clock(BEHIND_S):
            await node.daemon.access.sessions.end_all(ALICE, ROOT)
        assert not await is_valid(Office(node), ticket)


@pytest.mark.parametrize("offset_s", [BEHIND_S, AHEAD_S])
async def test_a_forwarded_call_is_valid_by_the_other_nodes_clock(made_trio, tmp_path, offset_s):
    async def forwarded():
        with tls_server(saying(answer(200, b"{}"))) as server:
            state = alpha.publisher.current()
            beta = replace(state.node("beta"), clock_apart_s=offset_s)
            alpha.forwarding._state = lambda: replace(state, nodes=(beta,))
            alpha.forwarding._announced = lambda _: Announcement(
                "beta", "127.0.0.1", server.port, server.fingerprint, "1"
            )
            await rig.ask(ForwardCall("beta", "POST", "json/nodes/beta/stopall", credentials))
        found = re.search(r"PVEAuthCookie=(\S+).*CSRFPreventionToken: (\S+)", server.received.decode(), re.DOTALL)
        with clock(offset_s):
            await rig.ask(sessions.CheckTicket(Secret(unquote(found[1]))), "beta")
            await rig.ask(sessions.CheckCsrf(token=Secret(found[2]), username=ALICE), "beta")

    async with cluster(made_trio, tmp_path) as rig:
        alpha = rig["alpha"]
        await rig.ask(UserAdd(ROOT, ALICE, PASSWORD))
        await alpha.access.sessions.end_all(ALICE, ROOT)
        await until(lambda: ALICE in rig["beta"].access.directory.sessions().ended)
        row = await rig.ask(sessions.Login(ALICE, PASSWORD))
        credentials = {
            "Cookie": Secret(f"PVEAuthCookie={quote(row['ticket'], safe='')}"),
            "CSRFPreventionToken": Secret(row["CSRFPreventionToken"]),
        }
        await forwarded()
        await rig.ask(sessions.SignOut(Secret(row["ticket"])))
        with pytest.raises(Unauthenticated):
            await forwarded()


async def test_a_link_change_and_lowered_votes_last_their_time(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path) as rig:
        alpha = rig["alpha"]
        text = alpha.local_store.tree.read(CONFIGURATION).decode()
        trial = link_trial.Trial("id", ROOT, time.time() + BEHIND_S, 600, text, text)
        await alpha.host.store_write_all({link_trial.PATH: link_trial.encode(trial)})
        await alpha.link_changes._enforce_timeout(time.monotonic())
        assert alpha.link_changes.shown().deadline_s > time.time()
        assert alpha.local_store.tree.read(CONFIGURATION).decode() == text

        await rig.stop("gamma")
        await rig.ask(SetExpected(2, force=True))
        with clock(AHEAD_S):
            await alpha.expected.check()
        assert alpha.expected.lowered is not None


def test_a_cluster_ca_from_a_reset_clock_issues_certificates_after_the_correction():
    authority = certificate_authority.new_authority(datetime(2000, 1, 1, tzinfo=UTC))
    now = datetime(2027, 6, 1, tzinfo=UTC)
    certificate, _ = certificate_authority.new_node_certificate(*authority, "beta", [], now)
    assert not certificate_authority.needs_renewal(certificate, authority[0], "beta", [], now)

"""How a network change is tested, committed and rolled back, with a simulated network manager."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from cluster.errors import Conflict
from cluster.netconfig import kernel, managers, routing
from cluster.netconfig.trial import boot, checks, files, journal, steps
from cluster.netconfig.trial.probes import Responder
from tests.netconfig.states import UPLINK, link, state
from tests.network.host.hosts import BRIDGE, edited

CHANGE = edited(kernel.layout(UPLINK), BRIDGE)


@pytest.fixture
def host(tmp_path, monkeypatch):
    """`begin` starts the trial of a new content of `path`."""
    path, manager, book = tmp_path / "interfaces", AsyncMock(), journal.Journal(tmp_path)
    monkeypatch.setattr(journal, "RUN", tmp_path / "run")
    monkeypatch.setattr(routing, "PATH", tmp_path / "sysctl.conf")
    monkeypatch.setattr(managers, "named", lambda *_: manager)
    path.write_text("old")
    path.chmod(0o640)

    def begin(data, phase="active"):
        record = book.load()
        edit = journal.Edit("ifupdown", CHANGE, *files.planned({path: data}), responds=(Responder("192.0.2.1"),))
        record.trial = journal.Trial("id", "upid", edit, phase)
        return record

    return SimpleNamespace(path=path, manager=manager, journal=book, begin=begin)


@pytest.mark.parametrize(("phase", "has_rebooted", "calls", "content"), [
    ("active", False, ["deactivate"], "old"), ("active", True, [], "old"), ("writing", False, ["deactivate"], "old"),
    ("writing", True, ["reload"], "old"), ("committed", False, ["settle"], "new"), ("committed", True, [], "new"),
])  # fmt: skip
async def test_only_a_committed_change_survives_an_interruption(host, phase, has_rebooted, calls, content):
    record = host.begin(b"new", phase)
    files.write({} if phase == "active" else record.trial.edit.new)
    if not has_rebooted:
        record.trial.scratch.mkdir(parents=True)
    await steps.finish(host.journal, record, "Stopped.")
    assert ([each[0] for each in host.manager.mock_calls], host.path.read_text()) == (calls, content)
    assert (host.journal.load().trial, record.outcomes["upid"] == "OK") == (None, content == "new")
    assert host.path.stat().st_mode & 0o777 == 0o640


def test_a_file_that_was_edited_during_the_trial_is_not_overwritten(host):
    record = host.begin(b"new")
    host.path.write_text("edited")
    with pytest.raises(Conflict):
        steps.commit(host.journal, record)
    assert host.path.read_text() == "edited"


@pytest.mark.parametrize(("working", "content"), [({"old", "new"}, "new"), ({"old"}, "old"), (set(), "new")])
async def test_a_boot_restores_the_last_booted_files_only_if_they_work_better(host, monkeypatch, working, content):
    async def problems(*_):
        return [] if host.path.read_text() in working else ["No gateway."]

    monkeypatch.setattr(checks, "wait", problems)
    for data in (b"intermediate", b"new"):
        steps.commit(host.journal, host.begin(data))
    await boot.check(host.journal)
    record = host.journal.load()
    assert (host.path.read_text(), record.unbooted is None, record.created) == (content, bool(working), {"vmbr0"})
    assert (record.restored, record.rejected) == (("No gateway.", {"vmbr0"}) if content == "old" else ("", set()))


def test_what_must_work_after_a_change():
    responders = [Responder("192.0.2.1"), Responder("fd00::1"), Responder("192.0.2.9", "beta", 8006)]
    for call, addresses in {
        BRIDGE: "192.0.2.1 fd00::1 192.0.2.9",
        "update eno2 gateway=192.0.2.3": "fd00::1 192.0.2.9 192.0.2.3",
        "update eno2 delete=gateway6": "192.0.2.1 192.0.2.9",
    }.items():
        expected = checks.expected(edited(CHANGE.before, call), UPLINK, responders)
        assert [each.address for each in expected.responders] == addresses.split(), call
    leased = state(link("eno1", "192.0.2.7/24*"))
    change = edited(kernel.layout(leased), "create b type=bond slaves=eno1 take-over=1 mtu=9000 cidr6=fd00::7/64")
    good = link("b", "192.0.2.7/24*", "fd00::7/64", mtu=9000, flags=["LOWER_UP"])
    for words, master, difference in (
        ("", "b", {}), ("not attached", "c", {}), ("MTU 1500", "b", {"mtu": 1500}), ("carrier", "b", {"flags": ["UP"]}),
        ("fd00::7", "b", {"addr_info": good["addr_info"][:1]}),
        ("not received", "b", {"addr_info": link("b", "169.254.0.7/16*", "fd00::7/64")["addr_info"]}),
        ("instead of 192.0.2.7", "b", {"addr_info": link("b", "192.0.2.8/24*", "fd00::7/64")["addr_info"]}),
    ):  # fmt: skip
        now = state(link("eno1", master=master), good | difference)
        found = checks.local_problems(checks.expected(change, leased, ()), now)
        assert [words in each for each in found] == [True] * bool(words), words


async def test_a_check_must_pass_twice_in_a_row(monkeypatch):
    monkeypatch.setattr(checks, "RETRY_S", 0)
    test = AsyncMock(side_effect=[[], ["down"], [], [], ["down"]])
    assert (await checks.wait(test, [].append), test.await_count) == ([], 4)
    monkeypatch.setattr(checks, "TIMEOUT_S", -1)
    assert await checks.wait(test, [].append) == ["down"]

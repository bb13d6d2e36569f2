"""A realm of kind LDAP against a real directory server (OpenLDAP's slapd) on this machine, with and without TLS."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from cluster.access import domains
from cluster.control import access_requests as ask
from cluster.control import realm_requests
from cluster.control.session_requests import Login
from cluster.errors import InvalidInput, Unauthenticated, Unavailable
from cluster.formats.sections import Section
from cluster.node.access import ldap
from cluster.node.access.ldap_reader import Reader
from tests.node.access.slapd import ADDRESS, BASE, ELSEWHERE, MARKS, ROOT, Server, running, server
from tests.node.alone import Alone, alone

__all__ = ["server"]
pytestmark = MARKS


def right(settings: dict[str, str], name: str, password: str, secret: bytes = b"reading\n") -> bool:
    return ldap.is_right(settings, "ldap", secret, name, password)


def test_a_password_is_right_when_the_server_binds_with_it(server: Server) -> None:
    assert right(server.settings(), "alice", "correct horse")
    assert not right(server.settings(), "alice", "battery staple")
    assert not right(server.settings(), "nobody", "correct horse")


@pytest.mark.parametrize("name", ["*", "al*", "alice)(uid=*", "alice\x00", "\\61lice"])
def test_a_name_is_never_a_pattern(server: Server, name: str) -> None:
    assert not right(server.settings(), name, "correct horse")


def test_a_filter_and_a_name_that_is_two_peoples_let_nobody_in(server: Server) -> None:
    staff = server.settings(filter="(employeeType=staff)")
    assert right(staff, "alice", "correct horse") and not right(staff, "bob", "battery staple")
    assert not right(server.settings(), "twin", "same")


def test_a_wrong_bind_password_of_the_realm_lets_nobody_in_and_is_nobody_s_wrong_password(server: Server) -> None:
    with pytest.raises(Unavailable):
        right(server.settings(), "alice", "correct horse", b"guessing")


def test_a_referral_is_not_followed_with_the_realm_s_name_and_password(server: Server) -> None:
    with pytest.raises(Unavailable):
        right(server.settings(base_dn="dc=ofice,dc=test"), "alice", "correct horse")
    server.referred.setblocking(False)
    with pytest.raises(BlockingIOError):  # nobody came
        server.referred.accept()


@pytest.fixture(scope="module")
def unwilling(server: Server, tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """A second server, that finds people and answers 53 to whoever binds as one of them."""
    with running(server, tmp_path_factory.mktemp("unwilling"), ELSEWHERE, "restrict bind\n"):
        yield


@pytest.mark.usefixtures("unwilling")
def test_only_a_refused_password_is_a_wrong_one_and_another_server_is_asked_otherwise(
    server: Server, caplog: pytest.LogCaptureFixture
) -> None:
    both = server.settings(server1=ELSEWHERE, server2=ADDRESS, bind_dn="cn=config")
    assert right(both, "alice", "correct horse") and not right(both, "alice", "wrong")
    assert f"{ELSEWHERE} failed: result 53 (unwillingToPerform)" in caplog.text and "correct horse" not in caplog.text
    with pytest.raises(Unavailable, match="No directory server"):
        right(server.settings(server1=ELSEWHERE, bind_dn="cn=config"), "alice", "correct horse")


def test_a_silent_first_server_is_left_for_the_second(server: Server) -> None:
    assert right(server.settings(server1="127.0.0.2", server2=ADDRESS), "alice", "correct horse")


def test_an_active_directory_is_asked_for_a_name_in_its_domain_or_in_the_one_it_says() -> None:
    assert ldap.principal("alice", "office.test") == "alice@office.test"
    assert ldap.principal("alice@branch.test", "office.test") == "alice@branch.test"


def over_tls(server: Server, mode: str, **more: str) -> dict[str, str]:
    return server.settings(mode=mode, port=str(server.tls if mode == "ldaps" else server.plain), **more)


@pytest.mark.parametrize("mode", ["ldaps", "ldap+starttls"])
def test_over_tls_the_servers_certificate_is_checked_by_the_realms_authority(server: Server, mode: str) -> None:
    trusting = over_tls(server, mode, capath=str(server.folder / "ca.pem"))
    assert right(trusting, "alice", "correct horse") and not right(trusting, "alice", "wrong")


@pytest.mark.parametrize("mode", ["ldaps", "ldap+starttls"])
def test_a_certificate_nobody_vouches_for_lets_nobody_in(
    server: Server, mode: str, caplog: pytest.LogCaptureFixture
) -> None:
    for more in ({}, {"verify": "1"}, {"capath": str(server.folder / "other.pem")}, {"capath": "/nowhere"}):
        with pytest.raises(Unavailable):
            right(over_tls(server, mode, **more), "alice", "correct horse")
    assert f"The certificate of {ADDRESS} is not trusted" in caplog.text and "correct horse" not in caplog.text
    assert right(over_tls(server, mode, verify="0"), "alice", "correct horse"), "somebody wants it so"


@pytest.mark.parametrize("mode", ["ldaps", "ldap+starttls"])
def test_the_connection_check_and_a_sync_name_a_certificate_problem_and_its_fix(server: Server, mode: str) -> None:
    unknown = over_tls(server, mode)
    misnamed = over_tls(server, mode, capath=str(server.folder / "ca.pem"), server1="localhost")
    for settings, fix in ((unknown, "set the realm's capath"), (misnamed, "Use a name")):
        for connect in (partial(ldap.check_connection, settings), Reader("office", "ldap", settings).read):
            with pytest.raises(Unavailable, match=f"certificate of {settings['server1']} is not trusted.*{fix}"):
                connect(b"reading", None)


@pytest.mark.parametrize("mode", ["ldaps", "ldap+starttls"])
def test_sslversion_is_the_oldest_version_that_a_realm_accepts(server: Server, tmp_path: Path, mode: str) -> None:
    assert right(over_tls(server, mode, verify="0", sslversion="tlsv1_3"), "alice", "correct horse")
    without_1_3 = over_tls(server, mode, verify="0", server1="127.0.0.4")
    with running(server, tmp_path, "127.0.0.4", "TLSCipherSuite NORMAL:-VERS-TLS1.3\n"):
        for version in ("tlsv1", "tlsv1_1", "tlsv1_2", "stored by an earlier release"):
            assert right(without_1_3 | {"sslversion": version}, "alice", "correct horse")
        with pytest.raises(Unavailable, match=r"supports TLS 1\.3"):
            ldap.check_connection(without_1_3 | {"sslversion": "tlsv1_3"}, b"reading", None)


def test_an_unknown_sslversion_is_refused_unless_it_is_stored_already(server: Server) -> None:
    realms = {"office": Section("ldap", "office", server.settings(sslversion="any"))}
    for given in ({"comment": "Staff"}, {"sslversion": "any"}, {"sslversion": "tlsv1_1"}, {"sslversion": ""}):
        domains.change(realms, "office", given, ())
    with pytest.raises(InvalidInput) as refused:
        domains.change(realms, "office", {"sslversion": "1.3"}, ())
    assert "tlsv1_3" in refused.value.fields["sslversion"]


def test_capath_may_be_a_directory(server: Server, tmp_path: Path) -> None:
    shutil.copy(server.folder / "ca.pem", tmp_path)
    subprocess.run(["openssl", "rehash", tmp_path], check=True, timeout=60)
    assert right(over_tls(server, "ldaps", capath=str(tmp_path)), "alice", "correct horse")


def test_a_certificate_for_another_name_lets_nobody_in(server: Server) -> None:
    named = over_tls(server, "ldaps", capath=str(server.folder / "ca.pem"), server1="localhost")
    with pytest.raises(Unavailable):
        right(named, "alice", "correct horse")


async def test_the_authority_may_lie_in_the_configuration_which_all_nodes_have(server: Server, tmp_path: Path) -> None:
    async with alone(tmp_path / "alpha") as node:
        await node.write("office-ca.pem", (server.folder / "ca.pem").read_text())
        await node.write("other-ca.pem", (server.folder / "other.pem").read_text())
        shared = over_tls(server, "ldaps", capath="/etc/pve/office-ca.pem")
        await node.ask(realm_requests.RealmAdd(ROOT, "office", "ldap", shared, "reading"))
        await node.ask(ask.UserAdd(ROOT, "alice@office"))
        assert (await node.ask(Login("alice@office", "correct horse", "")))["ticket"]
        for path in ("/etc/pve/other-ca.pem", "/etc/pve/nothing.pem"):
            await node.ask(realm_requests.RealmChange(ROOT, "office", {"capath": path}))
            for name in ("alice@office", "nobody@office"):  # it is not told who there is
                with pytest.raises(Unavailable):
                    await node.ask(Login(name, "correct horse", ""))
        await node.ask(realm_requests.RealmChange(ROOT, "office", {"verify": "0"}))
        assert (await node.ask(realm_requests.RealmShow(ROOT, "office")))["verify"] == 0
        assert (await node.ask(Login("alice@office", "correct horse", "")))["ticket"]


async def test_a_user_of_the_realm_signs_in(server: Server, tmp_path: Path) -> None:
    async with alone(tmp_path / "alpha") as node:
        await node.ask(realm_requests.RealmAdd(ROOT, "office", "ldap", server.settings(), "reading"))
        await node.ask(ask.UserAdd(ROOT, "alice@office"))
        answer = await node.ask(Login("alice@office", "correct horse", ""))
        assert answer["username"] == "alice@office" and answer["ticket"].startswith("PVE:alice@office:")
        for name, password in (
            ("alice@office", "wrong"),
            ("bob@office", "battery staple"),
            ("Alice@office", "correct horse"),
        ):
            with pytest.raises(Unauthenticated):
                await node.ask(Login(name, password, ""))
        await node.ask(realm_requests.RealmChange(ROOT, "office", {"case-sensitive": "0"}))
        assert (await node.ask(Login("Alice@office", "correct horse", "")))["username"] == "alice@office"
        await node.ask(ask.UserAdd(ROOT, "ALICE@office"))
        with pytest.raises(Unauthenticated):  # which of the two?
            await node.ask(Login("Alice@office", "correct horse", ""))
        assert (await node.ask(Login("alice@office", "correct horse", "")))["username"] == "alice@office"


# --- people and groups taken over -------------------------------------------------------------------------------------


async def sync(node: Alone, trial: bool = False, **options: str) -> tuple[str, list[str]]:
    """→ how the task ended, and its lines but the last."""
    started = await node.ask(realm_requests.RealmSync(ROOT, "office", {"scope": "both", **options}, trial))
    ended = await node.daemon.tasks.wait(started["upid"], 30)
    return ended.status, [line for _, line in node.daemon.tasks.log(started["upid"], limit=0)[1]][:-1]


async def test_the_directory_s_people_and_groups_are_taken_over(server: Server, tmp_path: Path) -> None:
    async with alone(tmp_path / "alpha") as node:
        mapped = server.settings(sync_attributes="firstname=cn,comment=employeeType", filter="(!(uid=twin))")
        await node.ask(realm_requests.RealmAdd(ROOT, "office", "ldap", mapped, "reading"))
        await node.ask(ask.UserAdd(ROOT, "gone@office"))
        status, lines = await sync(node, trial=True)
        assert status == "OK" and "add user alice@office" in lines and "nothing was written" in lines[-1]
        assert [row["userid"] for row in await node.ask(ask.UserList(ROOT))] == ["gone@office", ROOT]
        assert (await sync(node))[0] == "OK"
        assert (await node.ask(Login("alice@office", "correct horse", "")))["ticket"]
        shown = await node.ask(ask.UserShow(ROOT, "alice@office"))
        assert (shown["firstname"], shown["comment"], shown["groups"]) == (
            "alice",
            "staff",
            ["spelled-office", "staff-office"],
        )
        assert "remove gone@office" in (await sync(node, **{"remove-vanished": "acl;entry"}))[1]
        assert (await sync(node, **{"remove-vanished": "acl;entry"}))[1][1:] == ["No changes."]


@pytest.mark.parametrize("wrong", [{"base_dn": "dc=ofice,dc=test"}, {"filter": "(uid=nobody)"}, {"bind_dn": "cn=x"}])
async def test_a_directory_that_cannot_be_read_to_the_end_costs_nobody_their_place(
    server: Server, tmp_path: Path, wrong: dict[str, str]
) -> None:
    async with alone(tmp_path / "alpha") as node:
        await node.ask(realm_requests.RealmAdd(ROOT, "office", "ldap", server.settings(**wrong), "reading"))
        await node.ask(ask.UserAdd(ROOT, "alice@office"))
        status, _ = await sync(node, **{"remove-vanished": "acl;entry;properties"})
        assert "No directory server" in status or "returned no users" in status
        assert (await node.ask(ask.UserShow(ROOT, "alice@office")))["enable"] == 1


async def test_an_active_directory_s_realm_begins_where_the_server_says(server: Server, tmp_path: Path) -> None:
    async with alone(tmp_path / "alpha") as node:
        settings = {**server.settings(user_attr="uid"), "domain": "office.test"}
        del settings["base_dn"]
        await node.ask(realm_requests.RealmAdd(ROOT, "office", "ad", settings, "reading"))
        assert "add user bob@office" in (await sync(node, scope="users"))[1]


async def test_a_realm_is_saved_only_if_the_connection_check_passes(server: Server, tmp_path: Path) -> None:
    add = partial(realm_requests.RealmAdd, ROOT, "office", "ldap", server.settings(), check_connection=True)
    change = partial(realm_requests.RealmChange, ROOT, check_connection=True)
    async with alone(tmp_path / "alpha") as node:
        with pytest.raises(Unavailable, match="connection check"):
            await node.ask(add("wrong"))
        await node.ask(add("reading"))
        with pytest.raises(Unavailable, match="connection check"):
            await node.ask(change("office", {"bind_dn": f"cn=nobody,{BASE}"}))
        await node.ask(change("office", {"comment": "uses the stored bind DN and password"}))
        with pytest.raises(InvalidInput):
            await node.ask(change("pve", {"comment": "has no server"}))


@pytest.mark.parametrize(
    "spelling",
    [
        {},
        {"base_dn": "dc=office, dc=test"},
        {"base_dn": 'DC = "office"; dc=test', "bind_dn": "cn=reader, dc=office, dc=test"},
        {"group_dn": "ou=R=D, dc=office, dc=test"},
    ],
)
async def test_every_dn_that_the_directory_accepts_works(
    server: Server, tmp_path: Path, spelling: dict[str, str]
) -> None:
    async with alone(tmp_path / "alpha") as node:
        await node.ask(realm_requests.RealmAdd(ROOT, "office", "ldap", server.settings(**spelling), "reading"))
        assert (await sync(node))[0] == "OK"
        assert (await node.ask(Login("alice@office", "correct horse", "")))["ticket"]
        for user in ("alice@office", "bob@office"):
            assert "spelled-office" in (await node.ask(ask.UserShow(ROOT, user)))["groups"]

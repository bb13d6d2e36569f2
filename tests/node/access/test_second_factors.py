"""Second factors of a real node: added, asked for, wrong, replayed, locked; and sessions that end."""

from __future__ import annotations

import base64
import json
import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import time_machine

from cluster.access import domains, tfa
from cluster.access.totp import Authenticator
from cluster.control import access_requests as ask
from cluster.control import realm_requests, session_requests
from cluster.errors import InvalidInput, NotFound, SecondFactorMissing, Unauthenticated
from cluster.node.access import webauthn
from tests.cast import ALICE, BOB
from tests.node.access.accounts import (
    PASSWORD,
    ROOT,
    SECRET,
    code,
    finish,
    half,
    refused,
    with_authenticator,
    written,
)
from tests.node.access.security_key import SecurityKey
from tests.node.aging import let_pass
from tests.node.alone import Alone, alone


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha") as running:
        await running.ask(ask.UserAdd(ROOT, ALICE, PASSWORD))
        await running.ask(ask.UserAdd(ROOT, BOB, PASSWORD))
        yield running


async def test_whoever_has_an_authenticator_is_asked_for_its_code(node: Alone) -> None:
    await with_authenticator(node)
    got = await finish(node, await half(node), f"totp:{code()}")
    assert got["username"] == ALICE and got["ticket"].startswith("PVE:alice@pve:") and "cap" in got
    await node.ask(session_requests.CheckTicket(got["ticket"]))
    assert "NeedTFA" not in await node.ask(session_requests.Login(BOB, PASSWORD))


async def test_t24_half_a_ticket_is_good_for_nothing_else(node: Alone) -> None:
    await with_authenticator(node)
    ticket = await half(node)
    await refused(node, session_requests.CheckTicket(ticket), Unauthenticated)
    await refused(node, session_requests.Login(ALICE, ticket), Unauthenticated)
    await refused(node, session_requests.Login(BOB, f"totp:{code()}", "", ticket), Unauthenticated)
    await refused(node, session_requests.Login(ALICE, PASSWORD, "", ticket), Unauthenticated)


async def test_t19_a_used_code_is_refused_and_so_is_an_older_one(node: Alone) -> None:
    await with_authenticator(node)
    used = code()
    await finish(node, await half(node), f"totp:{used}")
    await refused(node, session_requests.Login(ALICE, f"totp:{used}", "", await half(node)), Unauthenticated)
    await refused(node, session_requests.Login(ALICE, f"totp:{code(-1)}", "", await half(node)), Unauthenticated)
    await finish(node, await half(node), f"totp:{code(1)}")


async def test_t19_eight_wrong_codes_lock_the_authenticator_until_it_is_unlocked(node: Alone) -> None:
    await with_authenticator(node)
    ticket = await half(node)
    wrong = next(f"{guess:06}" for guess in range(10) if f"{guess:06}" not in {code(step) for step in range(-2, 4)})
    for _ in range(8):
        await refused(node, session_requests.Login(ALICE, f"totp:{wrong}", "", ticket), Unauthenticated)
    assert "locked" in await refused(node, session_requests.Login(ALICE, f"totp:{code()}", "", ticket), Unauthenticated)
    index = node.daemon.local_store.replica.machine.log.commit.index
    for _ in range(20):  # guessing on costs the store nothing
        await refused(node, session_requests.Login(ALICE, f"totp:{wrong}", "", ticket), Unauthenticated)
    assert node.daemon.local_store.replica.machine.log.commit.index == index
    rows = await node.ask(ask.UserList(ROOT))
    assert next(row for row in rows if row["userid"] == ALICE)["totp-locked"] == 1
    assert await node.ask(session_requests.FactorsUnlock(ROOT, ALICE)) == 1
    await finish(node, ticket, f"totp:{code()}")


async def test_recovery_codes_are_shown_once_and_good_once(node: Alone) -> None:
    await with_authenticator(node)
    made = await node.ask(session_requests.FactorAdd(ALICE, ALICE, "recovery", password=PASSWORD))
    stored = (node.daemon.local_store.tree.read(tfa.PATH) or b"").decode()
    assert len(made["recovery"]) == 10 and not any(each in stored for each in made["recovery"])
    await finish(node, await half(node), f"recovery:{made['recovery'][3]}")
    await refused(
        node, session_requests.Login(ALICE, f"recovery:{made['recovery'][3]}", "", await half(node)), Unauthenticated
    )
    asked = node.daemon.keys.tickets().verify_challenge(await half(node), ALICE, time.time())
    assert json.loads(asked) == {"totp": True, "recovery": [0, 1, 2, 4, 5, 6, 7, 8, 9]}


async def test_a_factor_is_added_changed_and_removed_with_the_password_only(node: Alone) -> None:
    factor = await with_authenticator(node)
    await refused(node, session_requests.FactorAdd(ALICE, ALICE, "recovery"), InvalidInput)
    await refused(node, session_requests.FactorRemove(ALICE, ALICE, factor, password="wrong"), InvalidInput)
    await node.ask(session_requests.FactorChange(ALICE, ALICE, factor, "old phone", enable=False, password=PASSWORD))
    assert "NeedTFA" not in await node.ask(session_requests.Login(ALICE, PASSWORD))
    shown = await node.ask(session_requests.FactorsOf(ALICE, ALICE))
    assert shown[0]["description"] == "old phone" and SECRET not in str(shown)
    await node.ask(session_requests.FactorRemove(ROOT, ALICE, factor))
    await refused(node, session_requests.FactorRemove(ROOT, ALICE, factor), NotFound)
    assert await node.ask(session_requests.FactorsList(ROOT)) == []


@pytest.mark.parametrize("address", ["", "x", "otpauth://hotp/a?secret=JBSWY3DPEHPK3PXP&counter=1", "otpauth://totp/a"])
async def test_what_is_no_authenticator_is_refused(node: Alone, address: str) -> None:
    wanted = session_requests.FactorAdd(ALICE, ALICE, "totp", totp=address, value="000000", password=PASSWORD)
    await refused(node, wanted, InvalidInput)


async def test_half_a_ticket_lasts_five_minutes(node: Alone) -> None:
    await with_authenticator(node)
    ticket = await half(node)
    with time_machine.travel(time.time() + 301, tick=True):
        await refused(node, session_requests.Login(ALICE, f"totp:{code()}", "", ticket), Unauthenticated)


# --- what a realm asks of all its users -------------------------------------------------------------------------------

DEMANDED = "pve: pve\n\ttfa type=oath\n"
SHORT = "GEZDGNBVGY3TQOJQ"  # 80 bits, as Proxmox VE made them


def code_of(secret: bytes, step_s: int = 30) -> str:
    return Authenticator(secret, step_s=step_s).code(int(time.time()) // step_s)


async def test_a_realm_that_asks_for_an_authenticator_lets_nobody_in_by_the_password_alone(node: Alone) -> None:
    await with_authenticator(node)
    await node.write(domains.PATH, DEMANDED)
    await finish(node, await half(node), f"totp:{code()}")
    said = await refused(node, session_requests.Login(BOB, PASSWORD), SecondFactorMissing)
    assert said.startswith("Realm pve requires TOTP, which bob@pve has not set up.")
    assert "authenticator" not in await refused(node, session_requests.Login(BOB, "a guess"), Unauthenticated)
    await refused(node, session_requests.Login(BOB, PASSWORD, verify=True), SecondFactorMissing)
    await node.ask(session_requests.FactorAdd(ROOT, BOB, "recovery"))
    await half(node, BOB)


@pytest.mark.parametrize("asked", ["type=yubico,id=1,key=c2VjcmV0", "later", "type", "step=30"])
async def test_what_a_realm_asks_for_and_cannot_be_checked_here_lets_nobody_in_without(node: Alone, asked: str) -> None:
    await with_authenticator(node)
    await node.write(domains.PATH, f"pve: pve\n\ttfa {asked}\n")
    for user in (ALICE, BOB):
        assert "unsupported second factor" in await refused(
            node, session_requests.Login(user, PASSWORD), SecondFactorMissing
        )
    assert "c2VjcmV0" not in str(await node.ask(realm_requests.RealmList()))


async def test_keys_in_user_cfg_are_the_authenticator_such_a_realm_asks_for_and_each_code_is_good_once(
    node: Alone,
) -> None:
    await node.write(domains.PATH, "pve: pve\n\ttfa type=oath,step=60\n")
    await node.ask(ask.UserChange(ROOT, BOB, keys=SHORT))
    right = code_of(b"1234567890", 60)
    await finish(node, await half(node, BOB), f"totp:{right}", BOB)
    await refused(node, session_requests.Login(BOB, f"totp:{right}", "", await half(node, BOB)), Unauthenticated)
    assert (await node.ask(ask.UserShow(ROOT, BOB)))["keys"] == "x"
    assert [entry["type"] for entry in await node.ask(session_requests.FactorsOf(ROOT, BOB))] == ["totp"]


async def test_an_old_file_of_second_factors_lets_its_users_in_and_asks_them_for_their_codes(node: Alone) -> None:
    said = base64.b64encode(json.dumps({"keys": SHORT, "config": {}}).encode()).decode()
    await node.write(tfa.PATH, f"# old\n{ALICE}:oath:damaged\n{BOB}:oath:{said}\n")
    await finish(node, await half(node, BOB), f"totp:{code_of(b'1234567890')}", BOB)
    assert "cannot be used here" in await refused(node, session_requests.Login(ALICE, PASSWORD), SecondFactorMissing)
    await node.ask(session_requests.FactorRemove(ROOT, ALICE, "unread"))
    assert "NeedTFA" not in await node.ask(session_requests.Login(ALICE, PASSWORD))
    await half(node, BOB)


# --- security keys at several sites -----------------------------------------------------------------------------------

HERE, THERE = "https://alpha.test:8006", "https://cluster.example"


async def add_key(node: Alone, key: SecurityKey, origin: str) -> None:
    wanted = {"user": ALICE, "userid": ALICE, "type": "webauthn", "origin": origin, "password": PASSWORD}
    asked = (await node.ask(session_requests.FactorAdd(**wanted)))["challenge"]
    answer = key.register(asked, origin)
    await node.ask(session_requests.FactorAdd(**wanted, value=answer, challenge=json.loads(asked)["proof"]))


async def asked_at(node: Alone, origin: str) -> tuple[str, Any]:
    ticket = str((await node.ask(session_requests.Login(ALICE, PASSWORD, origin=origin)))["ticket"])
    return ticket, json.loads(node.daemon.keys.tickets().verify_challenge(ticket, ALICE, time.time()))["webauthn"]


def test_a_new_security_key_uses_an_algorithm_that_release_0_4_verifies() -> None:
    options = json.loads(webauthn.ask_registration(ALICE, "alpha.test", [])[0])["publicKey"]
    assert [each["alg"] for each in options["pubKeyCredParams"]] == [-8, -7, -257]


async def test_the_security_keys_of_the_visited_site_are_asked_for(node: Alone) -> None:
    keys = {HERE: SecurityKey(), THERE: SecurityKey()}
    for origin, key in keys.items():
        await add_key(node, key, origin)
    for origin, key in [*keys.items(), ("https://alpha.test", keys[HERE])]:  # a port makes no other site
        ticket, asked = await asked_at(node, origin)
        answer = key.sign(asked, origin)
        assert answer is not None and (await finish(node, ticket, f"webauthn:{answer}"))["username"] == ALICE
    said = await refused(
        node, session_requests.Login(ALICE, PASSWORD, origin="https://10.0.0.1:8006"), SecondFactorMissing
    )
    assert "work at alpha.test, cluster.example" in said


async def test_an_answer_given_at_another_site_is_refused(node: Alone) -> None:
    key = SecurityKey()
    await add_key(node, key, HERE)
    ticket, asked = await asked_at(node, HERE)
    asked["publicKey"]["rpId"] = "evil.test"
    answer = key.sign(asked, "https://evil.test")
    await refused(node, session_requests.Login(ALICE, f"webauthn:{answer}", "", ticket), Unauthenticated)


# --- sessions ---------------------------------------------------------------------------------------------------------


async def sign_in(node: Alone, user: str = ALICE) -> str:
    ticket: str = (await node.ask(session_requests.Login(user, PASSWORD, "10.0.0.9")))["ticket"]
    return ticket


async def test_sessions_are_listed_and_ended_one_by_one(node: Alone) -> None:
    first, second = await sign_in(node), await sign_in(node)
    assert first != second
    await written(node)
    rows = await node.ask(session_requests.SessionList(ALICE, ticket=first))
    assert [(row["current"], row["address"], row["node"]) for row in sorted(rows, key=lambda row: row["issued"])] == [
        (1, "10.0.0.9", "alpha"), (0, "10.0.0.9", "alpha"),
    ]  # fmt: skip
    other = next(row["id"] for row in rows if not row["current"])
    await node.ask(session_requests.SessionEnd(ALICE, other))
    await refused(node, session_requests.CheckTicket(second), Unauthenticated)
    await node.ask(session_requests.CheckTicket(first))
    await refused(node, session_requests.SessionEnd(ALICE, other), NotFound)


async def test_somebody_else_s_sessions_take_a_privilege(node: Alone) -> None:
    await sign_in(node)
    await written(node)
    session = (await node.ask(session_requests.SessionList(ROOT, ALICE)))[0]["id"]
    await refused(node, session_requests.SessionEnd(BOB, session))
    await refused(node, session_requests.SessionList(BOB, ALICE))
    await refused(node, session_requests.SessionEndAll(BOB, ALICE))
    await node.ask(session_requests.SessionEnd(ROOT, session))


async def test_ending_all_sessions_spares_the_ones_that_begin_afterwards(node: Alone) -> None:
    tickets = [await sign_in(node) for _ in range(3)]
    await node.ask(session_requests.SessionEndAll(ALICE))
    for ticket in tickets[:1]:
        await refused(node, session_requests.CheckTicket(ticket), Unauthenticated)
        await refused(node, session_requests.Login(ALICE, ticket), Unauthenticated)
    await node.ask(session_requests.CheckTicket(await sign_in(node)))


async def test_t23_signing_out_a_new_password_and_removal_end_tickets(node: Alone) -> None:
    ticket = await sign_in(node)
    await node.ask(session_requests.SignOut(ticket))
    await refused(node, session_requests.CheckTicket(ticket), Unauthenticated)
    ticket = await sign_in(node)
    await node.ask(ask.PasswordChange(ROOT, ALICE, "another password"))
    await refused(node, session_requests.CheckTicket(ticket), Unauthenticated)
    ticket = await sign_in(node, BOB)
    await node.ask(ask.UserRemove(ROOT, BOB))
    await node.ask(ask.UserAdd(ROOT, BOB, PASSWORD))
    await refused(node, session_requests.CheckTicket(ticket), Unauthenticated)


async def test_a_page_that_loads_often_keeps_its_ticket_and_writes_nothing(node: Alone) -> None:
    ticket = await sign_in(node)
    await written(node)
    index = node.daemon.local_store.replica.machine.log.commit.index
    for _ in range(20):
        assert (await node.ask(session_requests.Login(ALICE, ticket)))["ticket"] == ticket
    await written(node)
    assert node.daemon.local_store.replica.machine.log.commit.index == index


# --- keys -------------------------------------------------------------------------------------------------------------


async def test_t25_a_changed_key_leaves_tickets_their_time_and_a_removed_node_s_does_not(node: Alone) -> None:
    rotation = node.daemon.access.rotation
    ticket = await sign_in(node)
    assert not rotation.is_due()
    with time_machine.travel(time.time() + 24 * 3600 + 1, tick=True):
        assert not rotation.is_due()
    let_pass(node.daemon.ages, 24 * 3600)
    assert rotation.is_due()
    await rotation.rotate()
    await node.ask(session_requests.CheckTicket(ticket))
    newer = await sign_in(node)
    await rotation.rotate()
    await refused(node, session_requests.CheckTicket(ticket), Unauthenticated)
    await node.ask(session_requests.CheckTicket(newer))
    await rotation.after_removal()
    await refused(node, session_requests.CheckTicket(newer), Unauthenticated)
    await node.ask(session_requests.CheckTicket(await sign_in(node)))


async def test_of_two_that_change_the_key_one_does(node: Alone) -> None:
    import asyncio

    index = node.daemon.local_store.replica.machine.log.commit.index
    rotation = node.daemon.access.rotation
    await asyncio.gather(rotation.rotate(), rotation.rotate())
    former = node.daemon.local_store.tree.read("authkey.pub.old")
    assert former is not None and former != node.daemon.local_store.tree.read("authkey.pub")
    assert node.daemon.local_store.replica.machine.log.commit.index <= index + 2
    await node.ask(session_requests.CheckTicket(await sign_in(node)))

"""`priv/tfa.cfg` in both its forms, as people save it, and what follows from it at sign-in."""

from __future__ import annotations

import base64
import codecs
import json

import pytest

from cluster.access import tfa, totp
from cluster.errors import InvalidInput, NotFound
from cluster.node.access.factor_handlers import factor_rows
from tests.cast import ALICE, BOB, CHARLIE

SHORT = "GEZDGNBVGY3TQOJQ"  # 80 bits, as Proxmox VE made them: `1234567890`

TFA = b"""{"users":{"alice@pve":{"totp":[{"id":"t1","description":"phone","created":1700000000,"enable":true,"entry":\
"otpauth://totp/alice?secret=JBSWY3DPEHPK3PXP"}],"recovery":{"secret":"aa","entries":["h1",null],"created":1},\
"from-the-future":{"x":1}}},"later":[1]}"""


def test_second_factors_are_kept_with_what_is_not_known() -> None:
    assert tfa.render(tfa.parse(TFA)) == TFA


def test_second_factors_are_described_without_secrets() -> None:
    described = factor_rows(tfa.parse(TFA), ALICE)
    assert [entry["id"] for entry in described] == ["t1", "recovery"]
    assert "JBSWY3DPEHPK3PXP" not in str(described) and "h1" not in str(described)
    assert tfa.parse(TFA).kinds(ALICE) == ["recovery", "totp"]
    assert tfa.parse(TFA).kinds(BOB) == []


def test_a_user_without_a_factor_left_is_forgotten() -> None:
    factors = tfa.parse(b'{"users":{"alice@pve":{"totp":[{"id":"t1","entry":"x"}]}}}')
    factors.remove(ALICE, "t1")
    assert factors.content["users"] == {}
    with pytest.raises(NotFound):
        factors.remove(ALICE, "t1")


def test_eight_wrong_codes_lock_the_authenticator_and_a_recovery_code_unlocks_it() -> None:
    factors = tfa.parse(TFA)
    for count in range(8):
        assert not factors.is_locked(ALICE, "totp", 0.0), count
        factors.failed(ALICE, "totp", 0.0)
    assert factors.is_locked(ALICE, "totp", 1e12) and not factors.is_locked(ALICE, "recovery", 0.0)
    factors.succeeded(ALICE, "recovery")
    assert not factors.is_locked(ALICE, "totp", 0.0)


def test_t19_a_hundred_wrong_codes_of_another_kind_lock_for_an_hour() -> None:
    factors = tfa.parse(TFA)
    for _ in range(100):
        factors.failed(ALICE, "recovery", 1000.0)
    assert factors.is_locked(ALICE, "recovery", 4599.0) and factors.is_locked(ALICE, "totp", 4599.0)
    assert not factors.is_locked(ALICE, "recovery", 4600.0)
    assert factors.unlock(ALICE) and not factors.unlock(ALICE)


@pytest.mark.parametrize("data", [b"[]", b"{", b'{"users":[]}', b"[" * 100_000, TFA[:150]])
def test_a_file_that_breaks_off_or_is_something_else_lets_nobody_in(data: bytes) -> None:
    with pytest.raises(InvalidInput):
        tfa.parse(data)


# --- the old form: a line for each user -------------------------------------------------------------------------------


def line(user: str, kind: str, said: object) -> str:
    return f"{user}:{kind}:{base64.b64encode(json.dumps(said).encode()).decode()}\n"


BOBS = line(BOB, "oath", {"keys": SHORT, "config": {}})


def test_an_authenticator_of_the_old_form_is_read() -> None:
    factors = tfa.parse(BOBS.encode())
    assert factors.kinds(BOB) == ["totp"] and factors.kinds(ALICE) == []
    (entry,) = factors.user(BOB)["totp"]
    assert totp.read_address(entry["entry"]).secret == b"1234567890"
    assert tfa.parse(tfa.render(factors)).content == factors.content


def test_numbers_of_the_old_form_may_be_texts_and_its_keys_several() -> None:
    said = {"keys": f"{SHORT} v2-0x{b'12345678901234567890'.hex()}", "config": {"step": "60", "digits": 8}}
    entries = tfa.parse(line(BOB, "OATH", said).encode()).user(BOB)["totp"]
    read = [totp.read_address(entry["entry"]) for entry in entries]
    assert [(one.step_s, one.digits) for one in read] == [(60, 8), (60, 8)]
    assert len({entry["id"] for entry in entries}) == 2


def test_keys_of_other_kinds_are_kept_to_be_removed() -> None:
    lines = line(ALICE, "u2f", {"keyHandle": "a", "publicKey": "b"}) + line(BOB, "yubico", {"keys": "cccccccccccc"})
    factors = tfa.parse(lines.encode())
    assert (factors.kinds(ALICE), factors.kinds(BOB)) == (["u2f"], ["yubico"])


@pytest.mark.parametrize(
    "damaged",
    [
        f"{ALICE}:oath:not base64!", f"{ALICE}:oath", f"{ALICE}:", f"{ALICE}:retina:e30=", f"{ALICE}:oath:e30=",
        line(ALICE, "oath", {"keys": "GEZ", "config": {}}), line(ALICE, "oath", {"keys": "", "config": {}}),
        line(ALICE, "oath", {"keys": SHORT, "config": {"step": "soon"}}), line(ALICE, "oath", [1]),
    ],
)  # fmt: skip
def test_a_line_that_cannot_be_read_holds_back_its_own_user_only(damaged: str) -> None:
    factors = tfa.parse(f"{damaged.rstrip()}\n{BOBS}".encode())
    assert factors.kinds(ALICE) == ["unread"] and factors.kinds(BOB) == ["totp"] and factors.kinds(CHARLIE) == []
    again = tfa.parse(tfa.render(factors))
    assert again.kinds(ALICE) == ["unread"]
    again.remove(ALICE, "unread")
    assert again.kinds(ALICE) == [] and again.kinds(BOB) == ["totp"]


# --- as people save it ------------------------------------------------------------------------------------------------


def saved(text: str) -> list[bytes]:
    """The same text by other editors."""
    return [
        text.encode("utf-8-sig"), codecs.BOM_UTF16_LE + text.encode("utf-16-le"), text.encode("utf-16-be"),
        text.replace("\n", "\r\n").encode(), text.replace("\n", "\r").encode(),
        f"\n  # a note\n{text}\n# more".encode(),
        text.replace("phone", "Büro").encode("latin-1"),
    ]  # fmt: skip


@pytest.mark.parametrize("number", range(7))
def test_both_forms_are_read_however_an_editor_saved_them(number: int) -> None:
    lines = json.dumps(json.loads(TFA), indent=2)
    assert tfa.parse(saved(lines)[number]).kinds(ALICE) == ["recovery", "totp"]
    assert tfa.parse(saved(f"  {BOBS.strip()}  \n\n")[number]).kinds(BOB) == ["totp"]


def test_a_slip_in_one_user_s_part_holds_back_that_user_only() -> None:
    of_bob = '"bob@pve": {"totp": [{"id": "t2", "entry": "x"}]}'
    slipped = '{"users": {"alice@pve": {"totp": [{"id": "t1" "entry": "x"}]}, ' + of_bob + "}}"
    factors = tfa.parse(slipped.encode())
    assert factors.kinds(ALICE) == ["unread"] and factors.kinds(BOB) == ["totp"] and factors.kinds(CHARLIE) == []


@pytest.mark.parametrize("part", ["[1]", '"x"', '{"totp": {"id": "t1"}}', '{"totp": ["x"]}', '{"recovery": [1]}'])
def test_a_part_of_another_shape_holds_back_its_user_only(part: str) -> None:
    factors = tfa.parse(f'{{"users": {{"alice@pve": {part}, "bob@pve": null}}}}'.encode())
    assert factors.kinds(ALICE) == ["unread"] and factors.kinds(BOB) == []
    assert [entry["type"] for entry in factor_rows(factors, ALICE)] == ["unread"]

"""Alerts carried to a real mail server and real HTTP targets on this machine, and to where they must not go."""

from __future__ import annotations

import email
import email.policy
import json
import socket
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from cluster.formats.sections import Section
from cluster.node.alerts.delivery import deliver
from cluster.node.outgoing.connection import may_be_reached
from tests.node.alerts.receivers import Mailbox, Target, mail_server, mail_to, section
from tests.node.alerts.receivers import target as target

VALUES = {"title": "[demo] Node gone", "text": 'gamma is "gone" – ü.', "kind": "node-gone", "node": "gamma",
          "cluster": "demo", "word": "raised"}  # fmt: skip


def test_a_webhook_gets_its_template_filled_and_its_secret(target: Target) -> None:
    told = deliver(section("webhook", url=f"{target.url}/hook?a=1"), "hush", VALUES)
    path, headers, body = target.asked[0]
    assert told.arrived and told.full_answer == "200 OK heard [31m"
    assert (path, headers["Authorization"], json.loads(body)["text"]) == ("/hook?a=1", "Bearer hush", VALUES["text"])


def test_ntfy_and_gotify_get_what_they_read(target: Target) -> None:
    assert deliver(section("ntfy", url=f"{target.url}/alerts"), "", VALUES).arrived
    assert deliver(section("gotify", url=target.url), "token", VALUES).arrived
    (path, headers, body), (path2, headers2, body2) = target.asked
    assert (path, headers["Title"], body.decode()) == ("/alerts", "[demo] Node gone", VALUES["text"])
    assert (path2, headers2["X-Gotify-Key"], json.loads(body2)["message"]) == ("/message", "token", VALUES["text"])


def test_a_refusal_is_told_in_the_target_s_words_and_a_redirect_is_not_followed(target: Target) -> None:
    target.status, target.location = 302, f"{target.url}/elsewhere"
    told = deliver(section("webhook", url=f"{target.url}/hook"), "", VALUES)
    assert (told.arrived, told.full_answer, len(target.asked)) == (False, "302 Found heard [31m", 1)


def test_an_error_page_that_repeats_the_url_or_the_token_does_not_reach_the_event_log(target: Target) -> None:
    target.status, target.body = 404, b"Cannot POST /hooks/T0KEN with key=s3cret and hush"
    result = deliver(section("webhook", url=f"{target.url}/hooks/T0KEN?key=s3cret"), "hush", VALUES)
    assert result.answer == "404 Not Found"
    assert result.full_answer == "404 Not Found Cannot POST /********** with ********** and **********"


@pytest.mark.parametrize(("path", "secret"), [("T0KEN", ""), ("T0KEN x", ""), ("", "T0KEN\nx")])
def test_a_protocol_error_does_not_quote_the_request(target: Target, path: str, secret: str) -> None:
    target.status = 1000
    result = deliver(section("webhook", url=f"{target.url}/{path}"), secret, VALUES)
    assert not result.arrived and "T0KEN" not in result.answer


def names(**known: list[str]) -> Any:
    """A resolver of our own: name → its addresses, in this order. No network is asked."""

    def resolve(host: str, port: int, type: int = 0) -> list[Any]:
        places = [(address, port, 0, 0) if ":" in address else (address, port) for address in known[host]]
        return [(socket.AF_INET6 if len(place) == 4 else socket.AF_INET, type, 0, "", place) for place in places]

    return resolve


def test_this_host_and_its_link_are_refused_unless_the_target_is_local(target: Target) -> None:
    told = deliver(Section("webhook", "ops", {"url": target.url}), "", VALUES)
    assert not told.arrived and "local addresses are not allowed" in told.answer and target.asked == []
    assert may_be_reached("127.0.0.1", local=True) and may_be_reached("::1", local=True)


@pytest.mark.parametrize("local", [False, True])
@pytest.mark.parametrize(
    ("address", "here", "anywhere"),
    [
        ("192.0.2.1", True, True),
        ("10.0.0.9", True, True),
        ("2001:db8::1", True, True),
        ("127.0.0.1", False, True),
        ("::1", False, True),
        ("::ffff:127.0.0.1", False, True),
        ("169.254.169.254", False, True),
        ("fe80::1%eth0", False, True),
        ("64:ff9b::192.0.2.1", True, True),  # an IPv4 target from a network of IPv6 alone
        ("64:ff9b:1::192.0.2.1", True, True),
        ("64:ff9b::169.254.169.254", False, True),
        ("64:ff9b:1::127.0.0.1", False, True),
        ("64:ff9b:1::", False, False),
        ("0.0.0.0", False, False),
        ("::", False, False),
        ("224.0.0.1", False, False),
        ("ff02::1", False, False),
        ("255.255.255.255", False, False),
        ("64:ff9b::255.255.255.255", False, False),
    ],
)
def test_where_an_alert_may_go(address: str, here: bool, anywhere: bool, local: bool) -> None:
    assert may_be_reached(address, local) == (anywhere if local else here)


@pytest.mark.parametrize("known", [["::1", "127.0.0.1"], ["127.0.0.3", "127.0.0.1"], ["224.0.0.1", "127.0.0.1"]])
def test_a_name_with_several_addresses_is_reached_at_the_one_that_answers(known: list[str], target: Target) -> None:
    url = target.url.replace("127.0.0.1", "localhost")
    assert deliver(section("webhook", url=f"{url}/hook"), "", VALUES, names(localhost=known)).arrived
    assert target.asked[0][1]["Host"] == url.removeprefix("http://")


def test_a_name_none_of_whose_addresses_may_be_reached_is_refused_before_anything_is_sent(target: Target) -> None:
    elsewhere = Section("webhook", "ops", {"url": target.url.replace("127.0.0.1", "hooks.example")})
    told = deliver(elsewhere, "", VALUES, names(**{"hooks.example": ["127.0.0.1", "::1"]}))
    assert "127.0.0.1 is an address of this host or link" in told.answer and target.asked == []


def test_nobody_there_is_said_plainly(target: Target) -> None:
    target.server.server_close()
    assert "cannot be reached" in deliver(section("webhook", url=target.url), "", VALUES).answer


def test_what_ntfy_would_make_an_attachment_of_is_cut_and_says_where_the_rest_is(target: Target) -> None:
    lines = "\n".join(f"n{number:03} has a disk that is fünf % full." for number in range(200))
    where = "https://10.0.0.1:8006/datacenter/alerts"
    assert deliver(section("ntfy", url=f"{target.url}/alerts"), "", {**VALUES, "text": lines, "link": where}).arrived
    _, headers, body = target.asked[0]
    *told, more = body.decode().splitlines()
    assert 4000 < len(body) <= 4096 and lines.startswith("\n".join(told) + "\n") and more == f"More: {where}"
    assert headers["Click"] == where


@pytest.fixture
def mailbox() -> Iterator[Mailbox]:
    with mail_server() as made:
        yield made


def test_a_mail_server_takes_the_mail_or_says_why_not(mailbox: Mailbox) -> None:
    where = mail_to(mailbox, "a@b.example,c@d.example")
    told = deliver(where, "", VALUES)
    assert told.arrived and told.left(where) is None
    assert mailbox.mails[0].rcpt_tos == ["a@b.example", "c@d.example"]
    mailbox.answer = "550 not for us"
    told = deliver(where, "", VALUES)
    assert not told.arrived and "not for us" in told.answer and told.left(where) == where


def test_a_mail_has_its_date_and_an_id_of_its_own(mailbox: Mailbox) -> None:
    for _ in range(2):
        assert deliver(mail_to(mailbox, "a@b.example"), "", VALUES).arrived
    first, second = (email.message_from_bytes(mail.content, policy=email.policy.default) for mail in mailbox.mails)
    assert first["Subject"] == "[demo] Node gone" and first["Auto-Submitted"] == "auto-generated"
    assert abs(first["Date"].datetime - datetime.now(UTC)) < timedelta(minutes=5)
    assert first["Message-ID"].endswith("@b.example>") and first["Message-ID"] != second["Message-ID"]


def test_who_was_refused_is_named_and_left_to_be_tried_again(mailbox: Mailbox) -> None:
    mailbox.unknown = {"c@d.example": "451 try again later"}
    where = mail_to(mailbox, "a@b.example, c@d.example")
    told = deliver(where, "", VALUES)
    assert told.arrived
    assert told.answer == "127.0.0.1 accepted the mail for a@b.example, and refused c@d.example: 451 try again later"
    left = told.left(where)
    assert left is not None and left.properties == {**where.properties, "to": "c@d.example"}
    mailbox.unknown["a@b.example"] = "550 no such user"
    told = deliver(where, "", VALUES)
    assert not told.arrived and told.left(where) == where
    assert told.answer.startswith("127.0.0.1 refused a@b.example: 550 no such user; c@d.example: 451 try")

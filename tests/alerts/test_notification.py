"""What is sent of alerts that are due together: a message for each kind, that can be read."""

from __future__ import annotations

from cluster.alerts.condition import Condition
from cluster.alerts.dispatch import Send
from cluster.alerts.notification import LINES_MAX, grouped, shortened


def due(kind: str, node: str, word: str = "raised") -> Send:
    return Send(word, Condition(f"{kind}/{node}", kind, node, f"{node} has it."), 0.0)


def test_one_alert_is_a_message_with_its_sentence() -> None:
    (message,) = grouped([due("disk", "beta")])
    assert (message.title, message.text(lambda _: ""), message.summary) == (
        "Disk failing or full",
        "beta has it.",
        "beta has it.",
    )


def test_alerts_of_one_kind_are_one_message_and_those_that_are_over_another() -> None:
    told = grouped([due("disk", "beta"), due("clock", "beta"), due("disk", "gamma"), due("disk", "alpha", "over")])
    assert [(one.title, one.text(lambda _: "")) for one in told] == [
        ("Disk failing or full", "beta has it.\ngamma has it."),
        ("Clock skew", "beta has it."),
        ("Resolved: Disk failing or full", "alpha has it."),
    ]
    assert told[0].summary == "beta has it. And 1 more."


def test_a_message_has_no_more_lines_than_can_be_read() -> None:
    (message,) = grouped([due("latency", f"n{number:02}") for number in range(LINES_MAX + 12)])
    assert len(message.text(lambda _: "").splitlines()) == LINES_MAX + 1
    assert message.text(lambda _: "").endswith("And 12 more.")


def test_a_long_text_is_cut_between_lines_or_characters_and_stays_within_its_limit():
    text = "first\nsecond\nthe third line"
    assert [shortened(text, "url", limit) for limit in (27, 26, 21)] == [
        text.encode(),
        b"first\nsecond\nMore: url",
        b"first\nMore: url",
    ]
    assert shortened("ä" * 9, "", 9).decode() == "ää\n…"

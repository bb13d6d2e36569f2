"""The daemon's sentences are fully translatable, and a German page shows them with the same values."""

from __future__ import annotations

import ast
import itertools
from collections.abc import Iterator
from dataclasses import replace

import pytest
from django.conf import settings
from django.template import Context, Template
from django.utils import translation

from cluster.alerts.condition import Condition
from cluster.alerts.conditions import KINDS, THRESHOLDS, Facts, conditions
from cluster.alerts.dispatch import Send
from cluster.alerts.link_conditions import link_conditions
from cluster.alerts.notification import Notification
from cluster.errors import InvalidInput
from cluster.events import observe
from cluster.events.causes import Past, Placed, cause_of
from cluster.events.recorded import Recorded
from cluster.health.advice import advice
from cluster.health.summary import health, quorum_standing
from cluster.health.what_if import report as what_if_words
from cluster.health.what_if import scenario as what_if_text
from cluster.health.what_if.outcome import Configured, simulate
from cluster.health.what_if.witness import Witness
from cluster.message import Message, headline, joined, listed
from cluster.model import (
    AlertState,
    ClusterState,
    Link,
    LinkState,
    LoweredVotes,
    Node,
    NodeState,
    Quorum,
    Revision,
    Sample,
    StoreState,
    WitnessSeen,
    WitnessState,
)
from cluster.node.engine.configuration import ActiveConfiguration
from datacenter.api import parameters
from datacenter.api.monitoring.events import EventParameters
from datacenter.language.translation import translate
from datacenter.templatetags.quire import choice_label, sentence
from tests.corosync.examples import EDITS, GOLDEN
from tests.node.engine.member import DAMAGES
from tests.translatable import english_in, is_translatable

NOW_S, DAY_S = 1_000_000.0, 86400.0
LINES = ("a: 1\na: 2", "a: 1\na {", "a {\n}\na: 1", "a {\n}\na {", "a:", "a: 1}", "}\n}", "a: " + "x" * 256, "a: ä",
         "é: 1", "node {\nnode {", "quorum {", "a {\nb {\nc {\nd {\ne {\nf {\ng {")  # fmt: skip
NAMES = ("alpha", "beta", "gamma", "delta", "epsilon", "zeta")
STORE = StoreState(True, "", Revision(1, 1), "")
READ_ONLY = replace(STORE, writable=False, reason=Message("Missing: {names}.", names="beta"))
LOST = Message("The cluster engine is not responding.")


def node(number: int, online: bool | None = True, **more: object) -> NodeState:
    links = (Link(0, f"10.0.0.{number}"), Link(1, f"10.0.0.{number + 100}"))
    found = NodeState(NAMES[number - 1], number, 1, links, local=number == 1, online=online, since_s=900.0)
    return replace(found, version="1.0", certificate_ends_s=NOW_S + 300 * DAY_S, **more)  # type: ignore[arg-type]


def state(*nodes: NodeState, present: int | None = None, **more: object) -> ClusterState:
    here = sum(one.online is True for one in nodes) if present is None else present
    quorum = Quorum(here > len(nodes) // 2, len(nodes), here, len(nodes) // 2 + 1)
    found = ClusterState("alpha", "office", 3, nodes, quorum, store=STORE)
    return replace(found, **more)  # type: ignore[arg-type]


def witnessed(connected: bool) -> WitnessState:
    seen = (("alpha", WitnessSeen(True, "", connected, 1.0)),)
    return WitnessState("10.0.0.9", "ffsplit", 1, int(connected), connected=connected, seen=seen)


def states() -> Iterator[ClusterState]:
    down = (LinkState(2, 0, False), LinkState(3, 1, False), LinkState(4, 0, True, 20_000))
    for count in range(1, 7):
        nodes = tuple(node(number) for number in range(1, count + 1))
        yield state(*nodes)
        yield state(*nodes, store=READ_ONLY)
        yield state(*nodes, store=replace(STORE, lagging=NAMES[1:count]))
        yield state(*nodes, lowered=LoweredVotes(1, 3, 0.0, "root@pam"))
        yield state(*(replace(one, links=one.links[:1]) for one in nodes))
        yield state(replace(nodes[0], links=nodes[0].links[:1]), *nodes[1:])
        yield state(*(replace(one, version=f"1.{one.node_id}") for one in nodes))
        for days in (-1, 1.5, 3, 20):
            yield state(*(replace(one, certificate_ends_s=NOW_S + days * DAY_S) for one in nodes))
            yield state(replace(nodes[0], certificate_ends_s=NOW_S + days * DAY_S), *nodes[1:])
        for apart_s in (5, -20):
            yield state(*(replace(one, clock_apart_s=apart_s) for one in nodes))
            yield state(*nodes[:-1], replace(nodes[-1], clock_apart_s=apart_s, sample=Sample(NOW_S + apart_s)))
        for gone in range(1, count):
            yield state(*nodes[:-gone], *(replace(one, online=False) for one in nodes[-gone:]))
            yield state(*nodes[:-gone], *(replace(one, online=None) for one in nodes[-gone:]))
        yield state(replace(nodes[0], link_states=down[: count - 1]), *nodes[1:])
        for connected in (True, False):
            yield state(*nodes, witness=witnessed(connected))
    trouble = Message("The disk with {path} is full.", path="/var/lib/quire")
    yield state(node(1), store=replace(READ_ONLY, trouble=trouble))
    yield replace(state(node(1)), quorum=None)
    yield ClusterState("alpha", store=STORE)
    yield state(node(1), encrypted=False)
    for fault in damages():
        yield state(node(1), configuration_fault=fault)


def damages() -> Iterator[str]:
    """What is said of a corosync.conf, for each way in which it can be damaged."""
    spoiled = [
        *(GOLDEN.replace(old, new).encode() for old, new in EDITS.values()),
        *(damage(GOLDEN).encode() for damage in DAMAGES.values()),
        *(f"totem {{\n{line}\n}}\n".encode() for line in LINES),
        *(GOLDEN.encode(encoding) for encoding in ("utf-8-sig", "utf-16")),
        GOLDEN.replace("secauth", "SecAuth").encode(),
        GOLDEN.replace("demo", "Büro").encode("latin-1"),
        GOLDEN.replace("nodeid: 1", "nodeid: one").encode(),
        b"#" * (256 << 10) + b"#",
        None,
    ]
    for text, copy in itertools.product(spoiled, (None, GOLDEN.encode())):
        held = ActiveConfiguration("node1", 1, lambda kept=copy: kept)  # type: ignore[misc]
        held.update(text)
        yield held.fault


def of_states() -> Iterator[str]:
    facts = Facts(NOW_S, 97.0, 3.0)
    for one in states():
        for told in (health(one, NOW_S), quorum_standing(one)):
            yield from (told.word, told.sentence)
            yield from (text for reason in told.reasons for text in (reason.short, reason.sentence))
        yield from (text for piece in advice(one, NOW_S) for text in (piece.title, piece.sentence, piece.step))
        yield from (condition.sentence for condition in conditions(one, facts, THRESHOLDS))


def recorded() -> Iterator[str]:
    looks = [*states(), replace(state(node(1), node(2)), problem=LOST)]
    for before, now in itertools.pairwise(looks):
        yield from (event.sentence for event in observe.differences(before, now))
    ends = [{("beta", 0): True}, {("beta", 0): False}, {("beta", 0): True}]
    for before_links, now_links in itertools.pairwise(ends):
        yield from (event.sentence for event in observe.links(before_links, now_links))
    changed = [(f"file-{number}", ("written", "removed")[number % 2]) for number in range(7)]
    yield from (observe.paths_sentence(changed[:count]) for count in range(1, 8))
    first = Recorded("config", "changed", sentence=observe.paths_sentence(changed))
    folded = observe.folded(observe.folded(first, first), first)
    assert folded.sentence.count(" And ") == 1
    yield folded.sentence


def causes() -> Iterator[str]:
    codes = ("stopped", "started", "started-unclean", "engine-lost", "node-removed", "node-gone", "node-here",
             "quorum-lost", "quorum-gained", "store-trouble", "store-well", "link-down", "link-up",
             "task-started")  # fmt: skip
    effects = ("node-gone", "node-here", "quorum-lost", "quorum-gained", "store-read-only", "store-writable",
               "link-down", "changed", "task-failed")  # fmt: skip
    upid = "UPID:beta:00000001:00000001:00000001:clustercreate:office:root@pam:"
    for cause, effect, by in itertools.product(codes, effects, ("alpha", "beta")):
        kind = "task" if cause.startswith("task") else "link" if cause.startswith("link") else "node"
        about = upid if kind == "task" else "beta" if by == "alpha" else "alpha"
        sentence = LOST
        links = (0, 1) if kind == "link" else (None,)
        earlier = [Placed(by, Recorded(kind, cause, about, sentence, link, user="root@pam", time_s=9.0 + (link or 0)))
                   for link in links]  # fmt: skip
        own = [
            Placed("alpha", Recorded("membership", cause, name, sentence, time_s=9.5)) for name in ("gamma", "delta")
        ]
        at = Placed("alpha", Recorded("node", effect, "beta", link=0, door="workflow", by="beta", time_s=12.0))
        yield cause_of(at, Past([*earlier, *own, at]))


def supposed() -> Iterator[str]:
    for count in range(1, 6):
        nodes = tuple(
            Node(name, number, 1, tuple(Link(link, f"10.{link}.0.{number}") for link in range(2)))
            for number, name in enumerate(NAMES[:count], 1)
        )
        for witness in (None, Witness()):
            configured = Configured(nodes, witness=witness)
            for gone in range(count + 1):
                for split in ("", NAMES[0], ",".join(NAMES[: max(1, count // 2)])):
                    for links in ("", "0,1", "alpha:0,alpha:1"):
                        typed = {"off": ",".join(NAMES[count - gone : count]), "split": split, "links": links}
                        for flags in ({}, {"anew": True}, {"witness": False}):
                            asked = what_if_text.read(configured.nodes, **typed, **flags)  # type: ignore[arg-type]
                            words = what_if_words.describe(configured, simulate(configured, asked))
                            yield from (words.sentence, words.step, *words.consequences)
                            yield from itertools.chain.from_iterable(words.sides)


@pytest.mark.parametrize("source", [of_states, recorded, causes, supposed], ids=lambda source: source.__name__)
def test_every_sentence_about_the_cluster_is_translatable(source: object) -> None:
    assert sorted({part for text in source() for part in english_in(text)}) == []  # type: ignore[operator]


def test_the_step_titles_of_every_workflow_are_messages() -> None:
    """The title is the second argument of a step, or the first of an undo step."""
    arguments = [
        argument
        for path in sorted((settings.BASE_DIR / "cluster" / "membership").rglob("*.py"))
        for call in ast.walk(ast.parse(path.read_text(encoding="utf-8")))
        if isinstance(call, ast.Call) and getattr(call.func, "id", "") in ("Step", "UndoStep")
        for argument in (*call.args[:2], *(each.value for each in call.keywords if each.arg == "title"))
    ]
    assert sum(ast.unparse(each).startswith("Message(") for each in arguments) > 30
    literals = [ast.unparse(each) for each in arguments if isinstance(each, ast.Constant | ast.JoinedStr)]
    assert [title for title in literals if " " in title] == []


def test_the_reason_of_a_starting_store_is_translatable() -> None:
    """A node that starts slowly records it as an event."""
    starting = replace(STORE, writable=False, reason=Message("The configuration store is starting."))
    (event,) = observe.differences(state(node(1)), state(node(1), store=starting))
    with translation.override("de"):
        assert "configuration" not in translate(event.sentence)


def test_the_kinds_of_alerts_are_translatable() -> None:
    assert [words for words in KINDS.values() if not is_translatable(words)] == []


def test_a_sentence_is_said_with_its_values_in_the_language_of_the_page() -> None:
    told = health(state(node(1), node(2), replace(node(3), online=False)), NOW_S)
    with translation.override("de"):
        assert translate(told.word) == "gamma ist offline"
        assert translate(told.sentence) == (
            "gamma ist offline. 2 von 3 Stimmen vorhanden, 2 erforderlich. Beim Verlust einer Stimme geht das Quorum "
            "verloren."
        )
    with translation.override("en"):
        assert translate(told.sentence) == told.sentence


def test_lists_and_nested_messages_are_translated() -> None:
    offline = Message("{names} are offline", names=listed([*NAMES, "eta"], 3))
    links = [Message("link {link} between {a} and {b}", link=link, a="alpha", b="beta") for link in range(3)]
    condition = Condition("node-gone/beta", "node-gone", "beta", Message("Node {name} is offline.", name="beta"))
    resolved = Notification((Send("over", condition, 0.0),))
    with translation.override("de"):
        assert translate(offline).startswith("alpha, beta, gamma und 4 weitere")
        assert translate(Message("Down: {links}.", links=listed(links, 1))) == (
            "Ausgefallen: Link 0 zwischen alpha und beta und 2 weitere."
        )
        assert translate(resolved.summary) == "Behoben: Knoten beta ist offline."


def test_plain_text_and_unknown_templates_stay_as_they_are() -> None:
    offline = Message("{name} is offline.", name="beta")
    with translation.override("de"):
        assert translate(joined(["Something else happened.", offline])) == "Something else happened. beta ist offline."
        assert translate("") == "" and translate("x " * 2000) == "x " * 2000
        assert translate("Healthy") == "Healthy"
        assert translate(Message("A newer release: {reason}", reason=offline)) == "A newer release: beta ist offline."


def test_a_parameter_cannot_inject_a_placeholder_or_markup() -> None:
    with translation.override("de"):
        assert translate(Message("{name} is offline.", name="{0.__class__}")) == "{0.__class__} ist offline."
        assert translate(Message.from_template("{name.__class__}", {"name": "x"})) == "{name.__class__}"
        page = Template("{{ text|translate }}").render(Context({"text": Message("{name} is offline.", name="<b>")}))
        assert page == "&lt;b&gt; ist offline."


def test_a_parameter_error_is_translated_as_a_sentence() -> None:
    with pytest.raises(InvalidInput) as refused:
        parameters.read(EventParameters, {"limit": "many"})
    with translation.override("de"):
        assert sentence(refused.value.fields["limit"]) == "Muss eine ganze Zahl ab 0 sein."


def test_an_alert_of_another_node_is_translated() -> None:
    full = Message("The disk of {node} is {percent} % full.", node="beta", percent=97)
    alert = AlertState("disk/beta", "disk", "beta", full, 1.0)
    told = health(state(node(1), node(2), node(3), alerts=(alert,)), NOW_S)
    with translation.override("de"):
        assert translate(told.sentence).startswith("Die Disk von beta ist zu 97 % belegt.")


def test_an_alert_is_translated_as_a_headline_and_in_the_history() -> None:
    (condition,) = link_conditions("alpha", [LinkState(2, 0, True, 11_000)], {2: node(2)}, 10, ())
    alert = headline(condition.sentence)
    assert alert == "High latency on link 0 from alpha to beta (over 10 ms)"
    history = Notification((Send("over", condition, 0.0),)).summary
    with translation.override("de"):
        assert translate(alert) == translate(condition.sentence).removesuffix(".") != alert
        assert translate(history) == f"Behoben: {translate(alert)}."


def test_an_object_s_name_in_a_list_of_choices_is_not_translated() -> None:
    with translation.override("de"):
        assert (choice_label("local", "local"), choice_label("None", "")) == ("local", "Keine")

"""Plans a link change, one link at a time, and its revert. Pure.

corosync cannot change the addresses of an existing link, so the link is removed and added again while another one
works. Links are therefore added first and removed last, and changing the only link gives it a new number. Each step is
a complete corosync.conf with its own version. The revert ends with the same version on every node, because corosync
refuses a ring with mixed versions."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from cluster.corosync import conf, names
from cluster.corosync.conf.link_edits import remove_link, set_link
from cluster.errors import Conflict, InvalidInput
from cluster.message import Message
from cluster.model import LINKS_MAX, Node

WAY_BACK_MAX = 2 * LINKS_MAX + 1  # steps of a revert; a version is reserved for each


@dataclass(frozen=True, slots=True)
class LinkSpec:
    """Nodes that are not in `addresses` keep theirs."""

    number: int
    addresses: Mapping[str, str]
    priority: int | None = None
    remove: bool = False


@dataclass(frozen=True, slots=True)
class LinkStep:
    """`document` is corosync.conf after the step."""

    title: str
    document: conf.Document


@dataclass(frozen=True, slots=True)
class LinkPlan:
    """`needed` are the (node, address) pairs that must be configured first."""

    steps: tuple[LinkStep, ...]
    fallback: conf.Document
    needed: tuple[tuple[str, str], ...]
    warnings: tuple[str, ...]


def parse_link_spec(number: int, text: str, *, allow_loopback: bool) -> LinkSpec:
    """`alpha=10.0.0.1,beta=10.0.0.2,priority=5`, or `remove`. Raises InvalidInput for the field `linkN`."""
    field = f"link{number}"
    if text.strip() == "remove":
        return LinkSpec(number, {}, remove=True)
    addresses: dict[str, str] = {}
    priority = None
    for part in text.split(","):
        key, equals, value = (each.strip() for each in part.partition("="))
        if not equals or key in addresses:
            message = "A link is written as NODE=ADDRESS,NODE=ADDRESS,priority=NUMBER, each node once, or as remove."
            raise InvalidInput(message, fields={field: message})
        if key == "priority":
            priority = names.link_string(number, f"192.0.2.1,priority={value}", field).priority
        else:
            addresses[names.node_name(key, field)] = names.link_address(value, field, allow_loopback=allow_loopback)
    return LinkSpec(number, addresses, priority)


def plan_links(document: conf.Document, specs: list[LinkSpec]) -> LinkPlan:
    """Raises InvalidInput, NotFound, Conflict."""
    if not specs:
        raise InvalidInput("No link change was specified.", fields={"links": "Change at least one link."})
    target, warnings = document, []
    for spec in sorted(specs, key=lambda each: (each.remove, each.number)):
        if spec.remove:
            target = remove_link(target, spec.number)
            continue
        changed = set_link(target, spec.number, spec.addresses, spec.priority)
        if _addresses(changed) != _addresses(target) and target.link_numbers() == (spec.number,):
            _check_all_move(_addresses(target)[spec.number], spec)
            free = next(number for number in range(LINKS_MAX) if number != spec.number)
            warnings.append(f"Link {spec.number} is the only one, so its new addresses become link {free}.")
            target = remove_link(set_link(target, free, _addresses(changed)[spec.number], spec.priority), spec.number)
        else:
            target = changed
    steps = steps_between(document, target, document.config_version)
    if not steps:
        raise InvalidInput(
            Message("The links already have these settings."), fields={"links": Message("Nothing would change.")}
        )
    verification = conf.verify(steps[-1].document, current_version=document.config_version)
    if not verification.ok:
        raise InvalidInput(" ".join(verification.errors))
    above = steps[-1].document.config_version + WAY_BACK_MAX
    fallback = conf.raise_version(conf.Document(document.root), above)
    return LinkPlan(steps, fallback, _new_addresses(document.nodes(), target.nodes()), tuple(warnings))


def _check_all_move(present: Mapping[str, str], spec: LinkSpec) -> None:
    """The only link gets a new number, on which no node can keep its address. Raises Conflict."""
    stay = [name for name, address in present.items() if spec.addresses.get(name, address) == address]
    if stay:
        one = next(name for name in spec.addresses if name not in stay)
        raise Conflict(
            Message(
                "Link {number} is the only one, and {staying} keeps its address. {moving} can be moved on its own "
                "while it is offline: give its host the new address, or stop it, and try again. It rejoins "
                "automatically.",
                number=spec.number,
                staying=stay[0],
                moving=one,
            )
        )


def steps_between(document: conf.Document, target: conf.Document, above: int) -> tuple[LinkStep, ...]:
    """The steps from one set of links to another, with versions that count up from `above`. Raises Conflict."""
    steps: list[LinkStep] = []
    now = document

    def add_step(title: str, changed: conf.Document) -> None:
        nonlocal now
        now = conf.with_version(changed, above + len(steps) + 1)
        steps.append(LinkStep(title, now))

    wanted = _addresses(target)
    priorities = {link.number: link.priority for node in target.nodes() for link in node.links}
    for number in sorted(wanted.keys() - _addresses(now).keys()):
        add_step(Message("Add link {number}", number=number), set_link(now, number, wanted[number], priorities[number]))
    for number in sorted(wanted):
        if _addresses(now)[number] != wanted[number]:
            add_step(Message("Remove link {number} to change its addresses", number=number), remove_link(now, number))
            add_step(
                Message("Add link {number} again", number=number),
                set_link(now, number, wanted[number], priorities[number]),
            )
        elif _priority(now, number) != priorities[number]:
            add_step(
                Message("Change the priority of link {number}", number=number),
                set_link(now, number, {}, priorities[number] or 0),
            )
    for number in sorted(_addresses(now).keys() - wanted.keys()):
        add_step(Message("Remove link {number}", number=number), remove_link(now, number))
    return tuple(steps)


def way_back(document: conf.Document, fallback: conf.Document) -> tuple[conf.Document, ...]:
    """The files that lead back to `fallback`, which is the last of them."""
    steps = steps_between(document, fallback, fallback.config_version - WAY_BACK_MAX - 1)
    return (*(step.document for step in steps[:-1]), fallback)


def _addresses(document: conf.Document) -> dict[int, dict[str, str]]:
    """By link number and node name."""
    found: dict[int, dict[str, str]] = {}
    for node in document.nodes():
        for link in node.links:
            found.setdefault(link.number, {})[node.name] = link.address
    return found


def _priority(document: conf.Document, number: int) -> int | None:
    return next((link.priority for node in document.nodes() for link in node.links if link.number == number), None)


def _new_addresses(before: tuple[Node, ...], after: tuple[Node, ...]) -> tuple[tuple[str, str], ...]:
    known = {(node.name, link.address) for node in before for link in node.links}
    return tuple(
        (node.name, link.address) for node in after for link in node.links if (node.name, link.address) not in known
    )

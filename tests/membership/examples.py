"""Example configurations, records and network graphs."""

import itertools

from cluster.corosync import conf
from cluster.membership.links.plan import LinkSpec
from cluster.membership.votes.witness_rule import WitnessRecord
from cluster.model import Link, Node


def cluster(links: int = 2) -> conf.Document:
    def node(name: str, number: int) -> Node:
        return Node(name, number, 1, tuple(Link(link, f"10.{link}.0.{number}") for link in range(links)))

    return conf.add_node(conf.new("office", node("alpha", 1)), node("beta", 2))


def moved(number: int, network: int) -> LinkSpec:
    return LinkSpec(number, {"alpha": f"10.{network}.0.1", "beta": f"10.{network}.0.2"})


def directed(nodes):
    return list(itertools.permutations(nodes, 2))


def subsets(items):
    return [set(each) for size in range(len(items) + 1) for each in itertools.combinations(items, size)]


def is_connected(group, cuts):
    return cuts.isdisjoint(directed(group))


def has_connected_majority(nodes, cuts):
    return any(is_connected(each, cuts) for each in itertools.combinations(nodes, len(nodes) // 2 + 1))


NAMES = ["alpha", "beta", "gamma", "delta"]


def document_of(count: int, **quorum: str) -> conf.Document:
    document = conf.new("demo", Node("alpha", 1, 1, (Link(0, "10.0.0.1"),)))
    for number in range(2, count + 1):
        document = conf.add_node(document, Node(NAMES[number - 1], number, 1, (Link(0, f"10.0.0.{number}"),)))
    section = document.root.only("quorum")
    assert section is not None
    for key, value in quorum.items():
        section = section.with_value(key, value)
    return conf.Document(document.root.with_sections("quorum", [section]))


RECORD = WitnessRecord("r1", "10.0.0.9", "ffsplit", "demo", b"ca", b"bundle", "root@pam", 1.0)

"""Which HA rules conflict, and what the others demand of each guest."""

from itertools import combinations, product

from cluster.availability.affinities import affinities
from cluster.availability.rules import Rule


def combined(*specs):
    """Each rule is its guests, and an affinity or the priorities of its nodes. Its name is its position."""
    rules = [
        Rule(str(n), "node-affinity", tuple(guests), how)
        if isinstance(how, dict)
        else Rule(str(n), "resource-affinity", tuple(guests), affinity=how)
        for n, (guests, how) in enumerate(specs)
    ]
    return affinities(rules, "abc")


def test_conflicting_rules_are_all_dropped():
    for specs, dropped in [
        ([("x", {"a": 0}), ("xy", {"b": 0}), ("z", {"a": 0})], "01"),
        ([("x", "positive")], "0"),
        ([("xyz", "negative")], ""),
        ([("wxyz", "negative")], "0"),
        ([("xy", "positive"), ("x", {"a": 2, "b": 1})], "01"),
        ([("xy", "positive"), ("x", {"a": 2, "b": 2})], ""),
        ([("xy", "positive"), ("x", {"a": 0}), ("y", {"b": 0})], "012"),
        ([("xy", "positive"), ("yz", "positive"), ("xz", "negative")], "012"),
        ([("xy", "negative"), ("xy", {"a": 0})], "01"),
        ([("xy", "negative"), ("xy", {"a": 0, "b": 0})], ""),
    ]:
        assert "".join(sorted(combined(*specs).dropped)) == dropped, specs


def test_companions_share_their_node_rule_and_their_opponents():
    found = combined(("xy", "positive"), ("yz", "negative"), ("y", {"a": 0}))
    assert (found.together, found.apart) == ({"x": {"y"}, "y": {"x"}}, {"x": {"z"}, "y": {"z"}, "z": {"x", "y"}})
    assert found.priorities("x", "ab") == {"a": 0, "b": -1} and found.anti_affinity_rule("x", "z") == "1"
    strict, disabled = (Rule("r", "node-affinity", ("x",), {"a": 2}, True, disable=each) for each in (False, True))
    assert [affinities([each], "ab").priorities("x", "ab") for each in (strict, disabled)] == [
        {"a": 2},
        {"a": 0, "b": 0},
    ]


def test_every_anti_affinity_holds_for_the_companions_of_either_guest():
    pairs = list(combinations("vwxyz", 2))
    for group, *separated in product(pairs, repeat=3):
        if group in separated:
            continue
        expected = set()
        for one, other in [*separated, *(pair[::-1] for pair in separated)]:
            for guest in group if one in group else [one]:
                expected |= {(guest, other), (other, guest)}
        found = combined((group, "positive"), *((pair, "negative") for pair in separated)).apart
        assert {(guest, other) for guest in found for other in found[guest]} == expected, (group, separated)


def test_a_negative_node_affinity_rule_keeps_guests_off_its_nodes():
    def avoiding(nodes, *others, strict=False):
        return affinities([Rule("r", "node-affinity", ("x", "y"), nodes, strict, "negative"), *others], "abc")

    assert avoiding({"a": 0}).priorities("x", "abc") == {"a": -1, "b": 0, "c": 0}
    assert avoiding({"a": 0}, strict=True).priorities("x", "abc") == {"b": 0, "c": 0}
    apart = Rule("apart", "resource-affinity", ("x", "y"), affinity="negative")
    assert not avoiding({"a": 0}, apart).dropped
    assert avoiding({"a": 0, "b": 0}, apart).dropped.keys() == {"r", "apart"}
    assert avoiding({"a": 2}).dropped.keys() == avoiding(dict.fromkeys("abc", 0)).dropped.keys() == {"r"}

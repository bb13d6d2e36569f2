"""Runs one sequence on both nodes."""

import random
from collections import Counter
from dataclasses import dataclass, field

from tests.compare import judge, state
from tests.compare.areas import AREAS
from tests.compare.steps import Generator

LENGTH = 40


@dataclass
class Sequence:
    """`differences` holds the number of the step, the difference, and the values behind it."""

    area: str
    seed: int
    steps: list = field(default_factory=list)
    methods: list = field(default_factory=list)
    differences: list = field(default_factory=list)


def run(theirs, ours, schema, baseline, area, seed):
    """After a difference in a file, Quire gets Proxmox VE's version, so that the difference has no sequels.

    That is not possible for volumes and running guests, so such a difference ends the sequence."""
    for node in (theirs, ours):
        state.reset(node, baseline)
    sequence = Sequence(area, seed)
    generator = Generator(random.Random(f"{area} {seed}"), AREAS[area], *schema)
    expected = actual = state.State(baseline, [], [])
    for number in range(LENGTH):
        if number == len(AREAS[area].setup):
            for node in (theirs, ours):
                state.write(node, dict(AREAS[area].files), {})
        step = generator.next(expected)
        one, other = step.run(theirs), step.run(ours)
        found, has_diverged = list(judge.in_results(one, other, step)), False
        if step.verb != "GET":
            before, expected, actual = (expected, actual), state.read(theirs), state.read(ours)
            if one.succeeded == other.succeeded:
                found += judge.in_files(expected.files, actual.files)
                found += judge.in_lines("volumes", _changes(before[0], expected), _changes(before[1], actual))
            if one.accepted and other.accepted:
                found += judge.in_lines("hook calls", expected.hooks, actual.hooks)
            has_diverged = bool(_volumes(expected) - _volumes(actual))
            has_diverged |= one.succeeded != other.succeeded and (
                "/status/" in step.method or _volumes(expected) != _volumes(actual)
            )
            state.finish_removals(theirs, expected)
            state.write(ours, expected.files, actual.files)
        sequence.steps.append(f"{step} -> {one.task or one.status}")
        sequence.methods.append(step.method)
        sequence.differences += [(number, f"{step.name}: {text}", values) for text, values in dict(found).items()]
        if has_diverged:
            break
    return sequence


def _volumes(found):
    return Counter(map(judge.masked, found.volumes))


def _changes(before, after):
    old, new = _volumes(before), _volumes(after)
    return sorted([*(f"+{each}" for each in new - old), *(f"-{each}" for each in old - new)])

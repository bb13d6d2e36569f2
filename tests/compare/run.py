"""Records a sequence on Proxmox VE, and replays it on Quire."""

import random
import re
import time
from collections import Counter
from dataclasses import dataclass, field

from tests.compare import judge, state
from tests.compare.areas import AREAS
from tests.compare.nodes import Result
from tests.compare.steps import Generator, Step

LENGTH = 40


@dataclass
class Recorded:
    """What Proxmox VE answered to a step, and its state afterwards, unless the step only reads."""

    step: Step
    result: Result
    after: state.State | None


@dataclass
class Outcome:
    """`differences` holds the number of the step, the difference, and the values behind it."""

    area: str
    seed: int
    steps: list = field(default_factory=list)
    methods: list = field(default_factory=list)
    differences: list = field(default_factory=list)


def record(theirs, schema, setup, area, seed):
    state.reset(theirs, setup)
    generator = Generator(random.Random(f"{area} {seed}"), AREAS[area], *schema)
    now, recording = state.State(setup.files, [], []), []
    for number in range(LENGTH):
        _add_files(theirs, area, number)
        step = generator.next(now)
        if step.method == "POST /nodes/{node}/vzdump":
            time.sleep(1)  # Proxmox VE would overwrite a backup of the same second
        result = step.run(theirs)
        after = None if step.verb == "GET" else state.read(theirs)
        recording.append(Recorded(step, result, after))
        if after:
            now = state.settled(after)
            state.write(theirs, now.files, after.files)
    return recording


def replay(ours, recording, setup, area, seed):
    """After a difference in a file, Quire gets Proxmox VE's version, so that the difference has no sequels.

    Disks that only Quire has created or kept are deleted. A missing volume, an additional backup, and a guest in
    another state cannot be corrected, so such a difference ends the sequence."""
    state.reset(ours, setup)
    outcome = Outcome(area, seed)
    expected = actual = state.State(setup.files, [], [])
    for number, recorded in enumerate(recording):
        _add_files(ours, area, number)
        step, one = recorded.step, recorded.result
        other = step.run(ours)
        found, has_diverged = list(judge.in_results(one, other, step)), False
        if recorded.after:
            before, expected, actual = (expected, actual), recorded.after, state.read(ours)
            if one.succeeded == other.succeeded:
                found += judge.in_files(expected.files, actual.files)
                found += judge.in_lines("volumes", _changes(before[0], expected), _changes(before[1], actual))
            if one.accepted and other.accepted:
                found += judge.in_lines("hook calls", expected.hooks, actual.hooks)
            if one.succeeded != other.succeeded:
                actual = state.without_other_disks(ours, actual, expected)
            has_diverged = bool(_volumes(expected) - _volumes(actual)) or _has_other_backup(actual, expected)
            has_diverged |= one.succeeded != other.succeeded and (
                "/status/" in step.method or _volumes(expected) != _volumes(actual)
            )
            has_diverged |= _may_hide_a_failed_start(step, expected) or _resets_paused_vm(recording[: number + 1])
            state.write(ours, state.settled(expected).files, actual.files)
        outcome.steps.append(f"{step} -> {one.task or one.status}")
        outcome.methods.append(step.method)
        outcome.differences += [(number, f"{step.name}: {text}", values) for text, values in dict(found).items()]
        if has_diverged:
            break
    return outcome


def _add_files(node, area, number):
    if number == len(AREAS[area].setup):
        state.write(node, dict(AREAS[area].files), {})


def _has_other_backup(actual, expected):
    return any(re.search(r"/dump/.*(?<!\.log)$", each) for each in _volumes(actual) - _volumes(expected))


def _may_hide_a_failed_start(step, after):
    """Proxmox VE cannot start a VM with more cores than its node, which may have two. A bulk start is OK anyway."""
    is_bulk_start = step.method.endswith(("/startall", "/guest/start"))
    return is_bulk_start and any(re.search(r"(?m)^cores: (?![12]$)", text) for text in after.files.values())


def _resets_paused_vm(recording):
    """Of the last step. Proxmox VE then no longer treats the VM as paused, which the list of differences states."""
    last = recording[-1]
    if not last.step.method.endswith("/reset") or not last.result.succeeded:
        return False
    vmid = last.step.parameters["vmid"]
    own = (each.step for each in recording if each.result.succeeded and each.step.parameters.get("vmid", vmid) == vmid)
    actions = [action for each in own for action in re.findall("/(suspend|resume|stop)$", each.method)]
    return actions[-1:] == ["suspend"]


def _volumes(found):
    return Counter(map(judge.masked, found.volumes))


def _changes(before, after):
    old, new = _volumes(before), _volumes(after)
    return sorted([*(f"+{each}" for each in new - old), *(f"-{each}" for each in old - new)])

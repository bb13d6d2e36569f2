"""Prints the differences that `docgen/differences.toml` does not list, each with its earliest example."""

import re
from collections import defaultdict

from docgen.differences import intended


def listed():
    """A function that tells whether the list covers a difference in a step."""
    entries = [
        (re.compile(pattern), re.compile(entry.get("steps", "")))
        for entry in intended()
        for pattern in entry.get("matches", ())
    ]
    return lambda difference, step: any(pattern.search(difference) and steps.search(step) for pattern, steps in entries)


def unlisted(outcomes):
    """Each unlisted difference, with the outcome, the number of the step, and the values behind it."""
    is_listed = listed()
    for outcome in outcomes:
        for number, difference, values in outcome.differences:
            if not is_listed(difference, outcome.steps[number]):
                yield difference, outcome, number, values


def passed(outcomes):
    failed = {(outcome.area, outcome.seed) for _, outcome, _, _ in unlisted(outcomes)}
    return {(outcome.area, outcome.seed) for outcome in outcomes} - failed


def show(outcomes):
    """Returns the exit code."""
    cases = defaultdict(list)
    for difference, outcome, number, values in unlisted(outcomes):
        cases[difference].append((number, outcome.area, outcome.seed, outcome.steps[number], values))
    for difference, found in sorted(cases.items()):
        number, area, seed, step, values = min(found)
        print(f"{difference}\n    {len(found)} times; step {number + 1} of {area} {seed}: {step[:400]}")
        if values:
            print(f"    {values}")
    steps = sum(len(each.steps) for each in outcomes)
    methods = {method for each in outcomes for method in each.methods}
    print(f"{steps} steps reached {len(methods)} methods, and showed {len(cases)} unlisted differences.")
    return 1 if cases else 0

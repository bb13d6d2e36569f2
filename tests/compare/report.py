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


def show(sequences):
    """Returns the exit code."""
    is_listed, cases = listed(), defaultdict(list)
    for sequence in sequences:
        for number, difference, values in sequence["differences"]:
            if not is_listed(difference, step := sequence["steps"][number]):
                cases[difference].append((number, sequence["area"], sequence["seed"], step, values))
    for difference, found in sorted(cases.items()):
        number, area, seed, step, values = min(found)
        print(f"{difference}\n    {len(found)} times; step {number + 1} of {area} {seed}: {step[:400]}")
        if values:
            print(f"    {values}")
    steps = sum(len(each["steps"]) for each in sequences)
    methods = {method for each in sequences for method in each["methods"]}
    print(f"{steps} steps reached {len(methods)} methods, and showed {len(cases)} unlisted differences.")
    return 1 if cases else 0

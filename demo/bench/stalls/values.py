"""Extreme values, derived from a valid one. Pure."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace

NUMBERS = ("", "0", "-1", str(2**31), str(2**63), "9" * 9, "9" * 18, "9" * 400, "1e308", "nan", "²", f"0.{'0' * 17}1")
# Long words and lists, and runs that a regular expression can match in many ways
RUNS = (
    *'9a0 ,;/.-:=%[\\"\n\0ä',
    "a.",
    "a-",
    "a/",
    "a@",
    "a ",
    "ä\n",
    "A=1\0",
    " #",
    "b,",
    "1,",
    "a=1,",
    "x§=1,",
    "§,",
    "{{",
    ".iso ",
)
SEPARATORS = ",; \n"
COUNTER = "§"


@dataclass(frozen=True, slots=True)
class Shape:
    """`head`, then `unit` as often as it fits, then `tail`. A `COUNTER` in the unit makes its repetitions differ."""

    head: str
    unit: str = ""
    tail: str = ""

    def text(self, length: int) -> str:
        room = length - len(self.head) - len(self.tail)
        if COUNTER not in self.unit:
            return self.head + self.unit * (room // max(len(self.unit.encode()), 1)) + self.tail
        units: list[str] = []
        while (room := room - len(unit := self.unit.replace(COUNTER, str(100 + len(units))))) >= 0:
            units.append(unit)
        return self.head + "".join(units) + self.tail

    def after(self, prefix: str) -> Shape:
        return replace(self, head=prefix + self.head)

    def __str__(self) -> str:
        head = re.sub("9{20,}", lambda run: f"<{len(run[0])} digits>", self.head)[-60:]
        return f"{head!r} + {self.unit[:40]!r}… + {self.tail[:30]!r}" if self.unit else repr(head + self.tail[:30])


def numbers(example: str) -> list[Shape]:
    """Each number in the example replaced by extreme ones."""
    places = [(example[: each.start()], example[each.end() :]) for each in re.finditer("[0-9]+", example)][-8:]
    return [
        shape
        for head, tail in places or [("", "")]
        for shape in (Shape(head, "9", tail), *(Shape(head + number, "", tail) for number in NUMBERS))
    ]


def lists(example: str) -> list[Shape]:
    """The example many times, unchanged and with its last number counting up."""
    counted = re.sub("[0-9]+(?=[^0-9]*$)|$", COUNTER, example, count=1)
    return [Shape(example, separator + item) for separator in SEPARATORS for item in (example, counted)]


def runs(example: str) -> list[Shape]:
    """A long run after or instead of the example, and one whose last character makes a match fail."""
    return [shape for run in RUNS for shape in (Shape(example, run, "a"), Shape(example, run, "!"), Shape("", run))]


def shapes(example: str) -> list[list[Shape]]:
    """By family, so that a small sample can have some of each. Every sample has the first: the longest number."""
    head, _, tail = re.split("([0-9]+)(?=[^0-9]*$)", example) if re.search("[0-9]", example) else ("", "", "")
    return [[Shape(head, "9", tail)], numbers(example), lists(example), runs(example)]

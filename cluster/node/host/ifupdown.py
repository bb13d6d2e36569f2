"""What /etc/network/interfaces asks for, where ifupdown keeps a host's network: interfaces(5).

Only how an interface gets its addresses, and whether it begins with the host. What is in force is the kernel's to say.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from cluster.node.host.files import text_of

FOLDER = Path("/etc/network")
FILES_MAX = 100  # of those that files name in turn


@dataclass(slots=True)
class Asked:
    """`methods` by family: inet, inet6."""

    methods: dict[str, str] = field(default_factory=dict)
    auto: bool = False


def read(folder: Path = FOLDER) -> dict[str, Asked]:
    """By interface; empty where ifupdown keeps none."""
    found: dict[str, Asked] = {}
    todo = [folder / "interfaces"]
    for _ in range(FILES_MAX):
        if not todo:
            break
        for words in _lines(todo.pop(0)):
            if words[0] in ("auto", "allow-auto", "allow-hotplug"):
                for name in words[1:]:
                    found.setdefault(name, Asked()).auto = True
            elif words[0] == "iface" and len(words) >= 4:
                found.setdefault(words[1], Asked()).methods[words[2]] = words[3]
            elif words[0] in ("source", "source-directory") and len(words) > 1:
                pattern = words[1] + ("/*" if words[0] == "source-directory" else "")
                todo += sorted(folder.glob(pattern.removeprefix(f"{folder}/")) if _is_below(pattern, folder) else [])
    return found


def _is_below(pattern: str, folder: Path) -> bool:
    return not pattern.startswith("/") or pattern.startswith(f"{folder}/")


def _lines(path: Path) -> Iterator[list[str]]:
    for line in text_of(path).replace("\\\n", " ").splitlines():
        if (words := line.split()) and not words[0].startswith("#"):
            yield words

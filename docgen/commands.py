"""Every command and option, as each program's own help prints them."""

from __future__ import annotations

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
HELP = {
    "pvecm": "cluster.cli help --verbose",
    "qm": "cluster.cli.qm help --verbose",
    "pct": "cluster.cli.pct help --verbose",
    "ha-manager": "cluster.cli.ha_manager help --verbose",
    "pvesr": "cluster.cli.pvesr help --verbose",
    "pvesh": "cluster.cli.pvesh help --verbose",
    "pvesm": "cluster.cli.pvesm help --verbose",
    "pveum": "cluster.cli.pveum help --verbose",
    "pveam": "cluster.cli.pveam help --verbose",
    "pveversion": "cluster.cli.pveversion help",
    "vzdump": "cluster.cli.vzdump --help",
    "qmrestore": "cluster.cli.qmrestore --help",
    "quire rescue": "quire rescue --help",
}


def lines() -> Iterator[str]:
    for program, words in HELP.items():
        output = subprocess.check_output([sys.executable, "-m", *words.split()], cwd=ROOT, text=True, timeout=60)
        yield f"\n## {program}"
        for text in sorted(re.split(r"^USAGE: ", output, flags=re.MULTILINE)[1:]):
            name = re.split(r" [<\[]|\n", text)[0]
            if name != program:
                yield f"\n### {name}"
            yield f"\n```text\n{text.rstrip()}\n```"

"""A digest of the code that the simulation runs. Its seeds are fixed, so the same code always gives the same result.

After the full simulation has passed, record the digest: `python -m tests.simulation.sources`.
"""

from __future__ import annotations

import ast
import hashlib
import subprocess
import sys
from importlib.metadata import version
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RECORD = Path(__file__).with_name("fully_simulated.sha256")
# It describes the whole product and changes with most features, so only the part that the simulation uses counts.
MODEL = ROOT / "cluster/model.py"
# In a new process, because the process of a test has imported much more.
LIST_MODULES = """
import sys, tests.simulation.campaign
print(*filter(None, (getattr(each, "__file__", None) for each in sys.modules.values())), sep="\\n")
"""


def digest() -> str:
    listed = subprocess.check_output([sys.executable, "-c", LIST_MODULES], cwd=ROOT, text=True, timeout=120)
    imported = {Path(line) for line in listed.splitlines()}
    files = {each for each in imported if any(each.is_relative_to(ROOT / top) for top in ("cluster", "tests"))}
    files |= {*ROOT.glob("cluster/replica/**/*.py"), *ROOT.glob("tests/simulation/**/*.py")}
    texts = [each.read_bytes() for each in sorted(files - {MODEL})]
    texts.append(used_part_of_model([each.read_bytes() for each in files - {MODEL} if each.suffix == ".py"]))
    texts.append(version("msgspec").encode())  # the only library that the simulated code uses
    return hashlib.sha256(b"".join(hashlib.sha256(each).digest() for each in texts)).hexdigest()


def used_part_of_model(modules: list[bytes]) -> bytes:
    """All of `MODEL` except the classes and functions that neither these modules nor the rest of it name."""
    imports = (node for text in modules for node in ast.parse(text).body if isinstance(node, ast.ImportFrom))
    used = {alias.name for node in imports if node.module == "cluster.model" for alias in node.names}
    statements = ast.parse(MODEL.read_bytes()).body
    while True:
        kept = [each for each in statements if not hasattr(each, "name") or each.name in used]
        named = {node.id for each in kept for node in ast.walk(each) if isinstance(node, ast.Name)}
        if named <= used:
            return "\n".join(map(ast.unparse, kept)).encode()
        used |= named


def has_changed() -> bool:
    """Whether the code differs from the code that last passed the full simulation."""
    return RECORD.read_text().strip() != digest()


if __name__ == "__main__":
    RECORD.write_text(f"{digest()}\n")

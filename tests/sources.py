"""The project's source files, parsed."""

import ast
import subprocess
from functools import cache
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
ROOMS = ("cluster", "datacenter", "demo", "installer", "lab", "quire", "script", "tests")


def tracked() -> list[Path]:
    listed = subprocess.run(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=True,
    )
    return [ROOT / name for name in listed.stdout.split("\0") if name and (ROOT / name).is_file()]


def is_python(path: Path) -> bool:
    if path.suffix == ".py":
        return True
    return path.parent.name == "script" and "python" in path.read_text(encoding="utf-8").partition("\n")[0]


FILES = tracked()
MODULES = sorted(path for path in FILES if path.relative_to(ROOT).parts[0] in (*ROOMS, "manage.py") and is_python(path))


def name_of(path: Path) -> str:
    return path.relative_to(ROOT).as_posix()


def below(room: str) -> list[Path]:
    return [path for path in MODULES if name_of(path).startswith(f"{room}/")]


@cache
def parsed(path: Path) -> ast.Module:
    return ast.parse(path.read_text(encoding="utf-8"), name_of(path))


@cache
def nodes(path: Path, *types: type) -> tuple[Any, ...]:
    """The statements or calls of these types. Walking the project takes seconds, so each file is walked once."""
    return tuple(node for node in _statements_and_calls(path) if isinstance(node, types))


@cache
def _statements_and_calls(path: Path) -> list[ast.AST]:
    return [node for node in ast.walk(parsed(path)) if isinstance(node, (ast.stmt, ast.Call))]


@cache
def functions(path: Path) -> frozenset[str]:
    tree = ast.parse(path.read_text(encoding="utf-8"))
    return frozenset(node.name for node in tree.body if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef))

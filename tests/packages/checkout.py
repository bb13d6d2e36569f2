"""This checkout as a stranger gets it: a repository of what git keeps or would keep, and nothing made here."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def copy_checkout(target: Path) -> Path:
    """→ the target, with one commit."""
    for name in filter(None, git(ROOT, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")):
        if (ROOT / name).is_file():
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, target / name)
    git(target, "init", "--quiet")
    git(target, "add", "--all")
    git(target, "-c", "user.name=Alice", "-c", "user.email=alice@example.org", "commit", "--quiet", "--message", "All")
    return target


def git(folder: Path, *words: str) -> str:
    done = subprocess.run(["git", *words], cwd=folder, capture_output=True, text=True, timeout=30)
    assert done.returncode == 0, done.stderr
    return done.stdout


def repacked(package: Path, folder: Path, *changes: tuple[str, str]) -> Path:
    """The package with other lines in its control file."""
    subprocess.run(["dpkg-deb", "--raw-extract", package, folder], check=True, timeout=60)
    control = folder / "DEBIAN/control"
    for before, after in changes:
        assert before in control.read_text()
        control.write_text(control.read_text().replace(before, after))
    other = folder.with_suffix(".deb")
    subprocess.run(["dpkg-deb", "--root-owner-group", "-Znone", "--build", folder, other], check=True, timeout=60)
    shutil.rmtree(folder)
    return other

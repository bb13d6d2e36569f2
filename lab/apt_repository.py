"""A small unsigned apt repository of generated packages."""

from __future__ import annotations

import hashlib
import subprocess
import tempfile
from collections.abc import Mapping
from email.utils import formatdate
from pathlib import Path


def add_package(
    repository: Path, suite: str, name: str, version: str, files: Mapping[str, str] | None = None, fields: str = ""
) -> Path:
    """`files` may include scripts in DEBIAN/. Those in etc/ are config files. Returns the package's file."""
    control = f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: Quire\n{fields}Description: test\n"
    conffiles = "".join(f"/{path}\n" for path in files or () if path.startswith("etc/"))
    package, index = repository / f"{name}_{version}_all.deb", repository / f"dists/{suite}/main/binary-all/Packages"
    index.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as tree:
        Path(tree).chmod(0o755)
        for path, text in {"DEBIAN/control": control, "DEBIAN/conffiles": conffiles, **(files or {})}.items():
            (file := Path(tree, path)).parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
            file.chmod(0o755 if text.startswith("#!") else 0o644)
        build = ["dpkg-deb", "--root-owner-group", "-Zgzip", "--build", tree, str(package)]
        subprocess.run(build, check=True, capture_output=True, timeout=60)
    with index.open("a") as entries:
        entries.write(f"{control}Filename: {package.name}\nSize: {package.stat().st_size}\nSHA256: {_sum(package)}\n\n")
    (repository / f"dists/{suite}/Release").write_text(
        f"Origin: Lab\nSuite: {suite}\nDate: {formatdate(1e9, usegmt=True)}\nArchitectures: all\nComponents: main\n"
        f"SHA256:\n {_sum(index)} {index.stat().st_size} main/binary-all/Packages\n"
    )
    return package


def source_line(repository: Path | str, suite: str) -> str:
    return f"deb [trusted=yes arch=all] file:{repository} {suite} main\n"


def _sum(file: Path) -> str:
    return hashlib.sha256(file.read_bytes()).hexdigest()

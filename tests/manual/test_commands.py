"""Runs the commands in README.md and docs/ as written, or names the test that does. The tutorial has its own tests."""

from __future__ import annotations

import json
import re
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from demo.visitor import Visit, Visited
from tests.manual.pages import MANUAL, ROOT, blocks
from tests.manual.tutorial import PAGE as TUTORIAL
from tests.scenarios.conftest import demo_of

KINDS = {"console", "text", "toml", "yaml", "nginx", "caddy", "haproxy"}
# What is not typed into the cluster of this module, and where it is run.
ELSEWHERE = {
    "script/setup": ".ci/run",
    "script/test": ".ci/run",
    "script/demo": "demo/visitor.py",
    "script/docs": "tests/manual/test_site.py",
    "script/witness": "tests/scenarios/test_witness.py",
    "pvecm qdevice setup": "tests/scenarios/test_witness.py",
    ".venv/bin/python manage.py runnode": "demo/nodes.py",
    ".venv/bin/python manage.py runweb": "tests/browser/services.py",
    "apt install": "tests/packages/test_debian.py",
    "pip wheel": "tests/packages/test_wheel.py",
    "pip install": "tests/packages/test_wheel.py",
    "quire demo": "tests/packages/test_wheel.py",
}
TYPED = re.compile(r"(pvecm|pvesh|pvesm|pveum|qm|curl) (?!.*://(?!192\.0\.2\.))")  # never against another host
TYPED_ON = {"pvecm add": "beta", "pvecm check join": "gamma", "pvecm join": "gamma"}  # else on alpha
SSH_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ5mSnGp0Jt3sQxWc4hQH4Xk4n8m5c7V2l0yZr1bTq9d alice"


def commands(page: Path) -> list[str]:
    """Those that are neither an example nor run elsewhere."""
    found = [line for block in blocks(page) if not block.is_example for line in block.commands()]
    return [line for line in found if not line.startswith(tuple(ELSEWHERE))]


PAGES = {page.relative_to(ROOT).as_posix(): page for page in MANUAL if commands(page) and page != TUTORIAL}


def test_every_command_is_run_by_a_test_or_marked_as_an_example() -> None:
    left = [f"{name}: {line}" for name, page in PAGES.items() for line in commands(page) if not TYPED.match(line)]
    assert left == [], "name in ELSEWHERE what runs them, or open their block with ```console example"
    for start, file in ELSEWHERE.items():
        assert start.split()[-1].removeprefix("script/") in (ROOT / file).read_text(encoding="utf-8"), start


def test_commands_stand_in_blocks_of_their_own_kind() -> None:
    for page in MANUAL:
        for block in blocks(page):
            at = f"{block.page}:{block.line}"
            assert block.info and block.info[0] in KINDS, f"{at} says no kind that is known"
            if block.info[0] == "console":
                assert all(line.startswith(("$ ", "# ")) for line in block.text.splitlines()), f"{at} lacks a prompt"
            else:
                assert "\n$ " not in f"\n{block.text}", f"{at} has commands"


class Typist:
    """Types commands on the nodes of a demo; what stands for something on a page is put in its place."""

    def __init__(self, visit: Visit, folder: Path) -> None:
        self.visit, self.folder = visit, folder
        self.instead = {
            "192.0.2.11": visit.first.url.removeprefix("https://").partition(":")[0],
            "SECRET": visit.password,
            "$(cat ~/.ssh/id_ed25519.pub)": SSH_KEY,
            "/srv/vm": str(folder),
        }

    def type(self, line: str) -> None:
        self.prepare(line)
        for word, meant in self.instead.items():
            line = line.replace(word, meant)
        name = next((node for start, node in TYPED_ON.items() if line.startswith(start)), "alpha")
        ran = self.run(self.visit[name], shlex.split(line, comments=True))
        assert ran.returncode == 0, f"{line}\n{ran.stdout}{ran.stderr}"

    def run(self, node: Visited, words: list[str]) -> subprocess.CompletedProcess[str]:
        if words[0] != "curl":
            words = [str(ROOT / ".venv/bin" / words[0]), "--socket", node.socket, *words[1:]]
        else:
            words = ["curl", "--fail-with-body", "--silent", "--show-error", *words[1:]]
        answers = f"{self.visit.password}\nyes\n"
        return subprocess.run(words, input=answers, cwd=self.folder, capture_output=True, text=True, timeout=90)

    def prepare(self, line: str) -> None:
        """What a page takes for granted."""
        first = self.visit.first
        if "STRING" in line:
            told = self.run(first, ["pvecm", "join-info", "--output-format", "json"])
            self.instead["STRING"] = json.loads(told.stdout)["invitation"]
        if "--gone-for-good" in line:
            self.visit.await_online(3, [first], 60)
            self.visit["beta"].kill()
        if "alice@pve!" in line:
            name = line.partition("alice@pve!")[2].partition("=")[0]
            if not [user for user in first.get("/access/users") if user["userid"] == "alice@pve"]:
                first.post("/access/users", userid="alice@pve")
                first.put("/access/acl", path="/", users="alice@pve", roles="Administrator")
            self.instead["VALUE"] = first.post(f"/access/users/alice@pve/token/{name}", privsep=0)["value"]
        if "/storage/nas/" in line:
            first.post("/storage", storage="nas", type="dir", path=str(self.folder / "nas"), content="iso")
            (self.folder / "debian-12.iso").write_bytes(b"a disc")


@pytest.fixture(scope="module")
def typist(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Typist]:
    with demo_of("loopback", 3) as visit:
        yield Typist(visit, tmp_path_factory.mktemp("manual"))


@pytest.mark.slow
@pytest.mark.parametrize("page", PAGES)
def test_the_commands_of_a_page_work_as_they_stand_there(page: str, typist: Typist) -> None:
    for line in commands(PAGES[page]):
        if TYPED.match(line):
            typist.type(line)
            typist.visit.first.sign_in()

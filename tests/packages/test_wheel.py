"""`pip install` of Quire into an empty environment gives its commands, and pages that lack nothing."""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.version import VERSION
from demo.visitor import TRUSTING, Visit, visit
from tests.packages.checkout import copy_checkout
from tests.places import on_the_machines_network, own_network

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400), pytest.mark.exhaustive]
PIP = ("-m", "pip", "--disable-pip-version-check", "--quiet")


@pytest.fixture(scope="module")
def commands(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder of the commands, once the wheel is built from the repository and installed by itself."""
    folder = tmp_path_factory.mktemp("wheel")
    source, environment = copy_checkout(folder / "source"), folder / "environment"
    run(sys.executable, *PIP, "wheel", "--no-deps", "--wheel-dir", str(folder), f"git+file://{source}")
    (wheel,) = folder.glob("quire-*.whl")
    shutil.rmtree(source)
    run(sys.executable, "-m", "venv", "--without-pip", str(environment))
    run(sys.executable, *PIP, "--python", str(environment / "bin/python"), "install", "--no-compile", str(wheel))
    return environment / "bin"


def run(*command: str) -> None:
    done = subprocess.run(on_the_machines_network(*command), capture_output=True, text=True, timeout=380)
    assert done.returncode == 0, done.stderr


@pytest.fixture(scope="module")
def office(commands: Path) -> Iterator[Visit]:
    state = Path(tempfile.mkdtemp(prefix="quire-t"))
    try:
        with visit(state, 2, first_address=f"{own_network()}.31", program=(str(commands / "quire"), "demo")) as found:
            yield found
    finally:
        shutil.rmtree(state, ignore_errors=True)


def read(url: str, language: str = "en") -> str:
    asked = urllib.request.Request(url, headers={"Accept-Language": language})
    with urllib.request.urlopen(asked, context=TRUSTING, timeout=30) as answer:
        return str(answer.read().decode())


def test_a_cluster_is_created_and_joined_in_the_demo_of_an_installed_quire(commands: Path, office: Visit) -> None:
    office.form()
    told = office["beta"].command(str(commands / "pvecm"), "--socket", office["beta"].socket, "status")
    assert told.returncode == 0 and "office" in told.stdout, told.stderr


def test_pages_have_their_styles_scripts_charts_and_languages(office: Visit) -> None:
    style = next(word for word in read(office.first.url).split('"') if word.endswith("/quire.css"))
    files = office.first.url + style.removesuffix("quire.css")
    assert ".shell" in read(f"{files}quire.css")
    assert "uPlot" in read(f"{files}vendor/uplot.js")
    assert read(f"{files}vendor/quire.js")
    assert "Anmelden" in read(office.first.url, "de")


def test_the_installed_commands_say_what_they_are(commands: Path) -> None:
    def say(*words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([commands / "quire", *words], capture_output=True, text=True, timeout=30, cwd="/")

    assert say("version").stdout.strip() == VERSION
    assert "--redis-url" in say("web", "--help").stdout and "--mount" in say("node", "--help").stdout
    unknown = say("nodes")
    assert (unknown.returncode, unknown.stdout) == (2, "") and "quire node" in unknown.stderr


def test_the_rules_and_the_dashboard_for_prometheus_are_installed(commands: Path) -> None:
    (folder,) = commands.parent.glob("lib/python*/site-packages/datacenter/metrics")
    assert {"alerts.yml", "dashboard.json"} <= {file.name for file in folder.iterdir()}

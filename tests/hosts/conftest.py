"""`script/test --hosts`: Quire's package on whole Debian servers under QEMU. See "Host tests" in CONTRIBUTING.md."""

import contextlib
import os
import time
from pathlib import Path

import pytest

from lab.debian_hosts import switch
from tests.hosts.lab import Lab
from tests.leaks import KEPT

TIMEOUT_S = 3 * 3600  # the first test also builds the images
JOURNAL_LINES, HOLD_S = 80, 3600


def pytest_collection_modifyitems(items):
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent):
            item.add_marker(pytest.mark.timeout(TIMEOUT_S))


@pytest.fixture
def release():
    """The hosts' Debian release. `both_releases` in lab.py runs a test on 12 as well."""
    return 13


@pytest.fixture
def lab(release, tmp_path):
    with open_lab(release, tmp_path) as lab:
        yield lab


@pytest.fixture(scope="module")
def shared_lab(tmp_path_factory):
    """Debian 13 hosts for all tests of a module."""
    with pytest.MonkeyPatch.context() as patch, open_lab(13, tmp_path_factory.mktemp("hosts")) as lab:
        for name, value in KEPT.items():  # a host that one test powers on is no leak
            patch.setenv(name, value)
        yield lab


@contextlib.contextmanager
def open_lab(release, folder):
    assert os.geteuid() == 0, "The host tests need root, for their network namespace and to build images."
    switch.create()
    try:
        lab = Lab(release, folder)
        try:
            yield lab
        finally:
            lab.close()
    finally:
        switch.delete()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    if report.failed and report.when == "call" and (lab := item.funcargs.get("lab") or item.funcargs.get("shared_lab")):
        if os.environ.get("LAB_HOLD"):
            hold(lab, report)
        for name, journal in lab.collect_logs():
            title = f"End of {lab.hosts[name].folder}/journal.log"
            report.sections.append((title, "\n".join(journal.splitlines()[-JOURNAL_LINES:])))
    return report


def hold(lab, report):
    """Keep the hosts of a failed test running, until the file that $LAB_HOLD names is deleted."""
    lines = [report.longreprtext, "", "Shells on the hosts:"]
    lines += [
        f"nsenter --net=/proc/{os.getpid()}/ns/net {host.ssh_command()}" for host in lab.hosts.values() if host.is_on()
    ]
    note = Path(os.environ["LAB_HOLD"])
    note.write_text("\n".join(lines) + "\n")
    deadline = time.monotonic() + HOLD_S
    while note.exists() and time.monotonic() < deadline:
        time.sleep(1)

"""Downloads from a container's backup over HTTPS and with the commands."""

import http.client
import os

import pytest

from demo import backups
from tests.backup import trees
from tests.scenarios.conftest import demo_of
from tests.scenarios.downloads import VOLUME, pvesh, store

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def nodes():
    with demo_of("loopback", 2, hypervisor="simulated") as here:
        here.form()
        yield here


def test_a_forwarded_download_keeps_holes_and_hard_links(nodes, tmp_path):
    log = trees.build(tmp_path / "root")
    store(nodes["beta"], log.parent)
    with backups.open_download(nodes["alpha"], "beta", VOLUME, "/log") as response:
        trees.assert_extracts_to(response.read(), log, tmp_path / "api")
    single = backups.download(nodes["alpha"], "beta", VOLUME, "/log/lastlog", archive=1)
    trees.assert_extracts_to(single, log / "lastlog", tmp_path / "single")


def test_pvesh_writes_a_download_to_standard_output(nodes, tmp_path):
    log, output = trees.build(tmp_path / "root"), tmp_path / "output"
    trees.write_sparse(log / "image", 6 * trees.MIB, [trees.MIB])
    store(nodes["beta"], log.parent)
    assert pvesh(nodes["alpha"], "beta", "/log", output).returncode == 0
    trees.assert_extracts_to(output.read_bytes(), log, tmp_path)
    assert pvesh(nodes["alpha"], "beta", "/log/image", output).returncode == 0
    assert output.read_bytes() == (log / "image").read_bytes() and output.stat().st_blocks * 512 < 2 * trees.MIB
    failed = pvesh(nodes["alpha"], "beta", "/missing", output)
    assert failed.returncode and "does not contain /missing" in failed.stderr


def test_a_download_that_fails_midway_is_incomplete(nodes, tmp_path):
    (tmp_path / "large").write_bytes(os.urandom(64 * trees.MIB))
    archive = store(nodes["beta"], tmp_path)
    with backups.open_download(nodes["alpha"], "beta", VOLUME, "/") as response:
        os.truncate(archive, 40 * trees.MIB)
        with pytest.raises(http.client.IncompleteRead):
            response.read()

"""File restore between this release and the previous one."""

import base64
import io
import os
import tarfile
import urllib.parse
import urllib.request

import pytest

from demo import backups
from demo.visitor import ROOT, TRUSTING
from tests.releases import before
from tests.scenarios.conftest import demo_of
from tests.scenarios.downloads import VOLUME, pvesh, store
from tests.scenarios.updates import exchange

pytestmark = [pytest.mark.slow, pytest.mark.exhaustive, pytest.mark.timeout(600)]


def test_each_release_forwards_downloads_to_the_other(tmp_path):
    (folder := tmp_path / "folder").mkdir()
    (folder / "large").write_bytes(data := os.urandom(3 << 20))
    (folder / "small").touch()
    with before.release_before() as old:
        program = (str(old / ".venv/bin/python"), str(old / "script/demo"))
        with demo_of("loopback", 2, hypervisor="simulated", program=program) as visit:
            visit.form()
            exchange(new := visit["alpha"], old, ROOT)
            visit.await_online(2, list(visit.nodes.values()), 60)
            for front, owner in (("alpha", "beta"), ("beta", "alpha")):
                store(visit[owner], tmp_path)
                with tarfile.open(fileobj=io.BytesIO(backups.download(visit[front], owner, VOLUME, "/folder"))) as tar:
                    assert tar.extractfile("folder/large").read() == data
            assert pvesh(new, "beta", "/folder/large", tmp_path / "output").returncode == 0
            assert (tmp_path / "output").read_bytes() == data

            query = {"node": "beta", "volume": VOLUME, "filepath": base64.b64encode(b"/folder"), "search": "SMA"}
            url = f"{new.url}/datacenter/backup/files?waiting=1&{urllib.parse.urlencode(query)}"
            headers = {"Cookie": "=".join(new.browser_cookie())}
            with urllib.request.urlopen(urllib.request.Request(url, None, headers), context=TRUSTING) as page:
                assert b"Download: small" in (html := page.read()) and b"Download: large" not in html

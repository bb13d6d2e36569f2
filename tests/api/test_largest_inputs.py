"""The largest allowed input, sent to every parameter of every endpoint of a simulated node in a sandbox.

`script/bench stalls --seed N --values N --only PATTERN` repeats or extends a run.
"""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

from datacenter.api.table import ENDPOINTS
from demo.bench.stalls import examples, sandbox
from demo.bench.stalls.run import EXAMPLE, STORED, Outcome, run_sweep
from tests.cheap import EXHAUSTIVE

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

SEED, VALUES = 1, 20 if EXHAUSTIVE else 2
# These endpoints refuse even a valid request, because the simulated node lacks something.
LACKING = {
    "a guest agent": "/agent/(exec|file-)",
    "a WebSocket or a file": "/vncwebsocket|/spiceproxy|/upload|/import-metadata|/certificates/(custom|acme/)",
    "an unmanaged guest": "/give-back|/convert|POST .*/foreign-guests",
    "a peer with a daemon": "POST .*/(migrate|relocate|maintenance)|/cluster/config|/rolling|/wakeonlan|/is-off",
    "other nodes that store releases": "/updates/release$",
    "an operation in progress": "/trials|confirm$|/network-rollouts/|DELETE .*/(maintenance|bridges/)",
    "an earlier event": "/sessions/|/decisions/|/conflicts/|GET .*/vzdump/drill|/missing-disks/",
    "programs": "/firewall/try|/apt/versions|/syslog|/journal|node}/(termproxy|dns)|/fence-devices/.*/status",
    "a hook script": "POST /cluster/acceptance-test",
    "real storage": "/scan/|/disks/|/repository$",
    "Ceph on other nodes": "/ceph/(deploy|add-|replace-|retire-|operation|mon/)|/out$",
    "a Ceph daemon that is not needed": "DELETE .*/ceph/(mgr|osd)/|/ceph/purge",
    "a server": "/sync$|/openid/|/acme/(account|meta|tos)|-url|/oci-registry-pull|POST .*/aplinfo|/targets/.*/test",
    "an object that may be changed": "DELETE .*/(network|subnets)/|PUT /access/tfa",
}


@pytest.fixture(scope="module")
def outcomes() -> list[Outcome]:
    return run_sweep(SEED, VALUES)


def test_no_value_causes_an_internal_error(outcomes: list[Outcome]) -> None:
    assert [f"{each.endpoint} {each.case}: {fault}" for each in outcomes for fault in each.faults] == []


def test_the_values_are_sent_in_otherwise_valid_requests(outcomes: list[Outcome]) -> None:
    """A new endpoint may need a row in demo/bench/stalls/examples.py."""
    refusals = {each.endpoint: each.refusal for each in outcomes if each.case == EXAMPLE}
    assert refusals.keys() == set(map(examples.label, ENDPOINTS))
    lacking = re.compile("|".join(LACKING.values()))
    assert {name: refusal for name, refusal in refusals.items() if refusal and not lacking.search(name)} == {}
    assert {each.refusal for each in outcomes if each.case.startswith(STORED)} == {""}


def test_the_sandbox_hides_the_host(tmp_path: Path) -> None:
    probe = f"""
import os, socket
from demo.bench.stalls import sandbox
sandbox.enter()
assert not os.path.exists({str(tmp_path)!r}) and not os.path.exists("/sys")
assert all(os.statvfs(each).f_flag & os.ST_RDONLY for each in (sandbox.ROOT, "/usr", "/proc"))
assert sorted(os.listdir("/dev")) == ["null", "urandom"]
assert open("/proc/net/route").readlines()[1:] == []
assert "CapPrm:\\t0000000000000000" in open("/proc/self/status").read()
"""
    subprocess.run([*sandbox.UNSHARE, sys.executable, "-c", probe], cwd=sandbox.ROOT, check=True, timeout=120)

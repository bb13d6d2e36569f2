"""`--showcase` and `--guests`, on a simulated cluster because that is a single process."""

from __future__ import annotations

import tempfile
from pathlib import Path

import pytest

from demo.command import arguments
from demo.visitor import eventually, visit
from tests.places import own_network

ALPHA = "/nodes/alpha"


@pytest.mark.slow
@pytest.mark.timeout(300)
def test_the_showcase_has_running_guests_history_snapshots_backups_and_ha():
    options = ("--simulated", "3", "--no-faults", "--showcase", "--guests", "11")
    with (
        tempfile.TemporaryDirectory(prefix="quire-t") as state,
        visit(Path(state), first_address=f"{own_network()}.41", options=options) as cluster,
    ):
        node = cluster.first

        def busy_guests():
            rows = [row for row in node.get("/cluster/resources", type="vm") if row.get("cpu")]
            return rows if len(rows) == 21 else None  # two of the 23 are stopped

        rows = eventually("the running guests report load", busy_guests, 60)
        assert {(row["node"], row["type"]) for row in rows} == {
            (name, kind) for name in ("alpha", "beta", "gamma") for kind in ("qemu", "lxc")
        }
        day = node.get(f"{ALPHA}/qemu/103/rrddata", timeframe="day")
        assert len({row["cpu"] for row in day if "cpu" in row}) > 1000
        assert "before-upgrade" in [row["name"] for row in node.get(f"{ALPHA}/qemu/103/snapshot")]
        assert "10.0.110.1/8" in [row.get("inet") for row in node.get(f"{ALPHA}/lxc/110/interfaces")]
        verified = {row["vmid"] for row in node.get("/cluster/backup-info/guests") if "proof" in row}
        assert verified == {101, 103, 110, 111, 113}
        assert 100 in [row["vmid"] for row in node.get("/cluster/backup-info/not-backed-up")]
        assert {row["sid"] for row in node.get("/cluster/ha/resources")} >= {"vm:103", "vm:105", "ct:110"}


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("--showcase --hypervisor libvirt", "need --hypervisor simulated"),
        ("--guests -1", "between 0 and 5000"),
        ("--no-faults", "needs --simulated"),
    ],
)
def test_options_that_cannot_work_are_refused(words, message, capsys):
    with pytest.raises(SystemExit):
        arguments("demo", words.split())
    assert message in capsys.readouterr().err

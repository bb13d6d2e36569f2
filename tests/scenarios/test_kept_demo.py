"""A demo on real corosync that is started again from its kept state."""

import subprocess
import tempfile
from pathlib import Path

import pytest

from demo.places import LabPlaces, Trouble
from lab.hosts import Lab

pytestmark = [pytest.mark.corosync, pytest.mark.slow]


@pytest.fixture
def places():
    with tempfile.TemporaryDirectory(prefix="quire-t") as folder:
        started = []

        def start(name):
            started.append(LabPlaces(Path(folder, name), ["alpha"]))
            started[-1].prepare()
            return started[-1]

        yield start
        for each in started:
            each.remove()


def test_it_keeps_its_addresses_when_other_networks_become_free(places):
    other, kept = places("other"), places("kept")
    address = kept.all()[0].address
    other.remove()
    kept.remove()
    assert places("kept").all()[0].address == address


def test_it_refuses_to_start_while_another_lab_has_its_network(places):
    first = places("first")
    state, network = first.all()[0].folder.parent, first.all()[0].address.rpartition(".")[0]
    first.remove()
    other = Lab(f"other{state.parent.name[-8:]}", [], str(state.parent / "other"))
    other.management_choices = [int(network.rpartition(".")[2])]
    other.up(management=True)
    try:
        with pytest.raises(Trouble, match=rf"{network}\.0/24.*Stop"):
            places("first")
    finally:
        other.down()


def test_the_mount_points_of_storages_stay_in_its_folder(places):
    (node,) = places("mounts").all()
    found = subprocess.check_output([*node.enter, "stat", "--format=%d:%i", "/mnt"], text=True).strip()
    assert found in [f"{each.stat().st_dev}:{each.stat().st_ino}" for each in node.folder.parent.rglob("mnt")]

"""Checking a guest's volumes costs no more config reads and parses for many disks than for few."""

from unittest.mock import patch

import pytest

from cluster.guests.config import parse
from tests.node.guests.office import Office

DISKS = {f"unused{number}": f"local:100/vm-100-disk-{number}.raw" for number in range(256)}


@pytest.fixture
async def office(tmp_path):
    office = Office(tmp_path)
    config = "".join(f"{key}: {volume}\n" for key, volume in DISKS.items())
    await office.files.create(100, parse(config.encode()), "root@pam")
    return office


async def test_attaching_many_disks_reads_each_config_once(office):
    ownership = office.disks.ownership
    with patch.object(office.files, "containing", wraps=office.files.containing) as scan:
        ownership.check_attachable(101, DISKS)
    assert scan.call_count == 1


async def test_looking_up_many_disks_parses_their_config_once(office):
    with patch("cluster.node.guests.volumes.ownership.parse", wraps=parse) as parsing:
        found = {each.key: volume for volume in DISKS.values() for each in office.disks.ownership.references(volume)}
    assert found == DISKS
    assert parsing.call_count <= 1

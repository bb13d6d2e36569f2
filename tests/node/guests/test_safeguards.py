"""Safeguards of guest data that Proxmox VE also has."""

from __future__ import annotations

from uuid import UUID

import pytest

from tests.node.guests.office import Office

ROOT = "root@pam"
GENERATION = "0b7c1d1e-52a4-4c0e-9f5d-3a6e8b2f7c41"


@pytest.mark.parametrize("before", [GENERATION, "0"])
async def test_a_rollback_starts_a_new_generation(office: Office, before: str) -> None:
    await office.files.change(100, lambda config: config.main.update(vmgenid=before), ROOT)
    for operation in (office.snapshots.take, office.snapshots.roll_back):
        operation(100, "one", ROOT)
        assert await office.tasks.outcome() == "OK"
    after = office.files.settings(100)["vmgenid"]
    assert after == "0" if before == "0" else UUID(after) != UUID(before)

"""The disc for cloud-init is what the settings say at every start, and when somebody asks for it."""

from __future__ import annotations

import base64
import io

import pycdlib
import pytest

from cluster.errors import Conflict
from cluster.guests.cloud_init import FILES, documents
from cluster.node.guests.lifecycle.settings import Wanted
from cluster.node.guests.runtime import cloud_init
from cluster.node.guests.runtime.password_hash import hashed
from cluster.node.guests.tasks import Account
from tests.node.guests.office import Office

DISC = "101/vm-101-cloudinit.raw"
ASKED = {
    "name": "db", "memory": "256", "net0": "virtio,bridge=vmbr0", "ide2": "local:cloudinit", "ciuser": "alice",
    "cipassword": "correct horse",
}  # fmt: skip


def on_disc(office: Office) -> bytes:
    return base64.b64decode(office.volumes.storages["local"].texts[DISC])


@pytest.fixture
async def made(office: Office) -> Office:
    await office.provisioning.create(ASKED, "root@pam", start=True)
    assert await office.tasks.outcome() == "OK"
    return office


async def test_a_machine_starts_with_a_disc_of_its_settings(made: Office) -> None:
    assert b"user: alice" in on_disc(made)
    await made.settings.change(Account(""), 101, Wanted({"ciuser": "bob"}))
    assert b"user: alice" in on_disc(made)
    made.power.stop(101, "root@pam")
    assert await made.tasks.outcome() == "OK"
    made.power.start(101, "root@pam")
    assert await made.tasks.outcome() == "OK"
    assert b"user: bob" in on_disc(made)


async def test_a_disc_is_made_anew_on_demand_and_nothing_else_is_brought_forward(made: Office) -> None:
    await made.settings.change(Account(""), 101, Wanted({"ciuser": "bob", "cores": "4"}))
    assert {"key": "ciuser", "value": "alice", "pending": "bob"} in cloud_init.changes(made.files, 101)
    await cloud_init.renew(made.files, made.disks, 101, "root@pam")
    assert b"user: bob" in on_disc(made)
    assert made.files.here(101).config.pending == {"cores": "4"}
    with pytest.raises(Conflict, match="has no cloud-init drive"):
        await cloud_init.renew(made.files, made.disks, 100, "root@pam")


async def test_a_password_is_kept_and_told_as_nobody_can_read_it(made: Office) -> None:
    stored = made.files.here(101).config.main["cipassword"]
    assert stored.startswith("$6$") and hashed(stored) == stored
    assert stored.encode() in on_disc(made)
    assert stored not in cloud_init.document(made.files, 101, "user")
    assert stored not in str(cloud_init.changes(made.files, 101))


async def test_a_snippet_takes_the_place_of_a_document(made: Office) -> None:
    local = made.volumes.storages["local"]
    local.kept["snippets/user.yaml"] = local.kept[DISC]
    local.texts["snippets/user.yaml"] = "#cloud-config\nhostname: mine\n"
    await made.settings.change(Account(""), 101, Wanted({"cicustom": "user=local:snippets/user.yaml"}))
    await cloud_init.renew(made.files, made.disks, 101, "root@pam")
    assert b"hostname: mine" in on_disc(made)


def test_the_disc_has_the_label_and_the_names_that_are_looked_for() -> None:
    made = documents({"name": "web"}, 100)
    iso = pycdlib.PyCdlib()
    iso.open_fp(io.BytesIO(cloud_init.disc(made)))
    assert iso.pvd.volume_identifier.decode().strip() == "cidata"
    for part, name in FILES.items():
        for place in ({"rr_path": f"/{name}"}, {"joliet_path": f"/{name}"}):
            found = io.BytesIO()
            iso.get_file_from_iso_fp(found, **place)
            assert found.getvalue().decode() == made[part]
    iso.close()

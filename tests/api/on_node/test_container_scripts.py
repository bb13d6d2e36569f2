"""Container requests that scripts for Proxmox VE send."""

import pytest

from tests.api.on_node.conftest import NODE
from tests.security.populated import ROOT

CT = f"{NODE}/lxc/100"
DATA = "local:100/vm-100-disk-1.raw,mp=/data,backup=1,size=16M"


@pytest.fixture
async def site(site):
    sizes = {"rootfs": "0.015625", "mp0": "0.015625,backup=1,mp=/data"}
    await site.api("POST", f"{NODE}/lxc", vmid=100, ostemplate=__file__, storage="local", **sizes)
    return site


async def test_a_mount_point_follows_its_volume_and_a_stored_order_is_no_change(site):
    assert (await site.api("GET", f"{CT}/config"))["mp0"] == DATA
    await site.api("PUT", f"{CT}/resize", disk="mp0", size="32M")
    assert (await site.api("GET", f"{CT}/config"))["mp0"] == DATA.replace("16M", "32M")

    await site.node.write("nodes/alpha/lxc/101.conf", "rootfs: /srv/a\nmp0: /srv/b,backup=0,mp=/data\n")
    await site.api("POST", f"{NODE}/lxc/101/status/start")
    await site.api("PUT", f"{NODE}/lxc/101/config", mp0="/srv/b,mp=/data,backup=0")
    assert not site.daemon.guests.files.here(101).config.pending


@pytest.mark.parametrize("action", ["stop", "shutdown"])
async def test_stopping_applies_pending_changes(site, action):
    await site.api("POST", f"{CT}/status/start")
    await site.api("PUT", f"{CT}/config", tty=3, delete="mp0")
    await site.api("POST", f"{CT}/status/{action}")
    config = await site.api("GET", f"{CT}/config", current=1)
    assert (config.get("tty"), config.get("mp0"), config.get("unused0")) == (3, None, DATA.partition(",")[0])


async def test_a_restore_checks_the_id_first_and_takes_a_size_without_a_storage(site):
    await site.api("POST", f"{NODE}/vzdump", vmid=100, storage="local")
    (backup,) = await site.api("GET", f"{NODE}/storage/local/content", content="backup")
    assert "CT 100 already exists" in await site.failure("POST", f"{NODE}/qemu", vmid=100, archive=backup["volid"])
    await site.api("POST", f"{NODE}/lxc", vmid=101, ostemplate=backup["volid"], restore=1, rootfs="0.03125")
    assert (await site.api("GET", f"{NODE}/lxc/101/config"))["rootfs"].endswith(".raw,size=32M")


async def test_backup_notes_name_a_vm_that_has_no_name(site):
    await site.api("POST", f"{NODE}/qemu", vmid=101, memory=64)
    await site.api("POST", f"{NODE}/vzdump", vmid=101, storage="local", **{"notes-template": "{{guestname}}"})
    (backup,) = await site.api("GET", f"{NODE}/storage/local/content", content="backup")
    assert backup.get("notes") == "VM 101"


async def test_a_volume_moves_within_its_storage(site):
    await site.api("POST", f"{CT}/move_volume", volume="mp0", storage="local")
    config = await site.api("GET", f"{CT}/config")
    assert (config["mp0"], config["unused0"]) == (DATA.replace("disk-1", "disk-2"), DATA.partition(",")[0])


async def test_a_resize_with_an_old_digest_starts_no_task(site):
    response = await site.call(ROOT, "PUT", f"{CT}/resize", {"disk": "rootfs", "size": "+1M", "digest": "0" * 40})
    assert response.status_code == 500 and "detected modified configuration" in response.json()["message"]


async def test_a_lock_is_kept_by_a_creation_and_by_a_restore(site):
    await site.api("POST", f"{NODE}/vzdump", vmid=100, storage="local")
    (backup,) = await site.api("GET", f"{NODE}/storage/local/content", content="backup")
    await site.api("POST", f"{NODE}/lxc", vmid=101, ostemplate=__file__, rootfs="0.015625", lock="disk")
    await site.api("POST", f"{NODE}/lxc", vmid=100, ostemplate=backup["volid"], restore=1, force=1, lock="disk")
    assert [row.get("lock") for row in await site.api("GET", f"{NODE}/lxc")] == ["disk", "disk"]


async def test_a_running_container_reports_its_pressure(site):
    await site.api("POST", f"{CT}/status/start")
    for row in (await site.api("GET", f"{CT}/status/current"), *await site.api("GET", f"{NODE}/lxc", full=1)):
        assert row["pressureiosome"] == 0


@pytest.mark.parametrize("value", ["0", ""])
async def test_a_backup_that_names_no_fleecing_storage_needs_only_its_own_storage(site, tmp_path, value):
    await site.api("POST", "/storage", storage="own", type="dir", path=tmp_path / "own", content="backup")
    await site.add_vm_admin("alice@pve")
    await site.api("PUT", "/access/acl", path="/storage/own", roles="PVEDatastoreUser", users="alice@pve")
    assert await site.failure("POST", f"{NODE}/vzdump", "alice@pve", vmid=100, storage="own", fleecing=value) == "OK"


async def test_dns_lists_are_stored_with_spaces(site):
    await site.api("PUT", f"{CT}/config", nameserver="192.0.2.53;2001:db8::53", searchdomain="a.example, b.example")
    config = await site.api("GET", f"{CT}/config")
    assert (config["nameserver"], config["searchdomain"]) == ("192.0.2.53 2001:db8::53", "a.example b.example")


async def test_the_number_of_cpus_is_cores_or_else_the_cpu_limit(site):
    for given, expected in (({"cpulimit": 300}, 300), ({"cpulimit": 300.5}, 301), ({"cores": 3}, 3)):
        await site.api("PUT", f"{CT}/config", **given)
        assert (await site.api("GET", f"{CT}/status/current"))["cpus"] == expected


async def test_a_restore_over_a_guest_into_a_missing_pool_is_forbidden(site):
    await site.api("POST", f"{NODE}/vzdump", vmid=100, storage="local")
    (backup,) = await site.api("GET", f"{NODE}/storage/local/content", content="backup")
    given = {"vmid": 100, "ostemplate": backup["volid"], "restore": 1, "force": 1, "pool": "none"}
    assert (await site.call(ROOT, "POST", f"{NODE}/lxc", given)).status_code == 403


async def test_failed_backups_in_the_same_second_keep_their_own_logs(site):
    await site.api("PUT", f"{CT}/config", lock="disk")
    for _ in range(3):
        assert await site.failure("POST", f"{NODE}/vzdump", vmid=100, storage="local") == "job errors"
    assert len([*site.local.glob("dump/*.log")]) == 3

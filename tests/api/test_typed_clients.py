"""The types and error statuses that go-proxmox, Pulse and aioproxmox rely on, where the schema is silent."""

import pytest

from cluster.errors import OutcomeUnknown
from tests.security.populated import OWNER, ROOT, populated

NODE = "/nodes/alpha"


@pytest.fixture
async def site(tmp_path, settings):
    async with populated(tmp_path, settings) as site:
        yield site


async def test_fields_have_the_types_that_clients_decode(site):
    async def get(path, **values):
        return await site.as_root("GET", path, values)

    await site.as_root("POST", f"{NODE}/lxc/101/status/start", {})
    await site.as_root("PUT", f"{NODE}/qemu/102/config", {"delete": "scsi0"})
    seen = {
        "hvm": (await get(f"{NODE}/status"))["cpuinfo"]["hvm"] in ("1", ""),
        "saved": "1" in {task["saved"] for task in await get("/cluster/tasks")},
        "swap": (await get(f"{NODE}/lxc/103/status/current")).get("swap") == 0,
        "prefix": (await get(f"{NODE}/lxc/101/interfaces"))[0]["ip-addresses"][0]["prefix"] == "8",
        "used": (await get(f"{NODE}/qemu/100/migrate"))["local_disks"][0].get("is_unused") == 0,
        "unused": (await get(f"{NODE}/qemu/102/migrate"))["local_disks"][0].get("is_unused") == 1,
        "maxcpu": all(type(row.get("maxcpu", 0)) is int for row in await get(f"{NODE}/rrddata", timeframe="hour")),
    }
    assert [field for field, fits in seen.items() if not fits] == []


async def test_errors_have_proxmox_ves_statuses_unless_the_option_restores_the_previous_ones(site):
    async def lose_the_reply(*_args, **_options):
        raise OutcomeUnknown("The write timed out.", "1")

    async def statuses():
        calls = [
            (OWNER, "GET", f"{NODE}/qemu/999/status/current", {}),
            (ROOT, "POST", f"{NODE}/qemu/999/status/start", {}),
            (ROOT, "PUT", f"{NODE}/qemu/100/config", {"name": "new", "digest": "0" * 40}),
            (ROOT, "GET", f"{NODE}/storage/nope/status", {}),
            (ROOT, "GET", "/quire/store/file", {"path": "absent"}),
        ]
        responses = [await site.call(*call) for call in calls]
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(site.daemon.local_store.driver, "propose", lose_the_reply)
            responses.append(await site.call(ROOT, "POST", "/pools", {"poolid": "new"}))
        return [each.status_code for each in responses]

    await site.as_root("PUT", "/access/acl", {"path": "/vms", "roles": "PVEAuditor", "users": OWNER})
    assert await statuses() == [500, 500, 500, 400, 404, 500]
    await site.as_root("PUT", "/cluster/options", {"detailed-status-codes": "1"})
    assert await statuses() == [404, 404, 409, 404, 404, 504]


async def test_errors_have_the_wording_that_clients_match(site):
    storage = await site.call(ROOT, "GET", f"{NODE}/storage/nope/status", {})
    guest = await site.call(ROOT, "GET", "/cluster/nextid", {"vmid": "101"})
    assert [each.json().get("errors") for each in (storage, guest)] == [
        {"storage": "No such storage."},
        {"vmid": "VM 101 already exists"},
    ]


async def test_parameters_that_would_have_no_effect_are_refused(site):
    for method, path, values in (
        ("POST", "status/start", {"machine": "vax"}),
        ("POST", "status/start", {"force-cpu": "host,level=13"}),
        ("POST", "template", {"disk": "scsi29"}),
    ):
        response = await site.call(ROOT, method, f"{NODE}/qemu/102/{path}", values)
        assert list(response.json()["errors"]) == list(values)[:1]

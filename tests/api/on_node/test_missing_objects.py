"""The statuses and texts that clients test for missing and existing HA objects, SDN objects and jobs."""

from tests.api.on_node.conftest import NODE, RealNode
from tests.api.on_node.statuses import mismatches


async def test_ha(site: RealNode) -> None:
    resources, rule = "/cluster/ha/resources", "/cluster/ha/rules/gone"
    assert not await mismatches(
        site,
        ("POST", resources, {"sid": "vm:101"}, 500, "resource 'vm:101' does not exist"),
        ("POST", resources, {"sid": "101"}, 500, "does not exist"),
        ("GET", f"{resources}/101", {}, 500, "does not exist"),
        ("GET", f"{resources}/vm:101", {}, 500, "no such resource 'vm:101'"),
        ("PUT", f"{resources}/vm:101", {"state": "stopped"}, 500, "no such resource 'vm:101'"),
        ("GET", rule, {}, 500, "no such ha rule 'gone'"),
        ("PUT", rule, {"comment": "text"}, 500, "HA rule 'gone' does not exist"),
        ("DELETE", rule, {}, 200, ""),
    )


async def test_sdn(site: RealNode) -> None:
    zones, vnets, name = "/cluster/sdn/zones", "/cluster/sdn/vnets", "lab-192.0.2.0-24"
    zone, vnet = {"zone": "lab", "type": "simple"}, {"vnet": "nat", "zone": "lab"}
    subnets, subnet = f"{vnets}/nat/subnets", {"subnet": "192.0.2.0/24", "type": "subnet"}
    assert not await mismatches(
        site,
        ("GET", f"{zones}/lab", {}, 500, "sdn zone 'lab' does not exist"),
        ("POST", vnets, vnet, 500, "sdn zone 'lab' does not exist"),
        ("POST", zones, zone, 200, ""),
        ("POST", zones, zone, 500, "sdn zone object ID 'lab' already defined"),
        ("DELETE", f"{vnets}/nat", {}, 500, "sdn vnet 'nat' does not exist"),
        *((each, f"{subnets}/{name}", {}, 500, "sdn vnet 'nat' does not exist") for each in ("GET", "PUT", "DELETE")),
        ("POST", vnets, vnet, 200, ""),
        ("POST", vnets, vnet, 500, "sdn vnet object ID 'nat' already defined"),
        ("PUT", f"{vnets}/nat", {"zone": "gone"}, 500, "sdn zone 'gone' does not exist"),
        ("GET", f"{subnets}/{name}", {}, 500, f"sdn subnet '{name}' does not exist"),
        ("DELETE", f"{subnets}/{name}", {}, 200, ""),
        ("POST", subnets, subnet, 200, ""),
        ("POST", subnets, subnet, 500, f"sdn subnet object ID '{name}' already defined"),
        ("GET", subnets, {"running": 1}, 200, "[]"),
        ("GET", f"{subnets}/{name}", {"running": 1}, 500, f"sdn subnet '{name}' does not exist"),
        ("POST", vnets, vnet | {"vnet": "other"}, 200, ""),
        ("DELETE", f"{vnets}/other/subnets/{name}", {}, 500, "does not exist"),
        ("GET", f"{subnets}/{name}", {}, 200, name),
    )


async def test_jobs(site: RealNode) -> None:
    backup, job = "/cluster/backup", {"id": "nightly", "schedule": "yearly", "all": 1}
    assert not await mismatches(
        site,
        ("GET", f"{backup}/nightly", {}, 400, "No such job 'nightly'"),
        ("GET", f"{backup}/nightly/included_volumes", {}, 400, "No such job 'nightly'"),
        ("DELETE", f"{backup}/nightly", {}, 500, "No such job 'nightly'"),
        ("PUT", f"{backup}/nightly", {"enabled": 0}, 500, "no such vzdump job"),
        ("POST", backup, job, 200, ""),
        ("POST", backup, job, 500, "Job 'nightly' already exists"),
        ("DELETE", "/cluster/replication/100-0", {"force": 1}, 200, ""),
        ("GET", f"{NODE}/replication/100-0", {}, 200, "schedule_now"),
    )


async def test_replication_jobs(site: RealNode) -> None:
    replication, replica = "/cluster/replication", {"id": "100-0", "type": "local", "target": "beta"}
    assert not await mismatches(
        site,
        ("POST", replication, replica, 500, "Guest '100' does not exist"),
        ("GET", f"{replication}/100-0", {}, 500, "no such replication job '100-0'"),
        ("PUT", f"{replication}/100-0", {"rate": 1}, 500, "no such job '100-0'"),
        ("DELETE", f"{replication}/100-0", {}, 500, "no such job '100-0'"),
    )
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64)
    assert not await mismatches(site, ("POST", replication, replica, 500, "Target 'beta' does not exist"))

"""The settings of backup and replication jobs."""

from cluster.control.store_requests import StoreWrite
from datacenter import gateway
from tests.api.on_node.conftest import NODE, RealNode

JOB = "/cluster/backup/nightly"


async def test_exclude_on_its_own_keeps_the_pool(site: RealNode) -> None:
    for vmid in (100, 101, 102):
        await site.api("POST", f"{NODE}/qemu", vmid=vmid, memory=64)
    await site.api("POST", "/pools", poolid="lab")
    await site.api("PUT", "/pools", poolid="lab", vms="100,101")
    await site.api("POST", "/cluster/backup", id="nightly", schedule="yearly", pool="lab")
    for values, included in (({"pool": "lab", "exclude": 100}, [101]), ({"exclude": 101}, [100])):
        await site.api("PUT", JOB, **values)
        assert [each["id"] for each in (await site.api("GET", f"{JOB}/included_volumes"))["children"]] == included


async def test_the_tree_of_included_volumes_marks_its_leaves(site: RealNode) -> None:
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64, scsi0="local:0.01")
    await site.api("POST", f"{NODE}/qemu", vmid=101, memory=64)
    await site.api("POST", "/cluster/backup", id="nightly", schedule="yearly", vmid="100,101,102")
    guests = (await site.api("GET", f"{JOB}/included_volumes"))["children"]
    assert [each["leaf"] for each in (*guests, *guests[0]["children"])] == [0, 1, 1, 1]


async def test_weekdays_without_a_time_are_refused(site: RealNode) -> None:
    await site.api("POST", "/cluster/backup", id="nightly", schedule="yearly", all=1)
    assert "starttime" in await site.failure("PUT", JOB, dow="sat")


async def test_a_replication_setting_that_is_both_given_and_deleted_is_deleted(site: RealNode) -> None:
    job = "/cluster/replication/100-0"
    await gateway.call(StoreWrite("replication.cfg", b"local: 100-0\n\ttarget beta\n"))
    await site.api("PUT", job, rate=2, comment="text", delete="rate")
    assert (await site.api("GET", job)).keys() & {"rate", "comment"} == {"comment"}

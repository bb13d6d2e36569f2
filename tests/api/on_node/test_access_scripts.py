"""What scripts for Proxmox VE expect of realms, pools and the lists about a node."""

from tests.api.on_node.conftest import RealNode
from tests.api.on_node.statuses import mismatches

REALM = {"realm": "office", "type": "ldap", "server1": "127.0.0.1", "base_dn": "dc=test", "user_attr": "uid"}


async def test_errors_have_the_statuses_and_phrases_that_clients_test(site: RealNode) -> None:
    job, values = "/cluster/jobs/realm-sync/people", {"realm": "office", "schedule": "yearly", "scope": "both"}
    assert not await mismatches(
        site,
        ("GET", job, {}, 400, "No such job 'people'"),
        ("DELETE", job, {}, 500, "No such job 'people'"),
        ("POST", job, values, 500, "No such realm 'office'"),
        ("POST", "/access/domains/office/sync", {}, 400, "does not exist"),
        ("POST", "/access/domains", REALM, 200, ""),
        ("PUT", "/access/domains/office", {"comment": "a", "digest": "0" * 40}, 500, "detected modified configuration"),
        ("POST", "/pools", {"poolid": "shop"}, 200, ""),
        ("PUT", "/pools", {"poolid": "shop", "vms": "100,web"}, 400, "must be like 100,101"),
        ("PUT", "/pools", {"poolid": "shop", "vms": "100"}, 200, ""),
    )


async def test_the_ha_status_has_a_fencing_row_before_ha_is_used(site: RealNode) -> None:
    rows = await site.api("GET", "/cluster/ha/status/current")
    assert [(row["id"], row["node"], row.get("armed-state")) for row in rows] == [
        ("quorum", "alpha", None),
        ("fencing", "alpha", "standby"),
    ]


async def test_the_resources_have_a_network_row_for_each_visible_zone(site: RealNode) -> None:
    await site.api("POST", "/cluster/sdn/zones", zone="lab", type="simple")
    await site.api("PUT", "/cluster/sdn")
    await site.grant("joe@pve", {"/sdn/zones/lab": "PVEAuditor"})

    async def networks(user: str) -> list[tuple[str, ...]]:
        rows = (await site.call(user, "GET", "/cluster/resources", {})).json()["data"]
        return [(row["id"], row["network-type"], row["network"]) for row in rows if row["type"] == "network"]

    lab = ("network/alpha/zone/lab", "zone", "lab")
    assert await networks("root@pam") == [("network/alpha/zone/localnetwork", "zone", "localnetwork"), lab]
    assert await networks("joe@pve") == [lab]


async def test_a_pool_lists_a_storage_that_the_caller_may_not_see_by_its_name(site: RealNode) -> None:
    await site.api("POST", "/pools", poolid="shop")
    await site.api("PUT", "/pools", poolid="shop", storage="local,gone")
    await site.grant("joe@pve", {"/pool/shop": "PVEPoolAdmin"})
    assert (await site.call("joe@pve", "GET", "/pools/shop", {})).json()["data"]["members"] == [
        {"id": "storage/alpha/local", "type": "storage", "storage": "local", "node": "alpha", "status": "unknown"}
    ]


async def test_an_empty_value_deletes_a_realms_setting(site: RealNode) -> None:
    await site.api("POST", "/access/domains", **REALM, comment="Office", filter="")
    await site.api("PUT", "/access/domains/office", comment="")
    assert not {"comment", "filter"} & (await site.api("GET", "/access/domains/office")).keys()

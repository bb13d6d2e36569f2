"""What scripts get when they change and read firewall rules, aliases, IP sets and security groups."""

import pytest

from tests.api.on_node.conftest import NODE, RealNode
from tests.api.on_node.statuses import mismatches

DC, GUEST = "/cluster/firewall", f"{NODE}/qemu/100/firewall"
ALIASES, SET, RULES = f"{DC}/aliases", f"{DC}/ipset/office", f"{DC}/rules"


@pytest.fixture(autouse=True)
async def objects(site: RealNode) -> None:
    await site.api("POST", f"{NODE}/qemu", vmid=100, memory=64)
    await site.api("POST", ALIASES, name="web", cidr="192.0.2.7", comment="old")
    await site.api("POST", f"{DC}/ipset", name="office")
    await site.api("POST", SET, cidr="192.0.2.9", nomatch=1, comment="old")
    await site.api("POST", f"{DC}/groups", group="mail")


async def test_missing_and_existing_objects_have_the_status_and_text_that_clients_test(site: RealNode) -> None:
    assert not await mismatches(
        site,
        ("POST", ALIASES, {"name": "web", "cidr": "::1"}, 400, "alias 'web' already exists"),
        ("POST", f"{DC}/ipset", {"name": "office"}, 400, "IPSet 'office' already exists"),
        ("POST", SET, {"cidr": "192.0.2.9"}, 400, "address '192.0.2.9' already exists"),
        ("POST", f"{DC}/groups", {"group": "mail"}, 400, "Security group 'mail' already exists"),
        ("POST", f"{DC}/ipset", {"name": "new", "rename": "gone"}, 400, "IPSet 'gone' does not exist"),
        ("POST", f"{DC}/groups", {"group": "new", "rename": "gone"}, 400, "Security group 'gone' does not exist"),
        ("GET", f"{ALIASES}/gone", {}, 400, "no such alias"),
        ("PUT", f"{ALIASES}/gone", {"cidr": "::1"}, 400, "no such alias"),
        ("GET", f"{SET}/192.0.2.1", {}, 400, "no such IP/Network"),
        ("PUT", f"{SET}/192.0.2.1", {}, 400, "no such IP/Network"),
        ("DELETE", f"{ALIASES}/gone", {}, 200, ""),
        ("DELETE", f"{SET}/192.0.2.1", {}, 200, ""),
        ("DELETE", f"{DC}/ipset/gone", {}, 500, "no such IPSet 'gone'"),
        ("GET", f"{RULES}/0", {}, 500, "no rule at position 0"),
        ("POST", SET, {"cidr": "gone"}, 500, "no such alias 'gone'"),
        ("POST", RULES, {"type": "in", "action": "DROP", "source": "gone"}, 400, "no such alias 'gone'"),
        ("POST", RULES, {"type": "in", "action": "DROP", "source": "+gone"}, 400, "no such ipset 'gone'"),
        ("POST", RULES, {"type": "in", "action": "DROP", "source": "web"}, 200, ""),
        ("DELETE", f"{ALIASES}/web", {}, 500, "still used"),
    )


async def test_an_update_keeps_omitted_values_and_sorts_aliases_and_entries(site: RealNode) -> None:
    await site.api("PUT", f"{ALIASES}/web", cidr="192.0.2.8")
    await site.api("PUT", f"{SET}/192.0.2.9", comment="new")
    await site.api("POST", ALIASES, name="db", cidr="::1")
    await site.api("POST", SET, cidr="192.0.2.1")
    assert list(filter(None, site.text("firewall/cluster.fw").splitlines())) == [
        *("[ALIASES]", "db ::1", "web 192.0.2.8 # old"),
        *("[IPSET office]", "192.0.2.1", "!192.0.2.9 # new"),
        "[group mail]",
    ]


async def test_an_entry_is_deleted_and_updated_in_any_spelling(site: RealNode) -> None:
    async def entries() -> list[tuple[str, str]]:
        return [(row["cidr"], row.get("comment", "")) for row in await site.api("GET", SET) if ":" in row["cidr"]]

    for cidr in ("2001:db8::1", "2001:db8::0:1", "2001:0db8::1"):
        await site.api("POST", SET, cidr=cidr)
    await site.api("DELETE", f"{SET}/2001:db8::0:1")  # an exact match is the only one
    assert await entries() == [("2001:0db8::1", ""), ("2001:db8::1", "")]
    await site.api("DELETE", f"{SET}/2001:db8:0::1")
    assert await entries() == []

    await site.api("POST", SET, cidr="2001:db8::1")
    await site.api("PUT", f"{SET}/2001:db8:0::1", comment="new")
    assert await entries() == [("2001:db8:0::1", "new")]


async def test_updates_of_a_rule(site: RealNode) -> None:
    await site.api("POST", RULES, type="in", action="DROP", enable=1)
    for values, line in (
        ({"moveto": 0, "action": "ACCEPT"}, "IN ACCEPT"),
        ({"macro": "ssh"}, "IN SSH(ACCEPT)"),
        ({"comment": "text", "delete": "comment"}, "IN SSH(ACCEPT)"),
    ):
        await site.api("PUT", f"{RULES}/0", **values)
        assert line in site.text("firewall/cluster.fw").splitlines(), values


async def test_rules_follow_a_renamed_security_group(site: RealNode) -> None:
    firewalls = (DC, f"{NODE}/firewall", GUEST)
    for each in firewalls:
        await site.api("POST", f"{each}/rules", type="group", action="mail")
    # A revert would restore only one of the files.
    assert "still used" in await site.failure("POST", f"{DC}/groups", group="smtp", rename="mail", trial=60)
    await site.api("PUT", f"{GUEST}/rules/0", enable=1, trial=60)
    assert "pending confirmation" in await site.failure("POST", f"{DC}/groups", group="smtp", rename="mail")
    await site.api("POST", f"{DC}/trials", place="/vms/100")
    await site.api("POST", f"{DC}/groups", group="smtp", rename="mail")
    assert [(await site.api("GET", f"{each}/rules/0"))["action"] for each in firewalls] == ["smtp"] * 3


async def test_a_rule_has_the_ip_version_of_its_addresses_or_protocol(site: RealNode) -> None:
    for values, version in (
        ({"source": "web"}, 4),
        ({"source": "+office", "dest": "fd00::/8"}, 6),
        ({"proto": "icmp"}, 4),
        ({"proto": "ipv6-icmp"}, 6),
        ({"source": "+office"}, None),
    ):
        await site.api("POST", f"{GUEST}/rules", type="in", action="DROP", **values)
        assert (await site.api("GET", f"{GUEST}/rules/0")).get("ipversion") == version, values


async def test_a_reference_has_a_scope_only_if_the_guest_has_the_same_name(site: RealNode) -> None:
    await site.api("POST", f"{GUEST}/aliases", name="Web", cidr="::1")
    assert {each["ref"] for each in await site.api("GET", f"{DC}/refs")} == {"web", "+office"}
    references = {(each["scope"], each["ref"]) for each in await site.api("GET", f"{GUEST}/refs")}
    assert references == {("dc", "dc/web"), ("dc", "+office"), ("guest", "web")}

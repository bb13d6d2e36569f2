"""The Networks page over a real daemon with a simulated host network."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from datacenter import gateway
from tests.datacenter.dialog_form import errors, form_values, open_form, post_form, save, submit
from tests.datacenter.reader import Reader, text
from tests.node.alone import Alone, alone

PAGE = "/datacenter/networks"
USERS = "user:audit@pve:1:0::::::\nuser:nobody@pve:1:0::::::\nacl:1:/:audit@pve:PVEAuditor:\n"


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        yield started
        await gateway.client().close()


@pytest.fixture
def root(node: Alone) -> Reader:
    return Reader(node, "root@pam")


async def api(user: Reader, path: str, **query: str) -> Any:
    return (await user.get(f"/api2/json{path}", **query)).json()["data"]


async def pending_lines(user: Reader) -> list[str]:
    diff = (await api(user, "/nodes/alpha/network-status"))["changes"].splitlines()[2:]
    return [" ".join(line.split()) for line in diff if line[0] in "+-"]


async def save_pending(user: Reader, dialog: str, **typed: str | list[str]) -> Any:
    url = f"{PAGE}/interfaces/{dialog}"
    return await post_form(user, url, await open_form(user, url) | {"save": ["1"]}, **typed)


async def test_a_pending_change_is_shown_with_its_diff_and_reverted(root: Reader) -> None:
    typed = {"vlan-id": "20", "cidr-alpha": "10.20.0.1/24"}
    assert (await save_pending(root, "add-vlan", **typed)).status_code == 200
    for tab in ("", "/interfaces"):
        page = await root.page(PAGE + tab)
        assert "Review and apply" in page and "iface eno1.20 inet static" in page
    await save(root, f"{PAGE}/actions/revert")
    assert await pending_lines(root) == []


async def test_errors_are_next_to_their_fields(root: Reader) -> None:
    url = f"{PAGE}/interfaces/add-vlan"
    assert list(errors(await submit(root, url, **{"vlan-id": "20"}))) == ["cidr-alpha"]
    assert list(errors(await submit(root, url, **{"vlan-id": "20", "cidr-alpha": "10.20.0.300/24"}))) == ["cidr-alpha"]
    assert list(errors(await submit(root, url, **{"vlan-id": "x", "method": ""}))) == ["vlan-id"]
    assert list(errors(await submit(root, url, **{"vlan-id": "20", "nodes": []}))) == ["nodes"]
    assert await pending_lines(root) == []


async def test_an_edit_changes_only_what_was_typed(root: Reader) -> None:
    await save_pending(root, "edit?iface=eno1&node=alpha")
    assert await pending_lines(root) == []
    await save_pending(root, "edit?iface=eno1&node=alpha", mtu="9000")
    assert await pending_lines(root) == ["+ mtu 9000"]
    await save_pending(root, "edit?iface=eno1&node=alpha", mtu="")
    assert await pending_lines(root) == []


@pytest.mark.parametrize(
    ("dialog", "typed", "name"),
    [("add-bridge", {"bridge_vlan_aware": "1"}, "vmbr0"), ("add-bond", {"slaves": ["eno1", "eno2"]}, "bond0")],
)
async def test_a_new_interface_takes_over_the_address_and_gives_it_back(
    root: Reader, dialog: str, typed: dict[str, Any], name: str
) -> None:
    await save_pending(root, dialog, **typed)
    created = await pending_lines(root)
    assert f"+iface {name} inet static" in created
    assert (await save_pending(root, f"edit?iface={name}&node=alpha")).status_code == 200
    assert await pending_lines(root) == created
    await save_pending(root, f"delete?iface={name}&node=alpha")
    assert await pending_lines(root) == []


async def test_earlier_pending_changes_are_not_applied_unseen(root: Reader) -> None:
    await save_pending(root, "edit?iface=eno2&node=alpha", mtu="9000")
    url = f"{PAGE}/interfaces/add-vlan"
    form = await open_form(root, url) | {"vlan-id": ["20"], "method": [""]}
    assert "Review them" in errors(await post_form(root, url, form))[""]
    checked = await root.post(f"{PAGE}/check/add-vlan", **form)
    assert "already pending" in text(checked) and "mtu 9000" in text(checked)
    assert "Apply network change" in text(await post_form(root, url, form | form_values(text(checked))))


async def test_a_nat_network_gets_a_zone_a_gateway_and_a_dhcp_range(root: Reader) -> None:
    await save(root, f"{PAGE}/vnets/create", vnet="lab")
    await save(root, f"{PAGE}/vnets/create", vnet="test", apply=[])
    (zone,) = await api(root, "/cluster/sdn/zones")
    assert (zone["zone"], zone["type"], zone["dhcp"]) == ("nat", "simple", "dnsmasq")
    (subnet,) = await api(root, "/cluster/sdn/subnets", running="1")
    assert (subnet["cidr"], subnet["gateway"], subnet["snat"]) == ("10.100.0.0/24", "10.100.0.1", 1)
    assert subnet["dhcp-range"] == [{"start-address": "10.100.0.100", "end-address": "10.100.0.254"}]
    assert "2 changes are not applied yet." in await root.page(f"{PAGE}/vnets")
    await save(root, f"{PAGE}/actions/revert-sdn")
    assert [each["vnet"] for each in await api(root, "/cluster/sdn/vnets")] == ["lab"]


async def test_a_refused_network_leaves_nothing_behind(root: Reader) -> None:
    url = f"{PAGE}/vnets/create"
    assert list(errors(await submit(root, url, vnet="lab", subnet="224.0.0.0/24"))) == ["subnet"]
    assert list(errors(await submit(root, url, vnet="mesh", type="vxlan", vni="99999999"))) == ["vni"]
    assert list(errors(await submit(root, url, vnet="office", type="vlan", tag="20"))) == ["bridge"]
    assert (await api(root, "/cluster/sdn/status"))["pending"] == 0


async def test_saving_sdn_dialogs_unchanged_leaves_nothing_pending(root: Reader) -> None:
    await save(root, f"{PAGE}/vnets/create", vnet="lab")
    await save(root, f"{PAGE}/vnets/create", vnet="mesh", type="vxlan")
    await save(root, f"{PAGE}/port-forwards/add", port="8080", **{"target-address": "10.100.0.5"})
    await save(root, f"{PAGE}/actions/apply-sdn")
    pages = await root.page(f"{PAGE}/vnets") + await root.page(f"{PAGE}/port-forwards")
    dialogs = re.findall(r'hx-get="([^"]*/edit\?[^"]*)"', pages)
    assert len(dialogs) == 6
    for url in dialogs:
        await save(root, url)
    assert (await api(root, "/cluster/sdn/status"))["pending"] == 0


async def test_a_network_is_built_from_a_zone_and_a_subnet(root: Reader) -> None:
    await save(root, f"{PAGE}/zones/add", zone="own", type="simple", nodes="alpha")
    await save(root, f"{PAGE}/vnets/create", vnet="lab", zone="own")
    url = f"{PAGE}/subnets/add"
    assert list(errors(await submit(root, url, subnet="10.7.0.0/24", ranges="10.8.0.1-10.8.0.9"))) == ["ranges"]
    await save(root, url, subnet="10.7.0.0/24", gateway="10.7.0.1", ranges="10.7.0.10 - 10.7.0.19, 10.7.0.30-10.7.0.39")
    assert "10.7.0.10-10.7.0.19, 10.7.0.30-10.7.0.39" in await root.page(f"{PAGE}/vnets")


async def test_an_address_is_reserved_changed_and_released(root: Reader) -> None:
    await save(root, f"{PAGE}/vnets/create", vnet="lab")
    await save(root, f"{PAGE}/addresses/add", ip="10.100.0.5", mac="bc:24:11:00:00:01")
    await save(root, f"{PAGE}/addresses/edit?vnet=lab&ip=10.100.0.5", address="10.100.0.6")
    await save(root, f"{PAGE}/addresses/delete?vnet=lab&ip=10.100.0.6")
    assert [each["ip"] for each in await api(root, "/cluster/sdn/ipams/pve/status")] == ["10.100.0.1"]


async def test_a_network_is_deleted_with_its_subnets_unless_a_guest_uses_it(node: Alone, root: Reader) -> None:
    await save(root, f"{PAGE}/vnets/create", vnet="lab", dhcp=[])
    await save(root, f"{PAGE}/port-forwards/add", port="8080", **{"target-address": "10.100.0.5"})
    await save(root, f"{PAGE}/actions/apply-sdn")
    await node.write("nodes/alpha/qemu-server/100.conf", "name: web\nnet0: virtio=BC:24:11:00:00:01,bridge=lab\n")
    assert "100 web" in await root.page(PAGE)
    url, tree = f"{PAGE}/vnets/delete?vnet=lab", node.daemon.local_store.tree
    subnets = tree.read("sdn/subnets.cfg").decode().rstrip() + "\n\tdnszoneprefix lab\n"  # no dialog sets this
    await node.write("sdn/subnets.cfg", subnets)
    assert "still used by guests (100)" in errors(await submit(root, url))[""]
    assert tree.read("sdn/subnets.cfg").decode() == subnets
    assert len(await api(root, "/cluster/sdn/port-forwards")) == 1
    await node.write("nodes/alpha/qemu-server/100.conf", "name: web\n")
    await save(root, url)
    assert await api(root, "/cluster/sdn/subnets") == await api(root, "/cluster/sdn/port-forwards") == []


async def test_buttons_that_a_user_may_not_use_are_disabled_with_the_reason(node: Alone) -> None:
    await node.write("user.cfg", USERS)
    auditor, nobody = Reader(node, "audit@pve"), Reader(node, "nobody@pve")
    assert 'disabled title="Requires Sys.Modify on the node."' in await auditor.page(f"{PAGE}/interfaces")
    assert 'disabled title="Requires SDN.Allocate on the zone or VNet."' in await auditor.page(f"{PAGE}/vnets")
    for tab in ("", "/interfaces", "/vnets", "/port-forwards", "/addresses"):
        page = await nobody.page(PAGE + tab)
        assert "eno1" not in page and 'disabled title="Requires Sys.Audit on /."' in page


async def test_the_former_url_redirects(root: Reader) -> None:
    assert (await root.get(f"{PAGE}/bridges")).headers["Location"] == PAGE


async def test_a_problem_in_the_sdn_files_is_listed_until_it_is_corrected(root: Reader, node: Alone) -> None:
    await node.write("sdn/zones.cfg", "vlan: tags\n\tbridge vmbr0\n")
    await node.write("sdn/vnets.cfg", "vnet: trunk\n\tzone tags\n\ttag 30\n\tvlanaware 1\n")
    assert "VNet trunk: vlanaware is not supported" in await root.page(f"{PAGE}/vnets")
    await save(root, f"{PAGE}/vnets/edit?vnet=trunk", vlanaware=[])
    assert "VNet trunk:" not in await root.page(f"{PAGE}/vnets")


async def test_a_routed_network_has_only_the_public_address(root: Reader) -> None:
    await save(root, f"{PAGE}/vnets/create", vnet="public", subnet="", apply=[])
    await save(root, f"{PAGE}/subnets/add", subnet="203.0.113.5/32", gateway="198.51.100.30")
    (subnet,) = await api(root, "/cluster/sdn/subnets")
    assert (subnet["cidr"], subnet["gateway"]) == ("203.0.113.5/32", "198.51.100.30") and not subnet.get("snat")

"""What the network managers' adapters read and store. tests/hosts/ runs the real programs."""

from unittest.mock import AsyncMock

import pytest

from cluster.errors import InvalidInput
from cluster.netconfig import file_io, kernel, tools
from cluster.netconfig.direct.manager import Direct
from cluster.netconfig.ifupdown import clients
from cluster.netconfig.network_manager import nmcli
from cluster.netconfig.networkd import files
from tests.netconfig.states import UPLINK, link, route, state
from tests.network.host.hosts import BRIDGE, applied, edited


async def test_without_a_manager_only_static_settings_are_stored(tmp_path, monkeypatch):
    monkeypatch.setattr(kernel, "state", AsyncMock(return_value=UPLINK))
    manager, before, path = Direct(tmp_path), kernel.layout(UPLINK), tmp_path / "interfaces.json"
    with pytest.raises(InvalidInput, match="DHCP"):
        await manager.files(edited(before, "update eno1 method6=dhcp"))
    path.write_bytes((await manager.files(edited(before, BRIDGE)))[path])
    assert (await manager.read({}))["vmbr0"] == applied(before, BRIDGE)["vmbr0"]
    assert await manager.files(edited(applied(before, BRIDGE), "delete vmbr0 take-over=1")) == {path: None}


def test_networkd_files_are_found_in_the_order_of_systemd(tmp_path, monkeypatch):
    for name in ("ETC", "RUN", "STATE"):
        monkeypatch.setattr(files, name, tmp_path / name)
    monkeypatch.setattr(files, "DIRECTORIES", (files.ETC, files.RUN))
    for name, text in {
        "STATE/links/1": f"NETWORK_FILE={files.RUN}/a.network", "STATE/leases/1": "CLIENTID=ff0000001000020000",
        "RUN/a.network": "[Link]\nMTUBytes=1400", "ETC/a.network.d/x.conf": "[Link]\nMTUBytes=9000",
        "ETC/b.netdev": "[NetDev]\nName=shown", "RUN/b.netdev": "[NetDev]\nName=hidden",
        "RUN/c.netdev": "[NetDev]\nName=deleted", "ETC/c.netdev.d/x.conf": "[Match]\nHost=!*",
    }.items():  # fmt: skip
        file_io.write(tmp_path / name, text.encode(), 0o644)
    found = files.configuration({"eno1": link("eno1")})
    assert found.network("eno1").get("Link", "MTUBytes") == "9000"
    assert ([*found.netdevs], found.iaids) == (["shown"], {"eno1": 16})


async def test_networkmanager_reports_the_dhcp_identity_and_the_metric_without_its_penalty(monkeypatch):
    block = (
        "GENERAL.DEVICE:{}\nGENERAL.TYPE:ethernet\nGENERAL.STATE:100 ({})\nGENERAL.CON-UUID:u\nGENERAL.CON-PATH:/1\n"
    )
    output = block.format("eno1", "connected") + "IP6.ROUTE[1]:dst = ::/0, nh = fe80::1, mt = 20100\n"
    output += "DHCP4.OPTION[2]:dhcp_client_identifier = 01:52\n\n" + block.format("eno2", "connected (externally)")
    monkeypatch.setattr(tools, "run", AsyncMock(return_value=output))
    identity = {("ipv6", "route-metric"): "100", ("ipv4", "dhcp-client-id"): "01:52"}
    assert [(each.uuid, each.identity) for each in (await nmcli.devices()).values()] == [("u", identity), ("", {})]


async def test_a_rollback_restores_only_a_lease_that_was_not_renewed(tmp_path, monkeypatch):
    leased = state(link("eno1", "192.0.2.7/24*"), four=[route("default", "eno1", "192.0.2.1", protocol="dhcp")])
    leased.addresses("eno1")[0]["valid_life_time"] = 100
    monkeypatch.setattr(kernel, "state", AsyncMock(side_effect=[leased, state(link("eno1"))]))
    monkeypatch.setattr(tools, "attempt", ip := AsyncMock())
    clients.record_leases(leased, ["eno1"], tmp_path)
    await clients.restore_leases(tmp_path)
    ip.assert_not_called()
    await clients.restore_leases(tmp_path)
    assert ip.call_args.kwargs["given"].splitlines() == [
        "address replace 192.0.2.7/24 dev eno1 valid_lft 700 preferred_lft 700",
        "route replace 0.0.0.0/0 via 192.0.2.1 dev eno1 table main proto dhcp",
    ]

"""The parameters and rows of /cluster/sdn. The daemon checks the values, and refuses what Quire does not apply."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import UNSET, Meta, UnsetType

from datacenter.api.endpoint import OpenRow, Parameters
from datacenter.api.types import Digest, Filter, GuestId, WordList

Name = Annotated[
    str, Meta(pattern=r"\A[A-Za-z][A-Za-z0-9]{1,7}\Z", description="2 to 8 letters and digits, starting with a letter")
]
# An edited file can have other names, and those objects must remain readable and deletable.
StoredName = Annotated[str, Meta(pattern=r"\A[A-Za-z0-9_.:-]{1,80}\Z", description="an ID of at most 80 characters")]
Setting = Annotated[str, Meta(max_length=256, description="text of at most 256 characters")]
SettingList = Annotated[str, Meta(max_length=16384, description="a comma-separated list", extra={"list": True})]
Port = Annotated[int, Meta(ge=1, le=65535, description="a port from 1 to 65535")]
Unsupported = Annotated[str, Meta(max_length=4096, description="omitted, because Quire does not support it")]


class Views(Parameters, kw_only=True):
    """`running` selects the applied config. `pending` adds the changes that are not applied yet."""

    running: bool = False
    pending: bool = False


class ListViews(Views, kw_only=True):
    type: Filter | None = None
    full: bool = False


class Locked(Parameters, kw_only=True, rename="kebab"):
    lock_token: Setting = ""


class Releasing(Locked, kw_only=True):
    release_lock: bool = True


class NewLock(Parameters, kw_only=True, rename="kebab"):
    allow_pending: bool = False


class Unlocking(Locked, kw_only=True):
    force: bool = False


class ZoneSettings(Locked, kw_only=True):
    nodes: SettingList | None = None
    mtu: int | None = None
    ipam: Setting | None = None
    dhcp: Setting | None = None
    bridge: Setting | None = None
    peers: SettingList | None = None
    vxlan_port: Port | None = None
    advertise_subnets: bool | None = None
    bridge_disable_mac_learning: bool | None = None
    disable_arp_nd_suppression: bool | None = None
    exitnodes_local_routing: bool | None = None
    dp_id: int | None = None
    tag: int | None = None
    vrf_vxlan: int | None = None
    controller: Unsupported | None = None
    dns: Unsupported | None = None
    dnszone: Unsupported | None = None
    exitnodes: Unsupported | None = None
    exitnodes_primary: Unsupported | None = None
    fabric: Unsupported | None = None
    mac: Unsupported | None = None
    reversedns: Unsupported | None = None
    rt_import: Unsupported | None = None
    vlan_protocol: Unsupported | None = None


class NewZone(ZoneSettings, kw_only=True):
    """`type` is simple, vlan or vxlan. Without `peers`, a VXLAN zone uses the addresses of its nodes."""

    zone: Name
    type: Filter


class ZoneChange(ZoneSettings, kw_only=True):
    zone: StoredName
    type: Filter | None = None
    delete: WordList = ""
    digest: Digest | None = None


class ZoneView(Views, kw_only=True):
    zone: StoredName


class ZoneRemoval(Locked, kw_only=True):
    zone: StoredName


class VnetSettings(Locked, kw_only=True):
    type: Literal["vnet"] | None = None
    tag: int | None = None
    alias: Setting | None = None
    vlanaware: bool | None = None
    isolate_ports: bool | None = None


class NewVnet(VnetSettings, kw_only=True):
    """`tag` is the VLAN ID in a VLAN zone, and the VNI in a VXLAN zone."""

    vnet: Name
    zone: StoredName


class VnetChange(VnetSettings, kw_only=True):
    vnet: StoredName
    zone: StoredName | None = None
    delete: WordList = ""
    digest: Digest | None = None


class OfVnet(Parameters, kw_only=True):
    vnet: StoredName


class VnetView(Views, kw_only=True):
    vnet: StoredName


class VnetRemoval(Locked, kw_only=True):
    vnet: StoredName
    purge: bool = False


class SubnetSettings(Locked, kw_only=True):
    vnet: StoredName
    type: Literal["subnet"] | None = None
    gateway: Setting | None = None
    snat: bool | None = None
    dhcp_range: list[Setting] | None = None
    dhcp_dns_server: Setting | None = None
    dnszoneprefix: Unsupported | None = None


class NewSubnet(SubnetSettings, kw_only=True):
    """`subnet` is a network such as 10.0.0.0/24. Its ID becomes ZONE-10.0.0.0-24. Each `dhcp-range` is like
    start-address=10.0.0.100,end-address=10.0.0.200."""

    subnet: Setting


class SubnetChange(SubnetSettings, kw_only=True):
    subnet: StoredName
    delete: WordList = ""
    digest: Digest | None = None


class SubnetView(VnetView, kw_only=True):
    subnet: StoredName


class SubnetRemoval(VnetRemoval, kw_only=True):
    subnet: StoredName


class ForwardSettings(Locked, kw_only=True):
    vmid: GuestId | None = None
    target_address: Setting | None = None
    target_port: Port | None = None
    comment: Setting | None = None


class NewForward(ForwardSettings, kw_only=True):
    """From `port` on the nodes to a guest (`vmid`) or to `target-address`. `target-port` defaults to `port`."""

    vnet: StoredName
    port: Port
    protocol: Literal["tcp", "udp"] = "tcp"


class ForwardChange(ForwardSettings, kw_only=True):
    id: StoredName
    vnet: StoredName | None = None
    delete: WordList = ""
    digest: Digest | None = None


class ForwardViews(Views, kw_only=True):
    vnet: StoredName | None = None


class ForwardView(Views, kw_only=True):
    id: StoredName


class ForwardRemoval(Locked, kw_only=True):
    id: StoredName


class SdnObject(OpenRow, rename="kebab"):
    digest: str | UnsetType = UNSET
    state: Literal["new", "changed", "deleted"] | UnsetType = UNSET


class SdnZone(SdnObject, kw_only=True):
    zone: str
    type: str
    nodes: str | UnsetType = UNSET
    mtu: int | UnsetType = UNSET
    dhcp: str | UnsetType = UNSET
    bridge: str | UnsetType = UNSET
    peers: str | UnsetType = UNSET
    vxlan_port: int | UnsetType = UNSET


class SdnVnet(SdnObject, kw_only=True):
    vnet: str
    zone: str | UnsetType = UNSET
    tag: int | UnsetType = UNSET
    alias: str | UnsetType = UNSET
    vlanaware: int | UnsetType = UNSET
    isolate_ports: int | UnsetType = UNSET


class DhcpRange(OpenRow, rename="kebab"):
    start_address: str
    end_address: str


class SdnSubnet(SdnObject, kw_only=True):
    subnet: str
    zone: str
    dhcp_range: list[DhcpRange]
    vnet: str | UnsetType = UNSET
    cidr: str | UnsetType = UNSET
    gateway: str | UnsetType = UNSET
    snat: int | UnsetType = UNSET
    dhcp_dns_server: str | UnsetType = UNSET


class SdnPortForward(SdnObject, kw_only=True):
    """`ip` is the current target address. It is missing while the guest has no address in IPAM."""

    id: str
    protocol: str | UnsetType = UNSET
    port: int | UnsetType = UNSET
    vnet: str | UnsetType = UNSET
    vmid: int | UnsetType = UNSET
    target_address: str | UnsetType = UNSET
    target_port: int | UnsetType = UNSET
    comment: str | UnsetType = UNSET
    ip: str | UnsetType = UNSET


class SdnFirewallRule(OpenRow):
    pos: int

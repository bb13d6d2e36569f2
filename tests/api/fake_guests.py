"""What the fake node answers about guests: one machine, as a real node tells of it."""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING, Any

from cluster.control import firewall_requests as firewall
from cluster.control import guest_requests as ask
from cluster.control import migration_requests as moving
from cluster.control.container_requests import ContainerInterfaces, CreateContainer, GuestKind, PullImage
from cluster.control.deployment_requests import DeployVm
from cluster.control.network_requests import BridgeConfirm, BridgeList, BridgeMake, BridgeRemove, NetworkRevert
from cluster.errors import InvalidInput
from cluster.firewall import file as firewall_file
from cluster.guests.config import parse
from cluster.guests.identifiers import Identifiers, allowed
from cluster.guests.keys import Kind
from cluster.model import MachineState, NodeState
from cluster.node.guests.status.listing import current_row, stopped_row

if TYPE_CHECKING:
    from tests.api.fake_node import FakeNode

GUEST_ID = 100
CONFIG = parse(
    b"cores: 2\nmemory: 512\nname: web\nscsi0: local:100/vm-100-disk-0.qcow2,size=8G\n[PENDING]\nmemory: 1024\n"
)
NODE = NodeState("alpha", 1, 1, local=True, online=True, machines=(MachineState(GUEST_ID, "running", 0.0),))
SNAPSHOTS = [
    {"name": "before", "description": "", "snaptime": 1, "vmstate": 0},
    {"name": "current", "description": "You are here!", "digest": "d" * 40, "running": 1, "parent": "before"},
]

PLAN = {
    "running": True, "local_disks": [], "devices": [], "common_cpu": "kvm64", "has_cpu": False, "target": "beta",
    "nodes": [{"node": "beta", "hindrances": [], "warnings": [], "missing_storages": []}], "forecast": None,
}  # fmt: skip
DELETED = [{"vmid": 101, "name": "old", "deleted": 1, "until": 604801, "used": 4096}]
FIREWALL = asdict(firewall_file.parse(
    b"[ALIASES]\noffice 192.0.2.7\n[IPSET office]\n192.0.2.7\n[RULES]\nGROUP web\n[GROUP web]\nIN Web(ACCEPT)\n"
)) | {"holds": {}, "disabled": [], "digest": "d" * 40}  # fmt: skip
NAMES = {"macros": {"SSH": "tcp 22"}, "groups": {"web": ""}, "sets": {}, "aliases": {}, "digest": "d" * 40}


def answers(node: FakeNode, upid: str) -> dict[type[Any], Any]:
    def listed(request: ask.Guests) -> Any:
        sees = request.user == "root@pam" or "VM.Audit" in node.held
        is_selected = request.vmid == GUEST_ID if request.vmid else request.type != "lxc"
        if not (sees and is_selected and request.node in ("", "alpha")):
            return []
        return [current_row(stopped_row(GUEST_ID, "alpha", Kind.MACHINE, CONFIG.main), NODE, NODE.machines[0], 60.0)]

    def next_id(request: ask.NextGuestId) -> Any:
        if request.vmid in node.guests:
            raise InvalidInput("Parameter verification failed.", fields={"vmid": "a guest has this id already"})
        within = allowed(node.stored.get("datacenter.cfg", "").encode())
        return {"vmid": request.vmid or Identifiers().next_free(node.guests, 0.0, within)}

    def begun(_request: Any) -> Any:
        return {"upid": upid, "vmid": GUEST_ID}

    files = {"values": CONFIG.main, "pending": CONFIG.pending, "digest": "d" * 40, "notes": []}
    begins = (
        ask.CreateGuest, ask.ChangeGuest, ask.DestroyGuest, ask.CloneGuest, ask.MakeTemplate, ask.TakeSnapshot,
        ask.DeleteSnapshot, ask.RollBack, ask.StartGuest, ask.EndGuest, ask.SuspendGuest, ask.ResumeGuest,
        ask.ResizeDisk, ask.MoveDisk, ask.StartGuests, ask.EndGuests, ask.PurgeGuest, moving.MigrateGuest,
        moving.MigrateGuests, moving.BeginMaintenance, moving.EndMaintenance, ask.AdoptGuest, ask.GiveGuestBack,
        ask.ConvertGuest, CreateContainer, PullImage, DeployVm,
    )  # fmt: skip
    return {
        ask.Guests: listed, ask.VmStatusDetails: lambda request: [], ask.NextGuestId: next_id,
        ask.GuestConfig: lambda request: {"type": "qemu", "node": "alpha", **files},
        ask.GuestSnapshots: lambda request: SNAPSHOTS, ask.DescribeSnapshot: lambda request: None,
        ask.GuestFeature: lambda request: {"has": True, "nodes": ["alpha"]},
        ask.DeletedGuests: lambda request: DELETED, ask.RestoreGuest: lambda request: None,
        ask.GuestUsage: lambda request: [{"time": 0}, {"time": 60, "cpu": 0.5, "maxcpu": 2}],
        ask.AskAgent: lambda request: {}, ask.SendKey: lambda request: None,
        ask.CloudInitChanges: lambda request: [{"key": "ciupgrade", "value": "1", "pending": "0"}],
        ask.CloudInitDocument: lambda request: f"# {request.part}\n", ask.RenewCloudInit: lambda request: None,
        BridgeList: lambda request: [{"bridge": "vmbr0", "ports": ["eth0"], "own": 1}], BridgeMake: begun,
        BridgeConfirm: lambda request: None, BridgeRemove: lambda request: None,
        NetworkRevert: lambda request: None,
        moving.PlanMigration: lambda request: PLAN, moving.SwitchBalance: lambda request: None,
        moving.PlanMigrations: lambda request: [{"vmid": GUEST_ID, "target": "beta"}],
        moving.PlanMaintenance: lambda request: [{"vmid": GUEST_ID, "target": "beta"}],
        moving.Placement: lambda request: {"memory": 0.5, "maintenance": "", "automatic": False, "advice": None},
        ask.ForeignGuests: lambda request: [
            {"uuid": "u", "type": "qemu", "name": "old", "status": "running", "obstacles": []}
        ],
        GuestKind: lambda request: None,  # so that the one guest answers below both paths
        ContainerInterfaces: lambda request: [{"ifname": "lo", "address": "00:00:00:00:00:00"}],
        firewall.ReadFirewall: lambda request: FIREWALL, firewall.FirewallNames: lambda request: NAMES,
        firewall.FirewallTrials: lambda request: [], firewall.FirewallLog: lambda request: [],
        firewall.ChangeFirewall: lambda request: None, firewall.EndFirewallTrial: lambda request: None,
        firewall.FirewallStatus: lambda request: {"state": "off"}, firewall.TryReach: lambda request: "open",
        firewall.ExplainReach: lambda request: {"verdict": "ACCEPT", "steps": []},
        **dict.fromkeys(begins, begun),
    }  # fmt: skip

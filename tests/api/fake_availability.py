"""What the fake daemon answers about high availability."""

from cluster.control import availability_requests as ask

RESOURCE = {"sid": "vm:100", "type": "vm", "state": "started", "max_restart": 1, "comment": ""}
RULE = {"rule": "web", "type": "node-affinity", "resources": "vm:100", "nodes": "alpha", "disable": 0, "errors": []}
STANDING = {
    "status": {}, "agents": {}, "nodes": [], "services": [], "quorum": {"node": "alpha", "quorate": 1},
    "known_s": 6.9, "lease_s": 14.3, "problem": "",
}  # fmt: skip
QUORUM = {"id": "quorum", "type": "quorum", "node": "alpha", "status": "OK", "quorate": 1}


def answers(node, upid):
    return {
        ask.Resources: lambda request: {"rows": [RESOURCE], "digest": "d" * 40, "notes": []},
        ask.Rules: lambda request: {"rows": [RULE], "digest": "d" * 40, "notes": []},
        ask.HaGroups: lambda request: {"rows": [{"group": "web"}], "digest": "d" * 40, "notes": []},
        ask.ChangeHaGroup: lambda request: None,
        ask.GetHaStatus: lambda request: STANDING, ask.StatusLines: lambda request: [QUORUM],
        ask.MoveResource: lambda request: {"sid": request.sid, "requested-node": request.node},
        ask.Replay: lambda request: {"serial": request.serial, "moves": [], "again": []},
        ask.TryFenceDevice: lambda request: "on",
        **dict.fromkeys((ask.SimulateFailure, ask.Decisions, ask.FenceDevices), lambda request: []),
        **dict.fromkeys((ask.ChangeResource, ask.ChangeRule, ask.Command, ask.ChangeFenceDevice), lambda request: None),
    }  # fmt: skip

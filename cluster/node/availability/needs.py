"""Who may ask what about high availability. A fence device's options can run programs, so they are root's."""

from __future__ import annotations

from cluster.control import availability_requests as ask
from cluster.control.request import Request
from cluster.node.access.demands import Need, audit, privilege, root

_CHANGE = privilege("Sys.Console", "/")

NEEDS: dict[type[Request], Need] = {
    **dict.fromkeys((ask.Resources, ask.Rules, ask.Standing, ask.Foresee, ask.Decisions, ask.Replay), audit),
    **dict.fromkeys((ask.ChangeResource, ask.ChangeRule, ask.MoveResource, ask.Command), _CHANGE),
    ask.StatusLines: audit, ask.FenceDevices: audit, ask.ChangeFenceDevice: root, ask.TryFenceDevice: _CHANGE,
}  # fmt: skip

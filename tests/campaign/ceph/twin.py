"""Compares the simulated Ceph with the real one. A difference is reported, but fails no life: it is not Quire's.

The simulation gets the same native commands. Quire's actions involve hosts, so their results are copied."""

from cluster.ceph.disks import Disk, OsdSpec
from cluster.node.ceph.client import CephRefusal
from cluster.node.ceph.simulated import changes, placement, queries
from cluster.node.ceph.simulated.state import OsdRecord, State

POOL = "ceph"
_SPEC = OsdSpec(uuid="", disk=Disk(path="", identity="", size=1, device_class="ssd"))


class Twin:
    def __init__(self):
        self.state, self._has_commands = State("twin"), False
        changes.COMMANDS["osd pool create"](self.state, {"pool": POOL})

    def apply(self, prefix, arguments):
        self._has_commands = True
        if prefix not in changes.ACCEPTED:
            changes.COMMANDS[prefix](self.state, arguments)

    def differences(self, facts, can_write):
        simulated = self._settings()
        self._copy(facts)
        if self._has_commands and simulated != self._settings():
            yield f"the commands lead to {simulated} instead of {self._settings()}"
        self._has_commands, pool = False, self.state.pools[POOL]
        copies = placement.copies(self.state, pool)
        if (copies >= pool["min_size"]) != can_write:
            yield f"with {copies} copies, it {'blocks' if can_write else 'accepts'} writes"
        elif can_write and copies != facts.copies():
            yield f"it has {copies} copies instead of {facts.copies()}"
        for osd in (each for each in facts.osds if each.is_up and can_write and copies == facts.copies()):
            if (answer := self._may_stop(osd)) != (facts.copies([osd.id]) >= facts.min_size):
                yield f"its ok-to-stop for osd.{osd.id} is {answer}"

    def _may_stop(self, osd):
        try:
            return bool(queries.COMMANDS["osd ok-to-stop"](self.state, {"ids": [osd.id]}))
        except CephRefusal:
            return False

    def _settings(self):
        state, pool = self.state, self.state.pools[POOL]
        osds = {
            key: (each.is_in, each.device_class, state.racks.get(each.host, "")) for key, each in state.osds.items()
        }
        return osds, pool["size"], pool["min_size"], state.rules[pool["crush_rule"]]["name"]

    def _copy(self, facts):
        state, pool = self.state, self.state.pools[POOL]
        state.osds = {
            each.id: OsdRecord(each.node, _SPEC, each.weight, each.is_in, assigned_class=each.device_class)
            for each in facts.osds
        }
        state.racks = {each.node: each.rack for each in facts.osds}
        state.hosts = {f"osd.{each.id}": each.node for each in facts.osds}
        state.live_hosts = list(state.racks)
        state.started = {f"osd.{each.id}": 1 for each in facts.osds if each.is_up}
        wanted = {"size": facts.size, "crush_rule": facts.rule, "min_size": facts.min_size}
        for key, value in wanted.items():
            if (state.rules[pool[key]]["name"] if key == "crush_rule" else pool[key]) != value:
                changes.COMMANDS["osd pool set"](state, {"pool": POOL, "var": key, "val": str(value)})

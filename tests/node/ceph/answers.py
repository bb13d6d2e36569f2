"""The JSON of a healthy Ceph cluster of any size, for a test to edit."""

import copy

from cluster.ceph.parsing import parse

TIB = 1 << 40


class Answers(dict):
    """Each host has OSDs of 1 TiB. An answer that is an exception is raised."""

    def __init__(self, hosts=3, per_host=1, stored=0):
        names, osds = [f"node{each}" for each in range(hosts)], range(hosts * per_host)
        buckets = [
            {"id": -2 - at, "name": name, "type": "host", "children": list(osds[at::hosts])}
            for at, name in enumerate(names)
        ]
        leaves = [{"id": each, "type": "osd", "crush_weight": 1, "device_class": "ssd"} for each in osds]
        self.sent = []
        self["health"] = {"status": "HEALTH_OK", "checks": {}}
        self["status"] = {
            "fsid": "fsid",
            "health": self["health"],
            "osdmap": {"epoch": 1},
            "mgrmap": {"available": True},
            "pgmap": {"pgs_by_state": [{"state_name": "active+clean", "count": 32}]},
        }
        self["mon dump"] = {"mons": [{"name": names[at], "rank": at} for at in range(3)], "quorum": [0, 1, 2]}
        self["mgr dump"] = {"active_name": names[0], "available": True, "standbys": [{"name": names[1]}]}
        self["osd tree"] = {
            "nodes": [
                {"id": -1, "name": "default", "type": "root", "children": [each["id"] for each in buckets]},
                *buckets,
                *leaves,
            ]
        }
        self["osd df"] = {"nodes": [{"id": each, "kb_used": 3 * stored // len(osds) >> 10} for each in osds]}
        self["osd metadata"] = [{"id": each, "ceph_version_short": "18.2.7"} for each in osds]
        self["osd dump"] = {
            "osds": [{"osd": each, "up": 1, "in": 1} for each in osds],
            "pools": [{"pool": 1, "pool_name": "vms", "size": 3, "min_size": 2, "crush_rule": 0}],
        }
        stats = {"stored": stored, "bytes_used": 3 * stored, "max_avail": len(osds) * TIB // 3 - stored}
        self["df"] = {"pools": [{"id": 1, "stats": stats}]}

    async def command(self, prefix, **_arguments):
        self.sent.append(prefix)
        if isinstance(answer := self.get(prefix), Exception):
            raise answer
        return copy.deepcopy(answer)

    def maps(self):
        return parse(self)

    def warn(self, code, *details, **more):
        check = {"summary": {"message": "Ceph's words"}, "detail": [{"message": each} for each in details], **more}
        self["health"]["status"], self["health"]["checks"][code] = "HEALTH_WARN", check
        return self

    def stop(self, osd, *, out=False):
        self["osd dump"]["osds"][osd] |= {"up": 0, "in": int(not out)}
        self["status"]["osdmap"]["epoch"] += 1
        return self

    def noout(self, host):
        self["osd dump"]["crush_node_flags"] = {host: ["noout"]}
        return self.warn("OSD_FLAGS", f"host {host} has flags noout")


def answering(node, command, *answers):
    """Replaces Ceph's next answers to a command."""
    original, left = node.client.command, list(answers)

    async def replaced(prefix, /, **arguments):
        if prefix != command or not left:
            return await original(prefix, **arguments)
        if isinstance(answer := left.pop(0), Exception):
            raise answer
        return answer

    node.client.command = replaced


def rule_steps(domain, device_class=""):
    root = f"default~{device_class}" if device_class else "default"
    return [{"op": "take", "item_name": root}, {"op": "chooseleaf_firstn", "num": 0, "type": domain}, {"op": "emit"}]

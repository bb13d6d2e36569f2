"""The endpoints and pages whose work may grow with the number of guests. Every other one is measured."""

import re

_NODE = "/nodes/{node}"

ABOUT_ALL = {
    "they list or sum up guests": (
        f"GET {_NODE}/(qemu|lxc|missing-disks)$|GET /cluster/(resources|metrics/export|backup-info/[a-z-]+$)",
        r"^/(metrics|nodes/\w+|menus/tags|machines/startable)?$|^/storage/",
        r"^/datacenter/(summary(/map)?|machines|capacity|networks|backup|palette/index|config/shown\?all)\b",
    ),
    "they offer a choice among all guests or templates": (
        "^/create/|/(copies|availability|guests|silences)/add|/(put-in|reassign|standing/assign)|/snapshots/list/delete",
    ),
    "they act on all guests of a node, or plan that": (
        f"{_NODE}/((start|stop|suspend|migrate)all|maintenance|power-plan)$|POST {_NODE}/status$",
        "/cluster/(bulk-action|updates/(plan|rolling))|/evacuation$",
    ),
    "they change the membership, or compare whole stores": (
        "(POST|PUT|DELETE) /cluster/config|GET /cluster/config/(removed|rotate-keys|join/taken|.*/(removal|rename))",
        "/quire/store/restore",
    ),
    "a job or schedule selects its guests among all": (
        "/cluster/(backup(/|$)|snapshot-schedules|jobs/(drill|calendar))|^/datacenter/snapshots/schedules",
    ),
    "they check the NICs of all guests": (
        "/cluster/(network-test|network-rollout|firewall/reach)|/network-status",
        f"(POST|PUT|DELETE) {_NODE}/(network|bridges)",
    ),
    "they show the recent changes, one of which added all the guests": ("^/datacenter/config(/shown)?$",),
    "they simulate a failure for every running guest": ("/what-if",),
    "they consist of many of the other calls": ("POST /cluster/acceptance-test$",),
    "their work depends on how long the test has taken": (
        f"({_NODE}|{{storage}})/rrddata|/events|^/datacenter/alerts|PUT {_NODE}/time",
    ),
}
_PATTERN = re.compile("|".join(each for patterns in ABOUT_ALL.values() for each in patterns))


def is_about_all(request):
    return bool(_PATTERN.search(request))

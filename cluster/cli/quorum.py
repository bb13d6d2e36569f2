"""`pvecm status`, `nodes` and `expected`.

Scripts parse this output, so it has the exact layout of Proxmox VE and corosync-quorumtool, including trailing spaces.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, argument, flag, flags, number, pick
from cluster.cli.membership import LINKS
from cluster.cli.output import is_text, present
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import NotInCluster, Unavailable

if TYPE_CHECKING:
    from cluster.control.membership_requests import ClusterConfiguration

COMMANDS = Commands(common=(FORMAT,))
QUORATE, NOT_QUORATE = 0, 2
QDEVICE = 0  # the node ID under which votequorum counts a QDevice's votes
REQUEST_S = 20.0
ALREADY_SHOWN = ("quorum", "lagging", "configuration")  # kinds of reasons that `status` prints in another form

Report = Mapping[str, Any]


@COMMANDS.add(
    "status",
    "Show the cluster's quorum and membership as seen by this node.",
    failed=1,
    exits=((QUORATE, "quorate"), (NOT_QUORATE, "not quorate")),
)
def status(values: Values, daemon: BlockingClient) -> int:
    config, report = _config(daemon), daemon.call({"method": "engine.report"})
    if config.get("fault"):
        print_error(config["fault"])
    if is_text(values):
        _print_status(config, report)
    else:
        _require_corosync(report)
        data = {
            "totem": config["totem"],
            "nodes": _members(config, report),
            **pick(report, "node_id", "ring", "quorum"),
        }
        present(data | {"lagging": report.get("lagging", [])}, values)
    return QUORATE if report["quorum"]["quorate"] else NOT_QUORATE


def _print_status(config: ClusterConfiguration, report: Report) -> None:
    print(_configuration_text(config["totem"] or {}, report.get("configuration", {}).get("encrypted")))
    _require_corosync(report)
    sys.stdout.write(_quorum_text(report) + "\n" + _membership_text(config, report, addresses=True))
    for name in report.get("lagging", ()):
        print_error(f"{name} is lagging: it has not acknowledged the latest writes for more than 10 s.")
    for reason in report.get("reasons", ()):
        if reason["kind"] not in ALREADY_SHOWN:
            print_error(reason["sentence"])
    for advice in report.get("advice", ()):
        print_error(f"Advice: {advice['sentence']} {advice['step']}")


@COMMANDS.add("nodes", "List the current cluster members.", failed=1)
def nodes(values: Values, daemon: BlockingClient) -> None:
    config, report = _config(daemon), daemon.call({"method": "engine.report"})
    _require_corosync(report)
    present(_members(config, report), values, ["", *_membership_text(config, report, addresses=False).splitlines()])


def _members(config: ClusterConfiguration, report: Report) -> list[dict[str, Any]]:
    configured = {int(node["nodeid"]): node for node in config["nodes"]}
    votes = _by_node_id(report["votes"])

    def member(node_id: int, node: Mapping[str, str]) -> dict[str, object]:
        return {
            "nodeid": node_id,
            "name": node.get("name", ""),
            "votes": votes.get(node_id, int(node.get("quorum_votes", 1))),
            "address": next((node[f"ring{link}_addr"] for link in LINKS if f"ring{link}_addr" in node), ""),
            "local": node_id == report["node_id"],
        }

    return [member(node_id, configured.get(node_id, {})) for node_id in sorted(report["nodes"])]


def _by_node_id(values: Report | None) -> dict[int, object]:
    return {int(node_id): value for node_id, value in (values or {}).items()}


def _configuration_text(totem: Mapping[str, object], encrypted: bool | None) -> str:
    """`encrypted` is what corosync reports. The config file is only the fallback."""
    rows = {
        "Name:": totem.get("cluster_name", "UNKOWN?"),  # Proxmox VE's spelling
        "Config Version:": totem.get("config_version", "-1"),
        "Transport:": totem.get("transport", "knet"),
        "Secure auth:": totem.get("secauth", "off") if encrypted is None else "on" if encrypted else "off",
    }
    return _section("Cluster information", rows)


def _quorum_text(report: Report) -> str:
    ring, quorum = report["ring"], report["quorum"]
    general = {
        "Date:": time.ctime(),
        "Quorum provider:": "corosync_votequorum",
        "Nodes:": len(report["nodes"]),
        "Node ID:": f"0x{report['node_id']:08x}",
        "Ring ID:": f"{ring['representative']:x}.{ring['sequence']:x}",
        "Quorate:": "Yes" if quorum["quorate"] else "No",
    }
    votes = {
        "Expected votes:": quorum["expected_votes"],
        "Highest expected:": quorum["highest_expected"],
        "Total votes:": quorum["total_votes"],
        "Quorum:": f"{quorum['quorum']} {' ' if quorum['quorate'] else 'Activity blocked'}",
        "Flags:": "".join(f"{each} " for each in quorum["flags"]),
    }
    return _section("Quorum information", general) + "\n" + _section("Votequorum information", votes)


def _membership_text(config: ClusterConfiguration, report: Report, *, addresses: bool) -> str:
    """List the members with addresses and hexadecimal IDs, or with names and decimal IDs."""
    devices = _by_node_id(report.get("devices"))
    label = "0x{:08x}" if addresses else "{:>10}"
    title = f" {'Qdevice':>10}" if devices else ""
    lines = ["Membership information", "-" * 22, f"{'Nodeid':>10} {'Votes':>10}{title} Name"]
    for member in _members(config, report):
        device = f" {devices.get(member['nodeid'], 'NR'):>10}" if devices else ""
        name = member["address" if addresses else "name"] + (" (local)" if member["local"] else "")
        lines.append(f"{label.format(member['nodeid'])} {member['votes']:>10}{device} {name}")
    if devices:
        votes = _by_node_id(report["votes"]).get(QDEVICE, 0)
        configured = "" if votes else f" (votes {report.get('device_votes', 0)})"
        lines.append(f"{label.format(QDEVICE)} {votes:>10} {'':>10} Qdevice{configured}")
    return "\n".join(lines) + "\n"


def _section(title: str, rows: Mapping[str, object]) -> str:
    return f"{title}\n{'-' * len(title)}\n" + "".join(f"{label:<17} {value}\n" for label, value in rows.items())


def _config(daemon: BlockingClient) -> ClusterConfiguration:
    config: ClusterConfiguration = daemon.call({"method": "cluster.config"})
    if config["totem"] is None and config.get("fault"):
        raise Unavailable(config["fault"])
    if config["totem"] is None:
        raise NotInCluster(
            "Is this node part of a cluster? It has no corosync.conf. "
            "Create a cluster with 'pvecm create', or join one with 'pvecm add'."
        )
    return config


def _require_corosync(report: Report) -> None:
    if report["running"] and report["quorum"] is not None and report["ring"] is not None:
        return
    if report.get("unanswered"):
        raise Unavailable(f"The quorum status is unknown: {report['unanswered']}. Check the host's load and retry.")
    reasons = (reason["sentence"] for reason in report.get("reasons", ()) if reason["kind"] == "quorum")
    reason = next(reasons, "Check that it is running.")
    raise Unavailable(f"The quorum status is unknown: corosync is not responding on this node. {reason}")


@COMMANDS.add(
    "expected",
    "Temporarily lower the expected votes while other nodes are off. The store stays read-only.",
    argument("expected", "Number of expected votes", "integer", minimum=1),
    number("lasts-s", "Seconds until the configured value is restored (default: 600)"),
    flag("force", "Proceed even if a missing node responds"),
    DRY_RUN,
    failed=1,
)
def expected(values: Values, daemon: BlockingClient) -> None:
    """Like corosync-quorumtool, this prints nothing to standard output. The consequences go to standard error."""
    request = {"method": "cluster.plan-expected", "expected": values["expected"]}
    if not values.get("dry-run"):
        request |= {"method": "cluster.set-expected", **flags(values, "force"), **pick(values, "lasts-s")}
    plan = daemon.call(request, REQUEST_S)
    present(plan, values, warnings=[*plan["sentences"], plan["obstacle"]])

"""The wizards that deploy Ceph and change its disks and nodes. Each ends with a review, and makes one API call."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.ceph_operation_requests import CandidateNode, Candidates
from cluster.errors import QuireError
from datacenter.api import internal_call
from datacenter.api.ceph import operations as api
from datacenter.ceph.state import ROOT_ONLY, Row, State
from datacenter.pages import fragment
from datacenter.sheets import forms, views
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog
from datacenter.sheets.fields import ADVANCED, ADVANCED_INLINE, Field, Values


async def review(request: Any, action: Action) -> HttpResponse:
    try:
        params = forms.read(action, request.POST)
        result = await internal_call.ask(request, "POST", action.call.path + api.REVIEW, params)
    except QuireError as error:
        response = views.error_response(request, action, error)
        response.headers["HX-Retarget"] = "#dialog-slot .form-errors"
        return response
    return fragment(request, "ceph/_review.html", review=result)


async def _candidates(request: Any) -> Candidates:
    found: Candidates = await internal_call.ask(request, "GET", api.CANDIDATES)
    return found


def _group(node: CandidateNode, **more: Any) -> Row:
    """A node in ceph/_disks.html."""
    free = [] if node["error"] else [each for each in node["disks"] if not each["obstacle"]]
    return {**node, "free": free, "taken": [each for each in node["disks"] if each["obstacle"]], **more}


async def _for_deployment(request: Any, _row: Values) -> Values:
    found = await _candidates(request)
    networks = ((each["cidr"], each["cidr"]) for each in found["networks"])
    return {
        "groups": [_group(each) for each in found["nodes"]],
        "networks": found["networks"],
        "cluster_networks": (("", _("Same as the public network")), *networks),
    }


async def _for_new_disks(request: Any, _row: Values) -> Values:
    return {"groups": [_group(each) for each in (await _candidates(request))["nodes"] if each["member"]]}


async def _for_new_node(request: Any, _row: Values) -> Values:
    others = (each for each in (await _candidates(request))["nodes"] if not each["member"])
    nodes = sorted(others, key=lambda each: bool(each["error"]))
    return {
        "nodes": [(each["node"], each["node"]) for each in nodes],
        "groups": [_group(each, when=("name", each["node"])) for each in nodes],
    }


async def _for_replacement(request: Any, osd: Values) -> Values:
    nodes = [each for each in (await _candidates(request))["nodes"] if each["node"] == osd["host"]]
    # Ceph remembers the device of the OSD's last start. The host has its current name, unless the disk is gone.
    old = next((disk for node in nodes for disk in node["disks"] if osd["id"] in disk["osds"]), None)
    current = {"device": old["path"], "serial": old["serial"] or osd["serial"], "model": old["model"]} if old else {}
    return {"groups": [_group(each) for each in nodes], **current}


async def _for_retirement(state: State, _request: Any, _row: Values) -> Values:
    online, offline = state.online, gettext("offline")
    nodes = ((each, each if each in online else f"{each} ({offline})") for each in state.members)
    return {"nodes": (("", _("Select a node")), *nodes)}


def _with_network(params: Row) -> Row:
    typed = params.pop("other-network", "")
    return {**params, "network": typed or params["network"]}


OTHER = "other"  # the value of the last radio button in ceph/_deploy.html
_DISKS = Field("disks", _("Disks"), "custom", required=True)
_NODE = Field("name", _("Node"), "choice", choices="nodes", required=True)
_YES_NO = (("1", _("Yes")), ("0", _("No")))
_ENCRYPTED = Field(
    "encrypted",
    _("Encrypt the disks"),
    "choice",
    choices=(("", _("Same as the existing OSDs")), *_YES_NO),
    optional=True,
    layout=ADVANCED,
)
_CLASS = Field(
    "crush-device-class",
    _("Device class"),
    hint=_("For CRUSH rules. Ceph assigns hdd or ssd by itself, and ssd also to NVMe disks."),
    placeholder="auto",
    optional=True,
    layout=ADVANCED,
)
DEPLOY = Action(
    "deploy",
    _("Deploy Ceph"),
    ApiCall("POST", api.DEPLOY, convert=_with_network),
    (
        Field("network", _("Public network"), "custom", required=True),
        Field(
            "other-network",
            _("Network"),
            placeholder="10.0.0.0/24",
            required=True,
            when=("network", OTHER),
            parameter="network",
        ),
        Field(
            "cluster-network",
            _("Cluster network"),
            "choice",
            _("An optional second network for replication and recovery."),
            choices="cluster_networks",
            optional=True,
        ),
        _DISKS,
        Field("pool", _("Storage name"), hint=_("The pool gets the same name."), value="ceph", required=True),
        Field("cephfs", _("Create CephFS"), "check", _("A shared file system for ISO images and container templates.")),
        Field(
            "encrypted",
            _("Encrypt the disks"),
            "check",
            _("Protects the data on a removed disk. The monitors store the keys."),
        ),
        Field("size", _("Replicas"), "number", value="3", required=True, layout=ADVANCED_INLINE),
        Field("min_size", _("Minimum replicas"), "number", value="2", required=True, layout=ADVANCED_INLINE),
        _CLASS,
    ),
    guard=ROOT_ONLY,
    dialog=Dialog(load=_for_deployment, template="ceph/_deploy.html"),
)
ADD_DISKS = Action(
    "add-disks",
    _("Add disks"),
    ApiCall("POST", api.ADD_DISKS),
    (_DISKS, _ENCRYPTED, _CLASS),
    guard=ROOT_ONLY,
    button=Button("plus"),
    dialog=Dialog(
        _("Each disk becomes an OSD, and Ceph rebalances the data while the guests keep running."),
        load=_for_new_disks,
        template="ceph/_wizard.html",
    ),
)
ADD_NODE = Action(
    "add-node",
    _("Add node"),
    ApiCall("POST", api.ADD_NODE),
    (
        replace(_NODE, hint=_("Only cluster nodes without Ceph are listed.")),
        replace(_DISKS, required=False),
        replace(_ENCRYPTED, name="monitor", label=_("Create monitor"), choices=(("", _("Automatic")), *_YES_NO)),
        _ENCRYPTED,
        _CLASS,
    ),
    title=_("Add node to Ceph"),
    guard=ROOT_ONLY,
    dialog=Dialog(load=_for_new_node, template="ceph/_wizard.html"),
)
REPLACE_DISK = Action(
    "replace",
    _("Replace disk"),
    ApiCall("POST", api.REPLACE_DISK),
    (replace(_DISKS, name="disk"), _ENCRYPTED),
    ("osdid",),
    guard=ROOT_ONLY,
    dialog=Dialog(load=_for_replacement, template="ceph/_replace.html"),
)


def retire_node(state: State) -> Action:
    """A lost node runs no daemon, but may be online again after a reinstallation."""
    stopped = sorted(set(state.members) - state.hosts(running=True))
    return Action(
        "retire-node",
        _("Retire node"),
        ApiCall("POST", api.RETIRE_NODE),
        (
            _NODE,
            Field("dead", _("This node will never return"), "check", when=("name", *stopped)),
            Field(
                "degraded",
                _("Accept missing replicas"),
                "check",
                _("Required if the other nodes cannot hold all replicas."),
                when=("dead", "1"),
            ),
        ),
        dangerous=True,
        guard=ROOT_ONLY,
        dialog=Dialog(
            _("Ceph moves its data and services to the other nodes. Then the node's OSDs are deleted."),
            load=partial(_for_retirement, state),
            template="ceph/_wizard.html",
        ),
    )


def has_review(action: Action) -> bool:
    return action.call.path in (api.DEPLOY, api.ADD_DISKS, api.ADD_NODE, api.REPLACE_DISK, api.RETIRE_NODE)

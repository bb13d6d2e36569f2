"""A program written against any release keeps working: nothing in the API or the commands is removed or narrowed."""

import copy
import json
import lzma
import re

import pytest

from cluster.health.releases import is_before
from cluster.version import VERSION
from demo.visitor import ROOT
from tests.releases import before, breaks
from tests.releases.pack import interface_of

# Differences that break no working client: (the last release that differs, a pattern of the report, the reason).
REVIEWED = (
    ("0.3.0", r"\w+ /cluster/ha/rules\S* rule: pattern changed", "It allows more names, as ha-manager did."),
    ("0.3.0", r".* response\.data\.(cpuinfo\.hvm|saved): integer became string", "Proxmox VE returns strings."),
    ("0.2.0", r".*/network\S* response\.data\.(mtu|vlan-id): integer became string", "Proxmox VE returns strings."),
    ("0.1.0", r"GET /cluster/nextid response\.data: integer became string", "Proxmox VE returns a string."),
    ("0.1.0", r"GET /(access/openid|cluster/jobs|cluster/sdn) response\.data\.name: removed", "Proxmox VE's field."),
    ("0.1.0", r"\w+ /access/\S+ userid: pattern changed", "@ is allowed in a name; ; separates the names in a list."),
    ("0.1.0", r"PUT /access/users/\S+/token/\S+ delete: pattern changed", "The empty list is allowed too."),
    ("0.1.0", r"PUT /cluster/options delete: (pattern changed|maxLength lowered)", "Every list of options fits."),
    ("0.1.0", r"GET /nodes/\S+ (content|statusfilter): pattern changed", "Every list of valid values fits."),
)


def released(version):
    return json.loads(lzma.decompress((before.HERE / f"{version}.interface.xz").read_bytes()))


@pytest.fixture(scope="module")
def today():
    return json.loads(interface_of(ROOT))


def test_the_previous_release_is_the_latest_one_recorded():
    assert before.RELEASES[0] == "0.1.0" and before.RELEASES[-1] == before.VERSION
    assert is_before(before.VERSION, VERSION)


@pytest.mark.parametrize("version", before.RELEASES)
def test_the_api_accepts_and_returns_all_that_a_release_published(version, today):
    reviewed = [pattern for last, pattern, _ in REVIEWED if not is_before(last, version)]
    found = breaks.in_api(released(version)["openapi"], today["openapi"])
    assert [each for each in found if not any(re.fullmatch(pattern, each) for pattern in reviewed)] == []


@pytest.mark.parametrize("version", before.RELEASES)
def test_every_released_tool_command_and_option_exists(version, today):
    assert list(breaks.in_commands(released(version)["commands"], today["commands"])) == []


def test_a_narrowed_api_is_reported():
    old = released("0.2.0")["openapi"]
    new = copy.deepcopy(old)
    del new["paths"]["/version"]
    body = new["paths"]["/cluster/ha/resources"]["post"]["requestBody"]["content"][breaks.FORM]["schema"]
    del body["properties"]["comment"]
    body["required"].append("failback")
    body["properties"]["state"]["enum"].remove("enabled")
    body["properties"]["max_restart"]["maximum"] = 10
    del new["components"]["schemas"]["BridgeRow"]["properties"]["ports"]
    assert sorted(breaks.in_api(old, new)) == [
        "GET /nodes/{node}/bridges response.data.ports: removed",
        "GET /version: removed",
        "POST /cluster/ha/resources comment: removed",
        "POST /cluster/ha/resources failback: now required",
        "POST /cluster/ha/resources max_restart: maximum lowered",
        "POST /cluster/ha/resources state: fewer values",
    ]


def test_a_narrowed_command_is_reported():
    old = released("0.2.0")["commands"]
    new = copy.deepcopy(old)
    del new["pvesr list"], new["qm destroy"]["options"]["--for-good"]
    new["quire demo"]["options"]["--engine"]["enum"].pop()
    new["qm unlock"]["arguments"] *= 2
    assert sorted(breaks.in_commands(old, new)) == [
        "pvesr list: removed",
        "qm destroy --for-good: removed",
        "qm unlock argument 2: now required",
        "quire demo --engine: fewer values",
    ]

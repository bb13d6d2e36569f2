"""The table of endpoints as a whole: what holds for every one of them."""

from __future__ import annotations

import re

import msgspec

from datacenter.api.endpoint import Endpoint
from datacenter.api.permission import PUBLIC, ROOT
from datacenter.api.table import ENDPOINTS
from tests.api.conftest import Api
from tests.api.fake_node import UPID, FakeNode
from tests.cast import ALICE

OPEN = {
    ("POST", "/access/openid/auth-url"),
    ("POST", "/access/openid/login"),
    ("GET", "/access/ticket"),
    ("POST", "/access/ticket"),
    ("GET", "/access/domains"),
    ("POST", "/cluster/config/nodes/{node}/undo"),
    ("POST", "/cluster/config/tokens/open"),
    ("POST", "/cluster/config/tokens/preflight"),
    ("POST", "/cluster/config/tokens/nodes/{node}"),
    ("POST", "/cluster/config/tokens/nodes/{node}/retire"),
}
ROOT_ONLY = {
    *(("POST", f"/nodes/{{node}}/ceph/{each}") for each in ("install", "purge", "unlock", "osd")),
    ("DELETE", "/nodes/{node}/ceph/osd/{osdid}"),
    *(
        ("POST", f"/cluster/ceph/{each}{review}")
        for each in ("deploy", "add-disks", "replace-disk", "add-node", "retire-node")
        for review in ("", "/review")
    ),
    ("POST", "/cluster/updates/release/upload"),
    ("DELETE", "/cluster/updates/release"),
    ("POST", "/nodes/{node}/storage/{storage}/content/{volume}"),
    ("POST", "/nodes/{node}/storage/{storage}/repository"),
    ("POST", "/cluster/acme/account"),
    *((method, "/cluster/acme/account/{name}") for method in ("GET", "PUT", "DELETE")),
    ("GET", "/cluster/config/nodes/{node}/evacuation"),
    ("PUT", "/cluster/config/nodes/{node}/role"),
    ("PUT", "/nodes/{node}/disks/wipedisk"),
    ("PUT", "/cluster/ha/fence-devices/{name}"),
    ("DELETE", "/cluster/ha/fence-devices/{name}"),
    ("POST", "/nodes/{node}/foreign-guests"),
    ("POST", "/nodes/{node}/qemu/{vmid}/give-back"),
    ("POST", "/nodes/{node}/lxc/{vmid}/give-back"),
    ("POST", "/nodes/{node}/qemu/{vmid}/convert"),
    ("POST", "/cluster/config/nodes/{node}/removal"),
    ("POST", "/cluster/config/removed/{node}/undo"),
    ("POST", "/cluster/config/tokens"),
    ("POST", "/cluster/config/check"),
    ("POST", "/cluster/config/preflight"),
    ("DELETE", "/cluster/config/leftovers"),
    ("DELETE", "/cluster/config/tokens"),
    ("POST", "/cluster/config"),
    ("POST", "/cluster/config/answer-file"),
    ("POST", "/cluster/config/join"),
    ("POST", "/cluster/config/join/token"),
    ("POST", "/cluster/config/leave"),
    ("POST", "/cluster/config/nodes/{node}/removal"),
    ("POST", "/cluster/config/removed/{node}/undo"),
    ("POST", "/cluster/config/nodes/{node}/rename"),
    ("GET", "/cluster/config/nodes/{node}/rename"),
    ("POST", "/cluster/config/rename"),
    ("GET", "/cluster/config/rename"),
    ("POST", "/cluster/config/nodes/{node}/retire"),
    ("GET", "/cluster/config/rotate-keys"),
    ("POST", "/cluster/config/rotate-keys"),
    ("GET", "/nodes/{node}/missing-disks"),
    ("POST", "/nodes/{node}/missing-disks/{vmid}/recover"),
    ("POST", "/nodes/{node}/missing-disks/{vmid}/restore"),
    ("GET", "/cluster/config/leave"),
    ("GET", "/cluster/config/join/taken"),
    ("GET", "/cluster/config/join/import"),
    ("PUT", "/cluster/config/links"),
    ("PUT", "/cluster/config/expected"),
    ("POST", "/cluster/config/qdevice"),
    ("DELETE", "/cluster/config/qdevice"),
    ("GET", "/cluster/config/undo-join"),
    ("POST", "/cluster/config/undo-join"),
    ("POST", "/cluster/config/links/repair"),
    ("POST", "/cluster/config/links/trial"),
    ("DELETE", "/cluster/config/links/trial"),
    ("POST", "/cluster/config/nodes/{node}"),
    ("DELETE", "/cluster/config/nodes/{node}"),
    ("PUT", "/quire/store/file"),
    ("POST", "/quire/store/restore"),
    ("GET", "/quire/store/conflicts"),
    ("GET", "/quire/store/conflicts/{conflict}"),
    ("POST", "/quire/store/conflicts/{conflict}"),
}


def named(endpoint: Endpoint) -> str:
    return f"{endpoint.method} {endpoint.path}"


def address(endpoint: Endpoint) -> str:
    return endpoint.path.replace("{node}", "alpha").replace("{upid}", UPID)


async def responses(client, endpoints, **parameters):
    return {named(each): await client.call(each.method, address(each), **parameters) for each in endpoints}


def test_an_endpoint_s_path_and_parameters_belong_together():
    def undeclared(endpoint):
        known = {field.encode_name for field in msgspec.structs.fields(endpoint.parameters)}
        return set(re.findall(r"{(\w+)}", endpoint.path)) - known

    assert [named(each) for each in ENDPOINTS if undeclared(each)] == []
    assert [named(each) for each in ENDPOINTS if not each.summary.endswith(".")] == []


def test_every_endpoint_is_there_once() -> None:
    assert len({named(endpoint) for endpoint in ENDPOINTS}) == len(ENDPOINTS)


def test_who_may_is_what_was_decided() -> None:
    permissions = {(endpoint.method, endpoint.path): endpoint.permission for endpoint in ENDPOINTS}
    assert {each for each, permission in permissions.items() if permission == PUBLIC} == OPEN
    assert {each for each, permission in permissions.items() if permission == ROOT} == ROOT_ONLY


async def test_what_is_not_public_is_closed_to_strangers(stranger: Api, node: FakeNode) -> None:
    opened = {name for name, response in (await responses(stranger, ENDPOINTS)).items() if response.status_code != 401}
    assert opened == {named(each) for each in ENDPOINTS if each.permission == PUBLIC}


async def test_what_is_root_s_is_closed_to_others_before_parameters_are_looked_at(node: FakeNode) -> None:
    root_only = [each for each in ENDPOINTS if each.permission == ROOT]
    found = await responses(Api().sign_in(ALICE), root_only, nonsense="1")
    assert {name: response.status_code for name, response in found.items() if response.status_code != 403} == {}


async def test_t29_every_endpoint_refuses_what_it_does_not_know(api: Api) -> None:
    found = await responses(api, ENDPOINTS, nonsense="1")
    assert {name: response.status_code for name, response in found.items() if response.status_code != 400} == {}
    assert [name for name, response in found.items() if b'"nonsense"' not in response.content] == []

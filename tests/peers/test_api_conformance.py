"""Every method that Quire shares with Proxmox VE takes its parameters and returns its fields."""

import json
import re
from urllib.parse import urlencode

import pytest
from django.test import RequestFactory

from datacenter.api import not_implemented, parameters
from datacenter.api.dispatch import find
from tests.peers.api_schema import METHODS, OURS, SHARED, mismatches
from tests.security.populated import OWNER, ROOT, populated

# Patterns of "METHOD path name", with the reason. The API reference lists the refused parameters.
REFUSED = {
    r".*/status/st\w+ (migrat\w+|nets-host-mtu|stateuri|targetstorage|with-conntrack-state)": "internal to migrations",
    r".*/(upload tmpfilename|vzdump stdout)": "internal to Proxmox VE's own programs",
    r".*/network\S* (ovs_\w+|regenerate-frr)": "no Open vSwitch and no FRR",
    r".*/network\S* comments6": "an interface has one comment",
    r".*/disks/(zfs draid-config|zfs raidlevel=draid.?|list type=journal_disks)": "no dRAID, no list of DB disks",
    r".*/termproxy (cmd-opts|cmd=ceph_install|cmd=upgrade)": "the shell is a login shell",
    r".*/tfa/\S+ type=(u2f|yubico)": "WebAuthn replaces both",
    r"POST /access/domains type=p(am|ve)": "Proxmox VE 9 refuses these too",
    r".*/metrics/server/\S+ (otel-\S+|type=opentelemetry)": "no OpenTelemetry",
    r"POST .*/realm-sync/\S+ (realm|scope)": "Proxmox VE refuses a job without them too",
    r".* bwlimit=1\.5": "whole KiB/s only",
}
FIELDS = {
    r"GET /cluster/nextid |.*/interfaces ip-addresses.prefix|.*/{pos} pos": "strings in practice",
    r".*/ceph/(osd |mon host|mon direxists|metadata (osd|\w+\.{\w+}))": "the schema is wrong",
    r".*/tfa types": "the schema misspells recovery",
    r"GET /access/tfa\S* (entries.)?enable": "a JSON boolean, as released",
    r".*/pending (value|pending)": "numeric settings are numbers in practice",
    r".*/mapping/\w+ (description|error)|.*/disks/list (mounted|osdid-list)": "absent or null unless set",
}
FIREWALLS = ("/cluster", "/nodes/alpha/qemu/100", "/nodes/alpha/lxc/101")
RULE = {"type": "in", "action": "ACCEPT", "proto": "tcp", "dport": "22", "enable": "1"}
STORAGES = {
    "nfs": "server 127.0.0.1\n\texport /srv\n\tpath /mnt/pve/nfs",
    "cifs": "server 127.0.0.1\n\tshare srv\n\tpath /mnt/pve/cifs",
    "zfspool": "pool tank",
    "lvmthin": "vgname pve\n\tthinpool data",
    "rbd": "pool rbd\n\tmonhost 127.0.0.1",
    "cephfs": "monhost 127.0.0.1\n\tpath /mnt/pve/cephfs",
}
# These need a cluster, a guest agent, real hardware, another server or a WebSocket.
NOT_CALLED = r"/config/(join|totem)|/agent/|/scan/|/disks/(smart|zfs/)|/acme/(account/|meta|tos)|-metadata|socket"


def assert_only(known, found):
    unexpected = [f"{each} {found[each]}" for each in found if not any(re.fullmatch(one, each) for one in known)]
    assert not unexpected, "\n".join(unexpected)
    assert [pattern for pattern in known if not any(re.fullmatch(pattern, each) for each in found)] == []


def samples(schema):
    lowest = max(int(float(schema.get("minimum", 100))), 1)
    whole = min(lowest, int(float(schema.get("maximum", lowest))))
    by_type = {"boolean": [0, 1], "integer": [whole], "number": [whole, whole + 0.5], "string": [100]}
    return schema.get("enum") or by_type.get(schema.get("type"), [])


def parsed(value, wanted, content_type):
    body = (urlencode if content_type == parameters.FORM else json.dumps)({"value": value})
    try:
        return parameters.converted(
            parameters.given(RequestFactory().post("/", body, content_type), {})["value"], wanted
        )
    except ValueError:
        return None


def parameter_faults(kind, name, schema):
    if (field := parameters.fields_of(kind).get(name)) is None:
        yield name, "is unknown"
        return
    if field.required and schema.get("optional"):
        yield name, "is required"
    wanted = parameters.types_of(kind)[name]
    is_list = str(schema.get("format")).endswith("-list") and "omitted" not in parameters.words(wanted)
    if is_list and parsed(["a", "b"], wanted, parameters.JSON) != parsed("a,b", wanted, parameters.JSON):
        yield f"{name} as an array", "differs from the comma-separated value"
    for value in samples(schema):
        as_form = parsed(value, wanted, parameters.FORM)
        spellings = [value, str(value), *([bool(value)] if schema.get("type") == "boolean" else [])]
        if any(parsed(each, wanted, parameters.JSON) != as_form for each in spellings):
            yield f"{name} as JSON", "differs from the form value"
        if as_form is None and (schema.get("type") != "string" or "enum" in schema):
            yield f"{name}={value}", "is refused"


def test_every_parameter_is_accepted_in_every_encoding():
    found = {
        f"{endpoint} {what}": fault
        for endpoint, method in SHARED.items()
        for name, schema in method["parameters"].items()
        for what, fault in parameter_faults(OURS[endpoint].parameters, name.replace("[n]", "0"), schema)
    }
    assert_only(REFUSED, found)


def test_every_other_method_is_reported_as_not_implemented():
    def is_known(method, path):
        segments = path.replace("{}", "item").split("/")[1:]
        return not_implemented.reason(method, segments) or find("GET", segments) or find(method, segments)

    assert [name for name in METHODS if not is_known(*name.split())] == []


async def add_objects(site):
    await site.deploy_ceph()
    for guest in FIREWALLS[1:]:
        await site.as_root("POST", f"{guest}/status/start", {})
    for owner in FIREWALLS:
        await site.as_root("POST", f"{owner}/firewall/aliases", {"name": "item", "cidr": "192.0.2.7"})
        await site.as_root("POST", f"{owner}/firewall/ipset", {"name": "item"})
        await site.as_root("POST", f"{owner}/firewall/ipset/item", {"cidr": "192.0.2.7"})
        await site.as_root("POST", f"{owner}/firewall/rules", RULE)
    await site.as_root("POST", "/nodes/alpha/firewall/rules", RULE)
    await site.as_root("POST", "/cluster/firewall/groups", {"group": "item"})
    await site.as_root("POST", "/cluster/firewall/groups/item", RULE)
    targets = "smtp: item\n\tserver 127.0.0.1\n\tfrom a@b\nsendmail: item\nmatcher: item\n"
    targets += "".join(f"{kind}: item\n\turl http://127.0.0.1:1\n" for kind in ("gotify", "webhook"))
    await site.append("alerts.cfg", targets)
    await site.as_root("POST", "/cluster/acme/plugins", {"id": "item", "type": "standalone"})
    await site.as_root("POST", f"/access/tfa/{OWNER}", {"type": "recovery"})
    await site.as_root("PUT", "/access/acl", {"path": "/vms/100", "roles": "item", "users": OWNER})
    await site.as_root("PUT", "/pools/lab", {"vms": "100,101", "storage": "local"})
    await site.as_root("PUT", "/nodes/alpha/config", {"ballooning-target": "70", "startall-onboot-delay": "5"})
    await site.append("ha/resources.cfg", "vm: 100\n\tstate ignored\n")
    await site.as_root("POST", "/cluster/ha/groups", {"group": "item", "nodes": "alpha"})
    await site.append("ha/rules.cfg", "node-affinity: item\n\tnodes alpha\n\tresources vm:100\n")
    await site.append("storage.cfg", "".join(f"\n{kind}: {kind}\n\t{text}\n" for kind, text in STORAGES.items()))


@pytest.mark.slow
async def test_every_response_has_the_required_fields_and_types(tmp_path, settings):
    calls = [(name, {"id": "recovery"} if name.endswith("tfa/{userid}/{id}") else {}) for name in SHARED]
    for name in "GET /storage/{storage}", "GET /nodes/{node}/storage/{storage}/status":
        calls += [(name, {"storage": kind}) for kind in STORAGES]
    found = {}
    async with populated(tmp_path, settings) as site:
        # Listing a VM's files would boot the file restore VM.
        in_container = {"volume": await site.back_up(101), "filepath": "/etc/vzdump"}
        await add_objects(site)
        for name, values in calls:
            endpoint = OURS[name]
            values |= in_container if "/file-restore/" in name else {}
            if endpoint.method == "GET" and endpoint.returns is not bytes and not re.search(NOT_CALLED, name):
                response = await site.call(ROOT, "GET", endpoint.path, site.parameters(endpoint) | values)
                assert response.status_code == 200, (name, response.content)
                faults = mismatches(response.json()["data"], SHARED[name]["returns"])
                found |= {f"{name} {field}": fault for field, fault in faults}
    assert_only(FIELDS, found)

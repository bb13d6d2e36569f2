"""Results and error texts for users, realms, pools, storages, mappings and options that Proxmox VE's clients test."""

from tests.api.on_node.conftest import NODE, ROOT

LDAP = {"type": "ldap", "server1": "::1", "base_dn": "o=a", "user_attr": "uid"}
USB = {"map": "node=alpha,id=046d:c52b"}
ACL = {"path": "/vms", "roles": "PVEAuditor"}
OBJECTS = (
    ("/access/users", {"userid": "joe@pve"}, "user 'joe@pve' already exists"),
    ("/access/groups", {"groupid": "staff"}, "group 'staff' already exists"),
    ("/access/roles", {"roleid": "viewer"}, "role 'viewer' already exists"),
    ("/access/domains", {"realm": "office", **LDAP}, "domain 'office' already exists"),
    ("/pools", {"poolid": "lab"}, "pool 'lab' already exists"),
    ("/cluster/mapping/usb", {"id": "key", **USB}, "usb ID 'key' already defined"),
    ("/cluster/acme/plugins", {"id": "web", "type": "standalone"}, "ACME plugin ID 'web' already exists"),
)
# Some clients compare the whole line.
MISSING = (
    ("GET", "/access/users/nobody@pve", {}, "no such user ('nobody@pve')"),
    ("GET", "/access/groups/Admins", {}, "group 'Admins' does not exist"),
    ("GET", "/access/roles/none", {}, "role 'none' does not exist"),
    ("GET", "/access/domains/none", {}, "domain 'none' does not exist"),
    ("GET", "/pools/none", {}, "pool 'none' does not exist"),
    ("GET", "/cluster/mapping/pci/none", {}, "mapping 'none' not found"),
    ("PUT", "/cluster/mapping/usb/none", USB, "usb ID 'none' does not exist"),
    ("GET", "/cluster/acme/plugins/none", {}, "ACME plugin 'none' not defined"),
    ("PUT", "/cluster/acme/plugins/none", {"disable": "1"}, "ACME plugin ID 'none' does not exist"),
    ("POST", "/access/users", {"userid": "ann@pve", "groups": "none"}, "no such group 'none'"),
    ("PUT", "/access/acl", ACL | {"groups": "none"}, "group 'none' does not exist"),
    ("PUT", "/access/acl", ACL | {"users": "nobody@pve"}, "user 'nobody@pve' does not exist"),
    ("PUT", "/access/acl", ACL | {"tokens": "root@pam!none"}, "no such token 'none' for user 'root@pam'"),
    ("PUT", "/access/acl", ACL | {"users": ROOT, "roles": "none"}, "role 'none' does not exist"),
)


async def outcome(site, method, path, values, user=ROOT):
    response = await site.call(user, method, path, values)
    return response.status_code, response.json().get("message", "").rstrip("\n")


async def test_a_missing_object_is_reported_in_the_words_that_clients_match(site):
    assert [await outcome(site, *call) for *call, _ in MISSING] == [(500, text) for *_, text in MISSING]


async def test_an_existing_object_is_reported_in_the_words_that_clients_match(site):
    for path, values, _ in OBJECTS:
        await site.api("POST", path, **values)
    found = [await outcome(site, "POST", path, values) for path, values, _ in OBJECTS]
    assert found == [(500, text) for *_, text in OBJECTS]
    await site.api("POST", "/access/users/joe@pve/token/ci")
    assert "Token already exists." in await site.failure("POST", "/access/users/joe@pve/token/ci")
    await site.node.write("priv/acme/default", "{}")
    refusal = await site.failure("POST", "/cluster/acme/account", contact="a@example.org", directory="https://[::1]:9")
    assert "'default' already exists" in refusal


async def test_deleting_a_missing_user_mapping_or_plugin_succeeds_for_those_who_may_delete_it(site):
    await site.add_vm_admin("joe@pve")
    paths = ("/access/users/nobody@pve", "/cluster/mapping/dir/none", "/cluster/acme/plugins/none")
    assert [(await outcome(site, "DELETE", path, {}))[0] for path in paths] == [200] * 3
    assert [(await outcome(site, "DELETE", path, {}, "joe@pve"))[0] for path in paths] == [403] * 3


async def test_a_realm_returns_its_settings_as_they_were_set(site):
    await site.api("POST", "/access/domains", realm="office", default="0", secure="0", **LDAP)
    await site.api("PUT", "/access/domains/office", comment="Office")
    realm = await site.api("GET", "/access/domains/office")
    assert [realm.get(key) for key in ("server1", "default", "secure")] == ["::1", 0, 0]


async def test_invalid_sync_defaults_are_refused_when_they_are_saved(site):
    await site.api("POST", "/access/domains", realm="office", **LDAP)
    expected = {"remove-vanished=all": 400, "scope=all": 400, "new=1": 400, "users": 400, "enable-new=2": 400}
    expected |= {"remove-vanished=acl;entry,enable-new=0": 200, "scope=both,full=1,purge=0": 200, "": 200}
    for text, status in expected.items():
        assert (await outcome(site, "PUT", "/access/domains/office", {"sync-defaults-options": text}))[0] == status, (
            text
        )


async def test_a_pool_member_has_the_name_and_status_of_its_guest_if_the_caller_may_see_them(site):
    await site.api("POST", "/pools", poolid="lab")
    await site.api("POST", f"{NODE}/qemu", vmid="100", name="web", pool="lab")
    (member,) = (await site.api("GET", "/pools/lab"))["members"]
    assert (member["id"], member.get("name"), member["status"]) == ("qemu/100", "web", "stopped")
    await site.grant("joe@pve", {"/pool/lab": "PVEPoolUser"})
    (member,) = (await site.call("joe@pve", "GET", "/pools/lab", {})).json()["data"]["members"]
    assert (member["id"], member.get("name"), member["status"]) == ("qemu/100", None, "unknown")


async def test_the_filters_of_a_nodes_storages(site):
    async def names(user=ROOT, **filters):
        response = await site.call(user, "GET", f"{NODE}/storage", filters)
        return [row["storage"] for row in response.json()["data"]] if response.status_code == 200 else None

    await site.add_vm_admin("joe@pve")
    assert await names(content="iso") == ["local"]
    assert await names("joe@pve", storage="local") == await names("joe@pve", storage="none") == []
    await site.api("PUT", "/storage/local", disable="1")
    assert await names() == await names(storage="local") == ["local"]
    assert await names(content="iso") == await names(storage="local", enabled="1") == []
    assert await names(storage="none") is None


async def test_the_problems_of_a_usb_mapping_are_also_in_errors(site):
    await site.api("POST", "/cluster/mapping/usb", id="key", map="node=beta,id=046d:c52b")
    (row,) = await site.api("GET", "/cluster/mapping/usb", **{"check-node": "alpha"})
    assert [each["severity"] for each in row.get("errors", ())] == ["warning"] and row["errors"] == row["checks"]


async def test_an_empty_structured_option_is_deleted(site):
    await site.api("PUT", "/cluster/options", **{"next-id": "lower=200"})
    await site.api("PUT", "/cluster/options", **{"next-id": "", "u2f": ""})
    assert not {"next-id", "u2f"} & (await site.api("GET", "/cluster/options")).keys()


async def test_the_version_includes_the_default_console(site):
    assert "console" not in await site.api("GET", "/version")
    await site.api("PUT", "/cluster/options", console="xtermjs")
    assert (await site.api("GET", "/version")).get("console") == "xtermjs"


async def test_a_node_has_a_location(site):
    location = "latitude=48.2,longitude=-16,name=Rack 1"
    await site.api("PUT", f"{NODE}/config", location=location)
    for wrong in ("name=Rack 1", "latitude=91,longitude=0", "latitude=nan,longitude=0", f"{location},floor=2", "a"):
        assert (await outcome(site, "PUT", f"{NODE}/config", {"location": wrong}))[0] == 400, wrong
    config = await site.api("GET", f"{NODE}/config")
    assert (config["location"], config.get("description")) == (location, "")
    await site.api("PUT", "/cluster/options", location=location)
    assert (await site.api("GET", "/cluster/options"))["location"] == location


async def test_an_empty_list_clears_a_setting_of_a_storage(site, tmp_path):
    given = {"nodes": "alpha", "prune-backups": "keep-last=1", "bwlimit": "move=1", "content-dirs": "iso=cds"}
    await site.api("POST", "/storage", storage="data", type="dir", path=f"{tmp_path}/data", **given)
    await site.api("PUT", "/storage/data", content="", **dict.fromkeys(given, ""))
    await site.api("POST", "/storage", storage="more", type="dir", path=f"{tmp_path}/more", **dict.fromkeys(given, ""))
    for name, content in (("data", "none"), ("more", "images,rootdir")):
        found = await site.api("GET", f"/storage/{name}")
        assert (found["content"], found.keys() & given) == (content, set())


async def test_a_storage_has_its_formats_in_the_deprecated_form_too(site):
    (row,) = await site.api("GET", f"{NODE}/storage", format="1")
    supported, default = row["format"]
    assert (supported["qcow2"], default) == (1, "raw") and supported.keys() == set(row["formats"]["supported"])


async def test_the_permissions_on_a_path_are_under_the_spelling_of_the_request(site):
    found = await site.api("GET", "/access/permissions", path="/vms/100/")
    assert list(found) == ["/vms/100/"] and found["/vms/100/"]["VM.Audit"]

"""Datacenter → Permissions over a real daemon: what each dialog does, what it refuses, and who sees and may what."""

from __future__ import annotations

import json
import re
import textwrap
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from cluster.control import access_requests as ask
from cluster.control import realm_requests
from cluster.control.sdn_requests import SdnCreate
from datacenter import gateway, sheets, urls
from datacenter.permissions import people
from datacenter.sheets.page import UNFILTERED_ROWS_MAX, TablePage
from tests.cast import ALICE, BOB
from tests.datacenter.dialog_form import open_form, save
from tests.datacenter.reader import Reader, text
from tests.node.alone import Alone, alone

PLACE, ROOT = "/datacenter/permissions", "root@pam"
PASSWORD = "battery staple"
CONFIRMED = {"confirmation-password": PASSWORD}
TABLES = ("users", "groups", "roles", "acl", "bridges", "tokens", "realms", "two-factor")


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha", password=PASSWORD) as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        await started.ask(ask.UserAdd(ROOT, ALICE, password="correct horse"))
        yield started
        await gateway.client().close()


@pytest.fixture
def root(node: Alone) -> Reader:
    return Reader(node, ROOT)


@pytest.fixture
def alice(node: Alone) -> Reader:
    return Reader(node, ALICE)


async def test_every_sheet_is_a_page_and_marks_where_one_is(root: Reader) -> None:
    for name in TABLES:
        page = await root.page(f"{PLACE}/{name}")
        assert f'href="{PLACE}/{name}" aria-current="page"' in page
    assert (await root.get(f"{PLACE}/nothing")).status_code == 404
    assert (await root.get(f"{PLACE}/users/nothing")).status_code == 404


async def test_a_long_list_has_a_box_to_find_somebody_in_it(node: Alone, root: Reader) -> None:
    assert "data-find" not in await root.page(PLACE)
    for number in range(UNFILTERED_ROWS_MAX):
        await node.ask(ask.UserAdd(ROOT, f"user{number}@pve"))
    assert "data-find" in await root.page(PLACE)


async def test_a_page_that_shows_everything_already_is_sent_nothing(node: Alone, root: Reader) -> None:
    found = re.search(r'name="mark" value="(\w+)"', await root.page(PLACE))
    assert found
    assert (await root.get(PLACE, mark=found[1])).status_code == 204
    await node.ask(ask.UserAdd(ROOT, BOB))
    assert BOB in await root.page(PLACE, mark=found[1])


async def test_a_user_is_added_with_groups_and_is_in_the_list_at_once(node: Alone, root: Reader) -> None:
    await node.ask(ask.GroupAdd(ROOT, "ops"))
    dialog = await root.page(f"{PLACE}/users/add")
    assert 'name="groups" value="ops"' in dialog and '<option value="pve" selected>' in dialog
    answer = await root.post(f"{PLACE}/users/add", userid="bob", realm="pve", enable="1", groups=["ops"], comment="B")
    assert answer["HX-Retarget"] == "#sheet-users" and BOB in text(answer)
    shown = await node.ask(ask.UserShow(ROOT, BOB))
    assert (shown["groups"], shown["enable"], shown["comment"]) == (["ops"], 1, "B")


@pytest.mark.parametrize(
    ("fields", "field"),
    [
        ({"userid": "a b", "realm": "pve"}, "userid"), ({"userid": "", "realm": "pve"}, "userid"),
        ({"userid": "bob", "realm": "pve", "password": "short"}, "password"),
        ({"userid": "bob", "realm": "pve", "expire": "tomorrow"}, "expire"),
        ({"userid": "bob", "realm": "pve", "groups": "none"}, "groups"),
    ],
)  # fmt: skip
async def test_bad_input_is_told_beside_its_field(root: Reader, fields: dict[str, str], field: str) -> None:
    answer = await root.post(f"{PLACE}/users/add", **fields)
    assert answer.status_code == 422 and f'data-field="{field}"' in text(answer)


async def test_a_user_is_disabled_renamed_and_removed(node: Alone, root: Reader) -> None:
    dialog = await root.page(f"{PLACE}/users/edit", userid=ALICE)
    assert 'name="enable" value="1" checked' in dialog
    await root.post(f"{PLACE}/users/edit", userid=ALICE, firstname="Alice", expire="2031-01-02T03:04")
    shown = await node.ask(ask.UserShow(ROOT, ALICE))
    assert (shown["enable"], shown["firstname"], shown["expire"]) == (0, "Alice", 1925089440)
    assert 'value="2031-01-02T03:04"' in await root.page(f"{PLACE}/users/edit", userid=ALICE)
    assert "tokens, second factors" in await root.page(f"{PLACE}/users/remove", userid=ALICE)
    assert ALICE not in text(await root.post(f"{PLACE}/users/remove", userid=ALICE))
    assert (await root.get(f"{PLACE}/users/edit", userid=ALICE)).status_code == 404


async def test_a_role_of_ones_own_is_made_given_and_explains_what_alice_may(node: Alone, root: Reader) -> None:
    await node.ask(ask.GroupAdd(ROOT, "ops"))
    await node.ask(ask.UserChange(ROOT, ALICE, groups=["ops"]))
    await root.post(f"{PLACE}/roles/add", roleid="Looker", privs=["Sys.Audit", "Sys.Syslog"])
    assert 'value="Sys.Audit" checked' in await root.page(f"{PLACE}/roles/edit", roleid="Looker")
    given = await root.post(f"{PLACE}/acl/add", path="/nodes", who="group:ops", roleid="Looker", propagate="1")
    assert given.status_code == 200 and "Looker" in text(given)
    page = await root.page(f"{PLACE}/rights", userid=ALICE)
    plain = re.sub(r"<[^>]+>", "", page)
    assert "Role Looker of ops on /nodes" in plain and "Sys.Syslog" in page
    refused = await root.post(f"{PLACE}/roles/remove", roleid="Looker")
    assert refused.status_code == 422 and "in use on /nodes" in text(refused)
    await root.post(f"{PLACE}/acl/remove", path="/nodes", who="group:ops", roleid="Looker")
    assert "No role is granted" in await root.page(f"{PLACE}/rights", userid=ALICE)


async def test_rights_are_given_to_somebody_on_a_path(root: Reader) -> None:
    nobody = await root.post(f"{PLACE}/acl/add", path="/nodes", who="", roleid="PVEAuditor")
    assert nobody.status_code == 422
    nowhere = await root.post(f"{PLACE}/acl/add", path="nodes", who=f"user:{ALICE}", roleid="PVEAuditor")
    assert nowhere.status_code == 422 and 'data-field="path"' in text(nowhere)


async def test_add_token_preselects_the_signed_in_user(root: Reader) -> None:
    options = re.findall(r'<option value="([^"]+@[^"]+)"', await root.page(f"{PLACE}/tokens/add"))
    assert options[0] == "root@pam" and ALICE in options


async def test_a_tokens_value_is_shown_once_and_works(node: Alone, root: Reader) -> None:
    answer = await root.post(f"{PLACE}/tokens/add", userid=ALICE, tokenid="ci", privsep="1", **CONFIRMED)
    found = re.search(r'id="secret-value"[^>]*value="([0-9a-f-]{36})"', text(answer))
    assert found and answer["HX-Retarget"] == "#dialog-slot"
    assert await node.ask(ask.CheckToken(f"{ALICE}!ci={found[1]}")) == {"username": f"{ALICE}!ci"}
    assert found[1] not in await root.page(f"{PLACE}/tokens")
    again = await root.post(f"{PLACE}/tokens/regenerate", userid=ALICE, tokenid="ci", **CONFIRMED)
    assert found[1] not in text(again) and f'value="{ALICE}!ci"' in text(again)
    nameless = await root.post(f"{PLACE}/tokens/add", userid=ALICE, tokenid="", **CONFIRMED)
    assert nameless.status_code == 422 and 'data-field="tokenid"' in text(nameless)


async def test_a_realm_is_added_changed_under_its_digest_and_removed(node: Alone, root: Reader) -> None:
    fields = {"realm": "office", "server1": "ldap.test", "base_dn": "dc=test", "user_attr": "uid", "mode": "ldaps"}
    assert "office" in text(await root.post(f"{PLACE}/realms/add-ldap", **fields, filter="(x=y)"))
    dialog = await root.page(f"{PLACE}/realms/edit-ldap", realm="office")
    digest = re.search(r'name="digest" value="(\w+)"', dialog)
    assert digest and 'value="ldap.test"' in dialog
    await root.post(f"{PLACE}/realms/edit-ldap", **{**fields, "server1": "two.test", "digest": digest[1]})
    shown = await node.ask(realm_requests.RealmShow(ROOT, "office"))
    assert shown["server1"] == "two.test" and "filter" not in shown
    begun = await root.post(
        f"{PLACE}/realms/sync", realm="office", scope="both", **{"remove-vanished": ["acl", "entry"]}
    )
    assert begun.status_code == 200 and "realm-sync" in node.daemon.tasks.list()[0].type
    stale = await root.post(f"{PLACE}/realms/edit-ldap", **{**fields, "digest": digest[1]})
    assert stale.status_code == 422
    assert "office" not in text(await root.post(f"{PLACE}/realms/remove", realm="office"))


async def test_a_sync_job_is_added_to_a_realm_edited_and_removed(node: Alone, root: Reader) -> None:
    settings = {"server1": "127.0.0.1", "base_dn": "dc=test", "user_attr": "uid"}
    await node.ask(realm_requests.RealmAdd(ROOT, "office", "ldap", settings))
    job = {"id": "people", "schedule": "2100-01-01", "scope": "both", "remove-vanished": ["acl", "entry"]}
    await root.post(f"{PLACE}/realms/schedule", realm="office", enabled="1", **job)
    assert "2100-01-01" in await root.page(f"{PLACE}/realms")
    assert 'value="acl" checked' in await root.page(f"{PLACE}/sync-jobs/edit", id="people")
    await root.post(f"{PLACE}/sync-jobs/edit", **{**job, "remove-vanished": []})
    values = (await node.ask(realm_requests.RealmSyncJobs(ROOT)))[0]["values"]
    assert (values["enabled"], values["remove-vanished"]) == ("0", "none")
    assert "people" not in text(await root.post(f"{PLACE}/sync-jobs/remove", id="people"))


async def test_the_sync_dialogs_show_the_realms_defaults_and_do_not_override_them(node: Alone, root: Reader) -> None:
    async def options() -> dict[str, str]:
        values = (await node.ask(realm_requests.RealmSyncJobs(ROOT)))[0]["values"]
        return {name: values[name] for name in ("enable-new", "remove-vanished") if name in values}

    settings = {"server1": "127.0.0.1", "base_dn": "dc=test", "user_attr": "uid"}
    defaults = {"sync-defaults-options": "enable-new=0,remove-vanished=acl;entry,scope=users"}
    await node.ask(realm_requests.RealmAdd(ROOT, "office", "ldap", settings | defaults))
    add, edit = f"{PLACE}/realms/schedule?realm=office", f"{PLACE}/sync-jobs/edit?id=people"
    await save(root, add, id="people", schedule="2100-01-01")
    await save(root, edit, schedule="2100-01-02")
    assert await options() == {}
    for url in (add, edit, f"{PLACE}/realms/sync?realm=office"):
        form = await open_form(root, url)
        assert (form["scope"], form["enable-new"], form["remove-vanished"]) == (["users"], [], ["entry", "acl"])
    await save(root, edit, **{"enable-new": "1", "remove-vanished": []})
    await save(root, edit, schedule="2100-01-03")
    assert await options() == {"enable-new": "1", "remove-vanished": "none"}


STRAY = """\
  # an indented comment
pve: pve
\tcomment B%C3%BCro
stray line
"""


async def test_lines_of_domains_cfg_that_were_passed_over_are_named_above_the_realms(
    node: Alone, root: Reader, alice: Reader
) -> None:
    assert "domains.cfg" not in await root.page(f"{PLACE}/realms")
    await node.write("domains.cfg", STRAY)
    page = await root.page(f"{PLACE}/realms")
    assert "Line 4 is neither `type: name` nor an indented `key value`, and is ignored." in page
    assert "Line 1" not in page and "Büro" in page
    assert "Line 4" not in await alice.page(f"{PLACE}/realms")
    mark = re.search(r'name="mark" value="(\w+)"', page)
    await node.write("domains.cfg", STRAY.replace("stray line\n", ""))
    assert mark and "Line 4" not in await root.page(f"{PLACE}/realms", mark=mark[1])


async def test_rights_that_give_nothing_are_named_above_the_others(node: Alone, root: Reader, alice: Reader) -> None:
    assert "user.cfg" not in await root.page(f"{PLACE}/acl")
    users = (node.daemon.local_store.tree.read("user.cfg") or b"").decode()
    await node.write("user.cfg", f"{users}acl:1:/vms:{ALICE}:Gone:\n")
    line = users.count("\n") + 1
    assert f"Line {line} has the unknown entry 'Gone', which is ignored" in await root.page(f"{PLACE}/acl")
    assert "Gone" not in await alice.page(f"{PLACE}/acl")


async def test_a_realm_is_told_to_ask_for_an_authenticator_and_keeps_how_its_codes_are(
    node: Alone, root: Reader
) -> None:
    await node.write("domains.cfg", "pve: pve\n\ttfa type=oath,digits=8\n")
    dialog = await root.page(f"{PLACE}/realms/edit-pve", realm="pve")
    assert 'name="tfa" value="1" checked' in dialog
    hidden = dict(re.findall(r'type="hidden" name="([\w-]+)" value="([^"]*)"', dialog))
    await root.post(f"{PLACE}/realms/edit-pve", **hidden, tfa="1", comment="ours")
    assert (await node.ask(realm_requests.RealmShow(ROOT, "pve")))["tfa"] == "type=oath,digits=8"
    hidden["digest"] = (await node.ask(realm_requests.RealmShow(ROOT, "pve")))["digest"]
    await root.post(f"{PLACE}/realms/edit-pve", **hidden)
    assert "tfa" not in await node.ask(realm_requests.RealmShow(ROOT, "pve"))
    hidden = {
        "realm": "pam",
        "former-tfa": "",
        "digest": (await node.ask(realm_requests.RealmShow(ROOT, "pam")))["digest"],
    }
    await root.post(f"{PLACE}/realms/edit-pam", **hidden, tfa="1")
    assert (await node.ask(realm_requests.RealmShow(ROOT, "pam")))["tfa"] == "type=oath"


async def test_without_rights_one_sees_oneself_and_why_nothing_can_be_done(node: Alone, alice: Reader) -> None:
    await node.ask(ask.UserAdd(ROOT, BOB))
    page = await alice.page(PLACE)
    assert ALICE in page and BOB not in page
    assert 'disabled title="Requires Realm.AllocateUser on a realm and User.Modify on a group."' in page
    assert "Summary</a>" not in page and "alpha" not in page.split('<nav class="tree"')[1].split("</nav>")[0]
    refused = await alice.post(f"{PLACE}/users/add", userid="eve", realm="pve")
    assert refused.status_code == 422 and "Permission check failed" in text(refused)


@pytest.mark.parametrize("path", ["/datacenter/summary", "/datacenter/options", "/nodes/alpha"])
async def test_a_page_one_may_not_look_at_says_what_it_takes(alice: Reader, path: str) -> None:
    answer = await alice.get(path)
    assert answer.status_code == 403 and "Sys.Audit" in text(answer) and 'href="/account"' in text(answer)


async def test_a_role_given_opens_the_page(node: Alone, alice: Reader) -> None:
    assert (await alice.get("/"))["Location"] == "/datacenter/machines"
    await node.ask(ask.AclChange(ROOT, "/", ["PVEAuditor"], users=[ALICE]))
    assert "Summary</a>" in await alice.page("/")
    assert "disabled" in await alice.page("/datacenter/options")
    assert (await alice.post("/datacenter/cluster/create", clustername="x")).status_code == 403


async def test_names_and_comments_are_text_and_never_markup(node: Alone, root: Reader) -> None:
    await node.ask(ask.UserChange(ROOT, ALICE, comment="<b>bold</b>"))
    assert "<b>bold</b>" not in (await root.get(PLACE)).content.decode()


async def test_restricting_the_bridges_names_and_keeps_those_who_use_them(node: Alone, root: Reader, alice: Reader):
    await node.ask(ask.AclChange(ROOT, "/vms", ["PVEVMAdmin"], users=[ALICE]))
    assert "Everyone who may configure" in await root.page(f"{PLACE}/bridges")
    assert "Everyone who may configure" not in await alice.page(f"{PLACE}/bridges")
    assert ALICE in await root.page(f"{PLACE}/bridges/restrict")
    answer = await root.post(f"{PLACE}/bridges/restrict", **{"keep-access": "1"})
    assert "Remove restriction" in text(answer)
    assert node.daemon.access.rights.may(ALICE, "/sdn/zones/localnetwork/vmbr0", "SDN.Use")
    assert "Everyone who may configure" in text(await root.post(f"{PLACE}/bridges/unrestrict"))


async def test_a_new_permission_suggests_the_paths_of_vnets(node: Alone, root: Reader):
    await node.ask(SdnCreate(ROOT, "zones", "lab", {"type": "simple"}))
    await node.ask(SdnCreate(ROOT, "vnets", "nat", {"zone": "lab"}))
    dialog = await root.page(f"{PLACE}/acl/add")
    assert 'value="/sdn/zones/lab/nat"' in dialog and 'value="/sdn/zones/localnetwork"' in dialog


async def test_the_example_in_the_sheets_package_works(node: Alone, settings: Any) -> None:
    code = textwrap.dedent("\n".join(line for line in sheets.__doc__.splitlines() if line.startswith(" " * 7)))
    names = vars(people) | {"TablePage": TablePage}
    exec(code, names)
    settings.ROOT_URLCONF = type("Urls", (), {"urlpatterns": [*names["PAGE"].urls(), *urls.urlpatterns]})
    root = Reader(node, "root@pam")
    await save(root, "/datacenter/teams/groups/add", groupid="admins")
    await save(root, "/datacenter/teams/groups/edit?groupid=admins", comment="On call")
    assert "On call" in await root.page("/datacenter/teams")
    await save(root, "/datacenter/teams/groups/delete?groupid=admins")
    assert "On call" not in await root.page("/datacenter/teams")


async def test_a_totp_lock_does_not_mark_the_security_key_as_locked(node: Alone, root: Reader) -> None:
    factors = {kind: [{"id": kind, "created": 1, "entry": {}}] for kind in ("totp", "webauthn")}
    await node.write("priv/tfa.cfg", json.dumps({"users": {ALICE: {**factors, "totp-locked": True}}}))
    page = await root.page("/datacenter/permissions/two-factor")
    assert "Security key" in page and page.count('hx-post="/datacenter/permissions/two-factor/unlock"') == 1

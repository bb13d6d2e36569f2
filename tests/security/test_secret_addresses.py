"""A stored secret is never sent to an address that a user other than root@pam has entered."""

from __future__ import annotations

import asyncio
import base64
import re
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest

from cluster.control.alert_requests import AlertSet
from cluster.formats import sections
from cluster.secret import Secret
from cluster.store_files.masks import MASK
from datacenter import gateway
from tests.datacenter.reader import Reader, text
from tests.node.alerts.receivers import FAILED, mail_server, mail_to
from tests.node.alone import alone
from tests.security.listener import listening
from tests.security.populated import ROOT, Site
from tests.waiting import until

EVE, HERE = "eve@pve", "127.0.0.1"
STORED, OWN = (base64.b64encode(each * 9).decode() for each in (b"root", b"eves"))  # also valid as Ceph keys
Values = dict[str, str]


@pytest.fixture
async def site(tmp_path: Path, settings: Any) -> AsyncIterator[Site]:
    async with alone(tmp_path / "alpha") as node:
        settings.QUIRE_SOCKET = str(node.daemon.options.socket)
        await node.write("user.cfg", f"user:{EVE}:1:0::::::\nacl:1:/:{EVE}:Administrator:\n")
        yield Site(node)
        await gateway.client().close()


async def notify(site: Site, kind: Kind) -> None:
    """Only root@pam can allow a target on loopback."""
    allowed = sections.parse(site.text("alerts.cfg").encode()).sections
    for each in allowed:
        each.properties["local"] = "1"
    await site.node.write("alerts.cfg", sections.render(allowed).decode())
    await site.call(EVE, "POST", kind.path, {})


async def sync(site: Site, kind: Kind) -> None:
    response = await site.call(EVE, "POST", f"{kind.path}/sync", {"scope": "users"})
    await site.daemon.tasks.wait(response.json()["data"], 30)


async def sign_in(site: Site, kind: Kind) -> None:
    back = {"redirect-url": f"https://{HERE}/"}
    url = await site.as_root("POST", "/access/openid/auth-url", {"realm": "openid", **back})
    state = parse_qs(urlsplit(url).query)["state"][0]
    await site.call(EVE, "POST", "/access/openid/login", {"state": state, "code": "code", **back})


@dataclass(frozen=True)
class Kind:
    """`{port}` in `address` is a listener's. `moves` are other changes of the address, and `edits` are not.

    Without `use`, the protocol sends only a proof of the secret, so the test relies on the unchanged store."""

    path: str
    file: str
    secret: str
    address: Values
    moves: list[Values]
    edits: list[Values]
    use: Callable[[Site, Kind], Awaitable[None]] | None = None
    settings: Values = field(default_factory=dict)  # for its creation
    dialog: str = ""

    @property
    def is_target(self) -> bool:
        return self.file == "alerts.cfg"

    def at(self, port: int, values: Values | None = None) -> Values:
        """A target's PUT replaces all of its settings."""
        given = (self.settings if self.is_target else {}) | self.address | (values or {})
        deleted = given.get("delete", "")
        return {key: value.format(port=port) for key, value in given.items() if key != deleted}

    async def create(self, site: Site, user: str, values: Values) -> Any:
        method, path = ("PUT", self.path) if self.is_target else ("POST", self.path.rpartition("/")[0])
        return await site.call(user, method, path, self.settings | values)


def target(name: str) -> Kind:
    moves = [{"url": f"https://{HERE}:{{port}}/a"}, {"url": "http://127.0.0.2:{port}/a"}]
    address, edits = {"url": f"http://{HERE}:{{port}}/a"}, [{"url": f"HTTP://{HERE}:{{port}}/topic?b"}]
    path, dialog = f"/cluster/alerts/settings/{name}/ops", f"alerts/targets/edit-{name}"
    return Kind(path, "alerts.cfg", "secret", address, moves, edits, notify, dialog=dialog)


def directory(name: str, **settings: str) -> Kind:
    return Kind(
        f"/access/domains/{name}",
        "domains.cfg",
        "password",
        {"server1": HERE, "port": "{port}"},
        [{"server1": "127.0.0.2"}, {"server2": "127.0.0.2"}, {"delete": "port"}, {"mode": "ldaps"}, {"secure": "1"}],
        [{"mode": "ldap", "verify": "1", "server2": HERE}, {"delete": "server2"}, {"filter": "cn=*"}],
        sync,
        {"realm": name, "type": name, "bind_dn": "cn=reader", "base_dn": "dc=a", **settings},
        f"permissions/realms/edit-{name}",
    )


def ceph(name: str, *moves: Values) -> Kind:
    return Kind(
        f"/storage/{name}",
        "storage.cfg",
        "keyring",
        {"monhost": f"{HERE}:{{port}} 127.0.0.2:{{port}}"},
        [{"monhost": f"{HERE}:{{port}} 127.0.0.3:{{port}}"}, {"delete": "monhost"}, *moves],
        [{"monhost": f"127.0.0.2:{{port}},{HERE}:{{port}}"}, {"nodes": "alpha"}],
        settings={"storage": name, "type": name, "disable": "1"},
        dialog=f"storage/storages/edit-{name}",
    )


KINDS = {
    **{name: target(name) for name in ("webhook", "ntfy", "gotify", "heartbeat")},
    "smtp": Kind(
        "/cluster/alerts/settings/smtp/ops",
        "alerts.cfg",
        "secret",
        {"server": HERE, "port": "{port}", "mode": "insecure"},
        [{"server": "127.0.0.2"}, {"mode": "starttls"}],
        [{"mailto": "c@example.org"}],
        notify,
        {"username": "quire", "mailfrom": "a@example.org", "mailto": "b@example.org"},
        "alerts/targets/edit-smtp",
    ),
    "ldap": directory("ldap", user_attr="uid"),
    "ad": directory("ad", domain="example.org"),
    "ldaps": Kind(
        "/access/domains/ldaps",
        "domains.cfg",
        "password",
        {"server1": HERE, "port": "{port}", "mode": "ldaps"},
        # The file's parser drops the space and the comment.
        [{"verify": "0"}, {"capath": "/etc/pve/ca.pem"}, {"delete": "mode"}, {"mode": " ldap"}, {"mode": "ldap # a"}],
        [{"verify": "1"}, {"delete": "mode", "secure": "1"}],
        settings={"realm": "ldaps", "type": "ldap", "bind_dn": "cn=reader", "base_dn": "dc=a", "user_attr": "uid"},
    ),
    "openid": Kind(
        "/access/domains/openid",
        "domains.cfg",
        "client-key",
        {"issuer-url": f"http://{HERE}:{{port}}"},
        [{"issuer-url": f"http://{HERE}:{{port}}/tenant"}],
        [{"issuer-url": f"http://{HERE}:{{port}}/"}, {"scopes": "email"}],
        sign_in,
        {"realm": "openid", "type": "openid", "client-id": "quire"},
        "permissions/realms/edit-openid",
    ),
    "cifs": Kind(
        "/storage/cifs",
        "storage.cfg",
        "password",
        {"options": "port={port},seal"},
        [{"options": "port={port},seal,ip=127.0.0.2"}, {"delete": "options"}, {"smbversion": "2.0"}],
        [{"options": "port={port},seal", "smbversion": "default"}, {"content": "iso"}],
        settings={"storage": "cifs", "type": "cifs", "server": HERE, "share": "a", "username": "a", "disable": "1"},
        dialog="storage/storages/edit-cifs",
    ),
    "rbd": ceph("rbd"),
    "cephfs": ceph("cephfs", {"options": "mon_addr=127.0.0.3"}),
}


def files(site: Site) -> dict[str, bytes | None]:
    tree = site.daemon.local_store.tree
    found = {tree.path_of(each.inode): each.data for each in tree.walk()}
    return {path: data for path, data in found.items() if re.search("alerts|domains|realm|storage|ceph", path)}


def is_stored(site: Site) -> bool:
    return any(STORED.encode() in (data or b"") for data in files(site).values())


def refused(response: Any) -> list[str]:
    return list(response.json().get("errors") or ()) if response.status_code == 400 else []


@pytest.mark.parametrize("name", KINDS)
async def test_a_new_address_needs_the_secret_again(site: Site, name: str) -> None:
    kind = KINDS[name]
    async with listening(is_smtp=name == "smtp") as old, listening(is_smtp=name == "smtp") as new:

        async def put(user: str, values: Values) -> Any:
            response = await site.call(user, "PUT", kind.path, values)
            if kind.use and str(new.port) in str(values):
                await kind.use(site, kind)
            return response

        assert (await kind.create(site, ROOT, kind.at(old.port, {kind.secret: STORED}))).status_code == 200
        before, moved = files(site), kind.at(new.port)
        checked = [moved | {"check-connection": "1"}] if kind.use is sync else []
        for values in (moved, *checked, *(kind.at(old.port, each) for each in kind.moves)):
            response = await put(EVE, values)
            assert not new.received(STORED) and refused(response) == [kind.secret], values
        assert kind.is_target or files(site) == before
        assert not kind.use or old.received(STORED)
        if kind.dialog:
            browser, url = Reader(site.node, EVE), f"/datacenter/{kind.dialog}"
            keys = {"type": name, "id": "ops", "realm": name, "storage": name, "verify": "1", "mode": "ldap"}
            page = await browser.page(url, **keys)
            digest = dict(re.findall('name="(digest)" value="(.*?)"', page))
            response = await browser.post(url, **keys | digest | kind.settings | moved)
            assert re.findall('data-field="(.*?)"', text(response)) == [kind.secret]
            assert f'data-error-for="{kind.secret}"' in page
        for values in kind.edits:
            assert (await put(EVE, kind.at(old.port, values))).status_code == 200 and is_stored(site), values

        assert (await put(EVE, moved | {kind.secret: OWN})).status_code == 200
        assert not is_stored(site) and not new.received(STORED) and (not kind.use or new.received(OWN))

        await site.as_root("PUT", kind.path, kind.at(old.port, {kind.secret: STORED}))
        await site.as_root("PUT", kind.path, moved)
        assert is_stored(site)

        assert (await site.call(EVE, "DELETE", kind.path, {})).status_code == 200 and not is_stored(site)

        await kind.create(site, ROOT, kind.at(old.port, {kind.secret: STORED}))
        await site.node.write(kind.file, "")  # as by an editor, which leaves the secret's own file
        if is_stored(site):
            assert refused(await kind.create(site, EVE, moved)) == [kind.secret]
        assert (await kind.create(site, EVE, moved | {kind.secret: OWN})).status_code == 200 and not is_stored(site)


async def test_the_other_secrets_cannot_be_separated_from_their_address(site: Site) -> None:
    """The address is fixed, only root@pam can change it, or it is replaced together with the secret."""

    def dns(*lines: str) -> str:
        return base64.b64encode("\n".join(lines).encode()).decode()

    data = dns(f"NSUPDATE_SERVER={HERE}", "NSUPDATE_KEY_NAME=a", f"NSUPDATE_KEY_SECRET={STORED}")
    stored = {
        "storage.cfg": f"dir: restic\n\tpath /srv/a\n\trestic-repository s3:{HERE}/a\n\tdisable\n\n"
        f"cifs: share\n\tserver {HERE}\n\tshare a\n\tusername a\n\tdisable\n",
        "priv/storage/restic.key": STORED,
        "priv/fence.cfg": f"fence: alpha\n\tagent fence_dummy\n\tip {HERE}\n\tpassword {STORED}\n",
        "priv/acme/plugins.cfg": f"dns: item\n\tapi nsupdate\n\tdata {data}\n",
        "datacenter.cfg": f"http_proxy: http://a:{STORED}@{HERE}:1\ntemplate-server: http://a:{STORED}@{HERE}:1\n",
        "alerts.cfg": "",
        "domains.cfg": "",
    }
    for path, content in stored.items():
        await site.node.write(path, content)
    masked = f"http://a:{MASK}@127.0.0.2:1"
    for path, values, status in (
        ("/storage/restic", {"restic-repository": "s3:127.0.0.2/a"}, 400),
        ("/storage/restic", {"delete": "restic-repository"}, 400),
        ("/storage/share", {"server": "127.0.0.2"}, 400),
        ("/cluster/ha/fence-devices/alpha", {"agent": "fence_dummy", "options": "ip=127.0.0.2"}, 403),
        ("/cluster/acme/plugins/item", {"api": "hook"}, 400),
        ("/cluster/options", {"http_proxy": masked}, 400),
        ("/cluster/options", {"template-server": masked}, 400),
        *(("/quire/store/file", {"path": each, "content": "#\n"}, 403) for each in stored),
    ):
        assert (await site.call(EVE, "PUT", path, values)).status_code == status, (path, values)
    assert {path: site.text(path) for path in stored} == stored

    await site.call(EVE, "PUT", "/cluster/acme/plugins/item", {"data": dns("NSUPDATE_SERVER=127.0.0.2")})
    await site.call(EVE, "PUT", "/cluster/options", dict.fromkeys(("http_proxy", "template-server"), "http://a@[::1]"))
    plugin = await site.as_root("GET", "/cluster/acme/plugins/item", {})
    assert plugin["data"] == "NSUPDATE_SERVER=127.0.0.2" and STORED not in site.text("datacenter.cfg")


@pytest.mark.parametrize(("given", "mode"), [({}, "ldap"), ({"secure": "1"}, "ldaps")])
async def test_a_realm_dialog_shows_the_encryption_in_use(site: Site, given: Values, mode: str) -> None:
    """Any other preselection would change the address when the dialog is saved."""
    await KINDS["ldap"].create(site, ROOT, {"server1": HERE, **given})
    page = await Reader(site.node, EVE).page(f"/datacenter/{KINDS['ldap'].dialog}", realm="ldap")
    assert f'<option value="{mode}" selected>' in page


async def test_a_retry_does_not_take_a_new_secret_to_the_former_address(site: Site) -> None:
    async def put(name: str, port: int, secret: str) -> None:
        await site.node.ask(AlertSet("webhook", name, {"url": f"http://{HERE}:{port}", "local": "1"}, Secret(secret)))

    alerting = site.daemon.alerting
    async with listening() as old, listening() as new:
        await put("ops", old.port, OWN)
        with mail_server() as mailbox:  # a notification that one target has received is retried for the others
            await site.node.ask(AlertSet("smtp", "mail", mail_to(mailbox, "a@example.org").properties))
            alerting.task(FAILED)
            await until(lambda: old.received(OWN) and not alerting.sending)
        await put("ops", new.port, STORED)
        alerting.look(time.time() + 60)
        await until(lambda: old.received(STORED) or new.received(STORED))
        assert not old.received(STORED)


async def test_a_concurrent_change_does_not_bring_a_replaced_secret_back(site: Site) -> None:
    def put(name: str, port: int, secret: str) -> Awaitable[None]:
        values = {"url": f"http://{HERE}:{port}", "disable": "1"}
        return site.node.ask(AlertSet("webhook", name, values, Secret(secret), EVE))

    await put("ops", 1, STORED)
    await asyncio.gather(put("ops", 2, OWN), put("other", 3, OWN))
    assert not is_stored(site) and f"{HERE}:2" in site.text("alerts.cfg") and f"{HERE}:3" in site.text("alerts.cfg")

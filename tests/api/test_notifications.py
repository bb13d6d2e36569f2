"""/cluster/notifications, from the API of a real daemon to real mail and HTTP servers."""

import asyncio
import email
import email.policy
import json
import os
import socket
from dataclasses import replace
from urllib.parse import urlencode

import pytest

from cluster.alerts.lists import encoded
from cluster.control.alert_requests import AlertSet
from cluster.errors import Conflict
from datacenter import gateway
from tests.api.conftest import check_answer
from tests.datacenter.reader import Reader
from tests.node.alerts.receivers import FAILED, mail_server, target
from tests.node.alone import alone
from tests.security.populated import ROOT, Site
from tests.waiting import until

__all__ = ["target"]

EVE, AUDITOR, NOWHERE = "eve@pve", "ann@pve", "http://127.0.0.1:1"
USERS = (
    f"user:{ROOT}:1:0:::root@b.example:::\nuser:{EVE}:1:0::::::\nuser:{AUDITOR}:1:0::::::\n"
    f"acl:1:/:{EVE}:Administrator:\nacl:1:/:{AUDITOR}:PVEAuditor:\n"
)
OWN = "/cluster/alerts/settings"
SMTP = {"server": "127.0.0.1", "from-address": "q@b.example", "mailto": ["a@b.example", "c@b.example"]}
SAMPLES = {
    "endpoints/smtp": SMTP | {"port": 1, "username": "quire", "author": "Ops #1", "mailto-user": [ROOT]},
    "endpoints/sendmail": {"mailto": ["root"], "mailto-user": [ROOT, EVE], "disable": 0},
    "endpoints/gotify": {"server": f"{NOWHERE}/gotify", "disable": 1},
    "endpoints/webhook": {
        "url": NOWHERE + "/{{ url-encode title }}",
        "method": "put",
        "header": [f"name=X-A,value={encoded('1')}", f"value={encoded('2')},name=X-B"],
        "body": encoded("a\n{{ message }}\n"),
    },
    "matchers": {
        "match-field": ["exact:type=vzdump,fencing", "regex:hostname=^pve #[0-9]{1,2}$"],
        "match-severity": ["warning,error"],
        "match-calendar": ["mon..fri 9-17"],
        "mode": "any",
        "invert-match": 0,
        "target": ["mail-to-root"],
    },
}


class Client(Site):
    async def send(self, method, path, values=None, user=ROOT):
        path = path if path.startswith("/") else f"/cluster/notifications/{path}"
        body, form = urlencode(values or {}, doseq=True), "application/x-www-form-urlencoded"
        response = await self._client.generic(
            method, f"/api2/json{path}", body, form, headers=self._credentials(user), secure=True
        )
        check_answer(method, path, "json", response)
        return response

    async def ok(self, *call, user=ROOT):
        response = await self.send(*call, user=user)
        assert response.status_code == 200, (call, response.content)
        return response.json()["data"]

    async def status(self, *call):
        return (await self.send(*call)).status_code

    async def refused(self, *call, user=ROOT):
        response = await self.send(*call, user=user)
        assert response.status_code == 400, (call, response.content)
        return list(response.json()["errors"])


@pytest.fixture
async def api(tmp_path, settings):
    async with alone(tmp_path / "alpha") as node:
        settings.QUIRE_SOCKET = str(node.daemon.options.socket)
        await node.write("user.cfg", USERS)
        await node.ask(AlertSet("rule", "disk", {"disable": "1"}))  # of the machine that runs this test
        yield Client(node)
        await gateway.client().close()


async def test_objects_are_created_read_back_updated_and_deleted(api):
    for path, sample in SAMPLES.items():
        item, values = f"{path}/ops", {"name": "ops", "comment": "für #1", **sample}
        secret = {"endpoints/smtp": {"password": "hush"}, "endpoints/gotify": {"token": "hush"}}.get(path, {})
        assert [await api.status(method, item) for method in ("GET", "PUT", "DELETE")] == [404] * 3
        await api.ok("POST", path, values | secret)
        assert await api.status("POST", path, values | secret) == 400
        assert await api.status("POST", "matchers", {"name": "ops"}) == 400
        digest = (read := await api.ok("GET", item)).pop("digest")
        assert read == values and values | {"origin": "user-created"} in await api.ok("GET", path)

        await api.ok("PUT", item, {"delete": ["comment", "disable"], "digest": digest})
        assert await api.status("PUT", item, {"comment": "late", "digest": digest}) == 400
        assert await api.refused("PUT", item, {"delete": "name"}) == ["delete"]
        read = await api.ok("GET", item)
        assert read == {key: values[key] for key in values.keys() - {"comment", "disable"}} | {"digest": read["digest"]}
        assert ("hush" in api.text("priv/alerts.cfg")) == bool(secret)
        await api.ok("DELETE", item)
        assert await api.status("GET", item) == 404 and not api.text("priv/alerts.cfg")
    assert await api.status("POST", "targets/ops/test") == 404
    assert await api.status("POST", "matchers", {"name": "ops", "target": "ops"}) == 404
    assert {"field": "hostname", "value": "alpha"} in await api.ok("GET", "matcher-field-values")


async def test_settings_that_cannot_be_applied_are_refused(api):
    hook = {"url": NOWHERE, "method": "post"}
    for path, valid, key, value in (
        ("endpoints/smtp", SMTP, "mailto", ""),
        ("endpoints/smtp", SMTP, "mailto", "root"),
        ("endpoints/smtp", SMTP, "author", "a\nBcc: b@b.example"),
        ("endpoints/sendmail", {}, "mailto", "-oQ/tmp"),
        ("endpoints/gotify", {"token": "a"}, "server", "127.0.0.1"),
        ("endpoints/webhook", hook, "url", "http://{{ title }}/a"),
        ("endpoints/webhook", hook, "url", NOWHERE + "{{ title }}"),
        ("endpoints/webhook", hook, "body", "not base64!"),
        ("endpoints/webhook", hook, "body", encoded("{{ title }")),
        ("endpoints/webhook", hook, "body", encoded("{{ secrets.unset }}")),
        ("endpoints/webhook", hook, "header", "name=X-A"),
        ("endpoints/webhook", hook, "header", f"name=Host,value={encoded('a')}"),
        ("endpoints/webhook", hook, "secret", "name=unset"),
        ("matchers", {}, "match-severity", "critical"),
    ):
        assert await api.refused("POST", path, {"name": "ops", **valid, key: value}) == [key], value
    assert "ops" not in api.text("alerts.cfg")


async def test_a_matcher_routes_an_alert_to_a_webhook_and_a_mail_server(api, target):
    hook = {
        "url": target.url + "/{{ secrets.room }}?title={{ url-encode title }}",
        "method": "put",
        "header": f"name=X-Text,value={encoded('{{ severity }} {{ secrets.key }}')}",
        "body": encoded('{"text": "{{ escape message }}",\n"fields": {{ json fields }}}'),
        "secret": [f"name=room,value={encoded('r1')}", f"name=key,value={encoded('schlüssel')}"],
    }
    with mail_server() as mailbox:
        mail = {"port": mailbox.port, "mode": "insecure", "mailto-user": [ROOT, EVE], "author": "Ops"}
        await api.ok("POST", "endpoints/smtp", {"name": "mail", **SMTP, **mail})
        await api.ok("POST", "endpoints/webhook", {"name": "hook", **hook})
        for name in ("fenced", "idle"):
            await api.ok("POST", "endpoints/gotify", {"name": name, "server": f"{target.url}/{name}", "token": "t"})
        await api.ok("POST", "matchers", {"name": "ha", "match-field": "exact:type=fencing", "target": "fenced"})
        rules = {"match-field": "exact:type=vzdump", "match-severity": "error", "target": ["hook", "mail"]}
        await api.ok("PUT", "matchers/default-matcher", rules)

        alerting = api.daemon.alerting
        alerting.task(replace(FAILED, upid="UPID:alpha:1:1:1:vzdump::root@pam:", type="vzdump"))
        await until(lambda: target.asked and mailbox.mails and not alerting.sending)
    ((path, headers, body),), (envelope,) = target.asked, mailbox.mails
    assert target.methods == ["PUT"] and path == "/r1?title=%5Balpha%5D%20Task%20failed"
    assert (headers["X-Text"].encode("latin-1").decode(), headers["Content-Type"]) == (
        "error schlüssel",
        "application/json",
    )
    assert "it broke" in json.loads(body)["text"] and json.loads(body)["fields"] == {
        "type": "vzdump",
        "hostname": "alpha",
    }
    assert envelope.rcpt_tos == ["a@b.example", "c@b.example", "root@b.example"]
    assert email.message_from_bytes(envelope.content, policy=email.policy.default)["From"] == "Ops <q@b.example>"

    await api.ok("POST", "targets/idle/test")
    assert (target.asked[1][0], target.asked[1][1]["X-Gotify-Key"]) == ("/idle/message", "t")
    assert await api.status("POST", "targets/mail/test") == 500
    assert [await api.status("DELETE", path) for path in ("endpoints/webhook/hook", f"{OWN}/webhook/hook")] == [400] * 2
    await api.ok("DELETE", "matchers/default-matcher")
    await api.ok("DELETE", "endpoints/webhook/hook")
    assert "target" not in await api.ok("GET", "matchers/default-matcher")


async def test_sendmail_receives_the_mail_for_root(api, tmp_path, monkeypatch):
    program = tmp_path / "sendmail"
    program.write_text('#!/bin/sh\n{ echo "$@"; cat; } > "$0.out"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    await api.node.write("datacenter.cfg", "email_from: dc@b.example\n")
    await api.ok("PUT", "matchers/default-matcher", {"target": "mail-to-root"})
    api.daemon.alerting.task(FAILED)
    await until(lambda: program.with_suffix(".out").exists() and not api.daemon.alerting.sending)
    arguments, mail = program.with_suffix(".out").read_text().split("\n", 1)
    assert arguments == "-i -f dc@b.example -- root@b.example" and "it broke" in mail
    await api.ok("PUT", "endpoints/sendmail/mail-to-root", {"mailto-user": EVE})
    assert await api.status("POST", "targets/mail-to-root/test") == 500


async def test_sendmail_gets_no_program_or_file_as_an_address(api, tmp_path, monkeypatch):
    program = tmp_path / "sendmail"
    program.write_text('#!/bin/sh\ncat > /dev/null; echo "$@" > "$0.out"\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    path = "endpoints/sendmail/mail-to-root"
    await api.ok("PUT", path, {"mailto-user": [ROOT, EVE]})
    for address in ("|id@localhost", "/tmp/x@localhost", "localhost!|id@localhost"):
        await api.node.write("user.cfg", USERS.replace(f"{EVE}:1:0:::", f"{EVE}:1:0:::{address}"))
        await api.node.write("datacenter.cfg", f"email_from: {address}\n")
        await api.ok("POST", "targets/mail-to-root/test")
        assert program.with_suffix(".out").read_text() == "-i -f root@alpha -- root@b.example\n"
        for key in ("mailto", "from-address"):
            assert await api.refused("PUT", path, {key: address}) == [key]


async def test_only_two_tests_run_at_once_even_if_their_callers_leave(api):
    alerting, loop = api.daemon.alerting, asyncio.get_running_loop()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.setblocking(False)
        await api.ok("PUT", f"{OWN}/webhook/slow", {"url": f"http://127.0.0.1:{silent.getsockname()[1]}", "local": 1})
        callers = [asyncio.create_task(alerting.test(alerting.settings.find("webhook", "slow"))) for _ in range(2)]
        with (await loop.sock_accept(silent))[0], (await loop.sock_accept(silent))[0]:
            silent.close()
            for each in callers:
                each.cancel()
            assert b"tests are running" in (await api.send("POST", "targets/slow/test", user=AUDITOR)).content

    async def is_tested():
        return b"cannot be reached" in (await api.send("POST", "targets/slow/test")).content

    await until(is_tested)


async def test_the_patterns_of_all_matchers_share_one_limit(api):
    rules = {"match-field": [f"regex:type={number}a{{400}}" for number in range(6)]}
    await api.ok("POST", "matchers", {"name": "first", **rules})
    await api.ok("PUT", "matchers/first", rules)
    assert await api.refused("POST", "matchers", {"name": "second", **rules}) == ["match-field"]


async def test_each_api_and_the_page_keep_what_only_the_other_can_set(api, target):
    template = '{"a": "{{ text }}", "b": "{{ escape message }}"}'
    own = {"url": target.url, "local": "1", "tag": "db", "template": template}
    await api.ok("PUT", f"{OWN}/webhook/old", own | {"secret": "hush"})
    await api.ok("PUT", f"{OWN}/ntfy/phone", {"url": NOWHERE})
    await api.ok("PUT", f"{OWN}/smtp/mail", {"server": "127.0.0.1", "mailfrom": "q@b.example", "mailto": "a@b.example"})
    assert [each["name"] for each in await api.ok("GET", "targets")] == ["old", "phone", "mail", "mail-to-root"]
    assert (await api.ok("GET", "endpoints/smtp/mail"))["mode"] == "starttls"
    await api.ok("PUT", "endpoints/webhook/old", await api.ok("GET", "endpoints/webhook/old") | {"comment": "new"})
    assert {"type": "webhook", "id": "old", "secret": 1, "comment": "new", **own} in await api.ok("GET", OWN)
    await api.ok("POST", "targets/old/test")
    ((_, headers, body),) = target.asked
    assert headers["Authorization"] == "Bearer hush" and json.loads(body)["b"].startswith("This is a test")

    page = Reader(api.node, ROOT)
    hook = SAMPLES["endpoints/webhook"] | {"secret": f"name=key,value={encoded('a')}"}
    sender = {"mailfrom": "q@b.example", "mailto": ""}
    for kind, values, typed in (
        ("webhook", hook, {"url": hook["url"]}),
        (
            "smtp",
            SMTP | {"mailto": "", "mailto-user": ROOT, "author": "Ops"},
            {"server": "127.0.0.1", "mode": "tls", **sender},
        ),
        ("sendmail", {"mailto-user": ROOT, "from-address": "q@b.example"}, sender),
    ):
        await api.ok("POST", f"endpoints/{kind}", {"name": f"new-{kind}", **values})
        before, dialog = await api.ok("GET", f"endpoints/{kind}/new-{kind}"), f"/datacenter/alerts/targets/edit-{kind}"
        await page.post(dialog, type=kind, id=f"new-{kind}", comment="page", **typed, **{"matchers-only": "1"})
        after = await api.ok("GET", f"endpoints/{kind}/new-{kind}")
        assert after == before | {"comment": "page", "digest": after["digest"]}
    await api.ok("POST", "matchers", {"name": "office", "target": "new-smtp"})
    html = await page.page("/datacenter/alerts/targets")
    assert html.count("None: no matcher uses this target") == 2 and ">office<" in html
    await page.post(dialog, type="sendmail", id="new-sendmail", **sender)
    assert (await page.page("/datacenter/alerts/targets")).count("None: no matcher") == 1


async def test_secrets_are_not_returned_and_do_not_follow_a_new_address(api, target):
    room, key = (f"name={name},value={encoded('hush' + name)}" for name in ("room", "key"))
    url, header = target.url + "/hidden/{{ secrets.room }}", f"name=X-A,value={encoded('hidden')}"
    hook = {"url": url, "method": "post", "header": header, "body": encoded("{{ secrets.key }}"), "secret": [room, key]}
    await api.ok("POST", "endpoints/webhook", {"name": "hook", **hook})
    await api.ok("POST", "endpoints/smtp", {"name": "mail", **SMTP, "password": "hush"})
    await api.ok("POST", "endpoints/gotify", {"name": "push", "server": NOWHERE, "token": "hush"})
    paths = [OWN, "targets", "endpoints/webhook/hook", *SAMPLES]
    assert "hush" not in (shown := str([await api.ok("GET", path) for path in paths])) and key not in shown
    shown = str([await api.ok("GET", path, user=AUDITOR) for path in paths])
    assert not any(each in shown for each in ("hidden", header, hook["body"]))
    assert (await api.ok("GET", "endpoints/webhook/hook"))["secret"] == ["name=room", "name=key"]

    target.status, target.body = 400, b"." * 295 + b"hushkey"
    assert "hush" not in (await api.ok("POST", f"{OWN}/webhook/hook"))["answer"]
    assert b"..." not in (await api.send("POST", "targets/hook/test", user=AUDITOR)).content
    assert (await api.send("PUT", "endpoints/webhook/hook", {"method": "get"}, user=EVE)).status_code == 403

    await api.node.write("alerts.cfg", api.text("alerts.cfg").replace("\tlocal 1\n", ""))
    for path, values, name in (
        ("endpoints/smtp/mail", {"server": "127.0.0.2"}, "password"),
        ("endpoints/smtp/mail", {"mode": "insecure"}, "password"),
        ("endpoints/gotify/push", {"server": "http://127.0.0.2:1"}, "token"),
        ("endpoints/webhook/hook", {"url": NOWHERE, "secret": ["name=room", "name=key"]}, "secret"),
        ("endpoints/webhook/hook", {"url": f"{target.url}/mine"}, "secret"),
        ("endpoints/webhook/hook", {"secret": [f"name=room,value={encoded('mine')}", "name=key"]}, "secret"),
        (f"{OWN}/webhook/hook", {"url": NOWHERE, "secret": "mine"}, "secret"),
    ):
        assert await api.refused("PUT", path, values, user=EVE) == [name], values
    await api.ok("PUT", "endpoints/webhook/hook", {"comment": "a", "secret": ["name=room", "name=key"]}, user=EVE)
    await api.ok("PUT", "endpoints/smtp/mail", {"server": "127.0.0.2", "delete": "password"}, user=EVE)
    await api.ok(
        "PUT",
        "endpoints/gotify/push",
        {"server": target.url.replace("127.0.0.1", "localhost"), "token": "mine"},
        user=EVE,
    )
    assert "hush" not in api.text("priv/alerts.cfg") and key in api.text("priv/alerts.cfg")
    sent = len(target.asked)
    assert await api.status("POST", "targets/push/test") == 500 and len(target.asked) == sent, "loopback is root's"


async def test_a_cluster_with_an_older_sender_refuses_what_that_sender_would_ignore(api, monkeypatch):
    state = api.daemon.publisher.current()
    older = replace(state, nodes=tuple(replace(node, version="0.4.0") for node in state.nodes))
    monkeypatch.setattr(api.daemon.alerting, "_state", lambda: older)
    assert b"requires Quire 0.5.0" in (await api.send("POST", "matchers", {"name": "ops"})).content
    with pytest.raises(Conflict):
        await api.node.ask(AlertSet("webhook", "ops", {"url": NOWHERE, "template": '"{{ escape message }}"'}))
    await api.ok("PUT", f"{OWN}/webhook/ops", {"url": NOWHERE, "template": '"{{ text }}"', "matchers-only": "0"})

"""Sends one notification to one target: email, a webhook, ntfy or Gotify. It blocks, so run it in a thread.

`cluster/node/outgoing/connection.py` restricts the destinations. Redirects are not followed, and every wait and
response is bounded.
"""

from __future__ import annotations

import base64
import http.client
import json
import os
import re
import shutil
import smtplib
import socket
import ssl
import string
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from email.message import EmailMessage
from email.utils import format_datetime, formataddr, localtime, make_msgid
from urllib.parse import quote, urlsplit

from cluster.alerts import lists, settings, templates
from cluster.alerts.notification import shortened
from cluster.alerts.settings import HEARTBEAT, NEEDED, recipients, smtp_mode, smtp_port
from cluster.errors import Unavailable
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.node.outgoing.connection import TIMEOUT_S, Resolve, open_line
from cluster.process import blocking
from cluster.store_files.masks import MASK
from cluster.tls_client import client_context, untrusted

ANSWER_BYTES_MAX = 300
_AUTH_SUCCEEDED, _AUTH_CONTINUES = 235, 334
_JSON = ("Content-Type", "application/json")
_URL_CHARACTERS = string.punctuation.replace("#", "")
NTFY_BYTES_MAX = 4096  # of a message; ntfy makes an attachment of a longer one, or refuses it


@dataclass(frozen=True, slots=True)
class Delivery:
    """`answer` goes to the event log, which auditors read. An HTTP response's `body` does not, because it may repeat
    the request. `refused` are the recipients that a mail server rejected, if it accepted others."""

    arrived: bool
    answer: str
    refused: tuple[str, ...] = ()
    body: str = ""

    @property
    def full_answer(self) -> str:
        """Only for users who may modify the target."""
        return f"{self.answer} {self.body}" if self.body else self.answer

    def left(self, target: Section) -> Section | None:
        """The target to retry, if any."""
        if self.refused:
            others = {key: value for key, value in target.properties.items() if key != "to-user"}
            return replace(target, properties=others | {"to": ",".join(self.refused)})
        return None if self.arrived else target


def deliver(target: Section, secret: str, values: Mapping[str, str], resolve: Resolve = socket.getaddrinfo) -> Delivery:
    """`values` are the template variables, including a webhook's named secrets. Never raises."""
    if missing := [key for key in NEEDED[target.kind] if key not in target.properties]:  # in a hand-edited file
        return Delivery(False, Message("{target} lacks the setting {key}.", target=target.name, key=missing[0]))
    try:
        if target.kind == "sendmail":
            return _sendmail(target, values)
        send = _smtp if target.kind == "smtp" else _http
        return send(target, secret, values, resolve)
    except Unavailable as error:
        return Delivery(False, error.message)
    except smtplib.SMTPRecipientsRefused as error:
        server, refused = target.properties["server"], _refusals(error.recipients)
        return Delivery(False, Message("{server} refused {refused}", server=server, refused=refused))
    except smtplib.SMTPException as error:
        return Delivery(False, Message("The mail server refused: {reason}", reason=_plain(str(error))))
    except ssl.SSLCertVerificationError as error:
        return Delivery(False, untrusted(_host(target), error.verify_code, error.verify_message))
    except (OSError, ValueError, http.client.HTTPException) as error:
        may_quote_request = target.kind != "smtp" and not isinstance(error, OSError)
        reason = ("" if may_quote_request else _plain(str(error))) or type(error).__name__
        return Delivery(False, Message("{target} cannot be reached: {reason}", target=target.name, reason=reason))


def _host(target: Section) -> str:
    return target.properties["server"] if target.kind == "smtp" else str(urlsplit(target.properties["url"]).hostname)


def _mail(target: Section, values: Mapping[str, str]) -> EmailMessage:
    given, mail = target.properties, EmailMessage()
    sender = formataddr((given["author"], given["from"])) if given.get("author") else given["from"]
    mail["Subject"], mail["From"], mail["To"] = values["title"], sender, ", ".join(recipients(given["to"]))
    mail["Date"], mail["Message-ID"] = format_datetime(localtime()), make_msgid(domain=given["from"].rpartition("@")[2])
    mail["Auto-Submitted"] = "auto-generated"  # suppresses out-of-office replies
    mail.set_content(values["text"])
    return mail


def _sendmail(target: Section, values: Mapping[str, str]) -> Delivery:
    program = shutil.which("sendmail", path=f"{os.environ.get('PATH', '')}:/usr/sbin")
    if program is None:
        return Delivery(False, Message("sendmail is not installed. Install a mail server, or use an SMTP target."))
    to, mail = recipients(target.properties["to"]), _mail(target, values).as_bytes()
    command = (program, "-i", "-f", target.properties["from"], "--", *to)
    blocking.run(*command, given=mail, timeout_s=TIMEOUT_S).check("sendmail")
    return Delivery(
        True, Message("{server} accepted the mail for {recipients}.", server="sendmail", recipients=", ".join(to))
    )


def _smtp(target: Section, secret: str, values: Mapping[str, str], resolve: Resolve) -> Delivery:
    given, mode, port = target.properties, smtp_mode(target), int(smtp_port(target))
    to, context, mail = recipients(given["to"]), client_context(), _mail(target, values)

    def connect(host: str, port: int) -> socket.socket:
        return open_line(host, port, target.is_on("local"), context if mode == "tls" else None, resolve)

    with _MailLine(given["server"], port, connect) as line:
        if mode == "starttls":
            line.starttls(context=context)
        if given.get("username"):
            line.authenticate(given["username"], secret)
        refused = line.send_message(mail, to_addrs=to)
    params = {"server": given["server"], "recipients": ", ".join(one for one in to if one not in refused)}
    if not refused:
        return Delivery(True, Message("{server} accepted the mail for {recipients}.", **params))
    answer = Message(
        "{server} accepted the mail for {recipients}, and refused {refused}", refused=_refusals(refused), **params
    )
    return Delivery(True, answer, tuple(refused))


def _refusals(refused: Mapping[str, tuple[int, bytes]]) -> str:
    replies = (f"{who}: {code} {why.decode(errors='replace')}" for who, (code, why) in refused.items())
    return _plain("; ".join(replies))


class _MailLine(smtplib.SMTP):
    """SMTP over a restricted connection. STARTTLS verifies the certificate against `name`."""

    def __init__(self, name: str, port: int, connect: Callable[[str, int], socket.socket]) -> None:
        self._connect = connect
        super().__init__(name, port, timeout=TIMEOUT_S)

    def _get_socket(self, host: str, port: int, timeout: float) -> socket.socket:
        return self._connect(host, port)

    def authenticate(self, user: str, password: str) -> None:
        """`login` supports only ASCII, but credentials are UTF-8 (RFC 4616)."""
        if (user + password).isascii():
            self.login(user, password)
            return
        self.ehlo_or_helo_if_needed()
        offered = self.esmtp_features.get("auth", "").upper().split()
        if "PLAIN" in offered:
            mechanism, responses = "PLAIN", [f"\0{user}\0{password}"]
        elif "LOGIN" in offered:
            mechanism, responses = "LOGIN", [user, password]
        else:
            raise smtplib.SMTPNotSupportedError("it offers neither AUTH PLAIN nor AUTH LOGIN")
        code, reply = self.docmd("AUTH", mechanism)
        while code == _AUTH_CONTINUES and responses:
            code, reply = self.docmd(base64.b64encode(responses.pop(0).encode(errors="replace")).decode())
        if code != _AUTH_SUCCEEDED:
            raise smtplib.SMTPAuthenticationError(code, reply)


@dataclass(frozen=True, slots=True)
class _Request:
    method: str
    url: str
    headers: list[tuple[str, str]]
    body: bytes


def _http(target: Section, secret: str, values: Mapping[str, str], resolve: Resolve) -> Delivery:
    request = _webhook(target, secret, values) if target.kind == "webhook" else _request(target, secret, values)
    server, parts = urlsplit(target.properties["url"]), urlsplit(request.url)  # no variable can change the server
    secure = client_context() if server.scheme == "https" else None
    line = http.client.HTTPConnection(str(server.hostname), server.port or (443 if secure else 80))
    path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    if target.kind == "gotify":
        path = parts.path.rstrip("/") + "/message"
    named = [value for key, value in values.items() if key.startswith(templates.SECRET_PREFIX)]
    secrets = [secret, parts.path.strip("/"), *parts.query.split("&")]
    secrets += [spelling for each in named for spelling in templates.spellings(each)]
    try:
        line.sock = open_line(line.host, line.port, target.is_on("local"), secure, resolve)
        line.putrequest(request.method, path, skip_host=True)
        for name, value in [("Host", server.netloc), ("Content-Length", str(len(request.body))), *request.headers]:
            line.putheader(name, value.encode(errors="replace"))
        line.endheaders(request.body)
        answer = line.getresponse()
        # Masked before it is shortened, or the start of a secret could remain.
        text = answer.read(ANSWER_BYTES_MAX + max(len(each.encode()) for each in secrets)).decode(errors="replace")
        status = f"{answer.status} {http.client.responses.get(answer.status, '')}".strip()
        return Delivery(200 <= answer.status < 300, status, body=_masked(text, secrets))
    finally:
        line.close()


def _masked(text: str, secrets: list[str]) -> str:
    pattern = "|".join(map(re.escape, sorted(filter(None, secrets), key=len, reverse=True)))
    ends = [found.end() for found in re.finditer(pattern, text) if found.start() < ANSWER_BYTES_MAX] if pattern else []
    text = text[: max([ANSWER_BYTES_MAX, *ends])]
    return _plain(re.sub(pattern, MASK, text) if pattern else text)


def _webhook(target: Section, secret: str, values: Mapping[str, str]) -> _Request:
    given, foreign = target.properties, {**values, "severity": values.get("matcher-severity", "")}
    if "body" in given:
        body = templates.fill_raw(lists.decoded(given["body"]), foreign)
    else:
        body = templates.fill(given.get("template") or templates.DEFAULT, values)
    own = [(name, " ".join(templates.fill_raw(text, foreign).splitlines())) for name, text in settings.headers(target)]
    defaults = [*_bearer(secret), *([_JSON] if "body" not in given or _is_json(body) else [])]
    headers = [each for each in defaults if all(each[0].lower() != name.lower() for name, _ in own)] + own
    url = quote(templates.fill_raw(given["url"], foreign), safe=_URL_CHARACTERS, errors="replace")
    return _Request(given.get("method", "post").upper(), url, headers, body.encode(errors="replace"))


def _request(target: Section, secret: str, values: Mapping[str, str]) -> _Request:
    url = target.properties["url"]
    if target.kind == HEARTBEAT:
        return _Request("GET", url, [_JSON, *_bearer(secret)], b"")
    if target.kind == "gotify":
        priority = 8 if values["word"] == "raised" else 4
        content = {"title": values["title"], "message": values["text"], "priority": priority}
        return _Request("POST", url, [_JSON, ("X-Gotify-Key", secret)], json.dumps(content).encode())
    title, link = values["title"].encode("ascii", "replace").decode(), values.get("link", "")
    headers = [("Title", title), ("Content-Type", "text/plain; charset=utf-8"), *([("Click", link)] if link else [])]
    return _Request("POST", url, headers + _bearer(secret), shortened(values["text"], link, NTFY_BYTES_MAX))


def _bearer(secret: str) -> list[tuple[str, str]]:
    return [("Authorization", f"Bearer {secret}")] if secret else []


def _is_json(text: str) -> bool:
    try:
        json.loads(text)
    except (ValueError, RecursionError):
        return False
    return True


def _plain(text: str) -> str:
    return "".join(char if char.isprintable() else " " for char in text)[:ANSWER_BYTES_MAX].strip()

"""Sends one notification to one target: SMTP, a webhook, ntfy or Gotify. It blocks, so run it in a thread.

`cluster/node/outgoing/connection.py` restricts the destinations. Redirects are not followed, and every wait and
response is bounded.
"""

from __future__ import annotations

import http.client
import json
import smtplib
import socket
import ssl
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from email.message import EmailMessage
from email.utils import format_datetime, localtime, make_msgid
from typing import Any
from urllib.parse import urlsplit

from cluster.alerts.notification import shortened
from cluster.alerts.settings import HEARTBEAT, NEEDED, TEMPLATE, fill, recipients, smtp_mode, smtp_port
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.node.outgoing.connection import TIMEOUT_S, Resolve, open_line
from cluster.store_files.masks import MASK

ANSWER_BYTES_MAX = 300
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
            return replace(target, properties={**target.properties, "to": ",".join(self.refused)})
        return None if self.arrived else target


def deliver(target: Section, secret: str, values: Mapping[str, str], resolve: Resolve = socket.getaddrinfo) -> Delivery:
    """Never raises."""
    if missing := [key for key in NEEDED[target.kind] if key not in target.properties]:  # in a hand-edited file
        return Delivery(False, Message("{target} lacks the setting {key}.", target=target.name, key=missing[0]))
    try:
        send = _smtp if target.kind == "smtp" else _http
        return send(target, secret, values, resolve)
    except smtplib.SMTPRecipientsRefused as error:
        server, refused = target.properties["server"], _refusals(error.recipients)
        return Delivery(False, Message("{server} refused {refused}", server=server, refused=refused))
    except smtplib.SMTPException as error:
        return Delivery(False, Message("The mail server refused: {reason}", reason=_plain(str(error))))
    except (OSError, ValueError, http.client.HTTPException) as error:
        may_quote_request = target.kind != "smtp" and not isinstance(error, OSError)
        reason = ("" if may_quote_request else _plain(str(error))) or type(error).__name__
        return Delivery(False, Message("{target} cannot be reached: {reason}", target=target.name, reason=reason))


def _smtp(target: Section, secret: str, values: Mapping[str, str], resolve: Resolve) -> Delivery:
    given, mode, port = target.properties, smtp_mode(target), int(smtp_port(target))
    to, context = recipients(given["to"]), ssl.create_default_context()
    mail = EmailMessage()
    mail["Subject"], mail["From"], mail["To"] = values["title"], given["from"], ", ".join(to)
    mail["Date"], mail["Message-ID"] = format_datetime(localtime()), make_msgid(domain=given["from"].rpartition("@")[2])
    mail["Auto-Submitted"] = "auto-generated"  # suppresses out-of-office replies
    mail.set_content(values["text"])

    def connect(host: str, port: int) -> socket.socket:
        return open_line(host, port, target.is_on("local"), context if mode == "tls" else None, resolve)

    with _MailLine(given["server"], port, connect) as line:
        if mode == "starttls":
            line.starttls(context=context)
        if given.get("username"):
            line.login(given["username"], secret)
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


def _http(target: Section, secret: str, values: Mapping[str, str], resolve: Resolve) -> Delivery:
    parts = urlsplit(target.properties["url"])
    secure = ssl.create_default_context() if parts.scheme == "https" else None
    line = http.client.HTTPConnection(str(parts.hostname), parts.port or (443 if secure else 80))
    headers, body = _message(target, secret, values)
    path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    if target.kind == "gotify":
        path = parts.path.rstrip("/") + "/message"
    try:
        line.sock = open_line(line.host, line.port, target.is_on("local"), secure, resolve)
        method = "GET" if target.kind == HEARTBEAT else "POST"
        line.request(method, path, body, {"Host": parts.netloc, "Content-Type": "application/json", **headers})
        answer = line.getresponse()
        text = _plain(answer.read(ANSWER_BYTES_MAX).decode(errors="replace"))
        for hidden in filter(None, (secret, parts.path.strip("/"), *parts.query.split("&"))):
            text = text.replace(hidden, MASK)
        status = f"{answer.status} {http.client.responses.get(answer.status, '')}".strip()
        return Delivery(200 <= answer.status < 300, status, body=text)
    finally:
        line.close()


def _message(target: Section, secret: str, values: Mapping[str, str]) -> tuple[dict[str, str], bytes]:
    bearer = {"Authorization": f"Bearer {secret}"} if secret else {}
    content: dict[str, Any]
    if target.kind == HEARTBEAT:
        return bearer, b""
    if target.kind == "webhook":
        return bearer, fill(target.properties.get("template") or TEMPLATE, values).encode()
    if target.kind == "gotify":
        content = {
            "title": values["title"],
            "message": values["text"],
            "priority": 8 if values["word"] == "raised" else 4,
        }
        return {"X-Gotify-Key": secret}, json.dumps(content).encode()
    title, link = values["title"].encode("ascii", "replace").decode(), values.get("link", "")
    headers = {"Title": title, "Content-Type": "text/plain; charset=utf-8"} | ({"Click": link} if link else {})
    text = shortened(values["text"], link, NTFY_BYTES_MAX)
    return headers | bearer, text


def _plain(text: str) -> str:
    return "".join(char if char.isprintable() else " " for char in text)[:ANSWER_BYTES_MAX].strip()

"""Carries one alert to one target: SMTP, or HTTP to a webhook, ntfy or Gotify; and says what the target answered.

Where a line may go is `cluster/node/outgoing/connection.py`. Nothing is redirected, every wait has a bound, and no
answer is read beyond a few hundred bytes. It blocks: run it in a thread.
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

from cluster.alerts.message import shortened
from cluster.alerts.settings import TEMPLATE, fill, recipients
from cluster.formats.sections import Section
from cluster.node.outgoing.connection import TIMEOUT_S, Resolve, open_line

ANSWER_BYTES_MAX = 300
NTFY_BYTES_MAX = 4096  # of a message; ntfy makes an attachment of a longer one, or refuses it


@dataclass(frozen=True, slots=True)
class Told:
    """What came of it; `answer` is in the target's own words where it said something. `refused` are recipients that a
    mail server did not take while it took others."""

    arrived: bool
    answer: str
    refused: tuple[str, ...] = ()

    def left(self, target: Section) -> Section | None:
        """The target as it is to be tried again; None when it was told."""
        if self.refused:
            return replace(target, properties={**target.properties, "to": ",".join(self.refused)})
        return None if self.arrived else target


def deliver(target: Section, secret: str, values: Mapping[str, str], resolve: Resolve = socket.getaddrinfo) -> Told:
    """Never raises."""
    try:
        carry = _smtp if target.kind == "smtp" else _http
        return carry(target, secret, values, resolve)
    except smtplib.SMTPRecipientsRefused as error:
        return Told(False, f"{target.properties['server']} refused {_refusals(error.recipients)}")
    except smtplib.SMTPException as error:
        return Told(False, f"The mail server refused: {_plain(str(error))}")
    except (OSError, ValueError, http.client.HTTPException) as error:
        return Told(False, f"{target.name} cannot be reached: {_plain(str(error) or type(error).__name__)}")


def _smtp(target: Section, secret: str, values: Mapping[str, str], resolve: Resolve) -> Told:
    given, mode = target.properties, target.properties.get("mode", "starttls")
    port = int(given.get("port", {"tls": "465", "starttls": "587"}.get(mode, "25")))
    to, context = recipients(given["to"]), ssl.create_default_context()
    mail = EmailMessage()
    mail["Subject"], mail["From"], mail["To"] = values["title"], given["from"], ", ".join(to)
    mail["Date"], mail["Message-ID"] = format_datetime(localtime()), make_msgid(domain=given["from"].rpartition("@")[2])
    mail["Auto-Submitted"] = "auto-generated"  # so that no holiday notice answers
    mail.set_content(values["text"])

    def connect(host: str, port: int) -> socket.socket:
        return open_line(host, port, target.is_on("local"), context if mode == "tls" else None, resolve)

    with _MailLine(given["server"], port, connect) as line:
        if mode == "starttls":
            line.starttls(context=context)
        if given.get("username"):
            line.login(given["username"], secret)
        refused = line.send_message(mail, to_addrs=to)
    took = f"{given['server']} accepted the mail for {', '.join(one for one in to if one not in refused)}"
    return Told(True, f"{took}, and refused {_refusals(refused)}" if refused else f"{took}.", tuple(refused))


def _refusals(refused: Mapping[str, tuple[int, bytes]]) -> str:
    said = (f"{who}: {code} {why.decode(errors='replace')}" for who, (code, why) in refused.items())
    return _plain("; ".join(said))


class _MailLine(smtplib.SMTP):
    """Over a line of ours; STARTTLS asks for the certificate of the name."""

    def __init__(self, name: str, port: int, connect: Callable[[str, int], socket.socket]) -> None:
        self._connect = connect
        super().__init__(name, port, timeout=TIMEOUT_S)

    def _get_socket(self, host: str, port: int, timeout: float) -> socket.socket:
        return self._connect(host, port)


def _http(target: Section, secret: str, values: Mapping[str, str], resolve: Resolve) -> Told:
    parts = urlsplit(target.properties["url"])
    secure = ssl.create_default_context() if parts.scheme == "https" else None
    line = http.client.HTTPConnection(str(parts.hostname), parts.port or (443 if secure else 80))
    headers, body = _message(target, secret, values)
    path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
    if target.kind == "gotify":
        path = parts.path.rstrip("/") + "/message"
    try:
        line.sock = open_line(line.host, line.port, target.is_on("local"), secure, resolve)
        line.request("POST", path, body, {"Host": parts.netloc, "Content-Type": "application/json", **headers})
        answer = line.getresponse()
        text = _plain(answer.read(ANSWER_BYTES_MAX).decode(errors="replace"))
        return Told(200 <= answer.status < 300, f"{answer.status} {_plain(answer.reason)} {text}".strip())
    finally:
        line.close()


def _message(target: Section, secret: str, values: Mapping[str, str]) -> tuple[dict[str, str], bytes]:
    headers: dict[str, str] = {}
    content: dict[str, Any]
    if target.kind == "webhook":
        headers = {"Authorization": f"Bearer {secret}"} if secret else {}
        return headers, fill(target.properties.get("template") or TEMPLATE, values).encode()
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
    return headers | ({"Authorization": f"Bearer {secret}"} if secret else {}), text


def _plain(text: str) -> str:
    return "".join(char if char.isprintable() else " " for char in text)[:ANSWER_BYTES_MAX].strip()

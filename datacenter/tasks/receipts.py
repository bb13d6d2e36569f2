"""Tells the browser what a request has started, so that it can report the result (static/js/notices.js).

`internal_call.ask` notes every task that it starts. The response then has a header with a *receipt*: the UPID, or the
compressed UPIDs of a bulk action. A receipt grants nothing; `results.py` reads its tasks with the user's permissions.
A reverse proxy may allow only 4 KiB of headers, so a long receipt stays in memory and the browser gets a key for it.
"""

from __future__ import annotations

import base64
import json
import secrets
import zlib
from collections.abc import Collection, Iterator
from typing import Any

from django.http import HttpResponse
from django.utils.text import Truncator
from django.utils.translation import gettext

from cluster.errors import NotFound
from cluster.events import task_text
from cluster.model import TaskState
from datacenter.middleware import AsyncMiddleware

HEADER = "Quire-Notice"
UNPACKED_BYTES_MAX = 1 << 20
DETAIL_CHARS_MAX, RECEIPT_CHARS_MAX = 600, 1024
KEY_PREFIX, KEPT_MAX = "key:", 100
CONSOLES = ("vncproxy", "vncshell")

_kept: dict[str, str] = {}  # long receipts by key, oldest first


class ReceiptMiddleware(AsyncMiddleware):
    async def __call__(self, request: Any) -> HttpResponse:
        request.started_tasks = set()
        response = await self.get_response(request)
        if request.started_tasks:
            response.headers[HEADER] = json.dumps({"receipt": pack(request.started_tasks)})
        return response


def note(request: Any, result: object) -> None:
    """`result` is a UPID, a row with a `upid`, or a list of those. Anything else is ignored."""
    if hasattr(request, "started_tasks"):
        request.started_tasks.update(task.upid for task in _tasks_in(result) if task.type not in CONSOLES)


def notify(response: HttpResponse, level: str, title: str, detail: str = "") -> HttpResponse:
    """Shows a notification that belongs to no task. `level` is good, warning or bad, and the texts are translated."""
    details = [{"text": Truncator(detail).chars(DETAIL_CHARS_MAX)}] if detail else []
    response.headers[HEADER] = json.dumps({"level": level, "title": title, "details": details})
    return response


def pack(upids: Collection[str]) -> str:
    text = " ".join(sorted(upids))
    receipt = text if len(upids) == 1 else base64.urlsafe_b64encode(zlib.compress(text.encode(), 9)).decode()
    if len(receipt) <= RECEIPT_CHARS_MAX:
        return receipt
    if len(_kept) >= KEPT_MAX:
        del _kept[next(iter(_kept))]
    key = KEY_PREFIX + secrets.token_hex(16)
    _kept[key] = receipt
    return key


def is_expired(receipt: str) -> bool:
    return receipt.startswith(KEY_PREFIX) and receipt not in _kept


def unpack(receipt: str) -> list[TaskState]:
    """Raises NotFound."""
    receipt = _kept.get(receipt, receipt)
    try:
        if not receipt.startswith("UPID:"):
            receipt = zlib.decompressobj().decompress(base64.urlsafe_b64decode(receipt), UNPACKED_BYTES_MAX).decode()
    except (ValueError, zlib.error):
        receipt = ""
    if tasks := list(_tasks_in(receipt.split())):
        return tasks
    raise NotFound(gettext("This task does not exist."))


def _tasks_in(result: object) -> Iterator[TaskState]:
    for each in result if isinstance(result, list) else [result]:
        upid = each.get("upid") if isinstance(each, dict) else getattr(each, "upid", each)
        if isinstance(upid, str) and (task := task_text.from_upid(upid)):
            yield task

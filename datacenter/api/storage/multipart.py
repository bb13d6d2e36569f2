"""Where in the body of a form its file lies, and what else the form says. Pure but for reading the file.

The body may be larger than memory: only its first and last part are read. What stands behind the file in the form has
to be small, as it is when a browser or a program sends it.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from email.message import Message
from typing import BinaryIO

EDGE_BYTES = 64 << 10


class Malformed(ValueError):
    """A body that is no such form."""


@dataclass(frozen=True, slots=True)
class Form:
    """The file is `size` bytes from `start` on."""

    name: str
    start: int
    size: int
    fields: dict[str, str] = field(default_factory=dict)


def read_form(body: BinaryIO, content_type: str) -> Form:
    """Raises Malformed."""
    header = Message()
    header["Content-Type"] = content_type
    boundary = header.get_boundary()
    if header.get_content_type() != "multipart/form-data" or not boundary or len(boundary) > 200:
        raise Malformed("the body must be a form with a file")
    mark = b"\r\n--" + boundary.encode("latin-1", "replace")
    head = b"\r\n" + body.read(EDGE_BYTES)  # the first mark stands at the very beginning
    size = body.seek(0, 2)
    fields: dict[str, str] = {}
    at = head.find(mark)
    while at >= 0:
        begins, ends = at + len(mark) + 2, head.find(b"\r\n\r\n", at + len(mark))
        if ends < 0:
            break
        name, file_name = _about(head[begins : ends + 2])
        content = ends + 4
        if file_name is not None:
            return _file(body, size, content - 2, mark, file_name, fields)
        at = head.find(mark, content)
        fields[name] = head[content:at].decode("utf-8", "replace")
    raise Malformed("the form has no file in it")


def _file(body: BinaryIO, size: int, start: int, mark: bytes, name: str, fields: dict[str, str]) -> Form:
    tail_at = max(start, size - EDGE_BYTES)
    body.seek(tail_at)
    tail = body.read()
    end = tail.find(mark)
    if end < 0:
        raise Malformed("the form does not end")
    at = end
    while (ends := tail.find(b"\r\n\r\n", at)) >= 0 and (following := tail.find(mark, ends)) >= 0:
        fields[_about(tail[at + len(mark) + 2 : ends + 2])[0]] = tail[ends + 4 : following].decode("utf-8", "replace")
        at = following
    return Form(name, start, tail_at + end - start, fields)


def _about(headers: bytes) -> tuple[str, str | None]:
    """A part's name, and its file's name where it is one."""
    found = re.search(rb"(?im)^content-disposition:([^\r\n]*)", headers)
    words = Message()
    words["Content-Disposition"] = (found[1] if found else b"").decode("utf-8", "replace").strip()
    name, file_name = (words.get_param(each, None, "content-disposition") for each in ("name", "filename"))
    return str(name or ""), None if file_name is None else str(file_name)

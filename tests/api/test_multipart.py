"""Where the file lies in a form that a program sent."""

from __future__ import annotations

import io

import pytest
from requests import Request

from datacenter.api.storage.multipart import EDGE_BYTES, Malformed, read_form


@pytest.mark.parametrize("content", [b"", b"disc", b"\r\n--x\r\n" * 20_000, bytes(EDGE_BYTES * 3)])
def test_a_file_is_found_between_the_fields_of_its_form(content: bytes) -> None:
    files = {"filename": ("Debian 12 – ü.iso", content)}
    sent = Request("POST", "http://a", data={"content": "iso", "checksum": "ab"}, files=files).prepare()
    form = read_form(io.BytesIO(sent.body), sent.headers["Content-Type"])
    assert sent.body[form.start : form.start + form.size] == content
    assert (form.fields, form.name) == ({"content": "iso", "checksum": "ab"}, "Debian 12 – ü.iso")


def test_fields_may_stand_behind_the_file() -> None:
    parts = ['name="filename"; filename="a.iso"\r\n\r\ndisc', 'name="content"\r\n\r\niso']
    body = "".join(f"--B\r\nContent-Disposition: form-data; {part}\r\n" for part in parts) + "--B--\r\n"
    form = read_form(io.BytesIO(body.encode()), 'multipart/form-data; boundary="B"')
    assert (body[form.start : form.start + form.size], form.fields) == ("disc", {"content": "iso"})


HALF = b'--B\r\nContent-Disposition: form-data; name="a"; filename="b"\r\n\r\nhalf'


@pytest.mark.parametrize("body", [b"", b"--B\r\n", b"--B\r\n\r\nno file\r\n--B--", HALF])
def test_what_is_no_whole_form_with_a_file_is_said_so(body: bytes) -> None:
    with pytest.raises(Malformed):
        read_form(io.BytesIO(body), "multipart/form-data; boundary=B")
    with pytest.raises(Malformed):
        read_form(io.BytesIO(body), "application/octet-stream")

"""A download whose first chunks come before its size is known."""

import base64
from types import SimpleNamespace

import pytest

from cluster.errors import Changed
from datacenter.api import attachments, internal_call
from datacenter.api.endpoint import Pieces


async def download(monkeypatch, data, http_version="1.1", replaced_at=100):
    async def piece(request, method, path, given):
        offset = given["offset"]
        row = {"name": "a.tar", "size": len(data), "version": str(offset >= replaced_at)}
        if given.get("stream") and offset + 4 <= len(data):
            row |= {"size": offset + 4, "growing": 1}
        return row | {"data": base64.b64encode(data[offset : offset + 4]).decode()}

    monkeypatch.setattr(internal_call, "ask", piece)
    response = await attachments.answer(SimpleNamespace(scope={"http_version": http_version}), Pieces("/piece", {}))
    return response.get("Content-Length"), b"".join([each async for each in response])


@pytest.mark.parametrize("size", [4, 7, 8, 21])
async def test_it_has_no_length_unless_the_client_could_not_see_a_failure(monkeypatch, size):
    data = bytes(range(size))
    assert await download(monkeypatch, data) == (None, data)
    assert await download(monkeypatch, data, "1.0") == (str(size), data)


async def test_it_fails_if_the_tar_changes(monkeypatch):
    with pytest.raises(Changed):
        await download(monkeypatch, bytes(20), replaced_at=12)

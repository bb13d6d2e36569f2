"""The ASGI handler answers on the event loop, and stops a request whose client has left."""

import asyncio
import threading

import pytest
from django.http import HttpResponse
from django.urls import path

from datacenter.handler import Handler


class Client:
    def __init__(self):
        self.messages, self.received = asyncio.Queue(), []
        self.is_waiting, self.was_canceled = asyncio.Event(), False
        self.messages.put_nowait({"type": "http.request"})

    async def get(self, url):
        async def send(message):
            self.received.append(message)

        scope = {"type": "http", "method": "GET", "path": url, "headers": [], "client_of_test": self}
        await Handler()(scope, self.messages.get, send)


async def wait_forever(request):
    client = request.scope["client_of_test"]
    client.is_waiting.set()
    try:
        await asyncio.Event().wait()
    finally:
        client.was_canceled = True


async def hello(request):
    return HttpResponse(b"hello")


urlpatterns = [path("wait", wait_forever), path("hello", hello)]


@pytest.fixture
def client(settings):
    settings.ROOT_URLCONF = __name__
    return Client()


async def test_a_request_starts_no_thread(client, monkeypatch):
    monkeypatch.delattr(threading.Thread, "start")
    await client.get("/hello")
    assert (client.received[0]["status"], client.received[1]["body"]) == (200, b"hello")


async def test_a_request_ends_when_its_client_leaves(client):
    request = asyncio.create_task(client.get("/wait"))
    await client.is_waiting.wait()
    client.messages.put_nowait({"type": "http.disconnect"})
    await request
    assert client.was_canceled and client.received == []


async def test_the_server_can_cancel_a_request(client):
    request = asyncio.create_task(client.get("/wait"))
    await client.is_waiting.wait()
    request.cancel()
    with pytest.raises(asyncio.CancelledError):
        await request
    assert client.was_canceled

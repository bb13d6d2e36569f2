"""Downloads, the catalog, registries and ACME behind the datacenter's proxy."""

import hashlib
import socket

import pytest

from cluster.node.outgoing.web_file import WebFiles
from lab import pebble
from tests.api.on_node.conftest import NODE
from tests.node.outgoing.proxy import proxy
from tests.node.outgoing.web import DATA, served
from tests.scenarios.image_server import STREAMED, image_server

DOWNLOAD = f"{NODE}/storage/local/download-url"


def without_dns(host, port, **options):
    return socket.getaddrinfo(host, port, flags=socket.AI_NUMERICHOST, **options)


def named(url):
    """Only the proxy knows this name."""
    return url.replace("127.0.0.1", "mirror.test")


@pytest.fixture
async def proxied(site, monkeypatch):
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    site.daemon.downloads._web = WebFiles(resolve=without_dns)
    with proxy() as (url, requests):
        await site.api("PUT", "/cluster/options", http_proxy=url)
        yield requests


async def test_a_download_uses_the_proxy_but_cannot_reach_this_host_through_it(site, proxied):
    with served() as web:
        web.leads_to, web.gives = f"{named(web.url)}/a.iso", len(DATA) // 2
        given = {"url": f"{named(web.url)}/away", "content": "iso"}
        await site.api("POST", DOWNLOAD, filename="a.iso", **given)
        assert (site.local / "template/iso/a.iso").read_bytes() == DATA
        web.leads_to = web.url
        assert "not allowed" in await site.failure("POST", DOWNLOAD, filename="b.iso", **given)
        await site.node.write("datacenter.cfg", site.text("datacenter.cfg").replace("joe", "jim"))
        assert "407" in await site.failure("POST", DOWNLOAD, filename="b.iso", **given)
        await site.node.write("datacenter.cfg", "http_proxy: http://joe:hush\n")
        assert "http_proxy" in await site.failure("POST", DOWNLOAD, filename="b.iso", **given)
        assert "hush" not in site.log()


async def test_the_catalog_uses_the_proxy(site, proxied, tmp_path):
    with image_server(tmp_path / "server", b"template", "127.0.0.1") as url:
        await site.api("PUT", "/cluster/options", **{"template-server": named(url)})
        await site.api("POST", f"{NODE}/aplinfo", storage="local", template=STREAMED)
    assert len(proxied) == 2


@pytest.mark.slow
async def test_a_pinned_image_is_requested_through_the_proxy(site, proxied):
    with served() as web:
        registry = named(web.url).removeprefix("http://")
        reference = f"{registry}/nginx:1.27@sha256:{'0' * 64}"
        status = await site.failure("POST", f"{NODE}/storage/local/oci-registry-pull", reference=reference)
    assert f"CONNECT {registry}" in proxied, status


@pytest.mark.corosync
async def test_https_and_acme_are_tunneled_and_still_verify_the_server(site, proxied, tmp_path, monkeypatch):
    site.daemon.downloads._web = WebFiles(local=True)
    with pebble.pebble(tmp_path) as certificate:
        query = f"{NODE}/query-url-metadata"
        assert "update-ca-certificates" in await site.failure("GET", query, url=pebble.DIRECTORY)
        monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
        for path, name in ((query, "url"), ("/cluster/acme/tos", "directory")):
            proxied.clear()
            assert await site.api("GET", path, **{name: pebble.DIRECTORY}) and proxied
            with monkeypatch.context() as patch:
                proxied.clear()
                patch.setenv("no_proxy", "localhost,127.0.0.1")
                assert await site.api("GET", path, **{name: pebble.DIRECTORY}) and not proxied


@pytest.mark.parametrize(("content", "filename"), [("iso", "a.iso"), ("import", "a b.img")])
async def test_an_existing_file_is_kept_and_accepted_only_by_its_checksum(site, content, filename):
    site.daemon.downloads._web = WebFiles(local=True)
    with served() as web:
        given = {"url": web.url, "content": content, "filename": filename}
        await site.api("POST", DOWNLOAD, **given)
        assert "refusing to override existing file" in await site.failure("POST", DOWNLOAD, **given)
        given["checksum-algorithm"] = "sha256"
        assert "refusing to override" in await site.failure("POST", DOWNLOAD, checksum="0" * 64, **given)
        await site.api("POST", DOWNLOAD, checksum=hashlib.sha256(DATA).hexdigest().upper(), **given)
        assert web.asked == ["GET"]

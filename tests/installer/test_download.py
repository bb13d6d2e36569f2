"""The answer file is fetched only from a server with a verified certificate."""

import socket
from dataclasses import replace

import pytest

from cluster.errors import InvalidInput, Unavailable
from cluster.secret import Secret
from installer import sources
from installer.download import fetch
from installer.model import Addressing
from tests.installer.answer_server import answer_server
from tests.installer.examples import LEASE, nic, usb_nic


@pytest.fixture
def web(tmp_path):
    with answer_server(tmp_path, "127.0.0.1", b"answers") as server:
        yield server


def test_a_pinned_server_receives_the_hosts_identity(web, tmp_path):
    (tmp_path / "product_serial").write_text("X123\n")
    assert fetch(web.url, web.fingerprint.upper(), sources.system_information([nic()], tmp_path)) == b"answers"
    assert web.requests[0]["dmi"]["system"] == {"serial": "X123"}


def test_the_request_has_the_fields_that_proxmox_answer_servers_require(web, tmp_path):
    fetch(web.url, web.fingerprint, sources.system_information([nic()], tmp_path))
    (request,) = web.requests
    assert request["$schema"] == {"version": "1.0"} and request["product"]["enable_btrfs"] is False


def test_a_server_may_require_a_bearer_token(web):
    web.authorization = "Bearer site:s3cret"
    assert fetch(web.url, web.fingerprint, {}, token=Secret("site:s3cret")) == b"answers"
    with pytest.raises(Unavailable, match="status 401.*--answer-auth-token") as refused:
        fetch(web.url, web.fingerprint, {}, token=Secret("site:other"))
    assert "other" not in refused.value.message


def test_a_trusted_certificate_needs_no_fingerprint(web, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", str(web.certificate))
    assert fetch(web.url, "", {}) == b"answers"


@pytest.mark.parametrize(
    ("scheme", "fingerprint", "reason"),
    [("https", "", "not trusted"), ("https", "00" * 32, "does not match"), ("http", "", "must have the form https")],
)
def test_an_unverified_server_receives_no_request(web, scheme, fingerprint, reason):
    with pytest.raises(InvalidInput, match=reason):
        fetch(web.url.replace("https", scheme), fingerprint, {})
    assert web.requests == []


@pytest.mark.parametrize(("path", "reason"), [("moved", "status 302"), ("truncated", "incomplete")])
def test_a_bad_response_is_reported_without_the_url(web, path, reason):
    with pytest.raises(Unavailable, match=reason) as refused:
        fetch(f"{web.url}/{path}?token=hidden", web.fingerprint, {})
    assert "hidden" not in refused.value.message


def test_a_silent_server_times_out():
    with socket.create_server(("127.0.0.1", 0)) as silent, pytest.raises(Unavailable, match="timed out"):
        fetch(f"https://127.0.0.1:{silent.getsockname()[1]}", "", {}, timeout_s=0.1)


def test_dhcp_completes_the_images_settings_but_does_not_override_them():
    def chosen(**settings):
        lease = replace(LEASE, url=Secret("leased"), fingerprint="leased")
        *_, source = sources.server(sources.Source("http", **settings), [nic(lease=lease)])
        return source.url, source.fingerprint

    assert chosen() == ("leased", "leased")
    assert chosen(fingerprint="own") == ("leased", "own")
    assert chosen(url="own") == ("own", "")


def test_the_answer_file_is_not_requested_through_the_usb_interface_of_a_bmc():
    onboard = nic(lease=replace(LEASE, addressing=Addressing("192.0.2.100/24"), url=Secret("leased")))
    for url in ("own", ""):
        chosen, _, source = sources.server(sources.Source("http", url=url, token=Secret("t")), [usb_nic(), onboard])
        assert chosen == onboard and source.token == Secret("t")

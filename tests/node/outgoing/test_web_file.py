"""Files from a web server on this machine: whole after breaks, bounded, and never from where they must not come."""

from __future__ import annotations

import io

import pytest

from cluster.errors import InvalidInput, Unavailable
from cluster.node.outgoing.connection import may_be_reached
from cluster.node.outgoing.web_file import WebFiles
from tests.node.outgoing.web import DATA, Web

MIB = 1 << 20


def fetched(url: str, bytes_max: int = 8 * MIB, local: bool = True) -> bytes:
    file = io.BytesIO()
    assert WebFiles(local).fetch(url, file, bytes_max, True, lambda done, size: None) == len(file.getvalue())
    return file.getvalue()


def test_a_server_says_what_a_file_is_called_and_how_large_it_is(web: Web) -> None:
    web.leads_to = f"{web.url}/images/debian%2012.qcow2?token=1"
    found = WebFiles(local=True).look(f"{web.url}/away")
    assert (found.name, found.size) == ("debian 12.qcow2", len(DATA))


def test_a_file_is_whole_after_the_line_broke(web: Web) -> None:
    web.gives = MIB + 7
    assert fetched(f"{web.url}/file.qcow2") == DATA
    assert web.asked == ["GET", f"GET bytes={MIB + 7}-"]


def test_a_file_that_was_replaced_meanwhile_comes_anew(web: Web) -> None:
    web.gives = MIB
    file = io.BytesIO()

    def replace(done: int, size: int | None) -> None:
        web.tag, web.gives = '"two"', len(DATA)

    WebFiles(local=True).fetch(f"{web.url}/file.qcow2", file, 8 * MIB, True, replace)
    assert file.getvalue() == DATA


def test_a_server_that_never_gives_a_byte_is_given_up(web: Web) -> None:
    web.gives = 0
    with pytest.raises(Unavailable, match="download failed after"):
        fetched(f"{web.url}/file.qcow2")


def test_what_has_no_room_is_refused_with_the_figures(web: Web) -> None:
    with pytest.raises(Unavailable, match="GiB are free"):
        fetched(f"{web.url}/file.qcow2", bytes_max=MIB)


def test_a_refusal_is_told_in_the_server_s_words(web: Web) -> None:
    with pytest.raises(Unavailable, match="answered 404 Not Found"):
        fetched(f"{web.url}/gone")


@pytest.mark.parametrize("url", ["file:///etc/hostname", "ftp://192.0.2.1/a", "//192.0.2.1/a", "http:///a"])
def test_what_is_no_address_of_the_web_is_refused(url: str) -> None:
    with pytest.raises(InvalidInput):
        fetched(url)


def test_nothing_is_fetched_from_this_host_itself(web: Web) -> None:
    with pytest.raises(InvalidInput, match="are not allowed"):
        fetched(f"{web.url}/file.qcow2", local=False)
    assert web.asked == []


def test_a_redirect_is_judged_as_the_first_address_was(web: Web) -> None:
    """0.0.0.0 leads to this very server where nobody looks."""
    web.leads_to = f"{web.url.replace('127.0.0.1', '0.0.0.0')}/file.qcow2"
    with pytest.raises(InvalidInput, match="are not allowed"):
        fetched(f"{web.url}/away")
    web.leads_to = "file:///etc/hostname"
    with pytest.raises(Unavailable):
        fetched(f"{web.url}/away")
    assert web.asked == ["GET", "GET"]


@pytest.mark.parametrize("address", ["169.254.169.254", "100.100.100.200", "fd00:ec2::254", "::ffff:169.254.169.254"])
def test_addresses_where_clouds_keep_secrets_are_for_nobody_s_files(address: str) -> None:
    assert not may_be_reached(address, local=False)


@pytest.mark.parametrize(
    "start",
    ["http://u:SECRET@", "http://u:SECRET/x@", "http://u:[SECRET]@", "http://u%3ASECRET%40", "sftp://u:SECRET@"],
)
def test_credentials_are_refused_and_not_printed(web: Web, start: str) -> None:
    web.leads_to = f"{start}127.0.0.1/a.iso"
    for url in (web.leads_to, f"{web.url}/away"):
        with pytest.raises((InvalidInput, Unavailable), match="without a user name or password") as refused:
            fetched(url)
        assert "secret" not in str(refused.value).lower()

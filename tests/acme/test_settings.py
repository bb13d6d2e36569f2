"""ACME domains and plugin data, as people type them."""

import base64

import pytest

from cluster.acme import domains, plugins
from cluster.acme.domains import Domain
from cluster.errors import InvalidInput
from cluster.formats.sections import Section


def plugin(data, api="nsupdate"):
    return plugins.changed(Section("dns", "office"), {"api": api, "data": base64.encodebytes(data).decode()})


def test_domains_come_from_both_kinds_of_key():
    config = {
        "acme": "domains=A.example.com; b.example.com,account=le",
        "acmedomain3": "*.example.com., Plugin=dns # x",
    }
    found = [Domain("a.example.com"), Domain("b.example.com"), Domain("*.example.com", "dns")]
    assert domains.read(config) == ("le", found)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("https://a.example.com", "must be like"),
        ("192.0.2.1", "must be like"),
        ("a.example.com,plugn=dns", "must be like"),
        ("büro.example", "ASCII"),
        ("*.example.com", "require a DNS plugin"),
        ("FIRST.example.com", "listed twice"),
    ],
)
def test_an_invalid_domain_is_refused_with_its_key(text, reason):
    with pytest.raises(InvalidInput) as raised:
        domains.read({"acmedomain0": "first.example.com", "acmedomain1": text})
    assert reason in raised.value.fields["acmedomain1"]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_data_may_be_pasted_from_a_shell_script(encoding):
    text = "# DNS\r\n\r\nexport NSUPDATE_SERVER=\"ns.example.com\"\r\n nsupdate_zone = 'example.com'  # ours\r\n"
    found = plugins.variables(plugin(text.encode(encoding)))
    assert found == {"NSUPDATE_SERVER": "ns.example.com", "NSUPDATE_ZONE": "example.com"}


@pytest.mark.parametrize(
    ("api", "data", "reason"),
    [
        ("cf", b"CF_Token=secret!", "a hook can call any DNS provider"),
        ("hook", b"HOOK=secret!", "absolute path"),
        ("nsupdate", b"secret!", "Line 1"),
        ("nsupdate", b"NSUPDATE_SERVER=a\nNSUPDATE_KEY_SECRET=secret!", "NSUPDATE_KEY_NAME is missing"),
        ("nsupdate", b"NSUPDATE_SERVER=a\nNSUPDATE_KEY_NAME=k\nNSUPDATE_KEY_SECRET=secret!", "must be base64"),
        ("nsupdate", b"NSUPDATE_SERVER=a\nNSUPDATE_OPT=secret!", "NSUPDATE_OPT is not a known"),
    ],
)
def test_invalid_data_is_refused_without_being_quoted(api, data, reason):
    with pytest.raises(InvalidInput) as raised:
        plugin(data, api)
    assert reason in str(raised.value.fields) and "secret!" not in str(raised.value.fields)


def test_domains_and_accounts_are_written_in_their_canonical_form():
    found = domains.read({"acmedomain5": "plugin=dns,alias=B.example.,domain=a.example", "acmedomain0": "c.example"})
    assert found == ("default", [Domain("c.example"), Domain("a.example", "dns", "b.example")])
    assert [str(each) for each in found[1]] == ["c.example", "a.example,alias=b.example,plugin=dns"]
    assert (
        domains.canonical_account_line("domains=A.example b.example") == "account=default,domains=a.example;b.example"
    )
    for wrong in ({"acme": "account=../le"}, {"acmedomain0": "a.example,alias=b.example"}):
        with pytest.raises(InvalidInput):
            domains.read(wrong)


def test_a_hook_and_a_key_file_use_files_of_the_host():
    server = b"NSUPDATE_SERVER=a\n"
    every = [
        plugin(b"HOOK=/hook", "hook"),
        plugin(server + b"nsupdate_key=/key"),
        plugin(server),
        *plugins.read(b"").values(),
    ]
    assert [plugins.uses_host_files(each) for each in every] == [True, True, False, False]


def test_ports_algorithms_and_delays_have_limits():
    server = plugin(b"NSUPDATE_SERVER=a\nNSUPDATE_SERVER_PORT=65535\nNSUPDATE_KEY_ALGORITHM=HMAC-SHA512")
    for wrong in (b"SERVER_PORT=65536", b"SERVER_PORT=0", b"KEY_ALGORITHM=sha256", b"KEY_NAME=k", b"SERVER="):
        with pytest.raises(InvalidInput):
            plugin(b"NSUPDATE_SERVER=a\nNSUPDATE_" + wrong)
    delays = [plugins.delay_s(plugins.changed(server, {"validation-delay": each})) for each in ("", "0", "172800")]
    assert delays == [30, 0, 172800] and plugins.delay_s(plugins.read(b"")["standalone"]) == 0
    with pytest.raises(InvalidInput):
        plugins.delay_s(plugins.changed(server, {"validation-delay": "172801"}))
    assert plugins.changed(server, {"nodes": "alpha; beta"}).properties["nodes"] == "alpha,beta"

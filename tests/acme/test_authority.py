"""Orders and error reports, with a stand-in for the ACME library's client. Nothing is sent."""

from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from acme import errors, messages

from cluster.acme import authority, worker


@pytest.fixture
def outside(monkeypatch):
    outside = Mock(**{f"{name}.side_effect": lambda *_: nullcontext() for name in ("served", "published")})
    outside.network.return_value.get.return_value.json.return_value = {"meta": {"termsOfService": "terms"}}
    for name, double in {
        "_Network": outside.network,
        "client": outside,
        "challenges": outside,
        "time": outside,
    }.items():
        monkeypatch.setattr(authority, name, double)
    return outside


def authorization(name, status=messages.STATUS_PENDING):
    bare = name.removeprefix("*.")
    offered = [
        Mock(chall=SimpleNamespace(typ=kind, path=f"/{name}"), **{"validation.return_value": f"{kind} {name}"})
        for kind in ("dns-01", "http-01")
    ]
    return Mock(body=Mock(status=status, identifier=Mock(value=bare), wildcard=bare != name, challenges=offered))


def test_each_pending_domain_is_validated_by_its_own_plugin_after_the_longest_delay(outside):
    domains = {
        name: {"api": api, "variables": {}, "alias": alias, "delay_s": delay_s}
        for name, api, alias, delay_s in (
            ("a.test", "standalone", "", 0), ("*.a.test", "hook", "", 20), ("b.test", "nsupdate", "c.test", 10),
            ("valid.test", "hook", "", 99),
        )
    }  # fmt: skip
    client = outside.ClientV2.return_value
    client.new_order.return_value.authorizations = [
        *map(authorization, list(domains)[:3]),
        authorization("valid.test", messages.STATUS_VALID),
    ]
    chain, key = authority.Authority({"directory": "directory"}, print, print).order(domains)
    assert chain is client.poll_and_finalize.return_value.fullchain_pem and "PRIVATE KEY" in key
    assert [call.args[:4] for call in outside.published.call_args_list] == [
        ("hook", {}, "_acme-challenge.a.test", "dns-01 *.a.test"),
        ("nsupdate", {}, "_acme-challenge.c.test", "dns-01 b.test"),
    ]
    outside.served.assert_called_once_with({"/a.test": "http-01 a.test"})
    outside.sleep.assert_called_once_with(20)
    assert client.answer_challenge.call_count == 3


def test_a_failure_is_reported_with_its_cause():
    refusal, unreachable = messages.Error(detail="rate limit"), OSError("wrapper")
    unreachable.__cause__ = OSError(111, "Connection refused")
    for error, words in (
        (refusal, "rate limit"), (errors.IssuanceError(refusal), "rate limit"), (errors.TimeoutError(), "in time"),
        (KeyError("newNonce"), "not an ACME directory"), (unreachable, "Connection refused"),
    ):  # fmt: skip
        assert words in worker.describe(error, "directory")

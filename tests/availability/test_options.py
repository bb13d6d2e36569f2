"""The HA options, their limits, and the edits of resources and rules."""

import pytest

from cluster.availability import fence_options, resources, rules, settings
from cluster.availability.resources import Resource
from cluster.availability.timing import Timing, fence_delay_s
from cluster.errors import InvalidInput


def test_every_option_reaches_its_setting():
    crs = "ha=dynamic,ha-rebalance-on-start=1,~-threshold=40,~-margin=1,~-method=topsis,~-hold-duration=5"
    text = f"crs: {crs}\nha: shutdown_policy=migrate\nmax_workers: 7\n".replace("~", "ha-auto-rebalance")
    assert settings.parse(text.encode()) == settings.Settings(
        "migrate", "dynamic", True, False, 0.4, 0.01, "topsis", 50, 7
    )
    found = settings.parse(b"crs: ha-auto-rebalance=1,ha-auto-rebalance-margin=-1\nmax_workers: 0\n")
    assert found == settings.Settings("conditional", "basic", False, True, 0.3, 0.1, "bruteforce", 30, 1)
    text = b"ct: 100\n\tmax_restart 0\n\tmax_relocate 101\n\tauto-rebalance 0\n\tafter vm:101,102:65535\n"
    assert resources.parse(text)[0] == {"ct:100": Resource("started", 0, 100, True, False, ((101, 0), (102, 65535)))}


def test_invalid_values_and_dependency_cycles_are_refused():
    chain = b"vm: 101\n\tafter 102\n\nct: 102\n\tafter 100:80\n"
    for values in [*({"after": each} for each in ("100", "101", "99", "103:65536")), {"comment": "a\nstate stopped"}]:
        with pytest.raises(InvalidInput):
            resources.changed(chain, "vm:100", values)
    for kind, values in [
        ("node-affinity", {"nodes": "a:high"}),
        ("node-affinity", {"nodes": "a", "resources": ""}),
        ("resource-affinity", {"affinity": "near"}),
    ]:
        with pytest.raises(InvalidInput):
            rules.changed(b"", "r", kind, {"resources": "vm:100"} | values)


def test_a_rule_is_deleted_with_the_last_guest_that_it_needs():
    data = b"node-affinity: n\n\tnodes a\n\tresources vm:1,vm:2\n\n"
    data += b"resource-affinity: r\n\taffinity negative\n\tresources vm:1,vm:2,vm:3\n"
    data = rules.without_resource(data, "vm:1")
    assert [each.resources for each in rules.parse(data)[0]] == [("vm:2",), ("vm:2", "vm:3")]
    assert rules.without_resource(data, "vm:2").strip() == b""


def test_the_lease_and_the_fence_take_the_documented_times():
    assert (Timing(1).lease_s, Timing(8).lease_s, Timing(8).renew_s) == (12, 16, 2)
    assert fence_delay_s(16, 4) == pytest.approx(20 * 1.02 + 0.5)


def test_the_credentials_of_fence_agents_are_secret():
    secret = ["password", "passwd", "snmp_priv_passwd", "community", "secret_key", "api_token", "APIKEY", "secret"]
    assert [*filter(fence_options.is_secret, [*secret, "ip", "username", "plug"])] == secret

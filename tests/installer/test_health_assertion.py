"""The host tests' judgement of an installed node fails on the response of a real daemon with a problem."""

import pytest

from cluster.node.checks import host_facts, surveyor
from datacenter import gateway
from tests.datacenter.reader import Reader
from tests.hosts.health import assert_only_warnings
from tests.node.alone import alone

UNSYNCHRONIZED = {"time-source": "although systemd-timesyncd is running"}


async def test_only_the_expected_warnings_pass(tmp_path, settings, monkeypatch):
    async def checks(address, time_service, synchronized=False):
        """A test cannot change this machine's resolver or clock."""
        monkeypatch.setattr(surveyor, "_resolve", lambda name: (address,))
        monkeypatch.setattr(host_facts, "time_source", lambda: time_service)
        monkeypatch.setattr(host_facts, "synchronised", lambda: synchronized)
        monkeypatch.setattr(host_facts, "read_arrays", lambda root: ())
        return (await Reader(node, "root@pam").get("/api2/json/nodes/alpha/checks")).json()["data"]

    async with alone(tmp_path / "alpha") as node:
        settings.QUIRE_SOCKET = str(node.daemon.options.socket)
        try:
            assert_only_warnings(await checks("192.0.2.11", "systemd-timesyncd"), UNSYNCHRONIZED)
            for reason, host in {
                "unexpected host-name: .* loopback address": ("127.0.1.1", "systemd-timesyncd"),
                "unexpected time-source: .* no time service is running": ("192.0.2.11", ""),
                "missing time-source": ("192.0.2.11", "systemd-timesyncd", True),
            }.items():
                response = await checks(*host)
                with pytest.raises(AssertionError, match=reason):
                    assert_only_warnings(response, UNSYNCHRONIZED)
        finally:
            await gateway.client().close()

"""The heartbeat of a real daemon."""

import pytest

from cluster.control.alert_requests import AlertSet
from cluster.control.event_requests import ClusterEvents
from cluster.errors import Unavailable
from cluster.node.alerts import heartbeat
from tests.node.alerts.receivers import FAILED, target
from tests.node.alone import alone
from tests.scenarios.conftest import demo_of
from tests.scenarios.evidence import tree_of
from tests.waiting import until

__all__ = ["target"]


async def test_the_url_is_called_repeatedly_gets_no_alerts_and_a_failure_is_recorded_once(
    tmp_path, target, monkeypatch
):
    monkeypatch.setattr(heartbeat, "EVERY_S", 0.01)
    target.status = 404
    async with alone(tmp_path / "alpha") as node:
        await node.ask(AlertSet("heartbeat", "uptime", {"url": f"{target.url}/push/key?status=up", "local": "1"}))
        alerting = node.daemon.alerting
        alerting.task(FAILED)
        await until(lambda: len(target.asked) > 3 and alerting.current and not alerting.sending, "no calls")
        events = (await node.ask(ClusterEvents(user="root@pam", kinds=["alert"])))["events"]
    assert {(path, body) for path, _, body in target.asked} == {("/push/key?status=up", b"")}
    failure, alert = sorted(each["sentence"] for each in events)
    assert failure == "Heartbeat uptime failed: 404 Not Found" and alert.endswith("on alpha failed: it broke")


async def test_the_url_is_not_called_while_the_store_is_stalled(tmp_path, target, monkeypatch):
    attempts = []

    async def time_out(timeout_s):
        attempts.append(timeout_s)
        raise Unavailable("The read timed out.")

    monkeypatch.setattr(heartbeat, "POLL_S", 0.01)
    async with alone(tmp_path / "alpha") as node:
        monkeypatch.setattr(node.daemon.local_store.driver, "barrier", time_out)
        await node.write("alerts.cfg", f"heartbeat: uptime\n\turl {target.url}/push\n\tlocal 1\n")
        await until(lambda: len(attempts) > 3 or target.asked, "no attempts")
    assert target.asked == []


@pytest.mark.slow
def test_a_node_that_leaves_disables_its_heartbeat():
    with demo_of("loopback", 2) as visit:
        visit.form()
        alpha, beta = nodes = visit.nodes.values()
        beta.put("/cluster/alerts/settings/heartbeat/uptime", url=alpha.url, local=1)
        beta.tool("pvecm", "leave")
        assert [b"disable" in tree_of(node)["alerts.cfg"] for node in nodes] == [False, True]

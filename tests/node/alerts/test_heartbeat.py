"""The heartbeat of a real daemon."""

from cluster.control.alert_requests import AlertSet
from cluster.control.event_requests import ClusterEvents
from cluster.node.alerts import heartbeat
from cluster.node.polling import until
from tests.node.alerts.test_delivery import target
from tests.node.alerts.test_retries import FAILED
from tests.node.alone import alone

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
        await until(lambda: len(target.asked) > 3 and alerting.current and not alerting.sending, 30, "no calls")
        events = (await node.ask(ClusterEvents(user="root@pam", kinds=["alert"])))["events"]
    assert {(path, body) for path, _, body in target.asked} == {("/push/key?status=up", b"")}
    failure, alert = sorted(each["sentence"] for each in events)
    assert failure == "Heartbeat uptime failed: 404 Not Found" and "no notification targets" in alert

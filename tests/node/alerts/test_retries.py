"""A daemon sends an alert again to the one who was not told, and to nobody else."""

from __future__ import annotations

import time
from pathlib import Path

from cluster.control.alert_requests import AlertSet
from cluster.control.event_requests import ClusterEvents
from tests.node.alerts.receivers import FAILED, mail_server, mail_to
from tests.node.alone import alone
from tests.waiting import until


async def test_a_refused_recipient_gets_the_mail_later_and_the_others_no_second_one(tmp_path: Path) -> None:
    with mail_server() as mailbox:
        mailbox.unknown["c@d.example"] = "451 try again later"
        where = mail_to(mailbox, "a@b.example,c@d.example")
        async with alone(tmp_path / "alpha") as node:
            await node.ask(AlertSet("smtp", "ops", where.properties))
            alerting = node.daemon.alerting
            alerting.task(FAILED)
            await until(lambda: [mail.rcpt_tos for mail in mailbox.mails] == [["a@b.example"]])
            await until(lambda: not alerting.sending)
            mailbox.unknown.clear()
            alerting.look(time.time() + 60)
            await until(lambda: len(mailbox.mails) == 2 and not alerting.sending)
            assert mailbox.mails[1].rcpt_tos == ["c@d.example"]
            told = (await node.ask(ClusterEvents(user="root@pam", kinds=["alert"])))["events"]
    kept = " ".join(one["sentence"] for one in told)
    assert "refused c@d.example: 451 try again later" in kept and 'Sent the notification "Task failed" to ops.' in kept

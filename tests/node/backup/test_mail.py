"""Backup reports, sent to a real mail server."""

import email
import email.policy
from pathlib import Path

import pytest

from cluster.control.backup_requests import BackUp
from cluster.control.job_requests import RunBackupJob
from cluster.formats.sections import render
from cluster.replica.operations import Write
from tests.node.alerts.receivers import mail_server, mail_to
from tests.node.alone import alone
from tests.node.backup.office import ROOT, Office

pytestmark = pytest.mark.timeout(300)

TO = "a@b.example; nobody,root@pam"


async def test_the_log_is_mailed_as_the_options_select(tmp_path: Path) -> None:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        office = Office(node)
        await office.machine()
        await office.back_up(mailto=TO)
        assert "No mail was sent" in office.log()
        with mail_server() as mailbox:
            target = Write("alerts.cfg", render([mail_to(mailbox, "ops@b.example")]))
            users = Write("user.cfg", b"user:root@pam:1:0:::c@d.example:::\n")
            await node.daemon.local_store.driver.propose([target, users], user=ROOT, door="api")
            await office.back_up(mailto=TO, mailnotification="failure")
            await office.back_up(mailto=TO, notification_mode="notification-system")
            await office.back_up(mailto=TO)
            assert await office.outcome(BackUp({"vmid": "999", "mailto": TO, "mailnotification": "failure"})) != "OK"
            reports = [each for each in mailbox.mails if each.rcpt_tos == ["a@b.example", "c@d.example"]]
            mailbox.answer = "550 refused"
            await office.back_up(mailto=TO)
            assert "did not reach" in office.log()
    good, failed = (email.message_from_bytes(each.content, policy=email.policy.default) for each in reports)
    assert good["Subject"] == "vzdump backup status (alpha): backup successful"
    assert "Finished Backup of VM 100" in good.get_content()
    assert failed["Subject"].endswith("backup failed") and "Backup of VM 999 failed" in failed.get_content()


async def test_a_job_mails_its_report_even_if_it_cannot_start(tmp_path: Path) -> None:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        await Office(node).machine()
        with mail_server() as mailbox:
            await node.change(Write("alerts.cfg", render([mail_to(mailbox, "ops@b.example")])))
            for storage in ("local", "gone"):
                job = f"vzdump: nightly\n\tschedule 2099-01-01\n\tvmid 100\n\tstorage {storage}\n\tmailto a@b.example\n"
                await node.write("jobs.cfg", job)
                (run,) = await node.ask(RunBackupJob("nightly"))
                await node.daemon.tasks.wait(run["upid"], 100)
    good, failed = (each.content for each in mailbox.mails if each.rcpt_tos == ["a@b.example"])
    assert b"backup successful" in good and b"backup failed" in failed and b"gone" in failed

"""Mails the log of a backup run to its `mailto` addresses, through the server of an SMTP notification target."""

from __future__ import annotations

import asyncio
import logging
import re
from dataclasses import dataclass, replace

from cluster.access import user_cfg
from cluster.alerts import settings
from cluster.backup.options import Given
from cluster.node.alerts.delivery import deliver
from cluster.node.guests.config.files import Store
from cluster.node.guests.tasks import Task
from cluster.node.tasks.task_runner import TaskRunner

LOG_CHARACTERS_MAX = 512 << 10
log = logging.getLogger(__name__)


@dataclass(frozen=True)
class BackupMail:
    node: str
    store: Store
    tasks: TaskRunner

    async def send(self, task: Task, values: Given, error: str = "") -> None:
        """Problems are only logged: they do not change the backup's result."""
        if values["notification-mode"] == "notification-system":
            return
        if not (error or values["mailnotification"] == "always") or not (to := self._addresses(task, values)):
            return
        targets = settings.read(self.store.tree.read(settings.PATH)).targets
        target = next((each for each in targets if each.kind == "smtp" and not each.is_on("disable")), None)
        if target is None:
            task.log("WARN: mailto needs an enabled SMTP notification target. No mail was sent.")
            return
        text = "\n".join(line for _, line in self.tasks.log(task.upid, limit=0)[1])
        mail = {
            "title": f"vzdump backup status ({self.node}): backup {'failed' if error else 'successful'}",
            "text": f"{error}\n\n{text[-LOG_CHARACTERS_MAX:]}".lstrip(),
        }
        secret = settings.secret_of(target, self.store.tree.read(settings.SECRETS))
        result = await asyncio.to_thread(
            deliver, replace(target, properties=target.properties | {"to": to}), secret, mail
        )
        # The server's answer names the server and the recipients, which only auditors may see.
        if result.left(target):
            log.warning("Cannot mail the report of %s: %s", task.upid, result.answer)
            task.log("WARN: The report did not reach every recipient. See the node's system log.")
        else:
            task.log("INFO: The report was mailed.")

    def _addresses(self, task: Task, values: Given) -> str:
        """A user stands for its email address."""
        users = user_cfg.parse(self.store.tree.read(user_cfg.PATH) or b"").users
        entries = re.findall(r"[^\s,;]+", values.get("mailto", ""))
        found = [user.email if (user := users.get(each) or users.get(f"{each}@pam")) else each for each in entries]
        if not all(map(settings.is_address, found)):
            task.log("WARN: Entries of mailto that are neither email addresses nor users with one are skipped.")
        return ",".join(dict.fromkeys(filter(settings.is_address, found)))

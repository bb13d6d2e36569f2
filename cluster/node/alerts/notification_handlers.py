"""Handlers and permission checks for /cluster/notifications."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from cluster.alerts import conditions, edits, endpoints, matchers, settings
from cluster.alerts.settings import MATCHER, PATH, SECRETS
from cluster.backup import job_file
from cluster.control import notification_requests as requests
from cluster.control.notification_requests import FieldValue, NotificationConfig, NotificationEntry
from cluster.errors import InvalidInput, TaskFailed
from cluster.formats.sections import parse
from cluster.message import Message
from cluster.model import ClusterState
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.alerts.watch import Alerting
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import Store
from cluster.node.proposals import check_digest
from cluster.replica.operations import digest_of
from cluster.replication import jobs as replication
from cluster.store_files.catalog import declaration_of

_ACL_PATH = "/mapping/notifications"


def _any(rights: Rights, request: require.ForUser) -> None:
    rights.demand(request.user, _ACL_PATH, "Mapping.Modify", "Mapping.Audit", "Mapping.Use", one_is_enough=True)


def _set(rights: Rights, request: requests.NotificationSet) -> None:
    rights.demand(request.user, _ACL_PATH, "Mapping.Modify")
    if request.type != MATCHER and not rights.may(request.user, "/", "Sys.AccessNetwork"):
        rights.demand(request.user, "/", "Sys.Audit", "Sys.Modify")


@dataclass(frozen=True)
class NotificationHandlers:
    alerting: Alerting
    store: Store
    state: Callable[[], ClusterState | None]
    rights: Rights

    def _visible(self, user: str) -> bytes:
        """URLs, headers and bodies often contain credentials, so only users who may change targets see them."""
        data, secrets = self.store.tree.read(PATH) or b"", declaration_of(PATH).secrets
        may_change = self.rights.may(user, _ACL_PATH, "Mapping.Modify") and self.rights.may(
            user, "/", "Sys.AccessNetwork"
        )
        return (
            data if secrets is None or may_change or self.rights.may(user, "/", "Sys.Modify") else secrets.masked(data)
        )

    @handles(requests.Notifications, _any)
    async def entries(self, request: requests.Notifications) -> NotificationConfig:
        data, secrets = self._visible(request.user), self.store.tree.read(SECRETS)
        current = settings.read(data)
        wanted = [endpoints.find(current, request.type, request.name)] if request.name else endpoints.entries(current)
        found = [
            NotificationEntry(
                type=each.kind,
                origin=endpoints.origin(each),
                values=endpoints.values_of(each, settings.named_secrets_of(each, secrets)),
            )
            for each in wanted
        ]
        return {"entries": found, "digest": digest_of(data)}

    @handles(requests.NotificationFieldValues, _any)
    async def field_values(self, request: requests.NotificationFieldValues) -> list[FieldValue]:
        state, read, user = self.state(), self.store.tree.read, request.user
        backups = parse(read(job_file.PATH) or b"").sections if self.rights.may(user, "/", "Sys.Audit") else []
        jobs = [each for each in backups if each.kind == "vzdump"] + [
            each
            for each in parse(read(replication.PATH) or b"").sections
            if self.rights.may(user, f"/vms/{each.name.partition('-')[0]}", "VM.Audit")
        ]
        found = [
            FieldValue(field="type", value=matchers.TYPES.get(kind, kind), comment=title)
            for kind, title in conditions.KINDS.items()
        ]
        for job in jobs:
            found.append(FieldValue(field="job-id", value=job.name))
            if comment := job.properties.get("comment"):
                found[-1]["comment"] = comment
        return found + [FieldValue(field="hostname", value=node.name) for node in (state.nodes if state else ())]

    @handles(requests.NotificationSet, _set)
    async def set(self, request: requests.NotificationSet) -> None:
        def edit(read: edits.Read) -> edits.Edit:
            check_digest(self._visible(request.user), request.digest)
            current = settings.read(read(PATH))
            before = (endpoints.new if request.create else endpoints.find)(current, request.type, request.name)
            after = endpoints.changed(current, before, request.values, request.delete, request.user)
            secret = "" if request.create or "password" in request.delete else None
            pairs: list[str] | None = [] if request.create or "secret" in request.delete else None
            secret = secret if request.value is None else request.value.reveal()
            pairs = pairs if request.secrets is None else request.secrets.reveal().splitlines()
            return edits.Edit(after, secret, None if pairs is None else endpoints.named_secrets(pairs))

        try:
            await self.alerting.put(edit, request.user)
        except InvalidInput as error:
            raise endpoints.with_parameter_names(request.type, error) from None

    @handles(requests.NotificationRemove, require.privilege("Mapping.Modify", _ACL_PATH))
    async def remove(self, request: requests.NotificationRemove) -> None:
        await self.alerting.write(lambda read: endpoints.removed(read, request.type, request.name), request.user)

    @handles(requests.NotificationTest, _any)
    async def test(self, request: requests.NotificationTest) -> None:
        """Targets of different types can share a name in /cluster/alerts."""
        known = endpoints.entries(self.alerting.settings)
        if not (targets := [each for each in known if each.name == request.name and each.kind != MATCHER]):
            raise endpoints.missing("", request.name)
        for target in targets:
            if (result := await self.alerting.test(target)).left(target):
                raise TaskFailed(Message("The test of {name} failed: {answer}", name=target.name, answer=result.answer))

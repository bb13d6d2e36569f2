"""Plans the cleanup after a cancellation. Whatever may hold data is kept."""

from __future__ import annotations

from collections.abc import Collection

from msgspec.structs import replace

from cluster.ceph.operations.record import Operation, Step
from cluster.message import Message


def canceled(operation: Operation, user: str, node: str, online: Collection[str]) -> Operation:
    """An offline node has no steps: it finishes or removes its incomplete daemons when it returns."""
    attempt = operation.retried(user, node)
    if operation.plan.is_cleanup:
        message = Message("The cleanup was skipped. {reason}", reason=operation.status.message)
        return attempt.with_status(state="ended", message=message)
    # The first stage ends when no node is in a step any more.
    steps = [Step(0, each, "halt") for each in sorted({node, *operation.current}) if each in online]
    steps += _cleanup(operation, next((each for each in operation.nodes if each in online), node), online)
    plan = replace(operation.plan, steps=tuple(steps), is_cleanup=True, notes=())
    return Operation(plan, attempt.status).with_status(positions={})


def consequence(operation: Operation) -> str:
    if operation.plan.is_cleanup:
        return Message("The rest of the cleanup is skipped.")
    if operation.plan.kind == "restart":
        return Message("The remaining daemons are not restarted.")
    if operation.plan.kind in ("replace-disk", "retire-node"):
        return Message("OSDs that have not been destroyed yet return to service.")
    if _rolls_back(operation):
        return Message("The new Ceph cluster is deleted and its disks are wiped. The packages stay installed.")
    return Message("Finished daemons and pools are kept, and incomplete OSDs are removed.")


def _rolls_back(operation: Operation) -> bool:
    return operation.plan.kind == "deploy" and all(step.action != "create-pool" for step in operation.begun())


def _cleanup(operation: Operation, actor: str, online: Collection[str]) -> list[Step]:
    begun = operation.begun()
    if _rolls_back(operation):
        if all(step.action == "install" for step in begun):
            return []
        return [Step(1, actor, "purge"), *(Step(2, each, "clean-host") for each in operation.nodes if each in online)]
    steps = []
    for step in operation.current.values():
        if step.noout:
            steps.append(Step(1, actor, "clear-noout", daemon=step.daemon))
        if step.action in ("create-osd", "destroy-osd", "remove-node") and step.node in online:
            steps.append(Step(1, step.node, "discard-osds"))
    steps += [replace(step, stage=1, node=actor, action="restore-fs") for step in begun if step.action == "reduce-fs"]
    if first := next((step for step in begun if step.action in ("drain", "stop-osds")), None):
        steps.append(Step(2, first.node if first.node in online else actor, "restore-osds", osds=first.osds))
    return steps

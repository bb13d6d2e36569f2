"""Previews a workflow by running its read-only steps. They are the real steps, so the preview cannot diverge."""

from __future__ import annotations

from collections.abc import Mapping

from cluster.control.membership_requests import Preview
from cluster.deadline import time_limit
from cluster.errors import QuireError
from cluster.membership.workflow.steps import Run, Step, Workflow
from cluster.message import Message


class _DryRun(Run):
    """Collects log lines, and writes no journal."""

    def __init__(self, facts: Mapping[str, str], user: str) -> None:
        self.facts, self.user, self.last_status = dict(facts), user, ""
        self.lines: list[str] = []

    def note(self, **facts: str) -> None:
        self.facts.update(facts)

    def log(self, line: str) -> None:
        self.lines.append(line)

    def warn(self, line: str) -> None:
        self.lines.append(line)


async def preview(workflow: Workflow, user: str) -> Preview:
    """A step's error becomes the preview's obstacle."""
    dry_run = _DryRun(workflow.facts, user)
    titles = tuple(step.title for step in (*workflow.steps, *workflow.finishing))
    for step in workflow.steps:
        if not step.read_only:
            break  # later steps may depend on this one
        obstacle = await _obstacle(step, dry_run)
        if obstacle:
            return Preview(titles, tuple(dry_run.lines), obstacle)
    return Preview(titles, tuple(dry_run.lines))


async def _obstacle(step: Step, dry_run: _DryRun) -> str:
    try:
        async with time_limit(step.deadline_s):
            await step.do(dry_run)
    except QuireError as error:
        return error.message
    except TimeoutError:
        return Message("{step}: timed out after {seconds} s.", step=step.title, seconds=f"{step.deadline_s:g}")
    return ""

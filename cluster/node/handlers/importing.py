"""Requests about what a joining node brings along: what is taken here, and what this node itself would bring."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.control.conversation import Handler
from cluster.control.membership_requests import ContentTaken, PlanImport
from cluster.control.request import Request, as_plain
from cluster.membership.join import import_content
from cluster.membership.join.import_plan import Taken, plan_import

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    async def taken(request: ContentTaken) -> Any:
        return import_content.as_plain(await import_content.what_is_taken(node.host))

    async def plan(request: PlanImport) -> Any:
        own = await import_content.own_files(node.host) if node.document() is None else {}
        return [as_plain(row) for row in plan_import(own, node.options.name, Taken()).rows]

    return {ContentTaken: taken, PlanImport: plan}

"""Constructs the handlers that the guest dialogs use: previews, deployment and saved SSH keys."""

from __future__ import annotations

from cluster.node.access.ssh_key_handlers import SshKeyHandlers
from cluster.node.guests.handlers.deployment_handlers import DeploymentHandlers
from cluster.node.previews.failover import FailoverPreview
from cluster.node.previews.handlers import PreviewHandlers
from cluster.node.previews.resource_handlers import ResourcePreviewHandlers
from cluster.node.previews.subjects import Subjects
from cluster.node.wiring.on_demand.guests import provisioning_handlers
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    guests, ha = node.guests, node.availability
    failover = FailoverPreview(
        ha.files,
        ha.report,
        guests.migration.planning,
        lambda: state.nodes if (state := node.publisher.current()) else (),
    )
    subjects = Subjects(guests.files, node.access.rights)
    return [
        PreviewHandlers(guests.files, node.jobs.files, ha, failover, subjects, node.access.rights),
        ResourcePreviewHandlers(guests.files, ha.files, ha.report, failover.nodes, subjects, node.access.rights),
        DeploymentHandlers(
            guests.files,
            guests.provisioning,
            guests.power,
            provisioning_handlers(node).other_node,
            node.peer_lines.open,
            ha.editor.add_resource,
        ),
        SshKeyHandlers(node.access.directory),
    ]

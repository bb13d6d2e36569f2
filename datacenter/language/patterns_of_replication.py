"""Why a guest is not copied, and what is refused of its jobs."""

from __future__ import annotations

from django.utils.translation import gettext_noop as _

OF_REPLICATION = (
    _("Replication of guest {n} to {node} failed: {rest}"),
    _("{node} is offline."),
    _("{node} is the guest's own node. Remove the job, and add one for another node."),
    _("The replication job does not exist on {node}. Check that the node has quorum."),
    _("{name} {n} is adopted and cannot be replicated. Convert it first."),
    _("{name} {n} has no disk to replicate. Disks on shared storage or with replicate=0 are skipped."),
    _("{volume} is not owned by this guest. Move the disk or set replicate=0."),
    _("There is not enough free space in {text}."),
    _("Both nodes see the same {text}. Mark that storage as shared."),
    _("The transfer was incomplete."),
    _("The replica of {file} is missing or damaged in {text}."),
    _("The replica on {node} does not include {who}."),
    _("The replica on {node} cannot be used."),
    _("The container would be frozen for more than {n} s. Move its volumes to XFS or Btrfs."),
    _("Replicating VM disks requires the package libnbd0."),
    _("Guest {n} still runs on {node}. Stop it there."),
    _("already has a replica of this guest, from job {name}"),
    _("must not be the guest's own node"),
    _("is not a node of this cluster"),
)

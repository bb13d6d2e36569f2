"""The sentences that workflows say, as patterns like those of `patterns.py`: their steps, and what they would
mean. A test holds the steps against the workflows.
"""

from django.utils.translation import gettext_noop as _

# fmt: off

# --- the steps of tasks (`cluster/workflow/`)
STEPS = (
    _("Put the former links back"),
    _("Check that the cluster is whole and every node has its new addresses"),
    _("Wait for the confirmation"),
    _("Take the witness out of the configuration"),
    _("Give the witness's token back"),
    _("Check that the cluster is whole and every node has what it needs"),
    _("Have {host} sign the cluster's certificate"),
    _("Give every node the certificate, and the witness its vote"),
    _("Wait until every node is connected to the witness"),
    _("Tell the witness that it is done"),
    _("Check that there is a witness, and that it may be removed"),
    _("Wait until no node asks the witness any more"),
    _("Put this node back into the cluster's configuration"),
    _("Check whether the cluster can go on without this node"),
    _("Take this node out of the cluster's configuration"),
    _("Leave the cluster's groups and stop {engine}"),
    _("Keep a copy of the store"),
    _("Remove the cluster's key and configuration"),
    _("Tidy up"),
    _("Take the addition back on the peer"),
    _("Check this node"),
    _("Compare versions and links"),
    _("Ask {peer} to add this node"),
    _("Check what the cluster sent"),
    _("Make sure that {engine} is stopped"),
    _("Keep a copy of this node's own store"),
    _("Write the cluster's key and configuration"),
    _("Empty the store for the cluster's content"),
    _("Start {engine}"),
    _("Start {engine} again"),
    _("Stop {engine}"),
    _("Wait for quorum"),
    _("Receive the cluster's store"),
    _("Issue this node's certificate"),
    _("Put the node's own store back"),
    _("Put the former key and configuration back"),
    _("Make the key and the configuration"),
    _("Write the key and the configuration"),
    _("Make the store the cluster's"),
    _("Check that the name is free and all nodes are online"),
    _("Rename the node {name} to {new_name} in the configuration"),
    _("Rename the cluster to {new_name} in the configuration"),
    _("Reload {engine} on all nodes"),
    _("Delete the old node directory"),
    _("Give the former name back"),
    _("Plan what becomes of this node's own configuration"),
    _("Bring this node's own configuration along"),
)

# --- what a change would mean (`cluster/workflow/`)
PLANS = (
    _("{n_configured} votes are configured and {n_present} present; {n_needed} are needed now."),
    _("With {n_votes} expected, {n_needed} would be needed: this partition would be quorate."),
    _("With {n_votes} expected, {n_needed} would be needed: this partition would not be quorate."),
    _("The configuration stays read-only, because changes need a majority of the configured votes."),
    _("This is only safe if {name} is powered off."),
    _("This is only safe if {who} are powered off."),
    _("Migrate or stop the 1 guest of {name}."),
    _("Migrate or stop the {n_guests} guests of {name}."),
    _("Remove {name}: it disconnects cleanly and shows a notice in its web interface."),
    _("On that node, choose Leave Cluster to use it standalone, or power it off."),
    _("Make sure that {name} stays powered off."),
    _("Remove {name}."),
    _("If it is started again, it detects the removal and stays out of the cluster."),
    _("Two nodes remain: when either fails, the other has no quorum."),
    _("After the removal, losing one vote would break quorum."),
    _("Archived; migrate or clone the guest first to keep using it."),
    _("Archived and no longer trusted."),
    _("Archived."),
    _("The permission is removed."),
    _("The line is removed."),
    _("Archived, because it applies only to this node."),
    _("The node is removed from the list."),
    _("Identical in the cluster."),
    _("On this node only."),
    _("Not imported: the cluster's version is used."),
    _("Not imported: belongs to another node."),
    _("Not imported: too large."),
    _("Imported unchanged."),
    _("Keeps ID {n_guest}."),
    _("Gets ID {n_fresh}, because {n_guest} is in use."),
    _("Its volumes keep their names."),
    _("Imported as {path}."),
    _("Maintenance mode migrates them for you."),
    _("{name} must be online to be renamed."),
    _("Start it first."),
    _("This is the current name."),
    _("The QDevice is bound to the cluster name. Remove it, rename the cluster and set it up again."),
    _("{name} answers at {who}, so not all the other nodes are down."),
    _(
        "Repair the links, or remove this node from another node. To leave anyway, confirm leaving even if a node is "
        "alive."
    ),
    _("No response from {who}."),
    _("The QDevice becomes inactive while the node count ({n_nodes}) is odd, and is reactivated automatically."),
)

# fmt: on
OF_WORK = (*STEPS, *PLANS)

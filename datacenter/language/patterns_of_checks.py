"""The sentences of checks, as patterns like those of `patterns.py`: what pre-flight and the comparison of all nodes
find, why it matters and what to do. A test holds them against what is found.
"""

from django.utils.translation import gettext_noop as _

# fmt: off

# --- this node's own state (`cluster/membership/preflight/local.py`)
LOCAL = (
    _("This node is standalone."),
    _("No other corosync instance is running."),
    _(
        "corosync is already running on this node with a configuration that Quire does not manage. Stop it "
"first (systemctl disable --now corosync)."
    ),
    _("No conflicting corosync key was found."),
    _("This node already has a corosync key (authkey), possibly from a previous cluster; remove it first."),
    _("No corosync.conf from a previous cluster was found."),
    _("The existing corosync.conf on this node, which Quire does not manage, will be replaced."),
    _("No local configuration will be replaced."),
    _(
        "This node has guests ({rest}) whose IDs could conflict. Import its configuration when joining: "
"guests with a conflicting ID get a new one."
    ),
    _("The cluster's configuration will replace this node's; a backup is kept."),
    _("All link addresses are configured on this node."),
    _("This host no longer has {address}, its address on link {n_link}; it has {other}."),
    _("This host no longer has {address}, its address on link {n_link}."),
    _("Restore the address, or change the link from another node: pvecm links set {rest}"),
    _("{rest} can be used for cluster links."),
    _("Link {n_link}: {address} cannot be resolved."),
    _("Link {n_link}: {address} is a loopback address, which other nodes cannot reach."),
    _("Link {n_link}: {address} is not an address of this node."),
)

# --- ways between nodes (`cluster/health/preflight.py`)
WAYS = (
    _("{protocol} port {n_port} of {name} cannot be reached from {other} on link {n_link}."),
    _("{protocol} port {n_port} of {name} cannot be reached from {other} at {address}."),
    _("{n_ways} more connections are blocked."),
    _("UDP {n_first} to {n_last} could not be tested."),
    _("TCP could not be tested."),
    _("UDP {n_first} to {n_last} is open in both directions on every link."),
    _("TCP is open in both directions between all nodes."),
    _("Open the port in all firewalls on the path, and check the addresses of both nodes."),
    _("The highest latency is {n_ms} ms between {name} and {other} on link {n_link}."),
    _(
        "Latency is {n_ms} ms between {name} and {other} on link {n_link}; corosync needs less than {n_least} ms."
    ),
    _("Use a faster or less busy network for this link."),
    _("No packet loss."),
    _("{n_share}% of the packets between {name} and {other} were lost on link {n_link}."),
    _("Check the cables, switches and network load."),
    _("Packets of {n_bytes} bytes pass unfragmented on every link."),
    _("Packets of {n_bytes} bytes are dropped between {name} and {other} on link {n_link}, but smaller ones pass."),
    _("Set the same MTU on both nodes and all switches between them."),
    _("The MTU of {name} on link {n_link} is {n_mtu}; corosync needs {n_least}."),
    _("Increase the MTU."),
    _("The MTU on link {n_link} differs: {rest}."),
    _("Set the same MTU on all nodes; the smallest value applies."),
)

# --- nodes compared
NODES = (
    _("The clock of {name} is {n_seconds} s ahead of this node's."),
    _("The clock of {name} is {n_seconds} s behind this node's."),
    _("Use the same NTP servers on both nodes."),
    _("The clocks agree within {n_seconds} s."),
    _("The clock of {name} is synchronized by {program}."),
    _("{program} is running on {name}, but the clock is not synchronized yet."),
    _("Check that the NTP servers are reachable."),
    _("No time service is running on {name}."),
    _("Install chrony or enable systemd-timesyncd."),
    _("{name} resolves to {rest}."),
    _("Use the same address in /etc/hosts on all nodes, or in DNS."),
    _("{name} resolves to a loopback address on {other}."),
    _("Remove that line from /etc/hosts."),
    _("Host names resolve consistently on all nodes."),
    _("Link {n_link}: {address} is not in the same subnet as {other} of {name}."),
    _("Choose an address in the same subnet."),
    _("All links are in the same subnets as the cluster's."),
    _("The cluster already has a node named {name}."),
    _("If this host was reinstalled, remove the old node first; otherwise rename this node."),
    _("No other node is named {name}."),
    _("{address} is already used by {name}."),
    _("Choose another address."),
    _("No other node has these addresses."),
    _("Node ID {n_id} is already used by {name}."),
    _("Omit the ID to use the next free one."),
    _("Node ID {n_id} is free."),
    _("The node ID is assigned automatically."),
    _("corosync has the required security fixes on all nodes."),
    _("corosync has the required security fixes on this node."),
    _("corosync {version} on {who} lacks security fixes ({rest})."),
    _("Upgrade corosync, one node at a time; Debian 12 has the fixes since {version}."),
    _("corosync {version} on {who} may lack security fixes."),
    _("Check that the package changelog lists {rest}."),
    _("{program} {version} on all nodes."),
    _("{program} {version} on this node."),
    _("Mixed {program} versions: {rest}."),
    _("Mixed versions: {rest}."),
    _("Upgrade the older nodes."),
    _("Upgrade the older nodes, one at a time."),
    _("Mixed CPU vendors: {rest}."),
    _("Do not live-migrate VMs between these nodes."),
    _("Mixed CPU models: {rest}."),
    _("For live migration, use a CPU type that all nodes support."),
    _("The CPU model is {rest}."),
    _("All nodes have the CPU model {rest}."),
    _("{name} has {n_mib} MiB free for the configuration store."),
    _("{name} has {n_mib} MiB free for the configuration store, which is low."),
    _("Free up disk space first."),
    _("Free up disk space soon."),
    _("SSH is reachable on {name}, port 22."),
    _("SSH is not reachable on {name}, port 22."),
    _("Link {n_link} of {name}: {text}"),
    _("Use a dedicated cluster network, or add a second link on another network."),
    _("No heavy traffic was found on the cluster networks."),
    _("Link {n_link} of {name} uses a bond in mode {mode}, which corosync does not support."),
    _("Use active-backup, or 802.3ad with a fast LACP rate."),
    _("Link {n_link} of {name} uses an 802.3ad bond with a slow LACP rate, so a port failure takes 90 s to detect."),
    _("Set bond-lacp-rate to fast on the node and the switch."),
    _("The bond mode is supported ({rest})."),
    _("No link uses a bond."),
    _("No files from a previous cluster were found."),
    _("Files from a previous cluster were found: {rest}."),
    _("The cleanup moves them to a backup directory."),
)

# --- why it matters (`cluster/health/findings.py`)
WHYS = (
    _("corosync uses UDP for cluster communication."),
    _("Nodes use HTTPS to join, synchronize and forward requests."),
    _("Every configuration change needs a round trip; above 5 ms the cluster becomes slow and unstable."),
    _("Retransmissions slow the cluster down, and heavy packet loss disconnects nodes."),
    _("With an MTU mismatch, nodes connect but stall on the first large change."),
    _("Tickets, tokens and logs depend on synchronized clocks."),
    _("Without time synchronization, the clocks drift apart."),
    _("Inconsistent name resolution sends connections to the wrong host."),
    _("A link across subnets also depends on the router."),
    _("Node names must be unique."),
    _("Link addresses must be unique."),
    _("Node IDs must be unique."),
    _("Mixed versions are compatible, but new features need all nodes upgraded."),
    _("Different corosync versions may be incompatible."),
    _("An attacker with the cluster key could crash corosync on the other nodes."),
    _("A full disk makes the node read-only."),
    _("Live migration needs compatible CPUs."),
    _("Quire does not need SSH, but some Proxmox VE tools do."),
    _("Bursts of other traffic delay corosync messages."),
    _("corosync needs in-order delivery and a bond failover within its token timeout."),
    _("Leftover files could reconnect this node to its previous cluster."),
)

# --- asking the cluster's side (`cluster/membership/join/preflight.py`)
PEERS = (
    _("The checks on the cluster's nodes were skipped."),
    _("{address} is a member of {name} and accepted the credentials."),
    _("This node has an address for every link of the cluster."),
    _("The cluster {name} uses the links {rest}."),
    _("Select an address for each link."),
    _("{name} did not respond to the peer node."),
    _("The checks on the cluster's nodes failed: {text}"),
    _("Upgrade the cluster's nodes to run these checks; you can still join."),
)

# --- all nodes compared (`cluster/node/checks/verification.py`)
VERIFY = (
    _("{name} responded."),
    _("All nodes are consistent."),
    _("{name} has no certificate in the cluster configuration."),
    _("{name} has a certificate that has expired, has the wrong name or was not issued by the cluster CA."),
    _("Restart quire-node on that node to issue a new one."),
    _("Start the node and check its links, or remove it if it has failed permanently."),
    _("{name} has corosync.conf version {n_version} on its disk, not the cluster's version {n_other}."),
    _("Restart quire-node on that node to update the file."),
    _("{name} has a different corosync key."),
    _("Copy authkey from another node, or remove and rejoin the node."),
    _("{name} is read-only."),
    _("Open that node's web interface for the reason."),
    _("{name} is at revision {revision}, others at {others}."),
    _("This is normal during changes; otherwise check the node's log."),
    _("The configuration store of {name} differs from the other nodes'."),
    _("Run 'pvecm store verify' on that node, then remove and rejoin it."),
    _("{name} serves a certificate that differs from the one in the cluster configuration."),
    _("Run 'pvecm updatecerts' on that node, or restart quire-node."),
    _("{name} sees the nodes {seen}, others see {others}."),
    _("Check its links and wait for the membership to settle."),
    _("{name} has not acknowledged configuration changes for over 10 s."),
    _("Check that node's disk and load."),
)

# fmt: on
OF_CHECKS = (*LOCAL, *WAYS, *NODES, *WHYS, *PEERS, *VERIFY)

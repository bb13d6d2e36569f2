"""The sentences that the daemon says and pages show, as patterns: each `{hole}` is a value, and what fits it is said by
the first word of its name (`sentences.py`). A test holds them against what the daemon says.
"""

from django.utils.translation import gettext_noop as _

from datacenter.language.patterns_of_alerts import OF_ALERTS
from datacenter.language.patterns_of_availability import OF_AVAILABILITY
from datacenter.language.patterns_of_backup import OF_BACKUP
from datacenter.language.patterns_of_boot import OF_BOOT
from datacenter.language.patterns_of_checks import OF_CHECKS
from datacenter.language.patterns_of_configuration import OF_CONFIGURATION
from datacenter.language.patterns_of_events import OF_EVENTS
from datacenter.language.patterns_of_firewall import OF_FIREWALL
from datacenter.language.patterns_of_guests import OF_GUESTS
from datacenter.language.patterns_of_host_checks import OF_HOST_CHECKS
from datacenter.language.patterns_of_jobs import OF_JOBS
from datacenter.language.patterns_of_migration import OF_MIGRATION
from datacenter.language.patterns_of_refusals import REFUSALS
from datacenter.language.patterns_of_replication import OF_REPLICATION
from datacenter.language.patterns_of_storage import OF_STORAGE
from datacenter.language.patterns_of_what_if import OF_WHAT_IF
from datacenter.language.patterns_of_work import OF_WORK

# fmt: off

# --- how the cluster is (`cluster/health/summary.py`)
HEALTH = (
    _("Healthy"),
    _("Standalone node"),
    _("This node is not part of a cluster."),
    _("Create a cluster, or join one."),
    _("Quorum unknown"),
    _("The cluster engine is not responding."),
    _("Not quorate"),
    _("Quorate"),
    _("QDevice offline"),
    _("{host} is not responding."),
    _("{n_here} of {n_expected} votes are present, {n_needed} are needed."),
    _("The QDevice {host} provides 1 vote."),
    _("The QDevice {host} provides {n_votes} votes."),
    _("Losing one vote would break quorum."),
    _("Quorum survives the loss of 1 vote."),
    _("Quorum survives the loss of {n_votes} votes."),
    _("There is 1 more issue."),
    _("There are {n_reasons} more issues."),
    _("{name} is offline"),
    _("{name} is offline."),
    _("{who} are offline"),
    _("Status of {who} unknown"),
    _("The status of {who} is not known yet."),
    _("Configuration cannot be changed until 1 more vote returns."),
    _("Configuration cannot be changed until {n_votes} more votes return."),
    _("Configuration cannot be changed until quorum is restored."),
    _("Offline: {who}."),
    _("Expected votes were manually lowered from {n_configured} to {n_votes}."),
    _("Expected votes are lowered"),
    _("Configuration store error on {name}"),
    _("Read-only on {name}"),
    _("The configuration is read-only on {name}."),
    _("{who} has not acknowledged configuration changes for over 10 s."),
    _("{who} have not acknowledged configuration changes for over 10 s."),
    _("{name} lags behind"),
    _("{who} lag behind"),
    _("1 link is down"),
    _("{n_links} links are down"),
    _("Down: {links}."),
    _("The certificate of {name} has expired"),
    _("The certificate of {name} has expired."),
    _("The certificate of {name} expires within a day"),
    _("The certificate of {name} expires within a day."),
    _("The certificate of {name} expires in 1 day"),
    _("The certificate of {name} expires in 1 day."),
    _("The certificate of {name} expires in {n_days} days"),
    _("The certificate of {name} expires in {n_days} days."),
    _("Clock skew on {name}"),
    _("The clock of {name} is {n_seconds} s ahead of that of {other}."),
    _("The clock of {name} is {n_seconds} s behind that of {other}."),
    _("The address of {name} has changed"),
    _("Address missing on {name}"),
    _("The address {address} is not configured on {name}, so the node is unreachable there until its network is up."),
    _("Hidden files under {path}"),
    _("The configuration mount on {name} hides local files in {path}: {text}."),
    _(
        "To import them, run mount --bind {folder} /mnt, copy them from {source} to {path}, and delete the "
"originals."
    ),
    _("The only node is online."),
    _("The only node is online and all links are up."),
    _("All {n_nodes} nodes are online."),
    _("All {n_nodes} nodes are online and all links are up."),
)

# --- what could be arranged better (`cluster/health/advice.py`)
ADVICE = (
    _("{name} is down."),
    _("{name} is a host-only network for guests, which other nodes cannot reach."),
    _("Packet loss and latency on a wireless network make the cluster unstable."),
    _("{name} storage traffic uses this network and can delay cluster traffic."),
    _("A tunnel adds latency; above 5 ms between nodes the cluster becomes unstable."),
    _("{name} runs over {other}, which also carries the default route."),
    _("{name} is slow ({n_speed} Mbit/s)."),
    _("Two-node cluster"),
    _(
        "If either node fails, the other loses quorum and the configuration becomes read-only."
    ),
    _("Add a third node."),
    _("A QDevice keeps one half quorate, but configuration changes still need more than half of the nodes."),
    _("Four-node cluster"),
    _("Even number of votes ({n_votes})"),
    _("If the cluster splits into halves of {n_votes} votes, neither half has quorum."),
    _("Fault tolerance is the same as with one node fewer."),
    _("Add one more node."),
    _("No redundant link"),
    _("Every node has only one link, so a single network failure can disconnect nodes."),
    _("{who} has only one link, so a single network failure can disconnect nodes."),
    _("{who} have only one link, so a single network failure can disconnect nodes."),
    _("Add a second link on a separate network."),
    _("Links may share a network"),
    _("Links {who_links} of {who} appear to be in the same subnet: {text}."),
    _("Links {who_links} appear to be in the same subnet: {text}."),
    _("An outage or congestion would affect both."),
    _("Put each link on a separate network and switch."),
    _("Mixed versions"),
    _("The nodes run different versions: {held}."),
    _("Upgrade {name} next."),
    _("Upgrade {name} next, but wait until {who} can write again: the cluster has no spare vote."),
    _("The configuration is read-only while the node restarts."),
    _("Upgrade {who} before rejoining the cluster."),
    _("Certificates expire soon"),
    _("The certificates of {who} expire, the first in 1 day."),
    _("The certificates of {who} expire, the first in {n_days} days."),
    _("To renew a certificate, restart quire-node on that node while the cluster has quorum."),
    _("Clock skew"),
    _("The clock of {name} is up to {n_seconds} s off from {other}, which affects tickets and event times."),
    _("The clocks of {who} are up to {n_seconds} s off from {other}, which affects tickets and event times."),
    _("Use the same NTP servers on all nodes."),
    _("With an odd node count ({n_nodes}), the QDevice is a single point of failure."),
    _("Remove it."),
    _("With two nodes, a QDevice keeps one node quorate when the other fails."),
    _("With {n_nodes} nodes, a QDevice keeps one half quorate after an even split."),
    _("This network also carries the default route, so other traffic shares it."),
    _("A dedicated network is recommended."),
)

# --- why a store cannot be written, and what failed (`cluster/replica/agreement.py`, `cluster/node/store/recovery.py`)
STORE = (
    _("The configuration store is starting."),
    _("This node is synchronizing."),
    _("Synchronization failed ({text}); retrying."),
    _("This node stopped responding and is resynchronizing."),
    _("Missing: {who}."),
    _("{name} reports: {text}"),
    _("This node's configuration store is damaged."),
    _("It is quarantined and resynchronized."),
    _("The disk with {path} is full."),
    _("Free up disk space."),
    _("The node then recovers automatically; until then it is read-only."),
    _("The disk with {path} is read-only."),
    _("Check the kernel log, and remount the disk read-write."),
    _("The store in {path} failed."),
    _("Check the kernel log for disk errors."),
    _("This node's configuration store has recovered."),
    _("The connection to corosync was lost ({text})."),
    _("The node at {address} refused the connection."),
    _("Is Quire running there?"),
    _("{name} did not answer within {n_seconds} s."),
    _("The nodes are agreeing on the latest state."),
    _("Waiting until a majority of the votes holds the latest state."),
    _("No node that is present has the cluster's store yet."),
    _("{n_here} of the {n_needed} votes needed to write are present."),
)

# fmt: on
PATTERNS = (
    *HEALTH,
    *ADVICE,
    *OF_ALERTS,
    *STORE,
    *OF_EVENTS,
    *OF_WHAT_IF,
    *OF_WORK,
    *REFUSALS,
    *OF_CHECKS,
    *OF_CONFIGURATION,
    *OF_STORAGE,
    *OF_MIGRATION,
    *OF_FIREWALL,
    *OF_HOST_CHECKS,
    *OF_AVAILABILITY,
    *OF_REPLICATION,
    *OF_BOOT,
    *OF_JOBS,
    *OF_GUESTS,
    *OF_BACKUP,
)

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
from datacenter.language.patterns_of_host_checks import OF_HOST_CHECKS
from datacenter.language.patterns_of_jobs import OF_JOBS
from datacenter.language.patterns_of_migration import OF_MIGRATION
from datacenter.language.patterns_of_refusals import REFUSALS
from datacenter.language.patterns_of_replication import OF_REPLICATION
from datacenter.language.patterns_of_storage import OF_STORAGE
from datacenter.language.patterns_of_what_if import OF_WHAT_IF
from datacenter.language.patterns_of_work import OF_WORK

# fmt: off

# --- how the cluster is (`cluster/core/health.py`)
HEALTH = (
    _("All is well"),
    _("Standalone node"),
    _("This node works on its own."),
    _("Create a cluster, or join one."),
    _("Quorum unknown"),
    _("The cluster engine does not answer."),
    _("Not quorate"),
    _("Quorate"),
    _("The witness is gone"),
    _("{host} does not answer."),
    _("{n_here} of {n_expected} votes are present, {n_needed} are needed."),
    _("One of them is the witness’s, {host}."),
    _("{n_votes} of them are the witness’s, {host}."),
    _("No vote may be lost."),
    _("1 more vote may be lost."),
    _("{n_votes} more votes may be lost."),
    _("There is one more reason."),
    _("There are {n_reasons} more reasons."),
    _("{name} is offline"),
    _("{name} is offline."),
    _("{who} are offline"),
    _("{name} is unknown"),
    _("{who} are unknown"),
    _("Whether {name} is there is not known yet."),
    _("Whether {who} are there is not known yet."),
    _("Configuration cannot be changed until 1 more vote returns."),
    _("Configuration cannot be changed until {n_votes} more votes return."),
    _("Configuration cannot be changed until agreement returns."),
    _("Offline: {who}."),
    _("{n_votes} votes are expected instead of {n_configured}, set by hand."),
    _("Expected votes are lowered"),
    _("The store of {name} is in trouble"),
    _("Read-only on {name}"),
    _("The configuration is read-only on {name}."),
    _("{who} has not confirmed for more than 10 s what the others have written."),
    _("{who} have not confirmed for more than 10 s what the others have written."),
    _("{name} lags behind"),
    _("{who} lag behind"),
    _("1 link is down"),
    _("{n_links} links are down"),
    _("Down: {links}."),
    _("The certificate of {name} has ended"),
    _("The certificate of {name} has ended."),
    _("The certificate of {name} ends within a day"),
    _("The certificate of {name} ends within a day."),
    _("The certificate of {name} ends in 1 day"),
    _("The certificate of {name} ends in 1 day."),
    _("The certificate of {name} ends in {n_days} days"),
    _("The certificate of {name} ends in {n_days} days."),
    _("The clock of {name} is apart"),
    _("The clock of {name} is {n_seconds} s ahead of that of {other}."),
    _("The clock of {name} is {n_seconds} s behind that of {other}."),
    _("{name} came back at another address"),
    _("{name} lacks its address"),
    _("{name} does not have its address {address}: it cannot be reached there until its network is up."),
    _("Files are hidden below {path}"),
    _("On the disk of {name} there are files in {path} that the store hides: {text}."),
    _(
        "To bring them in, run mount --bind {folder} /mnt, copy them from {source} to {path}, and remove them there."
    ),
    _("The one node is online."),
    _("The one node is online, every link is up."),
    _("All {n_nodes} nodes are online."),
    _("All {n_nodes} nodes are online, every link is up."),
)

# --- what could be arranged better (`cluster/core/advice.py`)
ADVICE = (
    _("{name} is down."),
    _("{name} connects containers or virtual machines inside this host; other nodes do not reach it."),
    _("A wireless network loses and delays packets; a link on it makes the cluster unstable."),
    _("{name} storage is used over this network; its bursts delay others."),
    _("A tunnel adds delay; above 5 ms between nodes the cluster becomes unstable."),
    _("{name} runs over {other}, which also carries the default route."),
    _("{name} is slow ({n_speed} Mbit/s)."),
    _("Two nodes"),
    _(
        "When one of two nodes fails, the other cannot tell that from a broken link, so nothing can be changed until "
        "both are back."
    ),
    _("Add a third node."),
    _("A QDevice outside the cluster keeps one half quorate, but changes wait for more than half of the nodes."),
    _("Four nodes"),
    _("{n_votes} votes, an even number"),
    _("Split into halves of {n_votes} votes, neither half goes on."),
    _("As many may fail as with one node less."),
    _("Add one more node."),
    _("One link only"),
    _("Every node has one link only: where it fails, nodes are lost."),
    _("{who} has one link only: where it fails, nodes are lost."),
    _("{who} have one link only: where it fails, nodes are lost."),
    _("Give each node a second link over another network."),
    _("Links seem to share a network"),
    _("Links {who_links} of {who} seem to be in one network, for their addresses begin alike: {text}."),
    _("Links {who_links} seem to be in one network, for their addresses begin alike: {text}."),
    _("If so, what breaks or fills it takes both."),
    _("Look how these are cabled; put each link on a network of its own, over another switch."),
    _("Uneven versions"),
    _("The nodes run different versions: {held}."),
    _("Upgrade {name} next."),
    _("Upgrade {name} next, once {who} can write again: until then no vote can be spared."),
    _("While it restarts, nothing can be changed."),
    _("Upgrade {who} before it writes again."),
    _("Certificates near their end"),
    _("The certificates of {who} end, the first in 1 day."),
    _("The certificates of {who} end, the first in {n_days} days."),
    _("A node renews its own when it starts with a writable store: restart its service."),
    _("Clocks apart"),
    _("The clock of {name} is up to {n_seconds} s from that of {other}: tickets and times of events go wrong."),
    _("The clocks of {who} are up to {n_seconds} s from that of {other}: tickets and times of events go wrong."),
    _("Let all nodes follow the same time servers (NTP)."),
    _("{n_nodes} is an odd number of nodes: the witness gains nothing, and everything depends on it."),
    _("Remove it."),
    _("Two is an even number of nodes: a witness keeps one of them quorate when the other fails."),
    _("{n_nodes} is an even number of nodes: a witness keeps one half quorate when they split down the middle."),
    _("This network also carries the default route, so other traffic shares it."),
    _("A network of its own is better."),
)

# --- why a store cannot be written, and what failed (`cluster/core/agreement.py`, `cluster/node/store/recovery.py`)
STORE = (
    _("The store is starting."),
    _("This node is fetching what it missed."),
    _("Fetching what this node missed failed ({text}); trying again."),
    _("This node was silent while the others went on, and starts again."),
    _("Not here: {who}."),
    _("{name} says: {text}"),
    _("This node's store cannot be trusted."),
    _("It is set aside and filled anew."),
    _("The disk with {path} is full."),
    _("Make room there."),
    _("This node goes on by itself then; meanwhile it is read-only and the others do without it."),
    _("The disk with {path} is read-only."),
    _("See why in the kernel's log, and mount it for writing."),
    _("The store in {path} failed."),
    _("See the kernel's log for the state of the disk."),
    _("This node's store is well again."),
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
    *OF_BACKUP,
)

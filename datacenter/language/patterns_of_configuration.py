"""What is wrong with a corosync.conf, as patterns like those of `patterns.py`."""

from django.utils.translation import gettext_noop as _

# fmt: off
OF_CONFIGURATION = (
    # what holds meanwhile (`cluster/node/engine/configuration.py`, `status/cluster_state.py`, `membership/removed.py`)
    _("Invalid corosync.conf"),
    _("corosync.conf: {text}"),
    _("corosync.conf, line {n_line}: {text}"),
    _("Node {name} in corosync.conf: {text}"),
    _("The node id must be a whole number from {n_least} to {n_most}."),
    _("The number of votes must be a whole number from {n_least} to {n_most}."),
    _("The cluster's corosync.conf is missing."),
    _("corosync.conf has no cluster name or no nodes."),
    _("corosync.conf is larger than {n_kib} KiB."),
    _("Version {n_version} stays in effect until the file is fixed."),
    _("The file is ignored until it is fixed."),
    _("corosync.conf lists {name} under a different name, {other}."),
    _("Correct the name in the file."),
    _("corosync.conf no longer lists {name}, although the node was not removed."),
    _("The node rejoins automatically when its entry is restored."),
    _("Cluster traffic is not encrypted"),
    _("corosync traffic on {name} is unencrypted and can be read or forged on the network."),
    _("Set secauth to on in corosync.conf."),

    # what a line has (`cluster/corosync/conf/parser.py`)
    _("Line {n_line} gives {key} the value “{rest}”: for corosync a comment needs a line of its own."),
    _("Line {n_line} has {key}; corosync accepts only the lowercase {other}."),
    _("the file has {text}, which corosync does not read; save it as plain UTF-8 text."),
    _("a byte-order mark"),
    _("characters in UTF-16"),
    _("non-Unix line endings"),
    _("the line is longer than {n_bytes} bytes."),
    _("a character is not written in UTF-8."),
    _("a closing brace needs a line of its own, without a comment."),
    _("a closing brace without a section."),
    _("expected a section, a closing brace or key: value."),
    _("a value cannot contain a brace."),
    _("nothing may follow the brace that opens {name}, no comment either."),
    _("section {name} is not closed."),
    _("section {name} appears twice."),
    _("{name} begins inside {other} (line {n_line}): a closing brace is missing."),
    _("sections are nested deeper than {n_depth}."),
    _("{name} is both a key and a section."),
    _("key {name} has no value."),
    _("key {name} appears twice in one section."),
    _("the value of {name} cannot be read."),
    _("the value of {name} is longer than {n_characters} characters."),
    _("a name may contain only letters, digits and underscores."),
    _("It has the character “{rest}”."),
    _("It has an invisible character: {rest}."),
)

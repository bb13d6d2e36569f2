"""The messages about guest settings, VLANs and containers, as patterns like those of `patterns.py`."""

from django.utils.translation import gettext_noop as _

# As a form shows them at the field.
_INVALID_VALUES = (
    _("Must be a number."),
    _("Must be a whole number."),
    _("Must be a whole number of at least {n}."),
    _("Must be a number from {n} to {n_most}."),
    _("Must be a whole number from {n} to {n_most}."),
    _("Must be {who} or {name}."),
    _("Must be text."),
    _("Must be text of at most {n} characters."),
    _("Must be 0x and 16 hexadecimal digits."),
    _("Must be 8 to 64, or host."),
    _("Must be IP addresses separated by spaces."),
    _("Must be addresses separated by spaces."),
    _("Must be domain names separated by spaces."),
    _("Must be tags separated by semicolons."),
    _("Must be a UUID."),
    _("Must be a UUID, 1 to generate one, or 0 for none."),
    _("Must be a host name of at most {n} letters, digits, dashes and dots."),
    _("Must be a path in /dev."),
    _("Must be a snippet, like {name}."),
    _("Must be a storage ID."),
    _("Must be a unicast MAC address, like {name}."),
    _("Must be a user name."),
    _("Must be a volume ID, a path or a URL."),
    _("Must be a volume ID, STORAGE:SIZE for a new disk of SIZE GiB, a path, cdrom or none."),
    _("Must be a volume ID, STORAGE:SIZE for a new volume of SIZE GiB, or a path."),
    _("Must be an IPv{n} address."),
    _("Must be {who} or an IPv{n} address with a prefix length, like {name}."),
    _("Must be an absolute path without . or .."),
    _("Must be an interface name of at most 15 characters."),
    _("Must be an octal mode, like 0660."),
    _("Must be host, a CPU model such as {name}, or custom-NAME."),
    _("Must be host, a CPU model such as {name}, or custom-NAME (did you mean {match}?)."),
    _("Must be host, or a zone like Europe/Berlin."),
    _("Must be now, or a date like {name} or {other}."),
    _("Must be pc, q35 or a version of one, like {name}."),
    _("Must be up to 12 letters and digits."),
    _("Must be NAME=value entries separated by NUL characters."),
    _("Must be public SSH keys like ssh-ed25519 AAAA…, one per line; line {n} is not."),
    _("Has a private key; the public one is in the file that ends in .pub."),
    _("Has a truncated or damaged key in line {n}; copy the whole key as one line."),
    _("Has an item that must be +FLAG or -FLAG."),
    _("Has an item that must be a VLAN ID or a range like 10-20."),
    _("Has an item that must be a number or a range like 0-3."),
    _("Has an item that must be a whole number from {n} to {n_most}."),
    _("Has an unclosed quotation mark or a trailing backslash."),
    _("Exceeds the {n} MiB that are free on the node."),
    _("Needs {n} GiB on {name}, whose total size is {n_total} GiB."),
    _("Storage '{name}' does not support disk images."),
)

# cluster/guests/schema/
_WARNINGS = (
    _("{name} is not supported and has no effect."),
    _("{name} is not a setting of a VM and has no effect."),
    _("{name} is not a setting of a container and has no effect."),
    _("{name}: option {option} is not supported."),
    _("{name}: value {value} is not supported."),
    _("{name}: value {value} of option {option} is not supported."),
)

# cluster/node/bridges/ and cluster/guests/vlans.py
VLANS = (
    _("{name}: This node has no bridge {bridge}."),
    _("{name}: {bridge} is not a Linux bridge, so VLANs cannot be applied."),
    _("Use another bridge."),
    _("{name}: trunks needs a VLAN-aware bridge."),
    _("Enable vlan_filtering on {bridge}, or remove trunks."),
    _("{name}: The interface {interface} was not created by Quire."),
    _("Rename it, or use it without a tag."),
    _("{name}: VLAN {n} does not reach {bridge}, because the host's interface {interface} receives it."),
    _("Use the bridge {bridge} without a tag."),
    _("Add a bridge on {interface} and use it without a tag."),
    _("{name}: No port of {bridge} carries VLAN {n}, so the guest cannot reach other hosts."),
    _("Add it with: bridge vlan add dev {port} vid {n}"),
    _("{name}: The VLAN bridge {bridge} cannot be set up."),
    _("Check that the kernel supports VLAN filtering on bridges."),
    _("{name}: tag must be a whole number from 0 to {n}."),
    _("{name}: trunks must be VLAN IDs from 1 to {n}, like 10;20-29."),
)

# cluster/node/containers/ and cluster/hypervisor/containers/
CONTAINERS = (
    _("This node has no bridge {bridge}."),
    _("{name} is a bind mount or host device and cannot be cloned."),
    _("Remove it first."),
    _("{name} is not a raw image and cannot be copied."),
    _("CT {n} is still starting."),
    _("CT {n} has processes that cannot be killed."),
    _("Check that its storage responds."),
    _("CT {n} did not shut down within {n_seconds} s."),
    _("This container was not adopted from LXC."),
    _("LXC on {name} has no unmanaged container with this name."),
    _("The LXC container {name} was not created by Quire."),
    _("Rename it."),
    _("LXC failed to start the container: {rest}"),
    _("The template does not fit on the root disk."),
    _("Choose a larger size."),
    _("The template is neither a root file system nor an OCI image."),
    _("{name} is not a device, or has deny-write, which Quire cannot enforce."),
    _("The container uses more memory than the new limit."),
)

# API clients match these texts. A dialog shows them capitalized and with a full stop.
_FOR_API_CLIENTS = (
    _("CT {n} already running."),
    _("CT {n} not running."),
    _("Unable to create template, because CT contains snapshots."),
    _("You can't convert a CT to template if the CT is running."),
    _("You can't start a CT if it's a template."),
    _("Unable to destroy CT {n} - container is running."),
    _("You can't move to the same storage with same format."),
    _("Cannot move volumes of a running container."),
    _("Can't remove {name} - protection mode enabled."),
    _("Detected modified configuration - file changed by other user?"),
)

OF_GUESTS = (*_INVALID_VALUES, *_WARNINGS, *VLANS, *CONTAINERS, *_FOR_API_CLIENTS)

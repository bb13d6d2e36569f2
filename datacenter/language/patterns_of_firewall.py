"""Why a firewall decides as it does, and what it refuses."""

from __future__ import annotations

from django.utils.translation import gettext_noop as _

OF_FIREWALL = (
    _("Cluster ports are always allowed."),
    _("Essential network control traffic is allowed."),
    _("DHCP is allowed."),
    _("The node serves DHCP and DNS on its NAT bridges."),
    _("Router advertisements are disabled for the guest."),
    _("The source address does not belong to the NIC."),
    _("Loopback traffic is always allowed."),
    _("The source is in the IP set blacklist."),
    _("The source address is invalid."),
    _("This port is open to the local network and the IP set management."),
    _("Matches rule {n} of the node."),
    _("Matches rule {n} of the datacenter."),
    _("Matches rule {n} of the guest."),
    _("Matches rule {n} of the security group {name}."),
    _("No rule matches, so the policy applies."),
    _("The firewall is disabled."),
    _("The datacenter firewall is disabled, so no traffic is filtered."),
    _("{name} is not filtered. Connect the NIC to a bridge and enable its Firewall option."),
    _("Option {name} is not supported and is ignored."),
    _("Line {n} is invalid and is ignored."),
    _("This change would lock you out: {address} could no longer reach {name}."),
    _("No change is pending confirmation. It was already confirmed or reverted."),
    _("Another firewall change is pending confirmation. Confirm or revert it first."),
    _("The change has not been applied yet."),
    _("There is no alias {name}."),
    _("There is no IP set {name}."),
    _("There is no macro {name}."),
    _("Must be tcp or udp where there is a port."),
    _("Is set by the macro."),
    _("Must be a node, a guest with a NIC, or an IP address."),
    _("Add its address, like {name} 192.0.2.7."),
)

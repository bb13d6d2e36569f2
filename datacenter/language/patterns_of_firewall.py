"""Why a firewall decides as it does, and what it refuses."""

from __future__ import annotations

from django.utils.translation import gettext_noop as _

OF_FIREWALL = (
    _("The cluster's own ports are always open."),
    _("The network needs such packets."),
    _("DHCP is allowed."),
    _("The node serves DHCP and DNS on its NAT bridges."),
    _("The guest may not act as a router."),
    _("That is not the card's address."),
    _("A node always reaches itself."),
    _("The sender is in the set blacklist."),
    _("Nobody sends from such an address."),
    _("This port is open for the local network and the set management."),
    _("Rule {n} of the node says so."),
    _("Rule {n} of the data center says so."),
    _("Rule {n} of the guest says so."),
    _("Rule {n} of the group {name} says so."),
    _("No rule matches, so the policy decides."),
    _("The firewall is off there."),
    _("The firewall of the data center is off, so nothing is filtered."),
    _("{name} is not filtered: that takes a bridge, and Firewall ticked at the card."),
    _("The option {name} is kept and does nothing."),
    _("Line {n} cannot be read, and does nothing."),
    _("This would shut you out: {address} would no longer reach {name}."),
    _("No change is on trial: it was kept, or taken back."),
    _("The change is not in force yet."),
    _("There is no alias {name}."),
    _("There is no set {name}."),
    _("There is no macro {name}."),
    _("Must be tcp or udp where there is a port."),
    _("Is set by the macro."),
    _("Is no node, no guest with a network card, and no address."),
    _("Add its address, like {name} 192.0.2.7."),
)

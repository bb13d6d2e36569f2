"""How the Options page presents each option of `datacenter.cfg`. The API's `option_keys.py` decides what is valid."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from django.utils.translation import gettext_noop as _

from datacenter.sheets.fields import Kind


@dataclass(frozen=True, slots=True)
class Input:
    """A plain option, or one key of a structured option. `expected` completes "Enter …" in an error."""

    label: str
    default: str = ""
    hint: str = ""
    expected: str = ""
    kind: Kind = "text"
    words: Mapping[str, str] = field(default_factory=dict)  # labels of the choices
    is_list: bool = False
    advanced: bool = False


@dataclass(frozen=True, slots=True)
class Structured:
    label: str
    inputs: Mapping[str, Input]
    default: str = ""


_INTEGER, _URL = _("Enter a whole number."), _("Enter a URL that starts with http:// or https://.")
_UNLIMITED = _("Unlimited")


def _number(label: str, default: str, hint: str = "", *, advanced: bool = False) -> Input:
    return Input(label, default, hint, _INTEGER, "number", advanced=advanced)


def _rate(label: str) -> Input:
    return Input(label, _UNLIMITED, "", _("Enter a rate in KiB/s."), "number")


def _tags(label: str) -> Input:
    return Input(label, hint=_("Comma-separated."), expected=_("Enter valid tags."), is_list=True)


def _target(label: str) -> Input:
    return Input(label, expected=_("Enter the name of a notification target."))


_TRANSPORT = {
    "type": Input(
        _("Transport"),
        hint=_("Stored for API compatibility only. Traffic is always encrypted."),
        words={"secure": _("Encrypted"), "insecure": _("Unencrypted")},
        advanced=True,
    ),
    "network": Input(
        _("Network"),
        hint=_("Each node needs exactly one address in this network."),
        expected=_("Enter a network in CIDR notation, such as 10.0.0.0/24."),
    ),
}
_WHEN = {"auto": _("Automatic"), "always": _("Always"), "never": _("Never")}

APPLIED: dict[str, Input | Structured] = {
    "mac_prefix": Input(_("MAC address prefix"), expected=_("Enter a unicast prefix, such as BC:24:11.")),
    "template-server": Input(_("Container template server"), expected=_URL),
    "next-id": Structured(
        _("Guest ID range"),
        {"lower": _number(_("Lowest ID"), "100"), "upper": _number(_("Upper limit (exclusive)"), "1000000")},
        "100 – 999999",
    ),
    "ha": Structured(
        _("HA settings"),
        {
            "shutdown_policy": Input(
                _("Shutdown policy"),
                hint=_("What happens to HA guests when their node shuts down or reboots."),
                words={
                    "conditional": _("Conditional"),
                    "freeze": _("Freeze"),
                    "failover": _("Failover"),
                    "migrate": _("Migrate"),
                },
            )
        },
        _("Conditional"),
    ),
    "crs": Structured(
        _("Resource scheduling"),
        {
            "ha": Input(
                _("Scheduler"),
                words={
                    "basic": _("Basic (guest count)"),
                    "static": _("Static load"),
                    "dynamic": _("Dynamic load"),
                },
            ),
            "ha-rebalance-on-start": Input(_("Rebalance on guest start")),
            "ha-auto-rebalance": Input(_("Automatic rebalancing")),
            "ha-auto-rebalance-threshold": _number(_("Imbalance threshold (percent)"), "30", advanced=True),
            "ha-auto-rebalance-margin": _number(_("Minimum improvement (percent)"), "10", advanced=True),
            "ha-auto-rebalance-hold-duration": _number(
                _("Hold duration"), "3", _("In steps of 10 seconds."), advanced=True
            ),
            "ha-auto-rebalance-method": Input(
                _("Rebalancing method"), words={"bruteforce": _("Brute force"), "topsis": "TOPSIS"}, advanced=True
            ),
        },
        _("Basic (guest count)"),
    ),
    "migration": Structured(_("Migration network"), _TRANSPORT, _("The nodes' addresses")),
    "replication": Structured(_("Replication network"), _TRANSPORT, _("Same as migration")),
    "bwlimit": Structured(
        _("Bandwidth limits"),
        {
            "default": _rate(_("Default (KiB/s)")),
            "migration": _rate(_("Migration (KiB/s)")),
            "restore": _rate(_("Restore (KiB/s)")),
            "clone": _rate(_("Clone (KiB/s)")),
            "move": _rate(_("Disk move (KiB/s)")),
        },
        _UNLIMITED,
    ),
    "max_workers": Input(
        _("Max. parallel workers"),
        "4",
        _("For HA, maintenance mode, bulk migration and hibernation."),
        _("Enter a whole number of at least 1."),
        "number",
    ),
    "onboot-quorum-wait": Input(
        _("Wait for quorum at boot (s)"),
        "60",
        _("Guests that cannot run on another node then start without quorum. Enter forever to disable that."),
        _("Enter a number of seconds, or forever."),
    ),
    "http_proxy": Input(_("HTTP proxy")),
    "detailed-status-codes": Input(
        _("Detailed API status codes"),
        _("No"),
        _("Returns 404 and 409, as Quire 0.3 did. Some Proxmox VE clients take these for success."),
    ),
    "partition-healing": Input(
        _("Heal partial partitions"),
        _("Yes"),
        _("A node that reaches only part of the majority withdraws until its links are stable."),
    ),
    "setup-checklist": Input(_("Show setup checklist"), _("Yes")),
    "tag-style": Structured(
        _("Tag style"),
        {
            "shape": Input(
                _("Shape"), words={"full": _("Full"), "circle": _("Circle"), "dense": _("Dense"), "none": _("None")}
            ),
            "ordering": Input(_("Sort order"), words={"config": _("As configured"), "alphabetical": _("Alphabetical")}),
            "case-sensitive": Input(_("Case-sensitive")),
            "color-map": Input(
                _("Tag colors"),
                hint=_("Example: prod:ff0000, test:0000ff"),
                expected=_("Enter tags with hexadecimal colors."),
                is_list=True,
            ),
        },
    ),
    "user-tag-access": Structured(
        _("User tag access"),
        {
            "user-allow": Input(
                _("Mode"),
                words={
                    "none": _("None"),
                    "list": _("Allowed tags"),
                    "existing": _("Existing tags"),
                    "free": _("Any tag"),
                },
            ),
            "user-allow-list": _tags(_("Allowed tags")),
        },
        _("Any tag"),
    ),
    "registered-tags": _tags(_("Registered tags")),
    "description": Input(_("Notes"), kind="textarea", hint=_("Markdown is supported.")),
}

# API clients can read and write these, but nothing in Quire acts on them.
STORED_ONLY: dict[str, Input | Structured] = {
    "keyboard": Input(_("Keyboard layout")),
    "language": Input(_("Language")),
    "console": Input(
        _("Console viewer"), words={"applet": "Java", "vv": "SPICE", "html5": "noVNC", "xtermjs": "xterm.js"}
    ),
    "email_from": Input(_("From address"), expected=_("Enter an email address.")),
    "consent-text": Input(_("Consent text"), expected=_("Enter one line of at most 64 KiB.")),
    "fencing": Input(_("Fencing"), words={"watchdog": _("Watchdog"), "hardware": _("Fence device"), "both": _("Both")}),
    "u2f": Structured("U2F", {"appid": Input(_("App ID")), "origin": Input(_("Origin"), expected=_URL)}),
    "webauthn": Structured(
        "WebAuthn",
        {
            "rp": Input(_("Relying party")),
            "origin": Input(_("Origin"), expected=_URL),
            "id": Input("ID"),
            "allow-subdomains": Input(_("Allow subdomains")),
        },
    ),
    "location": Structured(
        _("Location"),
        {
            "name": Input(_("Name")),
            "latitude": Input(_("Latitude"), expected=_("Enter a number from -90 to 90.")),
            "longitude": Input(_("Longitude"), expected=_("Enter a number from -180 to 180.")),
        },
    ),
    "notify": Structured(
        _("Notifications"),
        {
            "package-updates": Input(_("Package updates"), words=_WHEN),
            "target-package-updates": _target(_("Target for package updates")),
            "fencing": Input(_("Fencing"), words=_WHEN),
            "target-fencing": _target(_("Target for fencing")),
            "replication": Input(_("Replication"), words=_WHEN),
            "target-replication": _target(_("Target for replication")),
        },
    ),
    "migration_unsecure": Input(_("Unencrypted migration (deprecated)")),
}

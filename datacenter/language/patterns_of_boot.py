"""What a guest waits for after its host has booted, and why it cannot start while the host shuts down."""

from django.utils.translation import gettext_noop as _

OF_BOOT = (
    _("Waiting for quorum."),
    _("Waiting for libvirt."),
    _("Waiting for storage {name}."),
    _("Waiting for bridge {name}."),
    _("Waiting for the mount at {text}."),
    _("Waiting for {name} {n}, which starts earlier."),
    _("Waiting for another task on this guest."),
    _("Waiting to retry the start."),
    _("{path} is listed in /etc/fstab but is not mounted."),
    _("{node} is shutting down."),
    _("Start the guest on another node, or later."),
)

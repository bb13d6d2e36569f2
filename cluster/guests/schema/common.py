"""Formats and settings that VMs and containers share."""

from __future__ import annotations

from dataclasses import replace

from cluster.guests.schema.formats import Boolean, Choice, Format, Integer, ListOf, Text
from cluster.guests.schema.setting import Options, Setting, Support
from cluster.message import Message

BOOLEAN, TEXT = Boolean(), Text()
_EXTENSION = r"\.(?i:iso|img|raw|qcow2|vmdk|ya?ml)"
# In a config file, " # " starts a comment. It may be part of a file name only before the extension.
# The first branch is a shortcut for text without a "#".
NO_COMMENT = rf"(?:(?=[^#]*$)|(?!.*{_EXTENSION}\s+#)(?:(?!.*\s#(?:\s|$))|(?=.*{_EXTENSION}$)))"
STORAGE_ID = r"[A-Za-z][\w.-]*"
VOLUME_ID = rf"{NO_COMMENT}{STORAGE_ID}:.+"
VOLUME = Text(Message("a volume ID, like local:100/vm-100-disk-0.qcow2"), VOLUME_ID)
SIZE = Text(Message("a size, like 32G"), r"(?i)[0-9]{1,18}(\.[0-9]{1,18})?\s*[KMGT]?i?B?")
WORD = Text(Message("a single word"), r"\S*")
_LABEL = r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
DOMAINS = Text(Message("domain names separated by spaces"), r"[\w.,; -]*")
INTERFACE = Text(Message("an interface name of at most 15 characters"), r"\w[\w.-]{0,14}")
VLAN_TAG = Setting(Integer(0, 4094), "VLAN ID; 0 is untagged.", "0")
_VLAN_ID = "0{0,3}(409[0-4]|40[0-8][0-9]|[1-3][0-9]{3}|[1-9][0-9]{0,2})"  # 1 to 4094
VLAN_TRUNKS = Setting(
    ListOf(Text(Message("a VLAN ID or a range like 10-20"), f"{_VLAN_ID}(-{_VLAN_ID})?")),
    "VLANs to pass tagged. Needs a VLAN-aware bridge.",
)


def host_name(length: int) -> Text:
    return Text(
        Message("a host name of at most {length} letters, digits, dashes and dots", length=length),
        rf"(?i)(?=.{{1,{length}}}$){_LABEL}(\.{_LABEL})*",
    )


def flag(description: str, default: str = "0") -> Setting:
    return Setting(BOOLEAN, description, default)


def unsupported(setting: Setting) -> Setting:
    return replace(setting, support=Support.UNSUPPORTED)


def informational(setting: Setting) -> Setting:
    return replace(setting, support=Support.INFORMATIONAL)


def internal(keys: str, format: Format = TEXT) -> dict[str, Setting]:
    return dict.fromkeys(keys.split(), Setting(format, "Written by Quire.", support=Support.INTERNAL))


def unused(name: str) -> Setting:
    """`name` is the kind's word for the volume option."""
    volume = Setting(VOLUME, "The volume.", required=True)
    return Setting(Options({name: volume}, name), "A detached volume that still belongs to the guest.", count=256)


_STARTUP = {
    "order": Setting(Integer(), "Position in the startup order. Shutdown uses the reverse order."),
    "up": Setting(Integer(), "Seconds to wait before the next guest starts.", "0"),
    "down": Setting(Integer(), "Seconds to wait for this guest to shut down.", "60"),
}
_LOCKS = (
    "backup cleanup clone create destroyed disk fstrim migrate mounted rollback snapshot snapshot-delete suspended "
    "suspending template"
)
_TAGS = Text(Message("tags separated by semicolons"), r"(?!.*(^|\s)#).*")

SETTINGS = {
    "description": informational(Setting(Text(), "Notes.")),
    "hookscript": Setting(
        Text(Message("a snippet, like local:snippets/hook.sh"), VOLUME_ID), "A script to run at start and stop."
    ),
    "lock": Setting(Choice(_LOCKS), "Blocks changes while an operation runs."),
    "onboot": flag("Start the guest when its node boots."),
    "protection": flag("Refuse to delete the guest."),
    "startup": Setting(Options(_STARTUP, "order"), "Startup and shutdown order."),
    "tags": Setting(_TAGS, "Tags for searching and for backup jobs."),
    "template": flag("The guest is a template: it can be cloned but not started."),
    **internal("snaptime", Integer()),
    **internal("snapschedule"),
    **internal("parent snapstate migration_target", WORD),
    **internal(
        "unfinished-images unfinished-task unfinished-snapshot unfinished-source unfinished-pause unfinished-target "
        "unfinished-copies unfinished-run unfinished-backup unfinished-archive unfinished-buffer "
        "unfinished-rollback"
    ),
}

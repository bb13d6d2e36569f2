"""What root needs to sign in to a host: its SSH keys, and the console's keyboard layout.

Pure. Errors name the API's parameters."""

from __future__ import annotations

import re

from cluster.message import Message
from cluster.network.host.values import refused

# The name in answer files, which is Proxmox VE's → XKB layout and variant
KEYBOARDS = {name: (name, "") for name in "de dk es fi fr hu is it jp lt mk nl no pl pt se si tr".split()} | {  # noqa: SIM905
    "de-ch": ("ch", ""),
    "en-gb": ("gb", ""),
    "en-us": ("us", ""),
    "fr-be": ("be", ""),
    "fr-ca": ("ca", ""),
    "fr-ch": ("ch", "fr"),
    "pt-br": ("br", ""),
}
KEYS_PATH = "/root/.ssh/authorized_keys"
KEYS_KIB_MAX = 128  # the installer limits the size of the answer file
SSH_KEY = re.compile(r"(.*[ \t])?(ssh|ecdsa|sk)-\S+[ \t]+AAAA[\w+/=]+([ \t].*)?", re.ASCII)


def key_lines(text: str) -> list[str]:
    """The lines of an `authorized_keys` file, without empty ones and comments."""
    lines = (line.strip() for line in text.split("\n"))
    return [line for line in lines if line and not line.startswith("#")]


def copied_keys(text: str) -> tuple[list[str], list[str]]:
    """The keys of an `authorized_keys` file with their options, and the warnings."""
    if len(text) > KEYS_KIB_MAX << 10:
        reason = Message("{path} on this node is larger than {size} KiB.", path=KEYS_PATH, size=KEYS_KIB_MAX)
        raise refused("copy-ssh-keys", reason)
    lines = key_lines(text)
    if not (keys := [each for each in lines if SSH_KEY.fullmatch(each)]):
        raise refused("copy-ssh-keys", Message("{path} on this node contains no SSH key.", path=KEYS_PATH))
    skipped = Message("Lines of {path} that are not SSH keys were not copied.", path=KEYS_PATH)
    return keys, [skipped] if keys != lines else []


def copied_keyboard(configured: str) -> tuple[str, list[str]]:
    """The name in the answer file, and the warnings."""
    if not configured:
        raise refused("copy-keyboard", Message("This node has no keyboard layout in /etc/default/keyboard."))
    layout, _, variant = configured.removesuffix(")").partition("(")
    names = {xkb: name for name, xkb in KEYBOARDS.items()}
    if name := names.get((layout, variant)):
        return name, []
    if name := names.get((layout, "")):
        warning = Message(
            "The installer has no keyboard layout {layout}, and uses {name}.", layout=configured, name=name
        )
        return name, [warning]
    raise refused("copy-keyboard", Message("The installer has no keyboard layout {layout}.", layout=configured))

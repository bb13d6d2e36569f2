"""The options of one start of a VM, which leave its config unchanged. Pure."""

from __future__ import annotations

import re
from dataclasses import dataclass

from cluster.errors import wrong_field
from cluster.guests import adoption, schema
from cluster.guests.config import GuestConfig
from cluster.guests.keys import Kind
from cluster.guests.properties import parse_properties, render_properties

LENGTH_MAX = 8192
_FLAG = re.compile(r"([+-]?)([\w.-]+)(?:=(on|off))?")


@dataclass(frozen=True, slots=True)
class StartOptions:
    """`cpu` has the syntax of QEMU's `-cpu`. `timeout_s` can only extend the hypervisor's own limit."""

    machine: str = ""
    cpu: str = ""
    timeout_s: int = 0

    def applied(self, stored: GuestConfig) -> GuestConfig:
        """The config to start from. Raises InvalidInput."""
        if not (self.machine or self.cpu):
            return stored
        for field, text in (("machine", self.machine), ("force-cpu", self.cpu)):
            if len(text) > LENGTH_MAX:
                raise wrong_field(field, f"must have at most {LENGTH_MAX} characters")
        if adoption.is_adopted(stored) or stored.main.get("lock") == "suspended":
            raise wrong_field("machine" if self.machine else "force-cpu", "cannot apply to a hibernated or adopted VM")
        config = stored.copy()
        if self.machine:
            before = parse_properties(stored.main.get("machine", ""), "type")
            after = before | parse_properties(_checked("machine", self.machine, "machine"), "type")
            # Hotplug, backups and disk moves derive the devices' addresses from the stored chipset.
            if ("q35" in before.get("type", "")) != ("q35" in after.get("type", "")):
                raise wrong_field("machine", "must have the VM's chipset: change the config to use another one")
            if after | {"type": ""} != before | {"type": ""}:  # a start needs no privilege to change hardware
                raise wrong_field("machine", "can override only the version: change the config for other options")
            config.main["machine"] = render_properties(after, "type")
        if self.cpu:
            config.main["cpu"] = _checked("cpu", _cpu_setting(self.cpu), "force-cpu")
        return config


AS_CONFIGURED = StartOptions()


def _cpu_setting(argument: str) -> str:
    model, *words = argument.split(",")
    options, flags = [model], []
    for word in words:
        if word == "kvm=off":
            options.append("hidden=1")
        elif not (flag := _FLAG.fullmatch(word)):
            raise wrong_field("force-cpu", "must be a CPU model and flags, such as Westmere,+pcid,aes=off")
        elif word != "enforce":  # libvirt checks the features itself
            flags.append(("-" if flag[1] == "-" or flag[3] == "off" else "+") + flag[2])
    return ",".join([*options, f"flags={';'.join(flags)}"] if flags else options)


def _checked(key: str, text: str, field: str) -> str:
    setting = schema.find(Kind.MACHINE, key)
    assert setting is not None
    value, problems = setting.read(text)
    if problems:
        raise wrong_field(field, problems[0].reason)
    return value

"""The forms of a container's Resources, Network, DNS and Options sections."""

from __future__ import annotations

from dataclasses import replace

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.guests.properties import is_true, parse_properties
from datacenter.guest_forms import common, volumes
from datacenter.guest_forms.common import single
from datacenter.guest_forms.form import Addition, Form, Summary, no_headline
from datacenter.guest_forms.inputs import Codec, Config, Input
from datacenter.guest_forms.labels import CONTAINER_OS_TYPES
from datacenter.guest_forms.volumes import BACKUP, READ_ONLY, REPLICATE, SHARED, gib, size_field, storage_field


def _memory_summary(_key: str, config: Config) -> Summary:
    def size(key: str) -> str:
        mib = config.get(key, "512")
        return volumes.in_units(int(mib) << 20) if mib.isascii() and mib.isdecimal() and len(mib) < 20 else mib

    return Summary(size("memory"), (f"Swap: {size('swap')}",))


def _mount_summary(key: str, config: Config) -> Summary:
    volume = volumes.summary(key, config)
    return Summary(parse_properties(config[key], "volume").get("mp", ""), (volume.headline, *volume.details))


def _nic_summary(key: str, config: Config) -> Summary:
    options = parse_properties(config[key])
    return Summary(options.get("name", ""), (options.get("bridge") or gettext("No bridge"),))


def _is_bind_mount(value: str) -> bool:
    return volumes.volume_of(value).startswith("/")


def _privilege_summary(key: str, config: Config) -> Summary:
    return Summary(gettext("Yes") if is_true(config.get(key)) else gettext("No"))


def _environment(lines: str) -> str:
    return "\0".join(line.strip() for line in lines.splitlines() if line.strip())


MEMORY = Form(
    "memory",
    _("Memory"),
    (Input("memory", _("Memory (MiB)"), detail=""), Input("swap", _("Swap (MiB)"), detail="")),
    "memory",
    headline=_memory_summary,
)
CORES = Form(
    "cores",
    _("Cores"),
    (Input("cores", _("Cores"), placeholder=_("Unlimited")), common.CPU_LIMIT, common.CPU_UNITS),
    "cpu",
)
_PATH = Input(".mp", _("Path in container"), placeholder="/srv/data", required=True, inline=False, detail="")
_MOUNT_OPTIONS = (
    Input(".mountoptions", _("Mount options"), advanced=True),
    READ_ONLY,
    REPLICATE,
    SHARED,
)
_ID_PASSTHROUGH = Input(
    ".idmap",
    _("Pass through owner IDs"),
    kind="check",
    codec=Codec(lambda text, config: str(int(text == "passthrough")), lambda on: "passthrough" * (on == "1")),
    hint=_("Files have the same owners in the container as on the host, including root."),
    advanced=True,
    inline=False,
)
ROOT_DISK = Form(
    "rootfs",
    _("Root disk"),
    tuple(replace(each, advanced=False) for each in _MOUNT_OPTIONS),
    "storage",
    ("rootfs",),
    headline=volumes.summary,
)
MOUNT_POINT = Form(
    "mount",
    _("Mount point"),
    (_PATH, BACKUP, *_MOUNT_OPTIONS, _ID_PASSTHROUGH),
    "storage",
    ("mp",),
    accepts=lambda value: not _is_bind_mount(value),
    headline=_mount_summary,
)
BIND_MOUNT = Form(
    "bind-mount",
    _("Bind mount"),
    (
        Input(".volume", _("Host directory"), placeholder="/mnt/data", required=True, inline=False, detail=""),
        _PATH,
        *_MOUNT_OPTIONS,
        _ID_PASSTHROUGH,
    ),
    "folder",
    ("mp",),
    accepts=_is_bind_mount,
    headline=_mount_summary,
    root_only=True,
)
DEVICE = Form(
    "device",
    _("Device passthrough"),
    (
        Input(".path", _("Device path"), placeholder="/dev/net/tun", required=True, inline=False),
        Input(".uid", _("UID in container")),
        Input(".gid", _("GID in container")),
        Input(".mode", _("Access mode")),
        Input(".deny-write", _("Read-only"), legacy=True),  # a container that sets it does not start
    ),
    "wrench",
    ("dev",),
    root_only=True,
)
NIC = Form(
    "nic",
    _("Network device"),
    (
        Input(".name", _("Name"), required=True, detail=""),
        replace(common.BRIDGE, placeholder=_("No bridge")),
        common.VLAN_TAG,
        *common.ip_inputs(
            (("dhcp", "DHCP"), ("manual", _("Manual"))),
            (("dhcp", "DHCP"), ("auto", "SLAAC"), ("manual", _("Manual"))),
        ),
        common.FIREWALL,
        common.DISCONNECTED,
        replace(common.MAC_ADDRESS, path=".hwaddr", advanced=True),
        common.RATE,
        common.MTU,
        replace(common.TRUNKS, hint=_("Example: 10, 20")),
        Input(".host-managed", _("Host-managed addresses"), advanced=True),
    ),
    "network",
    ("net",),
    headline=_nic_summary,
)

NEW_MOUNT_POINT = Addition(
    MOUNT_POINT,
    lambda values: f"{values['storage']}:{gib(values)}",
    (storage_field("rootdir"), size_field("8")),
    initial={"backup": "1"},
)
NEW_BIND_MOUNT = Addition(BIND_MOUNT)
NEW_DEVICE = Addition(DEVICE)
NEW_NIC = Addition(NIC, initial={"name": "eth{number}", "ipv4": "dhcp", "firewall": "1"})

DNS = (single("hostname", _("Hostname"), placeholder=_("Default")), *common.dns_forms(_("Host settings")))
OPTIONS = (
    common.TAGS,
    common.NOTES,
    common.START_AT_BOOT,
    common.STARTUP,
    single("ostype", _("OS type"), labels=tuple(CONTAINER_OS_TYPES.items()), placeholder=_("Automatic")),
    single("arch", _("Architecture")),
    Form(
        "cmode",
        _("Console"),
        (
            Input(
                "cmode",
                _("Console mode"),
                labels=(("console", "/dev/console"), ("tty", "TTY"), ("shell", _("Root shell without login"))),
            ),
            Input("tty", _("TTY count")),
            Input("console", _("Provide /dev/console")),
        ),
    ),
    common.PROTECTION,
    common.HOOK_SCRIPT,
    Form("unprivileged", _("Unprivileged container"), (), headline=_privilege_summary),
    Form(
        "features",
        _("Features"),
        (
            Input("features.nesting", "Nesting", hint=_("Needed by Docker and by systemd's sandboxing.")),
            Input("features.keyctl", "keyctl"),
            Input("features.fuse", "FUSE"),
            Input("features.force_rw_sys", _("Writable /sys")),
        ),
        headline=no_headline,
    ),
    single("timezone", _("Time zone"), placeholder=_("Unmanaged"), hint=_("Example: Europe/Berlin, or host")),
    single("entrypoint", _("Entrypoint")),
    single(
        "env",
        _("Environment"),
        kind="textarea",
        codec=Codec(lambda text, config: text.replace("\0", "\n"), _environment),
        placeholder=_("None"),
        hint=_("One NAME=value per line."),
    ),
)

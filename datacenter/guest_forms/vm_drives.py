"""The forms for a VM's disks, CD/DVD drives, EFI disk and TPM."""

from __future__ import annotations

import re
from dataclasses import replace
from urllib.parse import quote, unquote

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.guests.properties import is_true, parse_properties
from datacenter.guest_forms import volumes
from datacenter.guest_forms.form import Addition, Form, Summary
from datacenter.guest_forms.inputs import Codec, Config, Input
from datacenter.guest_forms.volumes import BACKUP, READ_ONLY, REPLICATE, SHARED, gib, size_field, storage_field
from datacenter.sheets.fields import INLINE, Field

BUSES = ("scsi", "virtio", "sata", "ide")
_FORMATS = (("qcow2", _("qcow2 (supports snapshots)")), ("raw", "raw"), ("vmdk", "vmdk"))
FORMAT = Field("format", _("Format"), "choice", choices=_FORMATS, layout=INLINE)
TARGET_FORMAT = replace(FORMAT, choices=(("", _("Default")), *_FORMATS))
_URL_ENCODED = Codec(lambda text, config: unquote(text), lambda value: quote(value, safe=""))
_ERROR_ACTIONS = (("report", _("Report to guest")), ("ignore", _("Ignore")), ("stop", _("Pause VM")))
_IDENTITY = _("Identification")


def is_cloud_init(value: str) -> bool:
    return re.search(r"[-:]cloudinit(\.[a-z0-9]+)?$", volumes.volume_of(value)) is not None


def _is_cd(value: str) -> bool:
    return parse_properties(value, "file").get("media", "").lower() == "cdrom"


def _cd_summary(key: str, config: Config) -> Summary:
    volume = volumes.volume_of(config[key])
    if volume in ("", "none", "cdrom"):
        return Summary(gettext("Physical drive of the host") if volume == "cdrom" else gettext("No media"))
    return Summary(volume.rpartition("/")[2], (volume.partition(":")[0],))


def _efi_summary(key: str, config: Config) -> Summary:
    options = parse_properties(config[key], "file")
    keys = gettext("Secure Boot keys enrolled") if is_true(options.get("pre-enrolled-keys")) else ""
    return Summary(options.get("file", ""), (keys,))


def _tpm_summary(key: str, config: Config) -> Summary:
    options = parse_properties(config[key], "file")
    return Summary(f"TPM {options.get('version', 'v1.2').removeprefix('v')}", (options.get("file", ""),))


def _limits() -> tuple[Input, ...]:
    groups = {
        "mbps{}": _("Rate limit (MiB/s)"),
        "iops{}": _("IOPS limit"),
        "bps{}": _("Rate limit (bytes/s)"),
        "mbps{}_max": _("Burst rate (MiB/s)"),
        "bps{}_max_length": _("Burst duration (s)"),
        "bps{}_length": _("Burst duration (s)"),
        "iops{}_max": _("IOPS burst"),
        "iops{}_max_length": _("IOPS burst duration (s)"),
        "iops{}_length": _("IOPS burst duration (s)"),
    }
    return tuple(
        Input(
            f".{pattern.format(suffix)}",
            label,
            group=group,
            placeholder=_("Default") if "length" in pattern else _("Unlimited"),
            advanced=not pattern.endswith("{}"),
            legacy=pattern == "bps{}" or pattern.endswith("{}_length"),
        )
        for pattern, group in groups.items()
        for suffix, label in (("_rd", _("Reads")), ("_wr", _("Writes")), ("", _("Total")))
    )


DISK_LIMITS = Form("limits", _("Bandwidth limits"), _limits(), series=BUSES)
DISK = Form(
    "disk",
    _("Hard disk"),
    (
        Input(
            ".cache",
            _("Cache"),
            labels=(
                ("none", _("No cache")),
                ("directsync", "Direct sync"),
                ("writethrough", "Write through"),
                ("writeback", "Write back"),
                ("unsafe", _("Write back (unsafe)")),
            ),
            inline=False,
        ),
        Input(
            ".discard",
            "Discard",
            kind="check",
            codec=Codec(lambda text, config: str(int(text == "on")), lambda value: "on" if value == "1" else ""),
        ),
        Input(".ssd", _("SSD emulation")),
        Input(".iothread", _("IO thread"), hint=_("On SCSI, needs the controller VirtIO SCSI single.")),
        BACKUP,
        Input(".aio", _("Async IO"), advanced=True),
        Input(".queues", _("Queues"), placeholder=_("Default"), advanced=True),
        Input(".rerror", _("On read error"), labels=_ERROR_ACTIONS, advanced=True),
        Input(
            ".werror",
            _("On write error"),
            labels=(*_ERROR_ACTIONS, ("enospc", _("Pause VM if storage is full"))),
            advanced=True,
        ),
        READ_ONLY,
        REPLICATE,
        Input(".detect_zeroes", _("Detect zeroes"), advanced=True),
        SHARED,
        Input(".serial", _("Serial number"), codec=_URL_ENCODED, advanced=True, group=_IDENTITY),
        Input(".wwn", "WWN", advanced=True, group=_IDENTITY),
        Input(".model", _("Model"), codec=_URL_ENCODED, advanced=True, group=_IDENTITY),
        Input(".vendor", _("Vendor"), advanced=True, group=_IDENTITY),
        Input(".product", _("Product"), advanced=True, group=_IDENTITY),
    ),
    "storage",
    BUSES,
    accepts=lambda value: not _is_cd(value) and not is_cloud_init(value),
    headline=volumes.summary,
    related=(DISK_LIMITS,),
)
CD_DRIVE = Form(
    "cd-drive",
    _("CD/DVD drive"),
    (
        Input(
            ".file",
            _("ISO image"),
            lookup="iso",
            codec=Codec(lambda text, config: "" if text == "none" else text, lambda value: value or "none"),
            placeholder=_("No media"),
            hint=_("Download or upload ISO images under Datacenter → Images."),
            inline=False,
            detail="",
        ),
    ),
    "disc",
    BUSES,
    accepts=lambda value: _is_cd(value) and not is_cloud_init(value),
    headline=_cd_summary,
    example="none,media=cdrom",
    implies=lambda before, changed: {"size": "", "format": ""},  # those described the previous image
)
CLOUD_INIT_DRIVE = Form(
    "cloud-init",
    _("Cloud-Init drive"),
    (),
    "disc",
    BUSES,
    accepts=is_cloud_init,
    example="local:cloudinit",
    headline=lambda key, config: Summary(volumes.volume_of(config[key])),
)
_STATE_DISK = (BACKUP, replace(REPLICATE, advanced=False), SHARED)
EFI_DISK = Form("efidisk", _("EFI disk"), _STATE_DISK, "storage", ("efidisk",), headline=_efi_summary)
TPM = Form("tpmstate", _("TPM state"), _STATE_DISK, "shield", ("tpmstate",), headline=_tpm_summary)

_STORAGE = storage_field("images")
NEW_DISK = Addition(
    DISK,
    lambda values: f"{values['storage']}:{gib(values)},format={values.get('format', 'raw')}",
    (_STORAGE, size_field("32"), FORMAT),
    initial={"discard": "1"},
)
NEW_CD_DRIVE = Addition(CD_DRIVE, lambda values: "none,media=cdrom", series=("ide", "sata", "scsi"))
NEW_CLOUD_INIT_DRIVE = Addition(
    CLOUD_INIT_DRIVE,
    lambda values: f"{values['storage']}:cloudinit",
    (_STORAGE,),
    series=("scsi", "sata", "ide"),  # cloud images often have no IDE driver
    single=True,
)
# The type of the variable store, its keys and the TPM's version cannot change once the disk holds data.
NEW_EFI_DISK = Addition(
    replace(
        EFI_DISK,
        inputs=(
            Input(".pre-enrolled-keys", _("Pre-enroll Secure Boot keys")),
            Input(".efitype", _("Variable store"), labels=(("4m", "4 MB"), ("2m", "2 MB")), advanced=True),
        ),
    ),
    lambda values: f"{values['storage']}:1,efitype=4m",
    (_STORAGE,),
    initial={"efitype": "4m", "pre-enrolled-keys": "1"},
    intro=_("The EFI disk is used only with the BIOS setting OVMF (UEFI)."),
    single=True,
)
NEW_TPM = Addition(
    replace(TPM, inputs=(Input(".version", _("Version"), labels=(("v2.0", "2.0"), ("v1.2", "1.2"))),)),
    lambda values: f"{values['storage']}:1,version=v2.0",
    (_STORAGE,),
    initial={"version": "v2.0"},
    single=True,
)

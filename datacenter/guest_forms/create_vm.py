"""The dialog Create VM: one screen from nothing to a running system. The OS type selects suitable hardware."""

from __future__ import annotations

from collections.abc import Container
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput
from datacenter.guest_forms.labels import VM_OS_TYPES
from datacenter.guest_forms.pools import POOL
from datacenter.guest_forms.vm_devices import CPU_HINT, CPU_TYPES
from datacenter.guest_forms.volumes import gib
from datacenter.sheets.actions import Action, ApiCall
from datacenter.sheets.fields import ADVANCED, ADVANCED_INLINE, INLINE, Choices, Field, Select, Values
from datacenter.storage.library import algorithm_of

# Debian's "generic" image has drivers for every kind of drive; "genericcloud" does not.
CLOUD_IMAGES: Choices = (
    ("https://cloud.debian.org/images/cloud/trixie/latest/debian-13-generic-amd64.qcow2", "Debian 13"),
    ("https://cloud.debian.org/images/cloud/bookworm/latest/debian-12-generic-amd64.qcow2", "Debian 12"),
    ("https://cloud-images.ubuntu.com/noble/current/noble-server-cloudimg-amd64.img", "Ubuntu 24.04"),
    ("https://dl.rockylinux.org/pub/rocky/9/images/x86_64/Rocky-9-GenericCloud.latest.x86_64.qcow2", "Rocky Linux 9"),
)
# A fixed release, because the "stable" URL is a redirect that download tools often cannot follow.
VIRTIO_DRIVERS = (
    "https://fedorapeople.org/groups/virt/virtio-win/direct-downloads/archive-virtio/"
    "virtio-win-0.1.271-1/virtio-win-0.1.271.iso"
)
NAT, URL = "nat", "url"
_LINUX, _WINDOWS, _OTHER = "l26", ("win11", "win10"), "other"
_WITH_LINUX, _WITHOUT_LINUX = ("ostype", _LINUX), ("ostype", *_WINDOWS, _OTHER)
_SMALL, _LARGE = {"memory": "2048", "size": "32"}, {"memory": "4096", "size": "64"}

NODE = Field("node", _("Node"), "choice", choices="nodes", layout=INLINE, required=True)
START = Field("start", _("Start after creation"), "check", value="1")
GUEST_ID = Field("vmid", "ID", "number", placeholder=_("auto"), optional=True, layout=ADVANCED_INLINE)


def choices(storages: Choices, bridges: Choices, iso_images: Choices, disk_images: Choices) -> dict[str, Choices]:
    drivers = tuple(each for each in iso_images if each[1].lower().startswith("virtio-win"))
    installers = tuple(each for each in iso_images if each not in drivers)
    others = ((URL, _("URL or volume…")), ("", _("None (empty disk)")))
    cloud_images = ((url, gettext("{name} (cloud image)").format(name=name)) for url, name in CLOUD_IMAGES)
    return {
        "storages": storages,
        "networks": (*bridges, (NAT, _("No bridge (NAT)"))),
        "systems": (*cloud_images, *disk_images, *installers, *others),
        "installers": (*installers, *disk_images, *others),
        "drivers": (*drivers, (VIRTIO_DRIVERS, _("Download virtio-win")), ("", _("None (SATA and E1000E)"))),
    }


def without_downloads(offered: dict[str, Choices]) -> dict[str, Choices]:
    return {name: tuple(each for each in found if "://" not in each[0]) for name, found in offered.items()}


def settings(values: dict[str, Any], pools: Container[str] = ()) -> dict[str, Any]:
    """The dialog's input as parameters of the API. `pools` are the storages that hold only raw disks."""
    ostype, storage, size = values["ostype"], chosen_storage(values), gib(values)
    sources = [values.pop(name, "") for name in ("url", "installer-url", "system", "installer")]
    source, drivers, network = next(filter(None, sources), ""), values.pop("drivers", ""), values.pop("net0")
    checksum = _checksum(values.pop("checksum", ""), source)
    del values["size"]
    is_iso = ":iso/" in source or source.lower().partition("?")[0].endswith(".iso")
    has_virtio = ostype == _LINUX or bool(drivers)

    disk_key = "scsi0" if has_virtio else "sata0"
    disk = f"{storage}:{size}"
    if source and not is_iso:
        disk = f"{storage}:0,import-from={_quoted(source)},size={size}G{checksum}"
    model = "virtio" if has_virtio else "e1000e"
    config = {
        disk_key: f"{disk},format={'raw' if storage in pools else 'qcow2'},discard=on",
        "net0": model if network == NAT else f"{model},bridge={network},firewall=1",
        "boot": "order=" + ";".join((disk_key, *["ide2"] * is_iso, "net0")),
        **_hardware(ostype, storage, has_virtio),
    }
    if is_iso:
        config["ide2"] = f"{_quoted(source)},media=cdrom{checksum}"
    elif source and ostype == _LINUX:
        config["scsi1"] = f"{storage}:cloudinit"  # cloud images often have no IDE driver
    if drivers:
        config["ide0"] = f"{drivers},media=cdrom"
    return values | config


def chosen_storage(values: dict[str, Any]) -> str:
    if not (storage := str(values.pop("storage"))):
        reason = gettext("No suitable storage is available.")
        raise InvalidInput(reason, fields={"storage": reason})
    return storage


def _hardware(ostype: str, storage: str, has_virtio: bool) -> Values:
    virtio = {"scsihw": "virtio-scsi-pci", "agent": "1"} if has_virtio else {}
    if ostype not in _WINDOWS:
        return virtio | ({"serial0": "socket"} if ostype == _LINUX else {})
    return virtio | {
        "machine": "q35",
        "bios": "ovmf",
        "efidisk0": f"{storage}:1,efitype=4m,pre-enrolled-keys=1",
        "tpmstate0": f"{storage}:1,version=v2.0",
    }


def _checksum(checksum: str, source: str) -> str:
    if checksum and "://" not in source:
        raise InvalidInput("no download", fields={"checksum": gettext("A checksum applies only to a download.")})
    return f",checksum={algorithm_of(checksum)}:{checksum}" if checksum else ""


def _quoted(source: str) -> str:
    """Commas separate options."""
    return source.replace(",", "%2C") if "://" in source else source


def _source_url(name: str, choice: str) -> Field:
    return Field(
        name,
        _("URL or volume"),
        hint=_("A cloud image or ISO image to download, or a disk to copy."),
        placeholder="https://example.org/image.qcow2",
        required=True,
        when=(choice, URL),
    )


def _login(field: Field) -> Field:
    return replace(
        field, optional=True, when=_WITH_LINUX, layout=replace(field.layout, group=_("Login for cloud images"))
    )


CREATE = Action(
    "create",
    _("Create"),
    ApiCall("POST", "/nodes/{node}/qemu", convert=settings),
    (
        Field("name", _("Name"), layout=INLINE, optional=True),
        NODE,
        POOL,
        Field(
            "ostype",
            _("OS type"),
            "choice",
            choices=(
                (_LINUX, "Linux"),
                *((name, f"{VM_OS_TYPES[name]} (UEFI, TPM)") for name in _WINDOWS),
                (_OTHER, _("Other")),
            ),
            select=Select(presets={_LINUX: _SMALL, _OTHER: _SMALL, **dict.fromkeys(_WINDOWS, _LARGE)}),
        ),
        Field("system", _("Image"), "choice", choices="systems", value=CLOUD_IMAGES[0][0], when=_WITH_LINUX),
        Field("installer", _("Installation media"), "choice", choices="installers", value=None, when=_WITHOUT_LINUX),
        replace(_source_url("url", "system"), parameter="scsi0.import-from scsi0.file ide2"),
        _source_url("installer-url", "installer"),
        Field("drivers", _("VirtIO drivers"), "choice", choices="drivers", value=None, when=("ostype", *_WINDOWS)),
        Field("cores", _("Cores"), "number", value="2", layout=INLINE, required=True),
        Field(
            "memory",
            _("Memory (MiB)"),
            "number",
            value="2048",
            layout=INLINE,
            required=True,
            parameter="memory.current",
        ),
        Field("size", _("Disk size (GiB)"), value="32", layout=INLINE, required=True, parameter="scsi0 sata0"),
        _login(Field("sshkeys", _("SSH public key"), "textarea", placeholder="ssh-ed25519 AAAA…")),
        _login(Field("ciuser", _("User"), placeholder=_("Default user of the image"), layout=INLINE)),
        _login(Field("cipassword", _("Password"), "password", autocomplete="new-password", layout=INLINE)),
        START,
        Field("storage", _("Storage"), "choice", choices="storages", layout=ADVANCED_INLINE),
        Field("net0", _("Network"), "choice", choices="networks", layout=ADVANCED_INLINE),
        Field("cpu", _("CPU type"), "choice", CPU_HINT, choices=CPU_TYPES, layout=ADVANCED_INLINE),
        GUEST_ID,
        Field("checksum", _("Checksum"), hint=_("Verifies the downloaded image."), optional=True, layout=ADVANCED),
    ),
    title=_("Create VM"),
)

"""The dialog Create VM: one screen from nothing to a running system. The OS type selects suitable hardware."""

from __future__ import annotations

from collections.abc import Container
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput, wrong_field
from datacenter.guest_forms import saved_keys
from datacenter.guest_forms.labels import VM_OS_TYPES
from datacenter.guest_forms.pools import POOL
from datacenter.guest_forms.vm_devices import CPU_HINT, CPU_TYPES
from datacenter.guest_forms.volumes import gib
from datacenter.sheets.actions import Action, ApiCall, Dialog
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
_FIRMWARE = (("", _("Default")), ("seabios", "SeaBIOS"), ("ovmf", "UEFI"), ("secure", _("UEFI with Secure Boot")))
# Restores the fields that a template has preset.
WITHOUT_TEMPLATE = _SMALL | {"cores": "2", "cpu": CPU_TYPES[0][0], "tag": "", "tags": "", "onboot": ""}

WIDE = Dialog(template="guest_forms/_create.html")
NODE = Field("node", _("Node"), "choice", choices="nodes", layout=INLINE, required=True)
START = Field("start", _("Start after creation"), "check", value="1", layout=INLINE)
ON_BOOT = Field("onboot", _("Start at boot"), "check", layout=INLINE)
HA = Field("ha-managed", _("Enable HA"), "check", layout=INLINE)
TAGS = Field("tags", _("Tags"), optional=True, layout=INLINE)
VLAN = Field("tag", _("VLAN tag"), "number", placeholder=_("No VLAN"), layout=INLINE, parameter="net0.tag")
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
        "installers": (*installers, *others, *disk_images),  # a disk image is probably Linux, so never the default
        "drivers": (*drivers, (VIRTIO_DRIVERS, _("Download virtio-win")), ("", _("None (SATA and E1000E)"))),
    }


def without_downloads(offered: dict[str, Choices]) -> dict[str, Choices]:
    return {name: tuple(each for each in found if "://" not in each[0]) for name, found in offered.items()}


def settings(values: dict[str, Any], pools: Container[str] = ()) -> dict[str, Any]:
    """The dialog's input as parameters of the API. `pools` are the storages that hold only raw disks."""
    ostype, storage, size = values["ostype"], chosen_storage(values), gib(values)
    sources = [values.pop(name, "") for name in ("url", "installer-url", "system", "installer")]
    source, drivers, network = next(filter(None, sources), ""), values.pop("drivers", ""), attachment(values)
    address, keys = ip_config(values), all_keys(values)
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
        "net0": ",".join(
            (model, *(f"{name}={text}" for name, text in network.items()), *["firewall=1"] * bool(network))
        ),
        "boot": "order=" + ";".join((disk_key, *["ide2"] * is_iso, "net0")),
        **_hardware(ostype, storage, has_virtio),
        **_firmware(values.pop("firmware", ""), ostype, storage),
    }
    if is_iso:
        config["ide2"] = f"{_quoted(source)},media=cdrom{checksum}"
    elif source and ostype == _LINUX:
        config["scsi1"] = f"{storage}:cloudinit"  # cloud images often have no IDE driver
        config |= {key: text for key, text in (("ipconfig0", address), ("sshkeys", keys)) if text}
    if address and "ipconfig0" not in config:
        raise wrong_field("address", gettext("A static address requires a cloud image or a template."))
    if drivers:
        config["ide0"] = f"{drivers},media=cdrom"
    return without_defaults(values) | config


def without_defaults(values: Values) -> dict[str, Any]:
    """Setting an option requires its privilege, even if it is off."""
    return {name: text for name, text in values.items() if not (name in (ON_BOOT.name, HA.name) and text == "0")}


def attachment(values: dict[str, Any], name: str = "net0") -> dict[str, str]:
    """Takes the network and the VLAN out of the input. Returns a NIC's `bridge` and `tag`, if it has them."""
    bridge, tag = _take(values, name, VLAN.name)
    if bridge not in ("", NAT):
        return {"bridge": bridge} | ({"tag": tag} if tag else {})
    if tag:
        raise wrong_field(VLAN.name, gettext("A VLAN tag requires a bridge."))
    return {}


def ip_config(values: dict[str, Any]) -> str:
    """Takes the static address and its gateway out of the input. Returns them as options, or "" for DHCP."""
    address, gateway = _take(values, "address", "gateway")
    if gateway and not address:
        raise wrong_field("gateway", gettext("A gateway requires a static address."))
    six = "6" if ":" in address else ""
    return ",".join(f"{name}{six}={text}" for name, text in (("ip", address), ("gw", gateway)) if text)


def all_keys(values: dict[str, Any], name: str = "sshkeys") -> str:
    """Takes the saved keys out of the input. The entered ones come first, so that an error names the right line."""
    return "\n".join(filter(None, (values.get(name, "").strip(), values.pop(saved_keys.SAVED.name, ""))))


def _take(values: dict[str, Any], *names: str) -> list[str]:
    """For values that become options of a property string."""
    if bad := [name for name in names if "," in values.get(name, "")]:
        raise InvalidInput("invalid input", fields=dict.fromkeys(bad, gettext("Commas are not allowed here.")))
    return [values.pop(name, "") for name in names]


def chosen_storage(values: dict[str, Any]) -> str:
    if not (storage := str(values.pop("storage"))):
        reason = gettext("No suitable storage is available.")
        raise InvalidInput(reason, fields={"storage": reason})
    return storage


def _hardware(ostype: str, storage: str, has_virtio: bool) -> Values:
    virtio = {"scsihw": "virtio-scsi-pci", "agent": "1"} if has_virtio else {}
    if ostype not in _WINDOWS:
        return virtio | ({"serial0": "socket"} if ostype == _LINUX else {})
    return virtio | {"machine": "q35", "tpmstate0": f"{storage}:1,version=v2.0"}


def _firmware(choice: str, ostype: str, storage: str) -> Values:
    choice = choice or ("secure" if ostype in _WINDOWS else "seabios")
    if choice != "seabios":
        efi_disk = f"{storage}:1,efitype=4m,pre-enrolled-keys={int(choice == 'secure')}"
        return {"machine": "q35", "bios": "ovmf", "efidisk0": efi_disk}
    if ostype == "win11":
        raise wrong_field("firmware", gettext("Windows 11 requires UEFI."))
    return {}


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
        field,
        optional=True,
        when=_WITH_LINUX,
        layout=replace(field.layout, group=_("Cloud-Init (cloud images and templates)")),
    )


CREATE = Action(
    "create",
    _("Create"),
    ApiCall("POST", "/nodes/{node}/qemu"),
    (
        Field("name", _("Name"), layout=INLINE, optional=True),
        replace(NODE, parameter="target"),
        Field(
            "ostype",
            _("OS type"),
            "choice",
            choices=(
                (_LINUX, "Linux"),
                *((name, f"{VM_OS_TYPES[name]} (UEFI, TPM)") for name in _WINDOWS),
                (_OTHER, _("Other")),
            ),
            select=Select(
                presets={_LINUX: _SMALL, _OTHER: WITHOUT_TEMPLATE, **dict.fromkeys(_WINDOWS, WITHOUT_TEMPLATE | _LARGE)}
            ),
            layout=INLINE,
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
        Field(
            "size",
            _("Disk size (GiB)"),
            value="32",
            layout=INLINE,
            required=True,
            parameter="scsi0 sata0 virtio0 disk-size",
        ),
        Field("storage", _("Storage"), "choice", choices="storages", layout=INLINE),
        Field("net0", _("Network"), "choice", choices="networks", layout=INLINE),
        VLAN,
        Field("count", _("Number of VMs"), "number", value="1", layout=INLINE),
        TAGS,
        replace(POOL, layout=INLINE),
        START,
        ON_BOOT,
        HA,
        _login(saved_keys.SAVED),
        _login(saved_keys.entry_field("sshkeys")),
        _login(saved_keys.REMEMBER),
        _login(Field("ciuser", _("User"), placeholder=_("Image default"), layout=INLINE)),
        _login(Field("cipassword", _("Password"), "password", autocomplete="new-password", layout=INLINE)),
        _login(
            Field(
                "address",
                _("IP address (CIDR)"),
                placeholder=_("DHCP"),
                layout=INLINE,
                parameter="ipconfig0.ip ipconfig0.ip6",
            )
        ),
        _login(Field("gateway", _("Gateway"), layout=INLINE, parameter="ipconfig0.gw ipconfig0.gw6")),
        _login(Field("nameserver", _("DNS servers"), placeholder=_("Host settings"), layout=INLINE)),
        Field("firmware", _("Firmware"), "choice", choices=_FIRMWARE, layout=ADVANCED_INLINE),
        Field("cpu", _("CPU type"), "choice", CPU_HINT, choices=CPU_TYPES, optional=True, layout=ADVANCED_INLINE),
        replace(GUEST_ID, parameter="newid"),
        Field("checksum", _("Checksum"), hint=_("Verifies the downloaded image."), optional=True, layout=ADVANCED),
    ),
    title=_("Create VM"),
    dialog=WIDE,
)

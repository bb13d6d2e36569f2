"""The wizard Import VM: choose an OVA, OVF or VMX file, then map its disks and networks."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.appliances import plan
from cluster.control.preview_requests import Consequence
from datacenter.api import internal_call
from datacenter.api.guests.appliances import METADATA
from datacenter.guest_forms import config, lookups
from datacenter.guest_forms.create_vm import GUEST_ID, NAT, NODE, START, chosen_storage
from datacenter.guest_forms.labels import VM_OS_TYPES
from datacenter.guest_forms.pools import POOL, pool_choices
from datacenter.guest_forms.vm_devices import CPU_TYPES
from datacenter.guest_forms.volumes import in_units
from datacenter.sheets.actions import Action, ApiCall, Dialog, OpenTask, ShowResult
from datacenter.sheets.fields import ADVANCED, ADVANCED_INLINE, INLINE, Choices, Field, Layout, Values

SKIP = "-"
_HARDWARE = Field(
    "hardware",
    _("Devices"),
    "choice",
    _("VirtIO is faster. Linux includes its drivers; in Windows, install them first."),
    choices=(
        (plan.COMPATIBLE, _("SATA and E1000 (no drivers needed)")),
        (plan.VIRTIO, "VirtIO"),
        (plan.ORIGINAL, _("As in the original VM")),
    ),
)
_PASSED_ON = ("name", "ostype", "sockets", "cores", "memory", "cpu", "vmid", "pool", "start")


async def _metadata(request: Any, source: str) -> plan.Metadata:
    """`source` is a node and a volume ID."""
    node, _slash, volume = source.partition("/")
    return dict(
        await internal_call.ask(
            request, "GET", METADATA, {"node": node, "storage": volume.partition(":")[0], "volume": volume}
        )
    )


async def _check_source(request: Any, values: dict[str, Any]) -> Values:
    await _metadata(request, values["source"])
    return {"source": values["source"], "target": values["node"]}


async def _prepare(request: Any, action: Action, keys: Values) -> Action:
    metadata, node = await _metadata(request, keys["source"]), keys["target"]
    storages, bridges = await lookups.storages(request, node, "images"), await lookups.bridges(request, [node])

    async def fill(_request: Any, _values: Values) -> Values:
        return {**metadata["create-args"], "differences": plan.differences(metadata)}

    async def run(request: Any, values: dict[str, Any]) -> Any:
        formats = {
            name: "raw" if is_pool else "qcow2" for name, is_pool in (await lookups.storage_types(request)).items()
        }
        return await internal_call.ask(
            request, action.call.method, action.call.path, _settings(metadata, values, formats) | {"node": node}
        )

    async def check(request: Any, values: dict[str, Any]) -> list[Consequence]:
        formats = dict.fromkeys(dict(storages), "raw")
        return await config.preview_new(request, _settings(metadata, values, formats) | {"node": node})

    fields = (
        Field("name", _("Name"), layout=INLINE, optional=True),
        Field("ostype", _("OS type"), "choice", choices=tuple(VM_OS_TYPES.items()), layout=INLINE),
        replace(POOL, choices=await pool_choices(request)),
        _HARDWARE,
        Field("cores", _("Cores"), "number", layout=INLINE, required=True),
        Field(
            "memory",
            _("Memory (MiB)"),
            "number",
            value="2048",
            layout=INLINE,
            required=True,
            parameter="memory.current",
        ),
        *_disk_fields(metadata, storages),
        *_network_fields(metadata, bridges),
        replace(START, label=_("Start after import"), value="", hint=_("Shut down the original VM first.")),
        GUEST_ID,
        Field("sockets", _("Sockets"), "number", layout=ADVANCED_INLINE, required=True),
        Field("cpu", _("CPU type"), "choice", choices=CPU_TYPES, layout=ADVANCED_INLINE),
        Field("unique", _("Generate new MAC addresses and IDs"), "check", layout=ADVANCED),
    )
    title = f"{gettext('Import VM')}: {keys['source'].rpartition('/')[2]}"
    return replace(action, title=title, fields=fields, dialog=replace(action.dialog, load=fill), run=run, check=check)


def _disk_fields(metadata: plan.Metadata, storages: Choices) -> Iterator[Field]:
    """The first disk's storage is the default for the others, and holds the EFI disk and the TPM state."""
    for number, (key, size) in enumerate((plan.disk_sizes(metadata) or {"": 0}).items()):
        file = metadata["disks"].get(key, {}).get("volid", "").rpartition("/")[2]
        label = gettext("Disk {key}").format(key=number + 1) + (f" ({in_units(size)})" if size else "")
        yield Field(
            f"storage-{key}" if number else "storage",
            label if key else _("Storage"),
            "choice",
            file and f"{gettext('File')}: {file}",
            choices=(("", _("Same as the first disk")), *storages) if number else storages,
            layout=Layout(group=_("Target storage")),
            parameter=f"sata{number} scsi{number}",
        )


def _network_fields(metadata: plan.Metadata, bridges: Choices) -> Iterator[Field]:
    choices = (*bridges, (NAT, _("No bridge (NAT)")), (SKIP, _("Do not import")))
    for key, nic in metadata["net"].items():
        network = nic.get("network", "")
        group = " · ".join(filter(None, (key, network, nic.get("macaddr"))))
        yield Field(
            key, _("Network"), "choice", choices=choices, value=network, layout=Layout(inline=True, group=group)
        )
        yield Field(
            f"tag-{key}",
            _("VLAN tag"),
            "number",
            placeholder=_("No VLAN"),
            layout=Layout(inline=True, group=group),
            parameter=f"{key}.tag",
            when=(key, *dict(bridges)),
        )


def _settings(metadata: plan.Metadata, values: dict[str, Any], formats: Mapping[str, str]) -> dict[str, str]:
    storages = {key: values.get(f"storage-{key}", "") for key in plan.disk_sizes(metadata)} | {
        "": chosen_storage(values)
    }
    networks = {}
    for key in (key for key in metadata["net"] if values[key] != SKIP):
        tag = values.get(f"tag-{key}")
        networks[key] = (
            "" if values[key] == NAT else f"bridge={values[key]},firewall=1" + (f",tag={tag}" if tag else "")
        )
    settings = plan.import_settings(
        metadata, values["hardware"], storages, formats, networks, unique=values["unique"] == "1"
    )
    return settings | {name: values[name] for name in _PASSED_ON if values.get(name)}


CHOOSE = Action(
    "import",
    _("Next"),
    ApiCall("POST", ""),
    (
        Field(
            "source",
            _("File"),
            "choice",
            _("First upload an .ova file, or an .ovf or .vmx file with its disks, under Datacenter → Images."),
            choices="appliances",
            required=True,
        ),
        NODE,
    ),
    title=_("Import VM"),
    run=_check_source,
    on_success=ShowResult("guest_forms/_import_next.html", "#dialog-slot .form-errors"),
)
CONFIGURE = Action(
    "import-settings",
    _("Import"),
    ApiCall("POST", "/nodes/{node}/qemu"),
    title=_("Import VM"),
    keys=("source", "target"),
    dialog=Dialog(template="guest_forms/_import.html"),
    prepare=_prepare,
    on_success=OpenTask(),
)

"""The forms for a VM's memory, processors, board and devices other than drives."""

from __future__ import annotations

from dataclasses import replace

from django.utils.translation import gettext, ngettext
from django.utils.translation import gettext_noop as _

from cluster.guests import schema
from cluster.guests.properties import parse_properties
from datacenter.guest_forms import common
from datacenter.guest_forms.form import Addition, Form, Summary
from datacenter.guest_forms.inputs import OTHER, Codec, Config, Input, choice_or_text
from datacenter.guest_forms.volumes import in_units

_GENERIC_CPUS = ("x86-64-v2-AES", "x86-64-v2", "x86-64-v3", "x86-64-v4", "host")
_ARM_CPUS = ("a64fx", "cortex-", "neoverse-")
CPU_TYPES = tuple(
    (model, model)
    for model in dict.fromkeys((*_GENERIC_CPUS, *schema.CpuModel.choices))
    if not model.startswith(_ARM_CPUS)
)
CPU_HINT = _("The type host is fastest, but live migration then needs the same CPU on the target node.")
_NIC_MODELS = {
    "virtio": "VirtIO",
    "e1000": "Intel E1000",
    "e1000e": "Intel E1000E",
    "rtl8139": "Realtek RTL8139",
    "vmxnet3": "VMware vmxnet3",
}


def _number(text: str | None, default: int) -> int:
    return int(text) if text and text.isascii() and text.isdecimal() and len(text) < 20 else default


def _memory_mib(config: Config) -> int:
    return _number(parse_properties(config.get("memory", ""), "current").get("current"), 512)


def _check_memory(config: Config) -> dict[str, str]:
    if _number(config.get("balloon"), 0) > _memory_mib(config):
        return {"balloon": gettext("The minimum cannot exceed the memory size.")}
    return {}


def _topology(config: Config) -> tuple[int, int]:
    return _number(config.get("sockets", config.get("smp")), 1), _number(config.get("cores"), 1)


def _processors_summary(_key: str, config: Config) -> Summary:
    sockets, cores = _topology(config)
    topology = (
        ngettext("{count} socket", "{count} sockets", sockets).format(count=sockets),
        ngettext("{count} core", "{count} cores", cores).format(count=cores),
    )
    count = sockets * cores
    cpu_type = parse_properties(config.get("cpu", ""), "cputype").get("cputype", "kvm64")
    return Summary(f"{count} vCPU" + "s" * (count != 1), (" × ".join(topology), cpu_type))


def _check_processors(config: Config) -> dict[str, str]:
    sockets, cores = _topology(config)
    if _number(config.get("vcpus"), 0) > sockets * cores:
        return {"vcpus": gettext("Cannot exceed sockets × cores, which is {count}.").format(count=sockets * cores)}
    return {}


def _nic_summary(key: str, config: Config) -> Summary:
    options = dict(schema.NIC.parts(config[key]))
    model = options.get("model", "virtio")
    return Summary(options.get("bridge", "NAT"), (_NIC_MODELS.get(model, model),))


def _serial_summary(key: str, config: Config) -> Summary:
    return Summary(gettext("Serial console") if config[key] == "socket" else config[key])


MEMORY = Form(
    "memory",
    _("Memory"),
    (
        Input("memory.current", _("Memory (MiB)"), "memory", detail=""),
        Input(
            "balloon",
            _("Ballooning"),
            "ballooning",
            kind="check",
            codec=Codec(lambda text, config: str(int(text != "0")), lambda value: "" if value == "1" else "0"),
        ),
        Input(
            "balloon",
            _("Minimum memory (MiB)"),
            codec=Codec(lambda text, config: "" if text == "0" else text),
            hint=_("When the node is low on memory, the VM can be shrunk to this size."),
            placeholder=_("Same as memory"),
            when=("ballooning", "1"),
        ),
        Input("shares", _("Ballooning shares"), advanced=True),
        Input(
            "hugepages",
            _("Huge pages"),
            labels=(("2", "2 MiB"), ("1024", "1 GiB"), ("any", _("Any"))),
            placeholder=_("None"),
            advanced=True,
        ),
        Input("keephugepages", _("Keep huge pages after stop"), advanced=True),
        Input("allow-ksm", _("Allow KSM"), advanced=True),
    ),
    "memory",
    headline=lambda key, config: Summary(in_units(_memory_mib(config) << 20)),
    check=_check_memory,
)
PROCESSORS = Form(
    "cores",
    _("Processors"),
    (
        Input("cores", _("Cores"), detail=""),
        Input("sockets", _("Sockets"), detail=""),
        Input("smp", _("Sockets (smp)"), legacy=True, detail=""),
        *choice_or_text(
            Input(
                "cpu.cputype",
                _("CPU type"),
                labels=(*CPU_TYPES, (OTHER, _("Custom or versioned model…"))),
                hint=CPU_HINT,
                inline=False,
                detail="",
            ),
            Input("cpu.cputype", _("Model name"), "model", placeholder="EPYC-Rome-v2", detail=""),
        ),
        Input("vcpus", _("Active vCPUs"), placeholder=_("All"), advanced=True),
        common.CPU_LIMIT,
        common.CPU_UNITS,
        Input("affinity", _("CPU affinity"), placeholder=_("All"), hint=_("Example: 0-3,8"), advanced=True),
        Input("cpu.flags", _("CPU flags"), hint=_("Example: +aes;-pcid"), advanced=True),
        Input("cpu.phys-bits", _("Physical address bits"), placeholder=_("Default"), advanced=True),
        Input("cpu.hv-vendor-id", _("Hyper-V vendor ID"), advanced=True),
        Input("numa", "NUMA", advanced=True),
        Input("cpu.hidden", _("Hide hypervisor"), "hide", advanced=True),
    ),
    "cpu",
    headline=_processors_summary,
    check=_check_processors,
)
BIOS = common.single("bios", "BIOS", "wrench", labels=(("seabios", "SeaBIOS"), ("ovmf", "OVMF (UEFI)")))
MACHINE = Form(
    "machine",
    _("Machine type"),
    (
        *choice_or_text(
            Input(
                "machine.type",
                _("Machine type"),
                labels=(("pc", "i440fx"), ("q35", "q35"), (OTHER, _("Pinned version…"))),
            ),
            Input("machine.type", _("Version"), "version", placeholder="pc-q35-9.0"),
        ),
        Input(
            "machine.viommu",
            "vIOMMU",
            labels=(("intel", "Intel"), ("virtio", "VirtIO")),
            placeholder=_("None"),
            hint=_("Needs the machine type q35."),
            advanced=True,
        ),
        Input("machine.aw-bits", _("vIOMMU address width"), placeholder=_("Default"), advanced=True),
        Input("machine.enable-s3", _("Suspend to RAM (S3)"), advanced=True),
        Input("machine.enable-s4", _("Suspend to disk (S4)"), advanced=True),
    ),
    "node",
)
DISPLAY = Form(
    "vga",
    _("Display"),
    (
        Input(
            "vga.type",
            _("Graphics card"),
            labels=(
                ("std", _("Standard VGA")),
                ("virtio", "VirtIO-GPU"),
                ("qxl", "QXL"),
                ("vmware", "VMware SVGA"),
                ("cirrus", "Cirrus"),
                ("serial0", _("Serial terminal 0")),
                ("serial1", _("Serial terminal 1")),
                ("serial2", _("Serial terminal 2")),
                ("serial3", _("Serial terminal 3")),
                ("none", _("None")),
            ),
        ),
        Input("vga.memory", _("Video memory (MiB)"), placeholder=_("Default")),
    ),
    "vm",
)
SCSI_CONTROLLER = common.single(
    "scsihw",
    _("SCSI controller"),
    "storage",
    labels=(
        ("virtio-scsi-single", "VirtIO SCSI single"),
        ("virtio-scsi-pci", "VirtIO SCSI"),
        ("lsi", "LSI 53C895A"),
        ("megasas", "MegaRAID SAS 8708EM2"),
        ("pvscsi", "VMware PVSCSI"),
    ),
)
NIC = Form(
    "nic",
    _("Network device"),
    (
        replace(common.BRIDGE, placeholder=_("No bridge (NAT)")),
        common.VLAN_TAG,
        Input(".model", _("Model"), labels=tuple(_NIC_MODELS.items()), detail=""),
        common.MAC_ADDRESS,
        common.FIREWALL,
        common.DISCONNECTED,
        common.RATE,
        replace(common.MTU, hint=_("1 uses the MTU of the bridge.")),
        Input(".queues", "Multiqueue", placeholder=_("Default"), advanced=True),
        replace(common.TRUNKS, hint=_("Example: 10, 20-29")),
    ),
    "network",
    ("net",),
    headline=_nic_summary,
)
SERIAL_PORT = Form("serial", _("Serial port"), (), "console", ("serial",), headline=_serial_summary)
RNG = Form(
    "rng",
    "VirtIO RNG",
    (
        Input(".source", _("Entropy source")),
        Input(".max_bytes", _("Limit (bytes per period)"), hint=_("0 is unlimited.")),
        Input(".period", _("Period (ms)")),
    ),
    "lock",
    ("rng",),
)
WATCHDOG = Form(
    "watchdog",
    "Watchdog",
    (
        Input(
            "watchdog.model",
            _("Model"),
            labels=(("", _("None")), ("i6300esb", "Intel 6300ESB"), ("ib700", "iBASE 700")),
            codec=Codec(lambda text, config: text if "watchdog" in config else ""),
            detail="",
        ),
        Input(
            "watchdog.action",
            _("Action"),
            labels=(
                ("reset", _("Reset")),
                ("shutdown", _("Shut down")),
                ("poweroff", _("Stop")),
                ("pause", _("Pause")),
                ("none", _("None")),
            ),
            when=("model", "i6300esb", "ib700"),
        ),
    ),
    "clock",
    headline=lambda key, config: Summary(
        parse_properties(config[key], "model").get("model", "i6300esb") if key in config else ""
    ),
)
NUMA_NODE = Form(
    "numa-node",
    _("NUMA node"),
    (
        Input(".cpus", "vCPUs", hint=_("Example: 0-3,8"), required=True),
        Input(".memory", _("Memory (MiB)")),
        Input(".hostnodes", _("Host NUMA nodes"), placeholder=_("Any")),
        Input(".policy", _("Policy")),
    ),
    "cpu",
    ("numa",),
)

NEW_NIC = Addition(NIC, lambda values: "virtio", initial={"firewall": "1"})
NEW_SERIAL_PORT = Addition(
    SERIAL_PORT, lambda values: "socket", intro=_("The first serial port provides the VM's text console.")
)
NEW_RNG = Addition(RNG, lambda values: "source=/dev/urandom", single=True)
NEW_NUMA_NODE = Addition(NUMA_NODE, intro=_("NUMA nodes are used only if NUMA is enabled under Processors."))

# Quire keeps these devices in the config but does not provide them.
UNSUPPORTED = {
    "audio": _("Audio device"),
    "parallel": _("Parallel port"),
}

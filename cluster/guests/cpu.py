"""A VM's CPU: the model, flags and topology that its config requests. Pure; `cpu_xml.py` writes them for libvirt."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from cluster.errors import InvalidInput
from cluster.formats import sections
from cluster.guests.machine_type import WINDOWS, is_at_least
from cluster.guests.numa import NumaNode, describe_numa
from cluster.guests.properties import Properties, is_true, parse_properties
from cluster.guests.values import Warn, optional, whole
from cluster.message import Message

DEFAULT_MODEL, CUSTOM = "kvm64", "custom-"
NESTED = "nested-virt"
ANY_VENDOR = "any"  # leaves NESTED for another node to resolve
_LEVEL_2 = ("cx16", "lahf_lm", "pni", "popcnt", "sse4.1", "sse4.2", "ssse3")
_LEVEL_3 = (*_LEVEL_2, "aes", "abm", "avx", "avx2", "bmi1", "bmi2", "f16c", "fma", "movbe", "xsave")
# Vendor-neutral models: qemu64 plus these features.
MODELS = {
    "x86-64-v2": _LEVEL_2,
    "x86-64-v2-AES": (*_LEVEL_2, "aes"),
    "x86-64-v3": _LEVEL_3,
    "x86-64-v4": (*_LEVEL_3, "avx512f", "avx512bw", "avx512cd", "avx512dq", "avx512vl"),
}
# Removed in QEMU 7.1.
_REPLACED_MODELS = {"Icelake-Client": "Icelake-Server", "Icelake-Client-noTSX": "Icelake-Server-noTSX"}
# libvirt's definitions of these models have a feature that QEMU leaves out under KVM, and libvirt would require it of
# the host. Intel's CPUs lack MPX since Ice Lake, and the firmware can disable MWAIT (`monitor`).
_LEFT_OUT = {
    "mpx": ("Skylake-", "Cascadelake-", "Icelake-"),
    "monitor": ("EPYC", "Dhyana", "Opteron_G3", "phenom", "core", "n270"),
    "svm": ("EPYC", "Dhyana", "Opteron", "phenom"),
}
_LEFT_OUT_SINCE = (4, 0)  # older machine types still give the guest MPX
# QEMU accepts dashes, underscores and some aliases in a flag; libvirt knows one spelling, by default with dashes.
_SPELLINGS = {
    "sse3": "pni",
    "sse4-1": "sse4.1",
    "sse4-2": "sse4.2",
    "pclmulqdq": "pclmuldq",
    "cmp-legacy": "cmp_legacy",
    "ds-cpl": "ds_cpl",
    "fxsr-opt": "fxsr_opt",
    "lahf-lm": "lahf_lm",
    "nodeid-msr": "nodeid_msr",
    "perfctr-core": "perfctr_core",
    "perfctr-nb": "perfctr_nb",
    "tsc-adjust": "tsc_adjust",
}
BEFORE_VISTA, _VISTA = ("wxp", "w2k", "w2k3"), ("wvista", "w2k8")
_VISTA_HYPERV = ("vapic", "vpindex", "runtime", "reset", "spinlocks")
_HYPERV = ("relaxed", *_VISTA_HYPERV, "synic", "stimer", "ipi")
_GPU_HYPERV_VENDOR = "quire"  # some GPU drivers refuse to load with the default ID
_OPTIONAL_HYPERV = ("tlbflush", "evmcs", "frequencies", "reenlightenment")
_PARAVIRTUAL = ("kvm-pv-eoi", "kvm-pv-unhalt")
_CPU_LIST = r"[0-9]{1,4}(-[0-9]{1,4})?(,[0-9]{1,4}(-[0-9]{1,4})?)*"


@dataclass(frozen=True, slots=True)
class HostCpu:
    """`vendor` as in /proc/cpuinfo. `address_bits` is the physical address width; 0 if unknown."""

    vendor: str = ""
    address_bits: int = 0


@dataclass(frozen=True, slots=True)
class Cpu:
    """`model` is QEMU's name, or `custom-…` for a custom model that is not defined. `features`, `hyperv` and
    `paravirtual` map libvirt's names to on or off."""

    model: str
    sockets: int
    cores: int
    online: int
    features: Mapping[str, bool] = field(default_factory=dict)
    hyperv: Mapping[str, bool] = field(default_factory=dict)
    paravirtual: Mapping[str, bool] = field(default_factory=dict)
    hyperv_vendor: str = ""
    hidden: bool = False
    address_bits: int = 0
    limit: float = 0.0
    units: int = 0
    affinity: str = ""
    numa: tuple[NumaNode, ...] = ()

    @property
    def most(self) -> int:
        return self.sockets * self.cores


def custom_models(data: bytes) -> dict[str, Properties]:
    """The models in `virtual-guest/cpu-models.conf`, by the name that a config uses: `custom-NAME`."""
    return {CUSTOM + each.name: each.properties for each in sections.parse(data).sections if each.kind == "cpu-model"}


def describe_cpu(
    values: Mapping[str, str],
    memory_mib: int,
    models: Mapping[str, Properties],
    host: HostCpu,
    warn: Warn,
    *,
    has_gpu: bool,
) -> Cpu:
    """`has_gpu`: a passed-through GPU is the primary display."""
    given = parse_properties(values.get("cpu", ""), "cputype")
    name = given.get("cputype", DEFAULT_MODEL)
    custom = models.get(name)
    if custom is not None:
        name = custom.get("reported-model") or DEFAULT_MODEL
    options = (custom or {}) | given
    model = "qemu64" if name in MODELS else _REPLACED_MODELS.get(name, name)
    is_windows = values.get("ostype") in WINDOWS
    hidden = is_true(options.get("hidden"), has_gpu)
    hyperv_vendor = optional(options, "hv-vendor-id", "[a-zA-Z0-9]{1,12}", warn, "cpu")
    flags = _default_flags(model, values, hidden) | dict.fromkeys(MODELS.get(name, ()), True)
    for source in (custom or {}, given):
        flags |= _flags(source.get("flags", ""), host, warn)
    features, hyperv, paravirtual = _split(flags, is_windows, warn)
    if is_windows:  # enlightenments depend on each other, so requesting one enables the whole default set
        defaults = _HYPERV if hyperv_vendor or any(hyperv.values()) else _default_hyperv(values)
        hyperv = dict.fromkeys(defaults, True) | hyperv if defaults else {}
    if hyperv_vendor and not is_windows:
        warn("cpu: hv-vendor-id is ignored because the OS type is not Windows.")
    bits = optional(options, "phys-bits", "host|[0-9]{1,2}", warn, "cpu")
    sockets, cores, online = _topology(values)
    return Cpu(
        model=model,
        sockets=sockets,
        cores=cores,
        online=online,
        features=features,
        hyperv=hyperv,
        paravirtual=paravirtual,
        hyperv_vendor=(hyperv_vendor or (_GPU_HYPERV_VENDOR if has_gpu else "")) if hyperv else "",
        hidden=hidden,
        address_bits=host.address_bits if bits == "host" else int(bits or 0),
        limit=float(values.get("cpulimit", "0")),
        units=whole("cpuunits", values.get("cpuunits", "0")),
        affinity=optional(values, "affinity", _CPU_LIST, warn),
        numa=describe_numa(values, sockets, cores, memory_mib, warn),
    )


def nesting_feature(vendor: str) -> str:
    return "vmx" if vendor == "GenuineIntel" else "svm"


def _topology(values: Mapping[str, str]) -> tuple[int, int, int]:
    sockets = whole("sockets", values.get("sockets", values.get("smp", "1"))) or 1
    cores = whole("cores", values.get("cores", "1")) or 1
    online = whole("vcpus", values.get("vcpus", str(sockets * cores)))
    if not 0 < online <= sockets * cores:
        raise InvalidInput(
            Message("vcpus exceeds the VM's total number of cores."),
            fields={"vcpus": Message("must be from 1 to {max} (sockets × cores)", max=sockets * cores)},
        )
    return sockets, cores, online


def _default_flags(model: str, values: Mapping[str, str], hidden: bool) -> dict[str, bool]:
    flags = {}
    if not hidden:  # QEMU drops the features of a hidden KVM, and libvirt would then refuse to start the VM
        flags["kvm-pv-unhalt"] = True
    if model == "qemu64":  # libvirt's definition includes AMD's svm, which rules out every Intel host
        flags["svm"] = False
    if is_true(values.get("kvm"), True) and is_at_least(values, "", _LEFT_OUT_SINCE):
        flags |= {name: False for name, models in _LEFT_OUT.items() if model.startswith(models)}
    if model == "kvm64":
        flags["lahf_lm"] = True  # 64-bit Windows 8.1 and later do not boot without it
    if values.get("ostype") == "solaris":
        flags["x2apic"] = False
    if model.startswith("Opteron"):
        flags["rdtscp"] = False
    return flags


def _default_hyperv(values: Mapping[str, str]) -> tuple[str, ...]:
    """Windows 7 and older do not boot on OVMF with enlightenments."""
    system = values.get("ostype")
    if system in BEFORE_VISTA or (system in (*_VISTA, "win7") and values.get("bios") == "ovmf"):
        return ()
    return _VISTA_HYPERV if system in _VISTA else _HYPERV


def _flags(text: str, host: HostCpu, warn: Warn) -> dict[str, bool]:
    flags = {}
    for flag in filter(None, (each.strip() for each in text.split(";"))):
        name = flag[1:].lower().replace("_", "-")
        if flag[0] not in "+-":
            warn(f"cpu: the flag {flag} is ignored because it does not start with + or -.")
        elif name == NESTED and host.vendor != ANY_VENDOR:
            flags[nesting_feature(host.vendor)] = flag[0] == "+"
        else:
            flags[_SPELLINGS.get(name, name)] = flag[0] == "+"
    return flags


def _split(
    flags: Mapping[str, bool], is_windows: bool, warn: Warn
) -> tuple[dict[str, bool], dict[str, bool], dict[str, bool]]:
    """Separate CPU features, Hyper-V enlightenments and KVM features, which libvirt configures in different places."""
    features, hyperv, paravirtual = {}, {}, {}
    for name, is_on in flags.items():
        if name in _PARAVIRTUAL:
            paravirtual[name] = is_on
        elif not name.startswith(("hv-", "kvm")):
            features[name] = is_on
        elif name.removeprefix("hv-") not in (*_HYPERV, *_OPTIONAL_HYPERV):
            warn(f"cpu: the flag {name} is not supported and is ignored.")
        elif is_windows:
            hyperv[name.removeprefix("hv-")] = is_on
        elif is_on:
            warn(f"cpu: the flag {name} is ignored because the OS type is not Windows.")
    return features, hyperv, paravirtual

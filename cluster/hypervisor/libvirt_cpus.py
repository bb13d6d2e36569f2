"""Has libvirt decide whether this node can give a VM its CPU: at a start, in a live migration or from saved RAM."""

from __future__ import annotations

import logging
import re
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import Any
from xml.etree import ElementTree as ET

from cluster.errors import TaskFailed
from cluster.guests.cpu import NESTED, nesting_feature
from cluster.guests.elements import add
from cluster.guests.processors import lacking, read_processor
from cluster.guests.required_cpu import HOST, RequiredCpu
from cluster.hypervisor import library as c
from cluster.hypervisor import saved_image
from cluster.hypervisor.base import Abilities
from cluster.hypervisor.cpus import Catalog
from cluster.hypervisor.libvirt_connection import Connection, checked, description, taken
from cluster.hypervisor.topology_flags import FLAGS, VERIFIED_CPU, TopologyFlags, is_multicore
from cluster.message import Message

FEATURES = Path("/usr/share/libvirt/cpu_map/x86_features.xml")
NO_KVM = Message("KVM is not available.")
_SMALLEST_MODEL = "486"
_VENDOR_IDS = {"Intel": "GenuineIntel", "AMD": "AuthenticAMD", "Hygon": "HygonGenuine"}
# QEMU provides these on request, but may omit them from the host's model. No CPU has pcommit, which it once emulated.
_UNLISTED = (*FLAGS, "topoext", "invtsc", "pcommit")
_OF_SVM = (
    "npt", "lbrv", "svm-lock", "nrip-save", "tsc-scale", "vmcb-clean", "flushbyasid", "decodeassists", "pause-filter",
    "pfthreshold", "avic", "v-vmsave-vmload", "vgif", "vnmi", "svme-addr-chk",
)  # fmt: skip

log = logging.getLogger(__name__)


class LibvirtCpus:
    def __init__(self, libvirt: Connection, abilities: Callable[..., Awaitable[Abilities]]) -> None:
        self._libvirt, self._abilities = libvirt, abilities

    async def catalog(self) -> Catalog:
        return await self._libvirt.call(partial(_catalog, (await self._abilities()).kvm))

    async def of_running(self, guest_id: int) -> RequiredCpu:
        found: RequiredCpu = await self._libvirt.on(guest_id, _of_running)
        return found

    async def refusal(self, cpu: RequiredCpu) -> str:
        if cpu.kvm and not (await self._abilities()).kvm:
            if cpu.running:
                return NO_KVM
            cpu = replace(cpu, kvm=False)
        return await self._libvirt.call(partial(_live_refusal if cpu.running else _start_refusal, cpu))

    async def restore_refusal(self, path: str) -> str:
        abilities = await self._abilities(retest_kvm=True)
        return await self._libvirt.call(partial(_restore_refusal, path, abilities.kvm))


def topology_flags(lib: c.Libvirt, connection: Any) -> TopologyFlags:
    return TopologyFlags(_qemu(lib, connection), _vendor())


def adapt_saved(path: str, lib: c.Libvirt, connection: Any) -> None:
    """If this fails and was needed, libvirt refuses the restore."""
    try:
        if image := saved_image.read(path):
            image.rewrite(*topology_flags(lib, connection).adapt(image.domain, image.cookie))
    except (OSError, ValueError, ET.ParseError) as error:
        log.warning("Cannot adapt the CPU in %s: %s", path, error)


def _domain_capabilities(lib: c.Libvirt, connection: Any, kvm: bool) -> ET.Element:
    null, kind = lib.ffi.NULL, _domain_type(kvm).encode()
    offered = checked(lib, lib.main.virConnectGetDomainCapabilities(connection, null, b"x86_64", null, kind, 0))
    return ET.fromstring(taken(lib, offered))


def _catalog(kvm: bool, lib: c.Libvirt, connection: Any) -> Catalog:
    domain = _domain_capabilities(lib, connection, kvm)
    host = ET.fromstring(taken(lib, checked(lib, lib.main.virConnectGetCapabilities(connection))))
    models = domain.iterfind("cpu/mode[@name='custom']/model")
    return Catalog(
        {each.text or "": _VENDOR_IDS.get(each.get("vendor", ""), "default") for each in models},
        frozenset(each.text or "" for each in domain.iterfind("features/hyperv/enum[@name='features']/value")),
        frozenset(each.text or "" for each in host.iterfind("guest/arch[@name='x86_64']/machine")),
    )


def _of_running(lib: c.Libvirt, domain: Any) -> RequiredCpu:
    machine, connection = description(lib, domain), lib.main.virDomainGetConnect(domain)
    cpu = _parsed(machine.find("cpu"), machine.get("type") == "kvm")
    if cpu.model == HOST:
        own = _host_model(lib, connection, cpu.kvm)
        disabled = {name: False for name, is_on in cpu.features.items() if not is_on}
        cpu = replace(cpu, features=own.features | disabled, vendor=own.vendor)
    # The VM runs here, so a feature that the comparison misses on this node is no evidence against another node.
    return replace(cpu, features=cpu.features | dict.fromkeys(_missing(_compare(cpu, lib, connection)), False))


def _parsed(cpu: ET.Element | None, kvm: bool) -> RequiredCpu:
    if cpu is None:
        return RequiredCpu(_SMALLEST_MODEL, kvm=kvm, running=True)
    features = {each.attrib["name"]: each.get("policy") == "require" for each in cpu.iterfind("feature")}
    return RequiredCpu(
        cpu.findtext("model", _SMALLEST_MODEL) if cpu.get("mode", "custom") == "custom" else HOST,
        {name: is_on for name, is_on in features.items() if name not in _UNLISTED},
        kvm,
        running=True,
        vendor=cpu.findtext("vendor", ""),
        multicore=is_multicore(cpu),
    )


def _host_model(lib: c.Libvirt, connection: Any, kvm: bool) -> RequiredCpu:
    """With every feature listed, because another libvirt may not have the model that this one chooses."""
    null, kind, cpu = lib.ffi.NULL, _domain_type(kvm).encode(), ET.Element("cpu")
    cpu.extend(_domain_capabilities(lib, connection, kvm).findall("cpu/mode[@name='host-model']/*"))
    text, flags = lib.ffi.new("char[]", ET.tostring(cpu)), c.BASELINE_EXPANDED | c.BASELINE_MIGRATABLE
    expanded = lib.main.virConnectBaselineHypervisorCPU(connection, null, b"x86_64", null, kind, [text], 1, flags)
    if error := _error_of(lib, connection, expanded):
        log.warning("Cannot list all features of the host's CPU: %s", error)
        return _parsed(cpu, kvm)
    return _parsed(ET.fromstring(taken(lib, expanded)), kvm)


def _live_refusal(cpu: RequiredCpu, lib: c.Libvirt, connection: Any) -> str:
    features = {name: is_on and cpu.features.get(_parent(name), True) for name, is_on in cpu.features.items()}
    if cpu.model == HOST and "flushbyasid" in features:
        features["flushbyasid"] = False  # Linux 6.1 behaves the same without advertising it
    if FEATURES.exists():
        # QEMU passes through features that libvirt has no name for, and a migration omits a model's vmx-* features.
        unknown = cpu.features.keys() - {each.get("name") for each in ET.parse(FEATURES).iterfind("feature")}
        for name in unknown:
            if cpu.model == HOST or _parent(name) == "vmx":
                del features[name]
    return _explained(_compare(replace(cpu, features=features), lib, connection))


def _parent(feature: str) -> str:
    """The nesting feature without which a guest cannot use this one, if any."""
    return "vmx" if feature.startswith("vmx-") else "svm" if feature in _OF_SVM else ""


def _compare(cpu: RequiredCpu, lib: c.Libvirt, connection: Any) -> str:
    """libvirt's error if QEMU cannot provide every feature."""
    null, kind, xml = lib.ffi.NULL, _domain_type(cpu.kvm).encode(), ET.tostring(_element(cpu))
    outcome = lib.main.virConnectCompareHypervisorCPU(connection, null, b"x86_64", null, kind, xml, c.COMPARE_EXPLAINED)
    return _error_of(lib, connection, outcome)


def _start_refusal(cpu: RequiredCpu, lib: c.Libvirt, connection: Any) -> str:
    """A start is more tolerant than a comparison, and libvirt makes the same check when it builds a command line."""

    def error_with(*elements: ET.Element) -> str:
        domain = ET.Element("domain", type=_domain_type(cpu.kvm))
        add(domain, "name", "quire-cpu-check")
        add(domain, "memory", "16", unit="MiB")
        add(add(domain, "os"), "type", "hvm", arch="x86_64")
        domain.extend(elements)
        line = lib.main.virConnectDomainXMLToNative(connection, b"qemu-argv", ET.tostring(domain), 0)
        try:
            return _error_of(lib, connection, line)
        finally:
            lib.main.free(line)

    error = error_with(_element(cpu))
    return _explained(error) if error and error != error_with() else ""


def _restore_refusal(path: str, has_kvm: bool, lib: c.Libvirt, connection: Any) -> str:
    text = lib.main.virDomainSaveImageGetXMLDesc(connection, path.encode(), 0)
    if error := _error_of(lib, connection, text):
        return _explained(error)
    machine = ET.fromstring(taken(lib, text))
    if (kvm := machine.get("type") == "kvm") and not has_kvm:
        return NO_KVM
    version = re.search(r"-([0-9]+)\.([0-9]+)$", next(machine.iterfind("os/type")).get("machine", ""))
    if version and (int(version[1]), int(version[2])) > _qemu(lib, connection):
        return Message("The machine type needs QEMU {version} or later.", version=version[0][1:])
    element = machine.find("cpu")
    try:
        if (image := saved_image.read(path)) and (live := VERIFIED_CPU.search(image.cookie)):
            element = ET.fromstring(live[0])
    except (OSError, ET.ParseError) as problem:
        log.warning("Cannot read the CPU in %s: %s", path, problem)
    cpu = _parsed(element, kvm)
    return "" if cpu.model == HOST else _explained(_compare(cpu, lib, connection))


def _element(cpu: RequiredCpu) -> ET.Element:
    element = ET.Element("cpu", mode="custom", match="exact", check="partial" if cpu.kvm else "none")
    add(element, "model", _SMALLEST_MODEL if cpu.model == HOST else cpu.model, fallback="forbid")
    if cpu.vendor:
        add(element, "vendor", cpu.vendor)
    features = {nesting_feature(_vendor()) if name == NESTED else name: is_on for name, is_on in cpu.features.items()}
    for name, is_on in (features | dict.fromkeys(_UNLISTED if cpu.running else (), False)).items():
        add(element, "feature", policy="require" if is_on else "disable", name=name)
    return element


def _error_of(lib: c.Libvirt, connection: Any, result: Any) -> str:
    try:
        checked(lib, result)
    except TaskFailed as error:
        if lib.main.virConnectIsAlive(connection) != 1:
            raise
        return error.message
    return ""


def _missing(error: str) -> list[str]:
    """The features at the end of libvirt's error, which may be translated."""
    found = re.search(r": ([a-z0-9_.-]+(?:, [a-z0-9_.-]+)*)$", error)
    return found[1].split(", ") if found else []


def _explained(error: str) -> str:
    return lacking(_missing(error)) or (error and Message("libvirt reports: {error}.", error=error))


def _domain_type(kvm: bool) -> str:
    return "kvm" if kvm else "qemu"


def _qemu(lib: c.Libvirt, connection: Any) -> tuple[int, int]:
    version = lib.ffi.new("unsigned long *")
    checked(lib, lib.main.virConnectGetVersion(connection, version))
    return version[0] // 1_000_000, version[0] // 1000 % 1000


@cache
def _vendor() -> str:
    return read_processor(Path("/proc/cpuinfo").read_text(), frozenset()).vendor

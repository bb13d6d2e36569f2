"""Lists the CPU models, CPU flags and machine types that a VM can have on this node."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

from cluster.control import capability_requests as requests
from cluster.control.access_requests import flag
from cluster.guests import machine_type
from cluster.guests.cpu import ANY_VENDOR, CUSTOM, MODELS, NESTED, HostCpu, custom_models, describe_cpu, nesting_feature
from cluster.guests.required_cpu import HOST, RequiredCpu
from cluster.guests.schema.vm_cpu import CpuModel
from cluster.hypervisor.base import Abilities, Hypervisor
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.host import host_cpu

PASSED_THROUGH = {HOST: "default", "max": "default"}
VERDICTS_MAX = 1024
# The flags that Proxmox VE accepts in a VM's config.
FLAGS = {
    NESTED: "Lets the guest run VMs of its own.",
    "md-clear": "Shows the guest that the mitigation for MDS is available.",
    "pcid": "Reduces the cost of the Meltdown mitigation on Intel CPUs.",
    "spec-ctrl": "Spectre mitigation for Intel CPUs.",
    "ssbd": "Speculative Store Bypass mitigation for Intel CPUs.",
    "ibpb": "Spectre mitigation for AMD CPUs.",
    "virt-ssbd": "Speculative Store Bypass mitigation for all AMD CPUs.",
    "amd-ssbd": "Faster Speculative Store Bypass mitigation for newer AMD CPUs.",
    "amd-no-ssb": "Shows the guest that the AMD CPU is not affected by Speculative Store Bypass.",
    "pdpe1gb": "Lets the guest use 1 GiB pages.",
    "hv-tlbflush": "Speeds up Windows guests on a host with overcommitted CPUs.",
    "hv-evmcs": "Speeds up nested Hyper-V on Intel CPUs.",
    "aes": "Hardware acceleration for AES.",
}


def _is_configurable(model: str) -> bool:
    return re.sub(r"-v[0-9]{1,2}$", "", model) in CpuModel.choices or model in MODELS


@dataclass(frozen=True)
class CapabilityHandlers:
    files: GuestFiles
    hypervisor: Hypervisor
    rights: Rights
    _verdicts: dict[tuple[Abilities, str], bool] = field(default_factory=dict)

    @handles(requests.CpuModels, require.active_user)
    async def cpu_models(self, request: requests.CpuModels) -> list[requests.CpuModelRow]:
        vendors = (await self.hypervisor.cpus.catalog()).vendors | PASSED_THROUGH
        abilities, custom = await self.hypervisor.abilities(), custom_models(self.files.cpu_models())
        built_in = sorted(filter(_is_configurable, {*vendors, *MODELS}), key=str.lower)
        rows = []
        for name in (*built_in, *(each for each in sorted(custom) if self._may_see(request.user, each))):
            cpu = describe_cpu({"cpu": name}, 0, custom, HostCpu(ANY_VENDOR), lambda warning: None, has_gpu=False)
            if cpu.model in PASSED_THROUGH or (
                cpu.model in vendors and await self._provides(abilities, RequiredCpu(cpu.model, dict(cpu.features)))
            ):
                rows.append(requests.CpuModelRow(name=name, vendor=vendors[cpu.model], custom=flag(name in custom)))
                if name in MODELS:
                    rows[-1]["abstract"] = 1
        return rows

    @handles(requests.CpuFlags, require.active_user)
    async def cpu_flags(self, request: requests.CpuFlags) -> list[requests.CpuFlagRow]:
        catalog, abilities = await self.hypervisor.cpus.catalog(), await self.hypervisor.abilities()
        kvm, vendor = request.accel == "kvm" if request.accel else abilities.kvm, host_cpu().vendor

        async def is_available(name: str) -> bool:
            if name.startswith("hv-"):
                return kvm and abilities.kvm and name.removeprefix("hv-") in catalog.enlightenments
            # As for a running VM, because an emulated one starts even if QEMU has to drop the flag.
            # The comparison starts from a 486, whose vme QEMU cannot emulate.
            feature = nesting_feature(vendor) if name == NESTED else name
            return await self._provides(abilities, RequiredCpu(HOST, {"vme": False, feature: True}, kvm, running=True))

        return [{"name": name, "description": text} for name, text in FLAGS.items() if await is_available(name)]

    @handles(requests.MachineTypes, require.active_user)
    async def machine_types(self, request: requests.MachineTypes) -> list[requests.MachineTypeRow]:
        return [
            {"id": name, "type": "q35" if "q35" in name else "i440fx", "version": name.rpartition("-")[2]}
            for name in machine_type.newest_first((await self.hypervisor.cpus.catalog()).machines)
        ]

    def _may_see(self, user: str, model: str) -> bool:
        held = self.rights.held(user, f"/mapping/cpu/{model.removeprefix(CUSTOM)}")
        return self.rights.may(user, "/nodes", "Sys.Audit") or any(each.startswith("Mapping.") for each in held)

    async def _provides(self, abilities: Abilities, cpu: RequiredCpu) -> bool:
        """Cached, because every user can ask and each check occupies libvirt."""
        if (verdict := self._verdicts.get((abilities, cpu.key))) is None:
            verdict = not await self.hypervisor.cpus.refusal(cpu)
            if len(self._verdicts) >= VERDICTS_MAX:
                self._verdicts.clear()
            self._verdicts[abilities, cpu.key] = verdict
        return verdict

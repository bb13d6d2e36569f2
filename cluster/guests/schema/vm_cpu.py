"""The CPU and memory settings of a VM."""

from __future__ import annotations

import re

from cluster.formats.bounds import MIB_MAX
from cluster.guests.schema.common import flag, unsupported
from cluster.guests.schema.formats import Choice, Format, Integer, ListOf, Number, Text, suggestion
from cluster.guests.schema.setting import Options, Setting
from cluster.message import Message

VCPUS_MAX = 4096  # QEMU's limit for its largest machine type
_MODELS = (
    "host max kvm64 kvm32 qemu64 qemu32 x86-64-v2 x86-64-v2-AES x86-64-v3 x86-64-v4 "
    "486 Broadwell Broadwell-IBRS Broadwell-noTSX Broadwell-noTSX-IBRS Cascadelake-Server Cascadelake-Server-noTSX "
    "ClearwaterForest Conroe Cooperlake core2duo coreduo Denverton DiamondRapids GraniteRapids Haswell Haswell-IBRS "
    "Haswell-noTSX Haswell-noTSX-IBRS Icelake-Client Icelake-Client-noTSX Icelake-Server Icelake-Server-noTSX "
    "IvyBridge IvyBridge-IBRS KnightsMill n270 Nehalem Nehalem-IBRS Penryn pentium pentium2 pentium3 pentiumpro "
    "SandyBridge SandyBridge-IBRS SapphireRapids SierraForest Skylake-Client Skylake-Client-IBRS "
    "Skylake-Client-noTSX-IBRS Skylake-Server Skylake-Server-IBRS Skylake-Server-noTSX-IBRS Snowridge Westmere "
    "Westmere-IBRS "
    "athlon Dhyana EPYC EPYC-Genoa EPYC-IBPB EPYC-Milan EPYC-Rome EPYC-Turin Opteron_G1 Opteron_G2 Opteron_G3 "
    "Opteron_G4 Opteron_G5 phenom "
    "a64fx cortex-a35 cortex-a53 cortex-a55 cortex-a57 cortex-a710 cortex-a72 cortex-a76 cortex-a78ae neoverse-n1 "
    "neoverse-n2 neoverse-v1"
)


class CpuModel(Format):
    """One of QEMU's models, optionally with a version (`EPYC-Rome-v2`), or a custom model."""

    choices = tuple(_MODELS.split())

    @property
    def expected(self) -> str:
        return Message("host, a CPU model such as x86-64-v2-AES, or custom-NAME")

    def normal(self, text: str) -> str:
        if re.fullmatch(r"custom-[\w.-]+", text, re.ASCII):
            return text
        for model in self.choices:
            if text.lower().startswith(model.lower()) and re.fullmatch(r"(-v[0-9]{1,2})?", text[len(model) :]):
                return model + text[len(model) :]
        raise self.refusal(suggestion(text, self.choices))


_RANGE = Text(Message("a number or a range like 0-3"), r"[0-9]{1,4}(-[0-9]{1,4})?")
_CPU = {
    "cputype": Setting(CpuModel(), "CPU model.", "kvm64"),
    "flags": Setting(ListOf(Text(Message("+FLAG or -FLAG"), r"[+-][\w.-]+")), "CPU flags to enable or disable."),
    "hidden": flag("Hide the hypervisor from the guest."),
    "hv-vendor-id": Setting(
        Text(Message("up to 12 letters and digits"), "[A-Za-z0-9]{1,12}"), "Hyper-V vendor ID (Windows)."
    ),
    "phys-bits": Setting(Text(Message("8 to 64, or host"), "[89]|[1-5][0-9]|6[0-4]|host"), "Physical address width."),
    "guest-phys-bits": unsupported(Setting(Integer(32, 64), "Physical address width that the guest may use.")),
    "level": unsupported(Setting(Integer(), "Highest CPUID leaf.")),
    "reported-model": unsupported(Setting(CpuModel(), "The model to report. Applies only in cpu-models.conf.")),
}
_NUMA_NODE = {
    "cpus": Setting(ListOf(_RANGE), "The vCPUs of this NUMA node.", required=True),
    "memory": Setting(Number(), "Memory of this NUMA node in MiB."),
    "hostnodes": Setting(ListOf(_RANGE), "Host NUMA nodes that supply the memory."),
    "policy": Setting(Choice("preferred bind interleave"), "Allocation policy for hostnodes."),
}
_MEMORY = {"current": Setting(Integer(1, MIB_MAX), "Memory in MiB.", "512", required=True)}

SETTINGS = {
    "affinity": Setting(ListOf(_RANGE, ","), "Host CPUs on which the VM runs."),
    "cores": Setting(Integer(1, VCPUS_MAX), "Cores per socket.", "1"),
    "cpu": Setting(Options(_CPU, "cputype", hints={"type": "cputype", "model": "cputype"}), "CPU model and flags."),
    "cpulimit": Setting(Number(0, VCPUS_MAX), "CPU time limit in host CPUs; 0 is unlimited.", "0"),
    "cpuunits": Setting(Integer(0, 262_144), "CPU weight relative to other guests.", "100"),
    "numa": flag("Give the VM one NUMA node per socket."),
    "smp": Setting(Integer(1, VCPUS_MAX), "Older name of sockets.", "1"),
    "sockets": Setting(Integer(1, VCPUS_MAX), "CPU sockets.", "1"),
    "vcpus": Setting(Integer(1, VCPUS_MAX), "vCPUs that are online at start; by default all."),
    "allow-ksm": flag("Let the host merge identical memory pages.", "1"),
    "balloon": Setting(Integer(0, MIB_MAX), "Minimum memory in MiB under memory pressure; 0 removes the balloon."),
    "hugepages": Setting(Choice("any 2 1024"), "Size of huge pages in MiB."),
    "keephugepages": flag("Keep huge pages allocated after the VM stops."),
    "memory": Setting(Options(_MEMORY, "current"), "Memory in MiB.", "512"),
    "shares": Setting(Integer(0, 50_000), "Weight for automatic ballooning; 0 disables it.", "1000"),
}
NUMA_NODE = Setting(Options(_NUMA_NODE), "A NUMA node. Needs numa=1.", count=8)

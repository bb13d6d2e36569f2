"""The charts of nodes, guests and the cluster. `static/charts/panel.js` draws them from rrddata rows."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from django.utils.translation import gettext_noop as _


@dataclass(frozen=True, slots=True)
class Series:
    """`field` is its name in rrddata, `colour` the number of a --series token."""

    field: str
    label: str
    colour: int = 1


@dataclass(frozen=True, slots=True)
class Chart:
    name: str
    title: str
    unit: Literal["share", "percent", "number", "bytes", "rate"]
    series: tuple[Series, ...]


def _capacity(name: str, title: str, used: str, total: str) -> Chart:
    return Chart(name, title, "bytes", (Series(used, _("Used")), Series(total, _("Total"), 3)))


TIMEFRAMES = {
    "recent": _("5 min"),
    "hour": _("Hour"),
    "day": _("Day"),
    "week": _("Week"),
    "month": _("Month"),
    "year": _("Year"),
}
CPU = Chart("cpu", "CPU", "share", (Series("cpu", _("Usage")),))
MEMORY = _capacity("memory", _("Memory"), "memused", "memtotal")
NETWORK = Chart("network", _("Network"), "rate", (Series("netin", _("RX")), Series("netout", _("TX"), 2)))
CLUSTER = (CPU, MEMORY, NETWORK)
STORAGE = (_capacity("usage", _("Usage"), "used", "total"),)
CEPH = (
    Chart("io", _("Client I/O"), "rate", (Series("read_bytes", _("Read")), Series("write_bytes", _("Write"), 2))),
    Chart("iops", _("IOPS"), "number", (Series("read_ops", _("Read")), Series("write_ops", _("Write"), 2))),
    Chart("recovery", _("Recovery"), "rate", (Series("recovery_bytes", _("Speed")),)),
)
GUEST = (
    CPU,
    _capacity("memory", _("Memory"), "mem", "maxmem"),
    NETWORK,
    Chart("disks", _("Disk I/O"), "rate", (Series("diskread", _("Read")), Series("diskwrite", _("Write"), 2))),
)
NODE = (
    Chart("cpu", "CPU", "share", (*CPU.series, Series("iowait", _("I/O wait"), 2))),
    MEMORY,
    NETWORK,
    Chart("load", _("Load average"), "number", (Series("loadavg", _("Load")), Series("maxcpu", _("Cores"), 3))),
    _capacity("disk", _("Root disk"), "rootused", "roottotal"),
    _capacity("swap", _("Swap"), "swapused", "swaptotal"),
    Chart(
        "pressure",
        _("Pressure stall"),
        "percent",
        (
            Series("pressurecpusome", "CPU"),
            Series("pressureiosome", "I/O", 2),
            Series("pressurememorysome", _("Memory"), 4),
        ),
    ),
)

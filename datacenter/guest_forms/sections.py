"""The configuration sections of a guest's page, by guest type and in menu order."""

from __future__ import annotations

from datacenter.machines.container_sheets import CONTAINER_OPTIONS, RESOURCES
from datacenter.machines.hardware_sheet import HARDWARE
from datacenter.machines.options import OPTIONS_SHEET
from datacenter.sheets.sheet import Sheet

SECTIONS: dict[str, tuple[Sheet, ...]] = {"qemu": (HARDWARE, OPTIONS_SHEET), "lxc": (RESOURCES, CONTAINER_OPTIONS)}

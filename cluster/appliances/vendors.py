"""The firmware and the TPM, which OVF does not standardize: each exporter has its own extension."""

from __future__ import annotations

from xml.etree import ElementTree as ET

from cluster.appliances.model import Appliance
from cluster.guests.properties import is_true


def add_platform(appliance: Appliance, system: ET.Element, hardware: ET.Element) -> None:
    _vmware(appliance, hardware)
    _xencenter(appliance, hardware)
    _virtualbox(appliance, system)
    _ovirt(appliance, system)


def _vmware(appliance: Appliance, hardware: ET.Element) -> None:
    extra = {each.get("key"): each.get("value", "").lower() for each in hardware if each.tag.endswith("Config")}
    appliance.uefi |= extra.get("firmware") == "efi"
    appliance.secure_boot |= is_true(
        extra.get("bootOptions.efiSecureBootEnabled", extra.get("uefi.secureBoot.enabled"))
    )


def _xencenter(appliance: Appliance, hardware: ET.Element) -> None:
    values = hardware.iterfind("VirtualSystemOtherConfigurationData/Value")
    settings = {setting.strip() for each in values for setting in (each.text or "").split(";")}
    appliance.uefi |= "firmware=uefi" in settings
    appliance.secure_boot |= "secureboot=true" in settings
    appliance.tpm |= "vtpm=true" in settings


def _virtualbox(appliance: Appliance, system: ET.Element) -> None:
    appliance.uefi |= any(each.get("type", "").startswith("EFI") for each in system.iterfind("Machine//Firmware"))
    appliance.tpm |= any(
        each.get("type", "None") != "None" for each in system.iterfind("Machine//TrustedPlatformModule")
    )


def _ovirt(appliance: Appliance, system: ET.Element) -> None:
    """Type 0 is i440FX with SeaBIOS, and each further one adds a feature."""
    bios_type = system.findtext("BiosType", "").strip()
    appliance.q35 |= bios_type in ("1", "2", "3")
    appliance.uefi |= bios_type in ("2", "3")
    appliance.secure_boot |= bios_type == "3"

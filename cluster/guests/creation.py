"""Checks given settings against the schema, and adds what a new VM needs: MAC addresses, UUIDs, a boot order. Pure."""

from __future__ import annotations

import re
import uuid
from collections.abc import Callable, Mapping

from cluster.errors import InvalidInput
from cluster.formats import sections
from cluster.formats.bounds import ERRORS_MAX
from cluster.formats.key_values import before_comment, read_key_values
from cluster.guests import cloud_init_origin, schema, ssh_keys
from cluster.guests.config import Values
from cluster.guests.drive_conflicts import conflicts
from cluster.guests.keys import Kind, is_drive, series_name, series_of
from cluster.guests.layout import Layout
from cluster.guests.properties import Properties, parse_properties, render_properties
from cluster.guests.schema.formats import suggestion
from cluster.guests.schema.setting import PROBLEMS_MAX
from cluster.guests.schema.vm_devices import NIC
from cluster.guests.tags import DEFAULT_STYLE, TagStyle
from cluster.message import Message, joined

MAC_PREFIX = "BC:24:11"
ITEMS_MAX = 4096
_COMPOUND = (schema.Options, schema.ListOf)
_LISTS = ("cdrom", "nameserver", "searchdomain", "tags")  # whose format is plain text

Random = Callable[[int], bytes]


def checked(
    kind: Kind,
    given: Mapping[str, str],
    stored: Mapping[str, str] | None = None,
    cpu_models: bytes = b"",
    tag_style: TagStyle = DEFAULT_STYLE,
) -> Values:
    """The values in canonical form. Raises InvalidInput by key.

    A value that equals the `stored` one is accepted even if it is invalid, so that an old mistake blocks no clone,
    restore or other change. `cpu_models` is the content of cpu-models.conf.
    """
    values: Values = {}
    faults: dict[str, str] = {}
    _check_item_count(kind, {key: text for key, text in given.items() if text != (stored or {}).get(key)})
    for key, text in given.items():
        if len(faults) == ERRORS_MAX:
            break
        try:
            if stored is not None and stored.get(key) == text:
                values[key] = _checked_stored(kind, key, text)
            elif key == "tags":
                values[key] = _checked_new(kind, key, tag_style.stored(text))
            elif key == "cdrom" and kind is Kind.MACHINE:
                values["ide2"] = _cd_drive(text, has_ide2="ide2" in given)
            else:
                values[key] = _checked_new(kind, key, text)
                if key == "cpu":
                    _check_custom_model(values[key], cpu_models)
        except ValueError as error:
            faults[key] = str(error)
    if faults:
        raise InvalidInput("Parameter verification failed.", fields=faults)
    return values


def _check_item_count(kind: Kind, given: Mapping[str, str]) -> None:
    """Each option and list item takes time whenever the config is used."""
    counts = {
        key: sum(map(text.count, ",; \t\n"))
        for key, text in given.items()
        if key in _LISTS or ((setting := schema.find(kind, key)) and isinstance(setting.format, _COMPOUND))
    }
    if sum(counts.values()) > ITEMS_MAX:
        reason = Message("has too many options or list items; one request may have {limit}", limit=ITEMS_MAX)
        raise InvalidInput("Parameter verification failed.", fields={max(counts, key=counts.__getitem__): reason})


def _checked_stored(kind: Kind, key: str, text: str) -> str:
    """A backup can come from anywhere, so values that could reach the host are checked even then."""
    setting = schema.find(kind, key)
    if setting and (guarded := [problem.reason for problem in setting.guarded_problems(text)]):
        raise ValueError(joined(guarded, "; "))
    return text


def _checked_new(kind: Kind, key: str, text: str) -> str:
    setting = schema.find(kind, key)
    if setting is None or (setting.support is schema.Support.INTERNAL and key != "meta"):
        raise ValueError(schema.unknown_key(kind, key))
    text = text.strip()
    if key == "description":
        return re.sub(r"\r\n?", "\n", text)
    if key == "sshkeys":
        text = ssh_keys.encoded(text)
    if "\n" in text or "\r" in text:
        raise ValueError(Message("has a line break"))
    value, problems = setting.read(text)
    reasons = [problem.reason for problem in problems]
    if not reasons and is_drive(key):
        reasons += conflicts(key, value)
    if reasons:
        raise ValueError(joined(reasons[:PROBLEMS_MAX], "; "))
    return parse_properties(value, "file").popitem()[1] if key.startswith("unused") else value


def _cd_drive(text: str, has_ide2: bool) -> str:
    if has_ide2:
        raise ValueError("is shorthand for ide2; give only one of them")
    drive = parse_properties(_checked_new(Kind.MACHINE, "ide2", text), "file")
    return render_properties(drive | {"media": "cdrom"}, "file")


def _check_custom_model(value: str, cpu_models: bytes) -> None:
    model = parse_properties(value, "cputype").get("cputype", "")
    defined = [f"custom-{each.name}" for each in sections.parse(cpu_models).sections if each.kind == "cpu-model"]
    if model.startswith("custom-") and model not in defined:
        reason = Message("{model} is not defined in virtual-guest/cpu-models.conf", model=model)
        raise ValueError(joined([reason, suggestion(model, defined)]))


def completed(values: Values, random: Random, now_s: int, mac_prefix: str = MAC_PREFIX) -> Values:
    """With all that a machine needs to be itself and nobody says."""
    whole = dict(values)
    for key in values:
        if (series := series_of(key)) and series[0] == "net":
            whole[key] = with_mac(values[key], random, mac_prefix)
    if "uuid=" not in whole.get("smbios1", ""):
        whole["smbios1"] = ",".join(filter(None, [f"uuid={new_uuid(random)}", whole.get("smbios1", "")]))
    if whole.get("vmgenid", "0" if whole.get("arch") == "aarch64" else "1") == "1":
        whole["vmgenid"] = new_uuid(random)
    whole.setdefault("meta", f"{cloud_init_origin.NEW},ctime={now_s},layout={Layout.STANDARD.value}")
    if "boot" not in whole and "bootdisk" not in whole:
        whole["boot"] = f"order={order}" if (order := ";".join(_first_to_boot(whole))) else ""
    return whole


def new_uuid(random: Random) -> str:
    return str(uuid.UUID(bytes=random(16), version=4))


def new_mac(random: Random, prefix: str = MAC_PREFIX) -> str:
    return prefix + "".join(f":{byte:02X}" for byte in random(5 - prefix.count(":")))


def mac_prefix(options: bytes) -> str:
    """The prefix of generated MAC addresses, one to three bytes, from the content of `datacenter.cfg`."""
    text = before_comment(read_key_values(options).values.get("mac_prefix", "")).upper().replace("-", ":").rstrip(":")
    return text if re.fullmatch(r"[0-9A-F][02468ACE](:[0-9A-F]{2}){0,2}", text) else MAC_PREFIX


def with_mac(value: str, random: Random, prefix: str = MAC_PREFIX) -> str:
    """`virtio,bridge=vmbr0` → `virtio=BC:24:11:…,bridge=vmbr0`. A given address is kept."""
    nic = _nic_options(value)
    return _nic_text(nic, nic.get("macaddr") or new_mac(random, prefix))


def with_known_mac(value: str, before: str) -> str:
    """A NIC that is changed without a MAC address keeps the one it has."""
    nic, known = _nic_options(value), _nic_options(before).get("macaddr")
    return _nic_text(nic, known) if known and "macaddr" not in nic else value


def _nic_options(value: str) -> Properties:
    """With `model` and `macaddr` under those names, whichever notation was used. An invalid address is left out."""
    nic: Properties = {}
    for name, text in NIC.parts(value):
        if name in nic:
            continue
        canonical, problems = NIC.options[name].read(text) if name in NIC.options else (text, [])
        if not (name == "macaddr" and problems):
            nic[name] = canonical
    return nic


def _nic_text(nic: Properties, address: str) -> str:
    options = "".join(f",{name}={nic[name]}" for name in sorted(nic.keys() - {"model", "macaddr"}))
    return f"{nic.get('model', 'virtio')}={address.upper()}{options}"


def _first_to_boot(values: Values) -> list[str]:
    """The first disk, the first CD drive (preferably one with an ISO image), and the first NIC."""
    drives = sorted((key for key in values if is_drive(key) and not key.startswith(("efi", "tpm"))), key=boot_rank)
    discs = [key for key in drives if "media=cdrom" in values[key]]
    disks = [key for key in drives if key not in discs]
    cards = sorted((key for key in values if series_name(key) == "net"), key=boot_rank)
    loaded = [key for key in discs if not values[key].startswith("none") and "cloudinit" not in values[key]]
    return [*disks[:1], *(loaded or discs)[:1], *cards[:1]]


def boot_rank(key: str) -> tuple[int, int]:
    """Sorts drives and NICs into the default boot order."""
    name, number = series_of(key) or ("", 0)
    return ("scsi", "virtio", "sata", "ide", "net").index(name), number

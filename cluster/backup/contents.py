"""What a backup contains of a guest, and the guest that a restore creates from it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, replace

from cluster.errors import InvalidInput
from cluster.guests import cloud_init, container, creation, schema, snapshots
from cluster.guests.config import GuestConfig, Values, render
from cluster.guests.drives import DriveWish, Wish, is_address, read_wish, volume_in
from cluster.guests.firmware import STATE_DISKS, TPM_DISK
from cluster.guests.keys import Kind, is_drive, is_mount, series_of
from cluster.guests.properties import is_true, parse_properties, render_properties, size_bytes
from cluster.guests.restrictions import HARMLESS_LINES
from cluster.guests.tags import DEFAULT_STYLE, TagStyle
from cluster.guests.vm_disks import backed_up_disks, disks_of
from cluster.guests.volume_ids import format_of, is_new
from cluster.message import Message

_OF_ITS_STATE = ("lock", "parent", "vmstate", "runningmachine", "runningcpu", "migration_target")
_NOT_IN_TESTS = ("net", "dev", "smbios", "freeze", "template", "hostpci", "usb", "virtiofs", "hugepages")
StorageFor = Callable[[str], str]  # of a disk that was on that one


@dataclass(slots=True)
class Restored:
    """`config` lacks the disks to create, which are in `wishes`. `notes` list what was skipped."""

    config: GuestConfig
    wishes: list[DriveWish]
    notes: list[str]


def saved_disks(config: GuestConfig) -> dict[str, str]:
    """The volumes or paths that are backed up, by key."""
    if config.kind is Kind.CONTAINER:
        return {
            key: volume
            for key, volume in container.mounted(config.main).items()
            if not volume.startswith("/")
            and (key == "rootfs" or is_true(parse_properties(config.main[key], "volume").get("backup")))
        }
    return backed_up_disks(config.main)


def unrecovered(current: GuestConfig, saved: GuestConfig, lost: Collection[str]) -> Iterator[str]:
    """A warning for each attached volume in `lost` that the backup does not contain under that name."""
    disks, named = saved_disks(saved), {volume for _, volume in snapshots.volumes(saved, saved.main)}
    for key, volume in snapshots.volumes(current, current.main):
        if volume not in lost or volume in named:  # an excluded disk has its own warning
            continue
        if key in disks:
            yield f"In this backup, {key} was {disks[key]}, not the missing {volume}. Check that it has the right data."
        else:
            yield f"The missing disk {volume} ({key}) is not in this backup."


def skipped_disks(config: GuestConfig) -> list[str]:
    every = container.mounted(config.main) if config.kind is Kind.CONTAINER else disks_of(config.main)
    return sorted(every.keys() - saved_disks(config).keys())


def saved_text(config: GuestConfig) -> str:
    """Without snapshots, pending changes and unused disks."""
    return render(GuestConfig(config.kind, _plain(config.main), raw={"": config.raw.get("", [])})).decode()


def restored(
    saved: GuestConfig,
    sizes: Mapping[str, int],
    given: Values,
    storage_for: StorageFor,
    before: Values,
    random: creation.Random,
    *,
    unique: bool,
    mac_prefix: str = creation.MAC_PREFIX,
    tag_style: TagStyle = DEFAULT_STYLE,
) -> Restored:
    """`sizes` are those of a VM's disks in the backup. `before` is the guest being replaced, which keeps the disks that
    the backup lacks. Raises InvalidInput."""
    known = {key: value for key, value in _plain(saved.main).items() if schema.find(saved.kind, key)}
    notes = [f"The unknown setting {key} is skipped." for key in _plain(saved.main) if key not in known]
    config = GuestConfig(saved.kind, known, raw={"": saved.raw.get("", [])})
    if saved.kind is Kind.CONTAINER:
        wishes = _of_container(config, given, storage_for, before, random, unique, mac_prefix)
    else:
        wishes = _of_machine(config, sizes, given, storage_for, before)
        _renew(config.main, random, unique, mac_prefix)
    if given.get("tags"):
        config.main["tags"] = tag_style.stored(given["tags"])
    notes += _unrestored(saved, sizes, before, config.main, {each.key for each in wishes})
    return Restored(config, wishes, [*notes, *schema.warnings(saved.kind, config.main)])


def _unrestored(
    saved: GuestConfig, sizes: Mapping[str, int], before: Values, after: Values, created: set[str]
) -> Iterator[str]:
    """Names each disk whose data the restore does not write, unless the replaced guest still has that disk."""
    is_container = saved.kind is Kind.CONTAINER
    stored = saved_disks(saved).keys() if is_container else sizes.keys()
    for key in sorted(stored - created):
        yield Message("{key} is in the backup, but is not restored to a disk of its own.", key=key)
    named = {*(container.mounted(saved.main) if is_container else disks_of(saved.main))}
    for key in sorted(named.union(each for each in saved.main if each.startswith("unused")) - stored):
        if key in created:
            yield Message("{key} is not in the backup and is created empty.", key=key)
        elif volume_in(key, before.get(key, "")) == volume_in(key, saved.main[key]):
            continue
        elif key in after:
            yield Message(
                "{key} is not in the backup, so the data of {volume} is not restored.",
                key=key,
                volume=volume_in(key, saved.main[key]),
            )
        else:
            yield Message("{key} is not in the backup and is skipped.", key=key)


def with_new_uuid(values: Values, random: creation.Random) -> None:
    values["smbios1"] = render_properties(
        parse_properties(values.get("smbios1", "")) | {"uuid": creation.new_uuid(random)}
    )


def isolated(plan: Restored) -> Restored:
    """For a restore test: without host resources, network devices, or the original guest's identity."""

    def stays(key: str) -> bool:
        name = (series_of(key) or (key,))[0]
        return not (is_drive(key) or is_mount(key) or name in _NOT_IN_TESTS)

    values = {key: value for key, value in plan.config.main.items() if stays(key)}
    if plan.config.kind is Kind.MACHINE:
        has_screen = not parse_properties(values.get("vga", ""), "type").get("type", "").startswith(("none", "serial"))
        values |= {"reboot": "0"} | ({} if has_screen else {"vga": "std"})
    else:
        values |= {"tty": "2"}
    raw = [line for line in plan.config.raw.get("", ()) if line[0].startswith(HARMLESS_LINES) or line[0] == "lxc.idmap"]
    wishes = [each for each in plan.wishes if each.wish is Wish.NEW and each.key != TPM_DISK]
    return Restored(GuestConfig(plan.config.kind, values, raw={"": raw}), wishes, [])


def disk_wish(key: str, value: str, size: int, storage_for: StorageFor) -> DriveWish:
    """An empty VM disk with the original's size and options."""
    given = parse_properties(value, "file")
    volume, said = given.pop("file", ""), given.pop("format", "")
    format = "qcow2" if "qcow2" in (said, volume.rpartition(".")[2]) and key not in STATE_DISKS else "raw"
    options = {name: text for name, text in given.items() if name not in ("size", "import-from")}
    return DriveWish(key, Wish.NEW, storage_for(volume.partition(":")[0]), size, format=format, options=options)


def _of_machine(
    config: GuestConfig,
    sizes: Mapping[str, int],
    given: Values,
    storage_for: StorageFor,
    before: Values,
) -> list[DriveWish]:
    medium = volume_in("ide2", given.get("cdrom", ""))
    if drives := [key for key in given if is_drive(key) or (key == "cdrom" and (is_new(medium) or is_address(medium)))]:
        raise InvalidInput(
            "The disks of a VM are restored from the backup.", fields={drives[0]: "cannot be given with archive"}
        )
    values, wishes = creation.checked(Kind.MACHINE, config.main | given, stored=config.main), []
    for key in [key for key in values if is_drive(key)]:
        volume = parse_properties(values[key], "file").get("file", "")
        if key in sizes:
            wishes.append(disk_wish(key, values.pop(key), sizes[key], storage_for))
        elif cloud_init.is_disc(volume):
            del values[key]
            storage = storage_for(volume.partition(":")[0])
            wishes.append(read_wish(key, f"{storage}:cloudinit,format={format_of(volume)}"))
        elif key in disks_of(values) and key in before:
            values[key] = before[key]
        elif key in disks_of(values):
            del values[key]
    config.main = values
    return wishes


def _renew(values: Values, random: creation.Random, unique: bool, mac_prefix: str) -> None:
    """A new `vmgenid` signals to the guest OS that it was restored."""
    if values.get("vmgenid", "0") != "0":
        values["vmgenid"] = creation.new_uuid(random)
    for key in [key for key in values if (series_of(key) or ("",))[0] == "net"]:
        values[key] = creation.with_mac(values[key], random, mac_prefix)
        if unique:
            model, _, rest = values[key].partition(",")
            values[key] = creation.with_mac(f"{model.partition('=')[0]},{rest}", random, mac_prefix)
    if unique:
        with_new_uuid(values, random)


def _of_container(
    config: GuestConfig,
    given: Values,
    storage_for: StorageFor,
    before: Values,
    random: creation.Random,
    unique: bool,
    mac_prefix: str,
) -> list[DriveWish]:
    """A volume that is not in the backup is created empty."""
    saved, values, wishes = saved_disks(config), dict(config.main), []
    for key, volume in container.mounted(config.main).items():
        options = parse_properties(values[key], "volume")
        if key in given or volume.startswith("/"):
            continue
        del values[key], options["volume"]
        if key in saved or key not in before:
            if not (size := size_bytes(options.get("size", ""))):
                raise InvalidInput(
                    f"The backup does not record the size of {key}.", fields={key: "must be like local:8"}
                )
            storage = storage_for(volume.partition(":")[0])
            wanted = {key: render_properties(options | {"volume": f"{storage}:1"}, "volume")}
            checked = container.checked(wanted, random, {}, stored=wanted)
            wishes.append(replace(container.wish_of(key, checked[key]), size=size))
        else:
            values[key] = before[key]
    if unique:
        values |= {
            key: card for key, card in container.cloned(values, random, mac_prefix).items() if key.startswith("net")
        }
    config.main = container.checked(values | given, random, {}, mac_prefix, stored=values)
    for key in container.mounted(config.main):
        if (wish := container.wish_of(key, config.main[key])).wish is Wish.NEW:
            wishes.append(wish)
            del config.main[key]
    if not any(each.key == "rootfs" for each in wishes):
        raise InvalidInput("The root file system must be a new volume.", fields={"rootfs": "must be like local:8"})
    return wishes


def _plain(values: Values) -> Values:
    return {
        key: value
        for key, value in values.items()
        if key not in _OF_ITS_STATE and not key.startswith(("unused", "unfinished", "vmstate-"))
    }

"""What a volume is called and where in a folder it lies: `100/vm-100-disk-0.qcow2`, `iso/debian.iso`. Pure.

A volume's id is its storage's name, a colon, and its name. Names lead nowhere outside of the storage.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable
from dataclasses import dataclass

from cluster.errors import Conflict, InvalidInput
from cluster.formats.paths import normal_path
from cluster.formats.pool_names import pool_name
from cluster.message import Message
from cluster.storage.definition import Storage, content_dirs
from cluster.storage.kinds import DISKS

FOLDERS = {
    "backup": "dump",
    "images": "images",
    "import": "import",
    "iso": "template/iso",
    "rootdir": "private",
    "snippets": "snippets",
    "vztmpl": "template/cache",
}
BACKUP_TIME = "%Y_%m_%d-%H_%M_%S"  # in a backup's name, by the node's own clock
DISKS_MAX = 1024  # of one guest on one storage
FILE_NAME_BYTES_MAX = 255
NAMESAKES_MAX = 100  # different downloads with one file name

_PART = r"[^/\x00-\x1f\x7f\ud800-\udfff]+"  # surrogates stand for bytes that are not UTF-8, which JSON cannot carry
_COMPRESSED = r"\.(?:xz|gz|zst|bz2)"
_IMAGE = re.compile(rf"{_PART}\.(raw|qcow2|vmdk|subvol)")
_GUEST = re.compile(r"[1-9][0-9]{0,8}")
# Which files count, by their content, and what is told as their format.
_FILES = {
    "iso": re.compile(rf"{_PART}\.(?:iso|img)", re.IGNORECASE),
    "vztmpl": re.compile(rf"{_PART}\.tar(?:\.(gz|xz|zst|bz2))?", re.IGNORECASE),
    "backup": re.compile(rf"{_PART}\.(disks|tgz|(?:tar|vma)(?:\.(?:gz|lzo|zst|bz2))?)"),
    "snippets": re.compile(_PART),
    "import": re.compile(rf"{_PART}\.((?:qcow2|raw|img|vmdk|vdi|vhdx?)(?:{_COMPRESSED})?|ova|ovf|vmx)", re.IGNORECASE),
}
_IN_DIRECTORY_VOLUME = re.compile(r"(.+?\.(?:disks|subvol))/")
_BACKUP = re.compile(r"vzdump-(lxc|openvz|qemu)-([1-9][0-9]{0,8})-(\d{4}_\d\d_\d\d-\d\d_\d\d_\d\d)\..+")
_BACKUP_FILE = re.compile(rf"\.?{_BACKUP.pattern}|quire-store-")  # also a partial one, or one of the cluster config
_ENDINGS = {
    "iso": Message(".iso or .img"),
    "vztmpl": Message(".tar, .tar.gz, .tar.xz, .tar.zst or .tar.bz2"),
    "import": Message(
        ".qcow2, .raw, .img, .vmdk, .vdi, .vhd or .vhdx, optionally followed by .xz, .gz, .zst or .bz2, "
        "or in .ova, .ovf or .vmx"
    ),
}


@dataclass(frozen=True, slots=True)
class Place:
    """`file` is below the folder of `content`; `base` is the name of the volume that this one is a linked clone of."""

    content: str
    file: str
    format: str
    guest: int | None = None
    base: str = ""


def folder_of(storage: Storage, content: str) -> str:
    folder = dict(content_dirs(storage.properties.get("content-dirs", ""))).get(content, FOLDERS[content])
    return normal_path(f"{storage.path}/{folder}")


def is_backup_or_disk(storage: Storage, content: str, file: str) -> bool:
    """Whether `content-dirs` makes a backup or a disk appear as this other content type, which has weaker checks."""
    if content in ("backup", *DISKS):
        return False
    path = f"{folder_of(storage, content)}/{file}"
    backup, image = (path.removeprefix(f"{folder_of(storage, each)}/").split("/") for each in ("backup", "images"))
    archive = backup[0].removesuffix(".notes").removesuffix(".protected")
    # Only its name distinguishes a container's backup from a template.
    is_backup = _BACKUP_FILE.match(archive) or (content == "snippets" and _FILES["backup"].fullmatch(archive))
    holds_disks = any(each in storage.content for each in DISKS)
    return bool(is_backup and "backup" in storage.content) or (holds_disks and is_image("/".join(image[:2])))


def parse(name: str) -> Place:
    """For a volume on any type of storage. Raises InvalidInput."""
    if found := pool_name(name):
        return Place("images", found.name, found.format, found.guest, found.base)
    return place_of(name)


def place_of(name: str) -> Place:
    """Where the volume of this name would lie. Raises InvalidInput."""
    parts = name.split("/")
    if not {"", ".", ".."} & set(parts):
        kind, rest = parts[0], parts[1:]
        if len(rest) == 1 and kind in _FILES and (found := _FILES[kind].fullmatch(rest[0])):
            return Place(kind, rest[0], _format(kind, found), backed_up(rest[0])[0] if kind == "backup" else None)
        if len(rest) == 2 and kind == "import" and without_member(name) != name and not is_appliance(name):
            place_of(without_member(name))
            return Place(kind, "/".join(rest), f"ova+{place_of(f'{kind}/{rest[1]}').format}")
        if len(rest) in (1, 3) and all(map(_GUEST.fullmatch, parts[::2])) and all(map(_IMAGE.fullmatch, parts[1::2])):
            base = "/".join(parts[:2]) if len(rest) == 3 else ""
            return Place("images", "/".join(parts[-2:]), parts[-1].rpartition(".")[2], int(parts[-2]), base)
    raise InvalidInput("The volume name is invalid.", fields={"volume": "must be like 100/vm-100-disk-0.qcow2"})


def name_of_file(content: str, file: str) -> tuple[str, str] | None:
    """(name, format) of a file in the folder of `content`; None for one that is no volume."""
    found = _FILES[content].fullmatch(file)
    return (f"{content}/{file}", _format(content, found)) if found is not None else None


def name_at(storage: Storage, path: str) -> str:
    """The name of the storage's volume that is or contains this path, or "". A directory's path ends with a slash."""
    for content in (*_FILES, "images"):
        file = path.removeprefix(f"{folder_of(storage, content)}/")
        if file == path:
            continue
        if inside := _IN_DIRECTORY_VOLUME.match(file):
            file = inside[1]
        if content == "images" and is_image(file):
            return file
        if content in _FILES and (found := name_of_file(content, file)):
            return found[0]
    return ""


def is_image(name: str) -> bool:
    """Whether this is a name like `100/vm-100-disk-0.raw`."""
    guest, _, file = name.partition("/")
    return bool(_GUEST.fullmatch(guest) and _IMAGE.fullmatch(file))


def is_vma(backup: str) -> bool:
    return bool(re.search(r"\.vma(\.(gz|lzo|zst|bz2))?\Z", backup))


def is_appliance(file: str) -> bool:
    """Whether the file describes a whole VM."""
    return file.lower().endswith((".ova", ".ovf", ".vmx"))


def without_member(volume: str) -> str:
    """For a disk in an OVA, the ID or name of the OVA."""
    outer = volume.rpartition("/")[0]
    return outer if outer.lower().endswith(".ova") else volume


def format_of_image(file: str) -> str:
    """By its name; empty for what is no image."""
    found = _IMAGE.fullmatch(file)
    return found[1] if found is not None else ""


def _format(content: str, found: re.Match[str]) -> str:
    if content in ("iso", "snippets"):
        return {"iso": "iso", "snippets": "snippet"}[content]
    return f"t{found[1] or 'ar'}" if content == "vztmpl" else found[1].lower()


def backed_up(file: str) -> tuple[int | None, str, str]:
    """Of a backup's file name: the guest, its kind, and when, as written there."""
    found = _BACKUP.fullmatch(file)
    return (int(found[2]), found[1], found[3]) if found is not None else (None, "", "")


def free_stem(guest: int, format: str, taken: Iterable[str]) -> str:
    """`vm-100-disk-N`, with the lowest number that none of the guest's volumes has. Raises Conflict."""
    numbered = re.compile(rf"(?:vm|base|subvol|basevol)-{guest}-disk-([0-9]{{1,4}})(?:\..*)?")
    used = {int(found[1]) for file in taken if (found := numbered.fullmatch(file))}
    number = next((each for each in range(DISKS_MAX) if each not in used), None)
    if number is None:
        raise Conflict(f"Guest {guest} already has the maximum of {DISKS_MAX} images on this storage.")
    return f"{'subvol' if format == 'subvol' else 'vm'}-{guest}-disk-{number}"


def free_name(guest: int, format: str, taken: Iterable[str]) -> str:
    """The file name of a new image. Raises Conflict."""
    return f"{free_stem(guest, format, taken)}.{format}"


def volume_id(storage: Storage, guest: int, stem: str, format: str, base: str = "") -> str:
    """The ID of a guest's volume, whose name has no directory or extension on a pool. `base` is its template's ID."""
    name = stem if storage.can.is_pool else f"{guest}/{stem}.{format}"
    if base and storage.can.names_base:
        name = f"{parse(base.partition(':')[2]).file}/{name}"
    return f"{storage.name}:{name}"


def file_name(content: str, given: str) -> str:
    """The name under which an uploaded file is stored. A compressed ISO image is unpacked. Raises InvalidInput."""
    plain = safe_name(base_name(given))
    plain = without_compression(plain) if content == "iso" else plain
    if name_of_file(content, plain) is None or plain.startswith("."):
        wanted = Message("must end in {extensions}", extensions=_ENDINGS.get(content, _ENDINGS["import"]))
        raise InvalidInput(Message("The file extension does not match the content type."), fields={"filename": wanted})
    if len(plain.encode()) > FILE_NAME_BYTES_MAX:
        raise InvalidInput("The file name is too long.", fields={"filename": f"at most {FILE_NAME_BYTES_MAX} bytes"})
    return plain


def stored_names(content: str, file: str) -> list[str]:
    """An image to import that is called .img is stored as .qcow2 or .raw."""
    stem, _, ending = file.rpartition(".")
    return [f"{stem}.qcow2", f"{stem}.raw"] if content == "import" and ending.lower() == "img" else [file]


def base_name(given: str) -> str:
    """Without the directories that some clients send, and with accents composed, which macOS sends separately."""
    return unicodedata.normalize("NFC", re.split(r"[/\\]", given.strip())[-1])


def safe_name(file: str) -> str:
    """Letters and digits of any script are kept. Characters that would need quoting become `_`."""
    kept = (each if each in "_.+=-" or unicodedata.category(each)[0] in "LMN" else "_" for each in file)
    return unicodedata.normalize("NFC", "".join(kept))


def without_compression(file: str) -> str:
    return re.sub(rf"{_COMPRESSED}\Z", "", file, flags=re.IGNORECASE)


def namesakes(file: str) -> list[str]:
    """`a.img.xz`, `a-2.img.xz`, `a-3.img.xz` and so on."""
    at = without_compression(file).rindex(".")
    return [file, *(f"{file[:at]}-{number}{file[at:]}" for number in range(2, NAMESAKES_MAX + 1))]


def unsupported_format(storage: Storage, format: str, field: str) -> InvalidInput:
    reason = Message("storage '{name}' does not support the format {format}", name=storage.name, format=format)
    return InvalidInput(Message("{reason}. Use raw.", reason=reason), fields={field: reason})

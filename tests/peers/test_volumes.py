"""Volume names, paths, backup names and listings of a directory storage, against pve-storage's test data."""

import json
import subprocess
from datetime import UTC, datetime
from pathlib import Path

import pytest

from cluster.errors import InvalidInput
from cluster.storage import definition, names
from cluster.storage.directory import DirectoryVolumes
from tests.peers import peer_data

DATA = json.loads(peer_data("storage/volumes.json").read_text())


def cases(key, label):
    return pytest.mark.parametrize("case", DATA[key], ids=lambda case: str(case[label]))


def place_or_none(name):
    try:
        return names.place_of(name)
    except InvalidInput:
        return None


def listed(folder, files, backing=(), guest=None):
    bases = iter(backing)
    for file in files:
        (path := folder / file).parent.mkdir(parents=True, exist_ok=True)
        if file.endswith(("/", ".subvol")):
            path.mkdir(exist_ok=True)
        elif path.suffix in (".qcow2", ".vmdk"):
            over = ["-u", "-F", "qcow2", "-b", base] if (base := next(bases, "")) else []
            subprocess.run(["qemu-img", "create", "-q", "-f", path.suffix[1:], *over, path, "1M"], check=True)
        else:
            path.touch()
    (storage,) = definition.storages(b"", str(folder))
    return DirectoryVolumes(storage).list(guest=guest)


@cases("names", "name")
def test_names(case):
    place, expected = place_or_none(case["name"]), case["expect"]
    if expected is None:
        assert place is None
        return
    file = place.file if place.content == "import" else Path(place.file).name
    assert (place.content, file) == (expected["content"], expected["file"])
    assert place.guest == expected.get("vmid")
    assert Path(place.base).name == expected.get("base", "")
    if place.content == "images":  # difference: for other content, this format is that of the listing
        assert place.format == expected["format"]


@cases("paths", "path")
def test_paths(case, tmp_path):
    found = [(each.content, each.name) for each in listed(tmp_path, [case["path"]])]
    assert found == ([(case["expect"]["content"], case["expect"]["name"])] if case["expect"] else [])


@cases("archives", "name")
def test_archives(case):
    place, expected = place_or_none(f"backup/{Path(case['name']).name}"), case["expect"]
    guest, kind, made = names.backed_up(place.file) if place else (None, "", "")
    if expected is None or "vmid" not in expected:  # difference: only a complete name tells the type
        assert guest is None
        return
    assert (guest, kind) == (expected["vmid"], expected["type"])
    assert datetime.strptime(made, names.BACKUP_TIME).replace(tzinfo=UTC).timestamp() == expected["ctime"]
    assert place.format.replace("tgz", "tar.gz") == ".".join(filter(None, map(expected.get, ("format", "compression"))))


@cases("listings", "vmid")
def test_listings(case, tmp_path):
    """Difference: the driver lists every disk as `images`. The node then marks a container's as `rootdir`."""
    found = listed(tmp_path, case["files"], case.get("backing", ()), case["vmid"])
    assert {(each.name, each.guest, each.format, each.content, each.parent, each.kind) for each in found} == {
        (
            *(each["name"], each.get("vmid"), each["format"], each["content"].replace("rootdir", "images")),
            *(each.get("parent", ""), each.get("subtype", "")),
        )
        for each in case["expect"]
        if case["vmid"] is None or each["content"] != "snippets"  # difference: a snippet belongs to no guest
    }

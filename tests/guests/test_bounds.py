"""Validation stops early, numbers have bounds, and stored configs beyond those bounds still open."""

from __future__ import annotations

import itertools
import shlex

import pytest

from cluster.errors import InvalidInput
from cluster.guests import config, container, creation, drives, schema
from cluster.guests.keys import Kind
from cluster.guests.schema.vm_drives import SETTINGS
from cluster.node.guests.status import listing

BAD_OPTIONS = "".join(f",x{number}=1" for number in range(100))


def refused(given: dict[str, str], kind: Kind = Kind.MACHINE, stored: dict[str, str] | None = None) -> dict[str, str]:
    with pytest.raises(InvalidInput) as caught:
        creation.checked(kind, given, stored)
    return caught.value.fields


def test_validation_stops_after_five_problems_in_a_value_and_ten_invalid_keys() -> None:
    assert len(SETTINGS["scsi"].read(f"a:a{BAD_OPTIONS}")[1]) == 5
    assert len(refused({f"scsi{number}": "a:a,b" for number in range(31)})) == 10


def test_a_request_with_thousands_of_options_is_refused_unread() -> None:
    fields = refused({f"scsi{number}": "a:a," + "b," * 1000 for number in range(31)})
    assert fields == {"scsi0": "has too many options or list items; one request may have 4096"}


def test_harmless_problems_in_a_backup_do_not_hide_a_dangerous_one() -> None:
    values = {"mp0": f"local:1{BAD_OPTIONS},mp=/../etc"}
    assert refused(values, Kind.CONTAINER, values) == {
        "mp0": 'mp must be a path below / without ".", "..", " # " or backslashes'
    }


@pytest.mark.parametrize("gib", ["1048577", "9" * 20, "9" * 400])
def test_a_disk_that_is_too_large_is_refused_with_the_largest_size(gib: str) -> None:
    for read, key in ((drives.read_wish, "scsi20"), (container.wish_of, "mp0")):
        with pytest.raises(InvalidInput, match=f"{key}: must be at most 1024T"):
            read(key, f"mine:{gib}")
    with pytest.raises(InvalidInput, match="size: must be at most 1024T"):
        drives.grown(1 << 30, f"+{gib}G")


def test_a_stored_config_beyond_the_bounds_opens_whole_and_can_be_cloned() -> None:
    values = {"memory": "9" * 18, "mp0": "local:1,mp=/a" + ",ro=1" * 5000, "rootfs": f"local:1,size={'9' * 18}T"}
    data = "".join(f"{key}: {value}\n" for key, value in values.items()).encode()
    config.parse(data, Kind.CONTAINER).main.clear()  # must not affect the next reader
    assert config.render(config.parse(data, Kind.CONTAINER)) == data
    assert creation.checked(Kind.CONTAINER, values, values) == values
    assert max(*listing.cores_and_memory(values), listing.boot_disk_size(values)) < 2**63


def test_warnings_end_after_fifty() -> None:
    assert schema.warnings(Kind.MACHINE, {f"x{number}": "1" for number in range(60)})[50:] == [
        "Further warnings are not shown."
    ]


def test_a_command_is_valid_exactly_if_it_can_be_split() -> None:
    setting = schema.public(Kind.CONTAINER)["entrypoint"]
    for command in map("".join, itertools.product("a '\"\\", repeat=5)):
        if setting.read(command)[1]:
            with pytest.raises(ValueError):
                shlex.split(command)
        else:
            shlex.split(command)

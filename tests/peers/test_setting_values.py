"""Every value in Proxmox VE's test configs is valid. The cases are not part of the project."""

from __future__ import annotations

import json

import pytest

from cluster.guests import creation, schema
from cluster.guests.config import parse
from cluster.guests.keys import Kind
from tests.peers import peer_data
from tests.peers.configs import configs

CPU_MODELS = b"cpu-model: qemu64\n\ncpu-model: alldefault\n"


@pytest.mark.parametrize(
    ("file", "kind"),
    [
        ("guests/configs.json", Kind.MACHINE),
        ("more/guests/configs.json", Kind.MACHINE),
        ("guests/snapshots.json", Kind.MACHINE),
        ("guests/containers.json", Kind.CONTAINER),
    ],
)
def test_every_value_is_accepted(file: str, kind: Kind) -> None:
    texts, public = list(configs(json.loads(peer_data(file).read_text()))), schema.public(kind)
    assert texts
    for text in texts:
        values = parse(text.encode(), kind).main
        assert all(schema.find(kind, key) for key in values)
        given = {key: value for key, value in values.items() if key in public}
        assert creation.checked(kind, given, cpu_models=CPU_MODELS).keys() == given.keys()

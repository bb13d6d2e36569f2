"""The dialogs for guest settings preserve real-world configs."""

from __future__ import annotations

import json
import re

import pytest

from cluster.guests.config import parse
from cluster.guests.keys import Kind
from tests.datacenter.guest_form_checks import check_round_trip, dialogs
from tests.peers import peer_data
from tests.peers.configs import configs

# Settings that differ only in these are checked once.
PARTICULARS = re.compile(r"[\w-]+:[^,]+|size=\w+|[0-9a-f-]{36}")


@pytest.mark.parametrize(
    ("file", "kind"),
    [
        ("guests/configs.json", Kind.MACHINE),
        ("guests/snapshots.json", Kind.MACHINE),
        ("guests/migration.json", Kind.MACHINE),
        ("guests/containers.json", Kind.CONTAINER),
    ],
)
def test_an_unchanged_dialog_changes_nothing_and_one_edit_changes_one_option(file: str, kind: Kind) -> None:
    distinct = {}
    for text in configs(json.loads(peer_data(file).read_text())):
        config = parse(text.encode(), kind).main
        for form, key in dialogs(kind, config):
            values = (PARTICULARS.sub("", config.get(each, "")) for each in form.keys_for(key))
            distinct[form.name, key.rstrip("0123456789"), *values] = form, key, config
    assert sum(check_round_trip(kind, *each) for each in distinct.values()) > 50

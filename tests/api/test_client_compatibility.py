"""Parameters and JSON types that existing clients depend on, such as Terraform's bpg provider."""

from dataclasses import asdict

import pytest

from cluster.firewall import file as firewall_file
from tests.api import fake_guests
from tests.api.conftest import data

RULES = b"[RULES]\nIN DROP\nIN ACCEPT\n[GROUP web]\nIN DROP\nIN ACCEPT\n"


@pytest.mark.parametrize(
    "path",
    [
        "/cluster/firewall/rules",
        "/cluster/firewall/groups/web",
        "/nodes/alpha/firewall/rules",
        "/nodes/alpha/qemu/100/firewall/rules",
        "/nodes/alpha/lxc/100/firewall/rules",
    ],
)
async def test_the_position_is_a_string_in_one_rule_and_a_number_in_the_list(api, monkeypatch, path):
    monkeypatch.setattr(fake_guests, "FIREWALL", fake_guests.FIREWALL | asdict(firewall_file.parse(RULES)))
    assert [row["pos"] for row in data(await api.get(path))] == [0, 1]
    rule = data(await api.get(f"{path}/1"))
    assert (rule["pos"], rule["action"]) == ("1", "ACCEPT")


@pytest.mark.parametrize(
    ("path", "ignored"),
    [
        ("/cluster/ha/resources", {"full": 1}),
        ("/cluster/ha/rules", {"full": 1}),
        ("/cluster/firewall/refs", {"full": 1}),
        ("/nodes/alpha/qemu", {"type": "vm"}),
        ("/nodes/alpha/lxc", {"type": "ct"}),
        ("/nodes/alpha/replication", {"full": 1, "type": "local"}),
        ("/nodes/alpha/firewall/rules", {"full": 1, "type": "out"}),
    ],
)
async def test_list_parameters_of_the_first_release_are_accepted_and_ignored(api, path, ignored):
    assert data(await api.get(path, **ignored)) == data(await api.get(path))


@pytest.mark.parametrize("path", ["/cluster/ha/resources", "/cluster/ha/rules"])
async def test_an_unknown_ha_type_matches_nothing(api, path):
    assert data(await api.get(path, type="other")) == []

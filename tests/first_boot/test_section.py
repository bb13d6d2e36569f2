"""The `[cluster]` section."""

import tomllib
from pathlib import Path

import pytest

from cluster.errors import InvalidInput
from cluster.first_boot import section
from cluster.membership.join import invitation
from tests.first_boot.samples import INFORMATION, JOIN, UUID

NIC = '[[interface]]\nname = "eno2"\ntype = "eth"\n'
REFUSED = [
    ('creat = "a"', "creat: Unknown key"),
    ('create = ""', "create: A cluster name is required"),
    ("create = 1", "create: Expected"),
    ('create = "a"\njoin = "JOIN"', "join: Set either"),
    ('join = ["JOIN"]', "join: Expected"),
    ('join = "TRUNCATED"', "join: .* incomplete"),
    ('join = "WITHOUT"', "join: .* no token"),
    ("replace = true", "replace: .* requires join"),
    ('link0 = "10.0.0.1"', "link0: .* requires create"),
    ('create = "a"\nlink0 = "127.0.0.1"', "link0: .* loopback"),
    ('join = "JOIN"\nlink0 = "10.0.0.1"', "link1: The cluster uses link0, link1"),
    ('time-servers = ["a\\nb"]', "time-servers: "),
    (NIC + "ipv4.adresses = []", "interface: Unknown key 'adresses'"),
    (NIC + 'ipv4.addresses = ["10.0.0.1/24"]', "interface: .*static"),
    (NIC + 'ipv4 = {method = "static", addresses = ["10.0.0.1/33"]}', "interface: 'eno2', ipv4.addresses"),
    (NIC + "vlan-id = 5", "interface: 'eno2', vlan-id"),
    (NIC + 'dns-domains = ["a\\n up true"]', "interface: 'eno2', dns-domains"),
    (NIC + NIC, "interface: eno2 is listed twice"),
    (f'[[mount]]\npath = "/mnt/../etc"\ntype = "xfs"\nuuid = "{UUID}"', "mount: .*path"),
]


@pytest.mark.parametrize(("text", "reason"), REFUSED)
def test_a_refusal_names_the_key_and_not_the_token(text, reason):
    text = (
        text.replace("JOIN", JOIN).replace("TRUNCATED", JOIN[:-20]).replace("WITHOUT", invitation.encode(INFORMATION))
    )
    with pytest.raises(InvalidInput, match=rf"^cluster\.{reason}") as refusal:
        section.parse(tomllib.loads(text))
    assert JOIN[:30] not in refusal.value.message


@pytest.mark.parametrize("table", [{}, {"join": JOIN}, {"create": "office", "link1": "10.0.0.1,priority=5"}])
def test_the_first_boot_reads_what_the_installer_wrote(table):
    parsed = section.parse(table)
    assert section.table_of(section.decode(section.encode(parsed))) == table
    assert JOIN[:30] not in repr(parsed)


def test_the_example_in_the_manual_is_valid():
    page = (Path(__file__).parents[2] / "docs/tasks/add-node.md").read_text()
    assert section.parse(tomllib.loads(page.split("```toml")[1].split("```")[0])["cluster"]).create == "office"

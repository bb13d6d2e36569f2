"""A parameter that holds a list also takes its items one by one: repeated in a form or an option, or as an array."""

import pytest

from datacenter.api import parameters
from datacenter.api.local_call import local_call
from datacenter.api.table import ENDPOINTS
from tests.cli.shell import Shell
from tests.node.alone import alone

LISTS = {
    "tags",
    "nameserver",
    "searchdomain",
    "mailto",
    "targetstorage",
    "target-storage",
    "registered-tags",
    "monhost",
    "content-dirs",
    "user_classes",
    "group_classes",
    "pci-class-blacklist",
}


@pytest.mark.parametrize("name", sorted(LISTS))
def test_every_endpoint_joins_the_items(name):
    types = [parameters.types_of(each.parameters).get(name) for each in ENDPOINTS if "/cluster/alerts" not in each.path]
    expected = ["a;b"] if name == "registered-tags" else ["a,b", ["a", "b"]]
    assert all(parameters.converted(["a", "b"], each) in expected for each in types if each)
    assert any(types)


async def test_a_repeated_option_keeps_every_value(tmp_path):
    async with alone(tmp_path / "alpha", hypervisor="simulated", api=local_call) as node:
        shell = Shell(node)
        await shell("qm create 100 --tags b --tags a --nameserver 192.0.2.53 --nameserver 192.0.2.54")
        assert {"tags: a;b", "nameserver: 192.0.2.53,192.0.2.54"} <= set((await shell("qm config 100")).splitlines())
        await shell("qm set 100 --tags c --tags d")
        assert "tags: c;d" in await shell("qm config 100")

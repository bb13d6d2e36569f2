"""The bar about a storage that is nearly full."""

from django.template.loader import render_to_string

from cluster.model import NodeState, StorageState
from datacenter.storage.filling import fullest


def bar(used: int, available: int, guests: int = 1) -> str:
    storage = StorageState("vm", True, 0.0, 1000, used, available)
    node = NodeState("beta", 2, 1, storages=(storage,), running_guests=guests)
    return render_to_string("shell/_filling.html", {"filling": fullest([node])})


def test_it_is_there_before_the_storage_is_full_and_counts_only_room_that_machines_get():
    assert "Storage vm on beta is 96 percent full." in bar(used=912, available=38)


def test_it_is_not_while_there_is_room_or_nothing_runs():
    assert "full" not in bar(used=900, available=100) + bar(used=1000, available=0, guests=0)

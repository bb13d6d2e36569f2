"""Dataclasses behave the same when their methods are compiled on first use."""

from __future__ import annotations

import dataclasses
import inspect
import sys
from dataclasses import FrozenInstanceError, dataclass, field, replace
from typing import Any

import msgspec
import pytest

from quire import lazy_dataclasses


@pytest.fixture(params=[False, True], ids=["dict", "slots"])
def disk(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Any:
    for name in vars(dataclasses).keys() & {"_create_fn", "_process_class"}:
        monkeypatch.setattr(dataclasses, name, getattr(dataclasses, name))  # restores it after the test
    lazy_dataclasses.install()

    @dataclass(frozen=True, order=True, slots=request.param)
    class Disk:
        size: int
        tags: tuple[str, ...] = field(default_factory=tuple, kw_only=True, repr=False)

    return Disk


def test_a_method_is_compiled_on_first_use(disk: Any) -> None:
    is_eager = sys.version_info >= (3, 13)
    assert inspect.isfunction(vars(disk)["__init__"]) == is_eager
    disk(1)
    assert inspect.isfunction(vars(disk)["__init__"])
    assert inspect.isfunction(vars(disk)["__eq__"]) == is_eager


def test_the_generated_methods_work(disk: Any) -> None:
    assert disk(1) == replace(disk(2), size=1) < disk(1, tags=("ssd",))
    assert len({disk(1), disk(1), disk(2)}) == 2
    assert repr(disk(1)).endswith("Disk(size=1)")
    with pytest.raises(FrozenInstanceError):
        disk(1).size = 2
    with pytest.raises(FrozenInstanceError):
        del disk(1).size
    with pytest.raises(TypeError, match=r"Disk\.__init__\(\) missing"):
        disk()


def test_first_use_through_super_keeps_the_override(disk: Any) -> None:
    class Doubled(disk):
        def __init__(self, size: int) -> None:
            super().__init__(2 * size)

    assert [Doubled(1).size, Doubled(1).size, disk(1).size] == [2, 2, 1]


def test_introspection_is_unchanged(disk: Any) -> None:
    assert list(inspect.signature(disk).parameters) == ["size", "tags"]
    assert "description" not in msgspec.json.schema(disk)["$defs"]["Disk"]

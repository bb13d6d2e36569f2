"""How the daemon is put together: construction order, handlers, permission checks and response types."""

import ast
import importlib
import inspect
from pathlib import Path
from typing import Any, get_args, get_type_hints

import pytest

from cluster.control.protocol import REQUESTS
from cluster.control.responses import response_type
from cluster.errors import Forbidden, Unauthenticated
from cluster.node import dispatch
from cluster.node.access import require
from cluster.node.lifecycle import NodeService
from tests.node.alone import alone

ROOT = Path(__file__).resolve().parents[2]
NODE = ROOT / "cluster/node"
COMPOSITION = [*NODE.glob("wiring/**/*.py"), *NODE.rglob("assembly.py")]
KINDS = {kind for kind in REQUESTS.values() if kind.__module__.startswith("cluster.control.")}


def builders(tree):
    """Each class's constructor, followed by its `_build_` methods in the order in which it calls them."""
    for owner in (each for each in ast.walk(tree) if isinstance(each, ast.ClassDef)):
        methods = {each.name: each for each in owner.body if isinstance(each, ast.FunctionDef)}
        if init := methods.get("__init__"):
            called = [each for each in ast.walk(init) if getattr(each, "attr", "").startswith("_build_")]
            yield [init, *(methods[each.attr] for each in sorted(called, key=lambda each: each.lineno))]


def late_references(source):
    """Attributes and variables that a constructor mentions, in a lambda for example, before it assigns them."""

    def names(node, context):
        found = (each for each in ast.walk(node) if isinstance(getattr(each, "ctx", None), context))
        return {ast.unparse(each) for each in found}

    late = []
    for methods in builders(ast.parse(source)):
        steps = [(method.name, statement) for method in methods for statement in method.body]
        for position, (method, statement) in enumerate(steps):
            assigned = [
                {
                    name
                    for other, step in part
                    if isinstance(step, ast.Assign | ast.AnnAssign)
                    for target in getattr(step, "targets", None) or [step.target]
                    for name in names(target, ast.Store)
                    if name.startswith("self.") or other == method
                }
                for part in (steps[:position], steps[position:])
            ]
            late += sorted(names(statement, ast.Load) & (assigned[1] - assigned[0]))
    return late


def foreign_assignments(source):
    """Attributes of other objects that a constructor assigns."""
    methods = [method for each in builders(ast.parse(source)) for method in each]
    stores = (each for method in methods for each in ast.walk(method) if isinstance(each, ast.Attribute))
    return [
        ast.unparse(each) for each in stores if isinstance(each.ctx, ast.Store) and ast.unparse(each.value) != "self"
    ]


def test_the_composition_root_refers_to_nothing_that_is_constructed_later():
    assert NODE / "wiring/services.py" in COMPOSITION
    assert {path: late for path in COMPOSITION if (late := late_references(path.read_text()))} == {}


def test_no_constructor_assigns_a_callback_to_another_service():
    assert {path: found for path in NODE.rglob("*.py") if (found := foreign_assignments(path.read_text()))} == {}


def test_late_references_and_assigned_callbacks_are_detected():
    source = """
class Root:
    def __init__(self):
        self._build_first()
        self._build_second()
    def _build_second(self):
        self.second = Second(lambda: self.first.state)
        self.first.changed = self.second.wake
    def _build_first(self):
        self.first = First(lambda: self.second.busy)
"""
    assert (late_references(source), foreign_assignments(source)) == (["self.second"], ["self.first.changed"])


def handler_methods():
    for path in NODE.rglob("*handlers.py"):
        module = importlib.import_module(".".join(path.relative_to(ROOT).with_suffix("").parts))
        for _, owner in inspect.getmembers(module, inspect.isclass):
            if owner.__module__ == module.__name__:
                yield from ((getattr(owner, name), route) for name, route in dispatch.routes(owner))


def test_every_request_has_one_handler_in_the_package_of_a_subject():
    handled = [route.kind for _, route in handler_methods()]
    assert sorted(handled, key=str) == sorted(KINDS, key=str)
    assert not (NODE / "handlers").exists() and not list(NODE.rglob("needs.py"))


def test_every_request_declares_its_response_type():
    def is_untyped(hint):
        return hint is Any or any(map(is_untyped, get_args(hint)))

    assert sorted(kind.__name__ for kind in KINDS if is_untyped(response_type(kind))) == []


def test_a_request_that_names_a_user_has_a_permission_check():
    unchecked = {route.kind for _, route in handler_methods() if route.check is require.no_user}
    # In these, `user` is a filter or the subject of the question.
    assert {kind.__name__ for kind in unchecked if "user" in kind.__struct_fields__} == {"ClusterLog", "HeldRights"}
    assert [kind.__name__ for kind in KINDS - unchecked if "user" not in kind.__struct_fields__] == []


class AnyRequest:
    """Plausible values for the fields that permission checks read."""

    def __init__(self, kind, user):
        self.__dict__ = {name: example(hint) for name, hint in get_type_hints(kind).items()} | {"user": user}
        self.__dict__ |= {key: value for key, value in EXAMPLES.items() if key in self.__dict__}


EXAMPLES = {"job": "100-0", "path": "/vms", "place": "/", "userid": "bob@pve", "volume": "local:iso/a.iso"}


def example(hint):
    text = str(hint)
    if text.startswith("dict"):
        return {"name": "x"}
    if text.startswith(("list", "tuple")):
        return []
    return 100 if "int" in text else "local"


@pytest.mark.slow
async def test_the_daemon_serves_every_request_behind_its_check(tmp_path):
    async with alone(tmp_path / "node") as node:
        daemon = node.daemon
        services = {id(each) for each in vars(daemon).values() if isinstance(each, NodeService)}
        assert services <= set(map(id, daemon.in_start_order()))
        for _, route in handler_methods():
            if route.check is not require.no_user:
                with pytest.raises((Forbidden, Unauthenticated)):
                    await daemon.handlers[route.kind](AnyRequest(route.kind, "stranger@pve"))
                    pytest.fail(f"{route.kind.__name__} was served to an unknown user")
        assert set(daemon.router.loaded) == KINDS

"""Finds the store paths that a module writes by reading its source, so that code without a test is covered too.

It follows constants, f-strings, local variables, attributes of `self` and functions that return a path.
"""

import ast
import inspect
import sys
from functools import cache
from itertools import product

UNKNOWN = "100"  # stands for a value that is only known at run time; a valid node name and guest ID in a pattern
# The calls that write to the store, with the position and the keyword of their path, or of their paths as dict keys.
WRITERS = {
    "Write": (0, "path"),
    "Rename": (1, "target"),
    "TreeChange": (2, "written"),
    "beside": (0, "path"),
    "draft.put": (0, "path"),
    "_File": (0, "path"),
    "writes": (0, "files"),
    "writing": (0, "path"),
    "replacing": (1, "changed"),
    "store_write_all": (0, "files"),
}
DEPTH_MAX = 12


@cache
def source_of(module):
    tree = ast.parse(inspect.getsource(module))
    for node in ast.walk(tree):
        for child in ast.iter_child_nodes(node):
            child.parent = node
    return tree


def written_by(module):
    """UNKNOWN alone stands for a path that cannot be determined."""
    found = set()
    for call in (node for node in ast.walk(source_of(module)) if isinstance(node, ast.Call)):
        name = ast.unparse(call.func).partition("[")[0]
        if writer := WRITERS.get(name) or WRITERS.get(name.rpartition(".")[2]):
            given = [*call.args[writer[0] :][:1], *(each.value for each in call.keywords if each.arg == writer[1])]
            found.update(*(_values(each, module, 0) for each in given))
    return found


def _values(node, module, depth):
    def of(nodes, module=module):
        return {value for each in nodes for value in _values(each, module, depth + 1)} or {UNKNOWN}

    if depth > DEPTH_MAX:
        return {UNKNOWN}
    match node:
        case ast.Constant(str(text)):
            return {text}
        case ast.JoinedStr() | ast.BinOp(op=ast.Add()):
            parts = node.values if isinstance(node, ast.JoinedStr) else (node.left, node.right)
            texts = map("".join, product(*(of([each]) for each in parts)))
            return {UNKNOWN if text.startswith(UNKNOWN) else text for text in texts}
        case ast.FormattedValue(value) | ast.NamedExpr(value=value) | ast.DictComp(key=value):
            return of([value])
        case ast.IfExp(_, first, second):
            return of([first, second])
        case ast.Dict(keys, values):
            return of(key or value for key, value in zip(keys, values, strict=True))
        case ast.Call(ast.Attribute(value, "format")):
            return {text.replace("{}", UNKNOWN) for text in of([value])}
        case ast.Call(name) if inspect.isfunction(function := _global(name, module)):
            home = inspect.getmodule(function)
            if home.__name__.partition(".")[0] in sys.stdlib_module_names:
                return {UNKNOWN}
            bodies = (ast.walk(each) for each in source_of(home).body if getattr(each, "name", "") == function.__name__)
            return of((each.value for body in bodies for each in body if isinstance(each, ast.Return)), home)
        case ast.Attribute(_, "folder"):  # of a guest's kind
            return {"qemu-server", "lxc"}
        case ast.Subscript(name) if isinstance(table := _global(name, module), dict):
            return set(map(str, table.values()))
        case ast.Name() | ast.Attribute():
            return {value} if isinstance(value := _global(node, module), str) else of(_assigned(node))
    return {UNKNOWN}


def _global(node, module):
    if isinstance(node, ast.Attribute):
        return getattr(_global(node.value, module), node.attr, None)
    return vars(module).get(node.id) if isinstance(node, ast.Name) else None


def _assigned(name):
    """The values that the enclosing function assigns to a variable, or the enclosing class to an attribute."""
    scope, outer = name, ast.Module if isinstance(name, ast.Attribute) else ast.Module | ast.ClassDef
    while not isinstance(scope.parent, outer):
        scope = scope.parent
    for node in ast.walk(scope):
        if isinstance(node, ast.Assign | ast.AnnAssign | ast.NamedExpr):
            target = node.targets[0] if isinstance(node, ast.Assign) else node.target
            is_parallel = isinstance(target, ast.Tuple) and isinstance(node.value, ast.Tuple)
            for one, value in (
                zip(target.elts, node.value.elts, strict=False) if is_parallel else [(target, node.value)]
            ):
                if ast.unparse(one) == ast.unparse(name):
                    yield value

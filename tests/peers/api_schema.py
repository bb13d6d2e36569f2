"""Proxmox VE's schema for each endpoint that Quire implements, and the comparison of responses with it."""

import json
import re

from datacenter.api.table import ENDPOINTS
from tests.peers import peer_data

JSON_TYPES = {"string": (str,), "integer": (int,), "number": (int, float), "array": (list,), "object": (dict,)}


def unnamed(endpoint):
    return re.sub(r"{.+?}", "{}", endpoint)


def _without_path_parameters(name, method):
    return method | {
        "parameters": {key: each for key, each in method["parameters"].items() if f"{{{key}}}" not in name}
    }


METHODS = {
    unnamed(name): _without_path_parameters(name, method)
    for name, method in json.loads(peer_data("api/methods.json").read_text()).items()
}
OURS = {f"{each.method} {each.path}": each for each in ENDPOINTS}
SHARED = {name: METHODS[unnamed(name)] for name in OURS if unnamed(name) in METHODS}


def mismatches(value, schema, field=""):
    """Pairs of a field's dotted name and its fault."""
    kind = schema.get("type")
    if kind == "boolean" and (type(value) is not int or value not in (0, 1)):
        yield field, f"{value!r} is not 0 or 1"
    elif kind in JSON_TYPES and type(value) not in JSON_TYPES[kind]:
        yield field, f"{value!r:.40} is no {kind}"
    elif "enum" in schema and value not in schema["enum"]:
        yield field, f"{value!r} is not a listed value"
    elif isinstance(value, list):
        for item in value:
            yield from mismatches(item, schema.get("items", {}), field)
    elif isinstance(value, dict):
        for name, inner in schema.get("properties", {}).items():
            key, at = name.replace("[n]", "0"), f"{field}.{name}".lstrip(".")
            if key in value:
                yield from mismatches(value[key], inner, at)
            elif not inner.get("optional"):
                yield at, "is missing"

"""Every API endpoint with its parameters and response, from the OpenAPI description that the nodes serve."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import groupby

import msgspec

from cluster.guests import schema
from cluster.guests.keys import Kind
from datacenter.api.endpoint import Endpoint
from datacenter.api.openapi import FORM, document
from datacenter.api.table import ENDPOINTS
from docgen.permissions import required_permission, sorted_endpoints
from docgen.tables import code_list, escape, table

SECTION = re.compile(r"/nodes/\{node\}/(qemu|lxc|storage|firewall)|/cluster/(backup|config|firewall|ha)|/\w*")
GUEST_SETTINGS = {name for kind in Kind for name, _ in schema.declared(kind)}
MANY_PARAMETERS = 100  # only the endpoints that take every guest setting have more


class Schema(msgspec.Struct):
    """The parts of a JSON schema that the reference shows."""

    type: str | list[str] = "any"
    description: str = ""
    default: object = None
    enum: list[object] = []
    properties: dict[str, Schema] = {}
    required: list[str] = []
    items: Schema | bool | None = None
    reference: str = msgspec.field(name="$ref", default="")


class Parameter(msgspec.Struct):
    name: str
    required: bool
    schema: Schema


class Media(msgspec.Struct):
    schema: Schema


class Body(msgspec.Struct):
    content: dict[str, Media] = {}


class Operation(msgspec.Struct, rename="camel"):
    parameters: list[Parameter]
    responses: dict[str, Body]
    request_body: Body | None = None


class Components(msgspec.Struct):
    schemas: dict[str, Schema]


class Description(msgspec.Struct):
    paths: dict[str, dict[str, Operation]]
    components: Components


def lines() -> Iterator[str]:
    description = msgspec.json.decode(document(ENDPOINTS, ""), type=Description)
    for section, endpoints in groupby(sorted(sorted_endpoints(), key=_section), key=_section):
        yield f"\n## `{section}`"
        for endpoint in endpoints:
            operation = description.paths[endpoint.path][endpoint.method.lower()]
            (response,) = operation.responses["200"].content.values()
            data = response.schema.properties.get("data")
            yield f"\n### `{endpoint.method} {endpoint.path}`\n\n{escape(endpoint.summary)}\n"
            yield f"- Permission: {required_permission(endpoint)}"
            yield f"- Returns: {_shape(data, description.components) if data else 'a file'}"
            yield from _parameters(operation)


def _section(endpoint: Endpoint) -> str:
    found = SECTION.match(endpoint.path)
    assert found
    return found[0]


def _shape(data: Schema, components: Components) -> str:
    data = components.schemas.get(data.reference.rpartition("/")[2], data)
    if isinstance(data.items, Schema):
        return f"array of {_shape(data.items, components)}"
    if 0 < len(data.properties) <= MANY_PARAMETERS:
        return f"object with {code_list(data.properties)}"
    return _type(data)


def _type(value: Schema) -> str:
    return code_list(map(str, value.enum)) or (value.type if isinstance(value.type, str) else " or ".join(value.type))


def _parameters(operation: Operation) -> Iterator[str]:
    parameters = list(operation.parameters)
    if operation.request_body:
        body = operation.request_body.content[FORM].schema
        parameters += [Parameter(name, name in body.required, each) for name, each in body.properties.items()]
    if len(parameters) > MANY_PARAMETERS:
        yield "- Also accepts every [guest setting](guest-settings.md)."
        parameters = [each for each in parameters if not {each.name, each.name.rstrip("0123456789")} & GUEST_SETTINGS]
    if parameters:
        yield from table(("Parameter", "Type", "Default", "Description"), map(_row, parameters))


def _row(parameter: Parameter) -> tuple[str, ...]:
    value = parameter.schema
    default = "required" if parameter.required else "" if value.default in (None, "") else f"`{value.default}`"
    return f"`{parameter.name}`", _type(value), default, escape(value.description)

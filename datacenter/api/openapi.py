"""The description of the API for programs, OpenAPI 3.1, made from the table of endpoints and nothing else.

msgspec describes the types; here that is put into OpenAPI's frame. Where the wire differs from the type it is said
as it is on the wire: truths are 0 and 1.
"""

from __future__ import annotations

import re
from functools import cache
from typing import Any

import msgspec

from cluster import codec
from datacenter.api.endpoint import Endpoint, Row
from datacenter.api.permission import PUBLIC

REFERENCE = "#/components/schemas/{name}"
FORM, JSON = "application/x-www-form-urlencoded", "application/json"
ANSWER_TYPE = "application/json;charset=UTF-8"
FILE = {"description": "The file contents.", "content": {"application/octet-stream": {"schema": {"type": "string"}}}}
TRUTH = {"type": "integer", "enum": [0, 1]}
# Refusals every endpoint may give; what they hold is `Refusal`.
REFUSALS = {
    "400": "A parameter is invalid. `errors` lists each invalid parameter and the reason.",
    "403": "The authenticated user does not have the required permission.",
    "404": "The resource does not exist.",
    "409": "The resource has changed since it was read: the digest does not match.",
    "424": "The node is not in a cluster.",
    "500": "The operation failed. `message` contains the reason.",
    "501": "The operation is not implemented.",
    "503": "A required service is unavailable, or the server is busy.",
    "504": "The outcome of the operation is unknown.",
    "595": "The remote node is unreachable.",
    "596": "The identity of the remote node could not be verified.",
}

# Said by the web server before the API is asked, with no body.
AT_THE_DOOR = {
    "401": "The request is not authenticated, or the CSRF token is missing. A failed sign-in includes a response body.",
    "408": "The server timed out waiting for the request.",
    "413": "The request body is too large.",
    "431": "The URL or the request headers are too long.",
}


class Refusal(Row):
    """An error response."""

    data: None
    message: str
    errors: dict[str, str] | msgspec.UnsetType = msgspec.UNSET


@cache
def document(endpoints: tuple[Endpoint, ...], version: str) -> bytes:
    paths: dict[str, dict[str, Any]] = {}
    types = [each.returns for each in endpoints] + [each.parameters for each in endpoints] + [Refusal]
    schemas, components = msgspec.json.schema_components(types, ref_template=REFERENCE)
    refused = {status: {"$ref": f"#/components/responses/{status}"} for status in (*REFUSALS, *AT_THE_DOOR)}
    for endpoint, answer, asked in zip(endpoints, schemas, schemas[len(endpoints) :], strict=False):
        parameters = components[asked["$ref"].rpartition("/")[2]]
        paths.setdefault(endpoint.path, {})[endpoint.method.lower()] = {
            **_operation(endpoint, _on_the_wire(parameters)),
            "responses": {"200": FILE if endpoint.returns is bytes else _answer(answer), **refused},
        }
    used = {asked["$ref"].rpartition("/")[2] for asked in schemas[len(endpoints) : -1]}
    encoded = codec.to_json(
        {
            "openapi": "3.1.0",
            "info": {
                "title": "Quire",
                "version": version,
                "description": "The Quire REST API, available on every node in the cluster.",
            },
            "servers": [{"url": "/api2/json"}],
            "paths": paths,
            "components": {
                "schemas": {name: _as_returned(schema) for name, schema in components.items() if name not in used},
                "responses": _refusals(),
                "securitySchemes": {
                    "ticket": {"type": "apiKey", "in": "cookie", "name": "PVEAuthCookie"},
                    "token": {"type": "apiKey", "in": "header", "name": "Authorization"},
                },
            },
        }
    )
    # msgspec qualifies ambiguous schema names by module. Generated clients use them, so they omit the subpackage.
    return re.sub(rb'(datacenter\.api\.)\w+\.(?=\w+\.\w+")', rb"\1", encoded)


def _operation(endpoint: Endpoint, parameters: dict[str, Any]) -> dict[str, Any]:
    in_path = re.findall(r"{(\w+)}", endpoint.path)
    properties, required = parameters.get("properties", {}), set(parameters.get("required", []))
    others = {name: schema for name, schema in properties.items() if name not in in_path}
    operation: dict[str, Any] = {
        "operationId": f"{endpoint.method.lower()}{endpoint.path.replace('/', '_')}",
        "summary": endpoint.summary,
        "tags": [endpoint.path.split("/")[1] or "version"],
        "parameters": [_parameter(name, properties[name], "path", True) for name in in_path],
        "security": [] if endpoint.permission == PUBLIC else [{"ticket": []}, {"token": []}],
        "x-permission": endpoint.permission.described(),
    }
    if endpoint.method in ("GET", "DELETE"):
        operation["parameters"] += [
            _parameter(name, schema, "query", name in required) for name, schema in others.items()
        ]
    elif others:
        body = {
            "type": "object",
            "properties": others,
            "required": sorted(required & others.keys()),
            "additionalProperties": False,
        }
        operation["requestBody"] = {
            "required": bool(required & others.keys()),
            "content": {FORM: {"schema": body}, JSON: {"schema": body}},
        }
    return operation


def _parameter(name: str, schema: dict[str, Any], place: str, required: bool) -> dict[str, Any]:
    return {"name": name, "in": place, "required": required, "schema": schema}


def _answer(schema: dict[str, Any]) -> dict[str, Any]:
    envelope = {
        "type": "object",
        "properties": {"data": schema, "total": {"type": "integer"}},
        "required": ["data"],
        "additionalProperties": False,
    }
    return {"description": "The request succeeded.", "content": {ANSWER_TYPE: {"schema": envelope}}}


def _refusals() -> dict[str, Any]:
    content = {ANSWER_TYPE: {"schema": {"$ref": REFERENCE.format(name="Refusal")}}}
    at_the_door = {status: {"description": text} for status, text in AT_THE_DOOR.items()}
    return {status: {"description": text, "content": content} for status, text in REFUSALS.items()} | at_the_door


def _as_returned(schema: dict[str, Any]) -> dict[str, Any]:
    """A response always contains the fields that have a default."""
    defaults = [name for name, field in schema.get("properties", {}).items() if "default" in field]
    return {**schema, "required": [*schema.get("required", ()), *defaults]} if defaults else schema


def _on_the_wire(schema: Any) -> Any:
    """A schema of parameters as they are sent: no null, for what is not given is left out; truths as numbers; patterns
    in the spelling all languages share."""
    if isinstance(schema, list):
        return [_on_the_wire(each) for each in schema]
    if not isinstance(schema, dict):
        return schema
    some = [each for each in schema.get("anyOf", ()) if each != {"type": "null"}]
    if len(some) == 1:
        rest = {key: value for key, value in schema.items() if key not in ("anyOf", "default")}
        return _on_the_wire({**some[0], **rest})
    if schema.get("type") == "boolean":
        return {**schema, **TRUTH, **({"default": int(schema["default"])} if "default" in schema else {})}
    found = {key: _on_the_wire(value) for key, value in schema.items()}
    if isinstance(found.get("pattern"), str):
        found["pattern"] = found["pattern"].replace(r"\A", "^").replace(r"\Z", "$")
    return found

"""`pveum`: manage users, groups, roles, tokens, realms, pools and permissions."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from functools import partial

from cluster.cli.arguments import Values, argument
from cluster.cli.dispatch import dispatch
from cluster.cli.endpoints import Action, ApiCommands, Invocation, as_table
from cluster.cli.output import OUTPUT, is_text, present, print_result
from cluster.cli.terminal import prompt_password
from cluster.cli.web_api import WebApi

COMMANDS = ApiCommands("pveum", WebApi)
# The path and the columns of each kind of object. The first column is its ID.
_OBJECTS = {
    "user": ("/access/users", "userid comment email enable expire firstname groups keys lastname realm-type"),
    "group": ("/access/groups", "groupid comment users"),
    "role": ("/access/roles", "roleid privs special"),
    "realm": ("/access/domains", "realm type comment tfa"),
    "pool": ("/pools", "poolid comment"),
}
_TOKENS = "/access/users/{userid}/token"
_TOKEN, _FACTORS = f"{_TOKENS}/{{tokenid}}", "/access/tfa/{userid}"


def list_objects(columns: list[str], call: Invocation) -> None:
    rows = sorted(call.request(), key=lambda row: row[columns[0]])
    print_result(call.values, rows, [*columns, "members"] if "poolid" in call.parameters else columns)


def show_permissions(call: Invocation) -> None:
    if "tokenid" in call.values:
        call.parameters["userid"] += f"!{call.values['tokenid']}"
    found = call.request()
    rows = [
        {"ACL path": path, "Permissions": f"{name} (*)" if propagates else name}
        for path, privileges in sorted(found.items())
        for name, propagates in sorted(privileges.items())
    ]
    print_result(call.values, rows if is_text(call.values) else found)
    if is_text(call.values) and not call.values.get("quiet"):
        print("Permissions marked with '(*)' have the 'propagate' flag set.")


def list_factors(call: Invocation) -> None:
    if "userid" in call.parameters:
        lines = list(_factor_lines(result := call.request(), ""))
    else:
        result, lines = call.api.request("GET /access/tfa", call.parameters), []
        for user in sorted(result, key=lambda each: each["userid"]):
            lines += [f"{user['userid']}:", *_factor_lines(user["entries"], "    ")]
    if not call.values.get("quiet"):
        present(result, call.values, lines[:-1])


def _factor_lines(factors: list[Values], indent: str) -> Iterator[str]:
    for factor in factors:
        yield f"{indent}{factor['type'] + ':':<9} {factor['id']}"
        yield f"{indent}    {factor.get('description', '')}"
        yield ""


def delete_factors(call: Invocation) -> None:
    given = call.parameters
    for factor in [given] if "id" in given else call.api.request(f"GET {_FACTORS}", given):
        call.api.request(call.endpoint, given | {"id": factor["id"]})


def show_ticket(call: Invocation) -> None:
    call.parameters["password"] = prompt_password("Enter password: ")
    print(call.request().get("ticket", ""))


def _add(synopsis: str, endpoint: str, action: Action | None = None) -> None:
    COMMANDS.derive(synopsis, endpoint, action or as_table(), *OUTPUT, bare_flags=True)


for _noun, (_path, _columns) in _OBJECTS.items():
    _id = _columns.split()[0]
    _one = _path if _noun == "pool" else f"{_path}/{{{_id}}}"  # a nested pool's ID contains slashes
    _add(f"{_noun} list", f"GET {_path}", partial(list_objects, _columns.split()))
    _add(f"{_noun} add <{_id}>", f"POST {_path}")
    _add(f"{_noun} modify <{_id}>", f"PUT {_one}")
    _add(f"{_noun} delete <{_id}>", f"DELETE {_one}")
_add("realm sync <realm>", "POST /access/domains/{realm}/sync", Invocation.run)
_add("user token list <userid>", f"GET {_TOKENS}", as_table("tokenid comment expire privsep"))
_add("user token add <userid> <tokenid>", f"POST {_TOKEN}")
_add("user token modify <userid> <tokenid>", f"PUT {_TOKEN}")
_add("user token delete <userid> <tokenid>", f"DELETE {_TOKEN}")
_add("user tfa list [<userid>]", f"GET {_FACTORS}", list_factors)
_add("user tfa unlock <userid>", "PUT /access/users/{userid}/unlock-tfa", Invocation.run)
_add("acl list", "GET /access/acl", as_table("path roleid type ugid propagate"))
COMMANDS.derive("acl modify <path>", "PUT /access/acl", text="Grant roles on a path.", fixed={"delete": False})
COMMANDS.derive("acl delete <path>", "PUT /access/acl", text="Revoke roles on a path.", fixed={"delete": True})
COMMANDS.derive(
    "user tfa delete <userid>",
    f"DELETE {_FACTORS}/{{id}}",
    delete_factors,
    text="Delete one or all of a user's second factors.",
    without="password",
)
COMMANDS.derive("user permissions [<userid>]", "GET /access/permissions", show_permissions, *OUTPUT)
COMMANDS.derive(
    "user token permissions <userid>", "GET /access/permissions", show_permissions, argument("tokenid", ""), *OUTPUT
)
COMMANDS.derive("passwd <userid>", "PUT /access/password", fixed={"password": True})  # True prompts for it
COMMANDS.derive("ticket <username>", "POST /access/ticket", show_ticket, without="password")

# Older names, such as useradd and aclmod, which many guides use.
_ALIASES = {
    f"{noun}{verb[:3]}": f"{noun} {verb}"
    for noun in ("user", "group", "role", "acl")
    for verb in ("add", "modify", "delete")
}
for _alias, _name in (_ALIASES | {"user token remove": "user token delete"}).items():
    if _name in COMMANDS:
        COMMANDS.alias(_alias, _name)


def main() -> int:
    return dispatch(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())

"""`pveum`: manage users, groups, roles, tokens, realms, pools and permissions."""

from __future__ import annotations

import sys
from functools import partial

from cluster.cli import main as pvecm
from cluster.cli.arguments import Commands, Values, argument, flag, option, pick
from cluster.cli.endpoints import OUTPUT, Api, add_call, print_result, read_password
from cluster.cli.output import is_text
from cluster.control.blocking import BlockingClient

COMMANDS = Commands("pveum")
USER, TOKEN = argument("userid", "User ID, such as ada@pve"), argument("tokenid", "Name of the token")
# The path and the columns of each kind of object. The first column is its ID.
_OBJECTS = {
    "user": ("/access/users", "userid comment email enable expire firstname groups keys lastname realm-type"),
    "group": ("/access/groups", "groupid comment users"),
    "role": ("/access/roles", "roleid privs special"),
    "realm": ("/access/domains", "realm type comment tfa"),
    "pool": ("/pools", "poolid comment"),
}
_TOKENS = "/access/users/{userid}/token"
_add = partial(add_call, COMMANDS)

for _noun, (_path, _columns) in _OBJECTS.items():
    _id = argument(_columns.split()[0], f"ID of the {_noun}")
    _one = _path if _noun == "pool" else f"{_path}/{{{_id.name}}}"  # a nested pool's ID contains slashes
    _add(f"{_noun} list", f"List the {_noun}s.", f"GET {_path}", columns=_columns)
    _add(f"{_noun} add", f"Add a {_noun}.", f"POST {_path}", _id)
    _add(f"{_noun} modify", f"Change a {_noun}.", f"PUT {_one}", _id)
    _add(f"{_noun} delete", f"Delete a {_noun}.", f"DELETE {_one}", _id)
_add(
    "realm sync",
    "Synchronize a realm.",
    "POST /access/domains/{realm}/sync",
    argument("realm", "ID of the realm"),
    silent=True,
)
_add("user token list", "List a user's tokens.", f"GET {_TOKENS}", USER, columns="tokenid comment expire privsep")
_add("user token add", "Add a token, and print its secret.", f"POST {_TOKENS}/{{tokenid}}", USER, TOKEN)
_add("user token modify", "Change a token.", f"PUT {_TOKENS}/{{tokenid}}", USER, TOKEN)
_add("user token delete", "Delete a token.", f"DELETE {_TOKENS}/{{tokenid}}", USER, TOKEN)
_add("user tfa list", "List a user's second factors.", "GET /access/tfa/{userid}", USER)
_add("user tfa unlock", "Unlock a user's second factors.", "PUT /access/users/{userid}/unlock-tfa", USER, silent=True)
_add("acl list", "List the permissions.", "GET /access/acl", columns="path roleid type ugid propagate")


def change_acl(values: Values, daemon: BlockingClient, *, delete: bool) -> None:
    given = pick(values, "path", "users", "groups", "tokens", "roles", "propagate") | {"delete": delete}
    Api(daemon).request("PUT", "/access/acl", given.items())


for _verb, _text in (("modify", "Grant roles on a path."), ("delete", "Revoke roles on a path.")):
    COMMANDS.add(
        f"acl {_verb}",
        _text,
        argument("path", "ACL path, such as /vms/100"),
        *(option(name, f"Comma-separated list of {name}") for name in ("roles", "users", "groups", "tokens")),
        flag("propagate", "Also apply to the paths below (default)"),
    )(partial(change_acl, delete=_verb == "delete"))


@COMMANDS.add(
    "user permissions",
    "Show a user's privileges.",
    USER._replace(optional=True),
    option("path", "Only this path"),
    *OUTPUT,
)
@COMMANDS.add(
    "user token permissions", "Show a token's privileges.", USER, TOKEN, option("path", "Only this path"), *OUTPUT
)
def permissions(values: Values, daemon: BlockingClient) -> None:
    given = pick(values, "userid", "path")
    if "tokenid" in values:
        given["userid"] += f"!{values['tokenid']}"
    found = Api(daemon).request("GET", "/access/permissions", given.items())
    rows = [
        {"ACL path": path, "Permissions": f"{name} (*)" if propagates else name}
        for path, privileges in sorted(found.items())
        for name, propagates in sorted(privileges.items())
    ]
    print_result(values, rows if is_text(values) else found)


@COMMANDS.add("passwd", "Change a user's password.", USER)
def set_password(values: Values, daemon: BlockingClient) -> None:
    Api(daemon).request("PUT", "/access/password", [("userid", values["userid"]), ("password", read_password())])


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
    return pvecm.main(commands=COMMANDS)


if __name__ == "__main__":
    sys.exit(main())

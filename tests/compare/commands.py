"""The command line that does the same as an API call. `pvesh` serves the methods that are not listed."""

from tests.compare.areas import CT, VM, N

_TOKEN, _CONTENT = "/access/users/{userid}/token", f"{N}/storage/{{storage}}/content"
COMMANDS = {
    f"GET {N}/qemu": "qm list",
    f"POST {N}/qemu": "qm create <vmid>",
    f"PUT {VM}/resize": "qm resize <vmid> <disk> <size>",
    f"POST {VM}/move_disk": "qm disk move <vmid> <disk>",
    f"PUT {VM}/unlink": "qm disk unlink <vmid>",
    f"GET {VM}/cloudinit": "qm cloudinit pending <vmid>",
    f"GET {VM}/cloudinit/dump": "qm cloudinit dump <vmid> <type>",
    f"GET {N}/lxc": "pct list",
    f"POST {N}/lxc": "pct create <vmid> <ostemplate>",
    f"PUT {CT}/resize": "pct resize <vmid> <disk> <size>",
    f"POST {N}/vzdump": "vzdump",
    "POST /storage": "pvesm add <type> <storage>",
    "PUT /storage/{storage}": "pvesm set <storage>",
    "DELETE /storage/{storage}": "pvesm remove <storage>",
    f"GET {N}/storage": "pvesm status",
    f"GET {_CONTENT}": "pvesm list <storage>",
    f"POST {_CONTENT}": "pvesm alloc <storage> <vmid> <filename> <size>",
    f"GET {_TOKEN}": "pveum user token list <userid>",
    f"POST {_TOKEN}/{{tokenid}}": "pveum user token add <userid> <tokenid>",
    f"DELETE {_TOKEN}/{{tokenid}}": "pveum user token delete <userid> <tokenid>",
    "GET /access/acl": "pveum acl list",
    "GET /access/permissions": "pveum user permissions",
    "GET /pools": "pveum pool list",
    "POST /pools": "pveum pool add <poolid>",
    "PUT /pools": "pveum pool modify <poolid>",
    "DELETE /pools": "pveum pool delete <poolid>",
    "GET /cluster/ha/resources": "ha-manager config",
    "POST /cluster/ha/resources": "ha-manager add <sid>",
    "PUT /cluster/ha/resources/{sid}": "ha-manager set <sid>",
    "DELETE /cluster/ha/resources/{sid}": "ha-manager remove <sid>",
    "GET /cluster/ha/rules": "ha-manager rules config",
    "POST /cluster/ha/rules": "ha-manager rules add <type> <rule>",
    f"GET {N}/config": "pvenode config get",
    f"PUT {N}/config": "pvenode config set",
}
for _program, _guest in (("qm", VM), ("pct", CT)):
    COMMANDS |= {
        f"DELETE {_guest}": f"{_program} destroy <vmid>",
        f"GET {_guest}/config": f"{_program} config <vmid>",
        f"PUT {_guest}/config": f"{_program} set <vmid>",
        f"GET {_guest}/pending": f"{_program} pending <vmid>",
        f"GET {_guest}/status/current": f"{_program} status <vmid>",
        f"POST {_guest}/clone": f"{_program} clone <vmid> <newid>",
        f"POST {_guest}/template": f"{_program} template <vmid>",
        f"GET {_guest}/snapshot": f"{_program} listsnapshot <vmid>",
        f"POST {_guest}/snapshot": f"{_program} snapshot <vmid> <snapname>",
        f"DELETE {_guest}/snapshot/{{snapname}}": f"{_program} delsnapshot <vmid> <snapname>",
        f"POST {_guest}/snapshot/{{snapname}}/rollback": f"{_program} rollback <vmid> <snapname>",
    }
    for _action in ("start", "stop", "shutdown", "suspend", "resume"):
        COMMANDS[f"POST {_guest}/status/{_action}"] = f"{_program} {_action} <vmid>"
for _noun, _path, _id in (
    ("user", "users", "userid"),
    ("group", "groups", "groupid"),
    ("role", "roles", "roleid"),
    ("realm", "domains", "realm"),
):
    COMMANDS |= {
        f"GET /access/{_path}": f"pveum {_noun} list",
        f"POST /access/{_path}": f"pveum {_noun} add <{_id}>",
        f"PUT /access/{_path}/{{{_id}}}": f"pveum {_noun} modify <{_id}>",
        f"DELETE /access/{_path}/{{{_id}}}": f"pveum {_noun} delete <{_id}>",
    }
_VERBS = {"GET": "get", "POST": "create", "PUT": "set", "DELETE": "delete"}


def command_line(method, path, parameters):
    """The name of the command, and its words. `path` has its parameters filled in."""
    synopsis = COMMANDS.get(method, "").split()
    arguments = [word.strip("<>") for word in synopsis if word.startswith("<")]
    options = {name: value for name, value in parameters.items() if f"{{{name}}}" not in method}
    if not synopsis or not all(isinstance(parameters.get(name), str | int) for name in arguments):
        verb = _VERBS[method.split()[0]]
        return f"pvesh {verb} {method.split()[1]}", ["pvesh", verb, path, *_options(options), "--output-format", "json"]
    name = synopsis[: len(synopsis) - len(arguments)]
    options = {key: value for key, value in options.items() if key not in arguments}
    if name == ["vzdump"] and "vmid" in options:  # it takes any number of IDs as arguments
        ids = options.pop("vmid")
        return "vzdump", ["vzdump", *map(str, ids if isinstance(ids, list) else [ids]), *_options(options)]
    return " ".join(name), [*name, *(str(parameters[each]) for each in arguments), *_options(options)]


def _options(parameters):
    for name, value in parameters.items():
        for each in value if isinstance(value, list) else [value]:
            yield from (f"--{name}", str(int(each) if isinstance(each, bool) else each))

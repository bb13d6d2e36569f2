"""Generates steps from the schema, a seed, and the state that the earlier steps have left on Proxmox VE."""

import json
import re
import shlex
from dataclasses import dataclass, replace
from urllib.parse import quote

from tests.compare import areas, examples
from tests.compare.commands import command_line
from tests.compare.nodes import NODE, ROOT
from tests.compare.state import BACKUPS, USERS, newest_backup

# The share of steps, or of values, of each kind.
INVALID, RESTRICTED, AS_JSON, AS_COMMAND, TWICE, EXISTING = 0.1, 0.15, 0.25, 0.05, 0.25, 0.8
WITH_LIST = 0.25


@dataclass(frozen=True)
class Step:
    """`method` is "METHOD /path" as in the schema. `form` is form, json or command."""

    method: str
    parameters: dict
    user: str = ROOT
    form: str = "form"
    is_spoiled: bool = False

    @property
    def verb(self):
        return self.method.split()[0]

    @property
    def path(self):
        safe = "@:!" if self.form == "command" else ""
        return re.sub(r"{(.+?)}", lambda name: quote(str(self.parameters[name[1]]), safe), self.method.split()[1])

    @property
    def name(self):
        """The method or the command."""
        return self._command[0] if self.form == "command" else self.method

    def run(self, node):
        backups = {name: newest_backup(node, value) for name, value in self.parameters.items() if value in BACKUPS}
        step = replace(self, parameters=self.parameters | backups)
        if self.form == "command":
            return node.command(step._command[1])
        return node.call(self.verb, step.path, step._outside_path, self.user, self.form == "json")

    def __str__(self):
        if self.form == "command":
            return shlex.join(self._command[1])
        given = json.dumps(self._outside_path, ensure_ascii=False)
        return (
            f"{self.verb} {self.path} {given}"
            + " in JSON" * (self.form == "json")
            + f" as {self.user}" * (self.user != ROOT)
        )

    @property
    def _command(self):
        return command_line(self.method, self.path, self.parameters)

    @property
    def _outside_path(self):
        return {name: value for name, value in self.parameters.items() if f"{{{name}}}" not in self.method}


class Generator:
    def __init__(self, random, area, methods, formats):
        self._random, self._area, self._methods, self._formats = random, area, methods, formats
        self._choices = areas.methods_of(area, methods)
        self._weights = [4 if re.search(area.often, each) else 1 for each in self._choices]
        self._waiting = [Step(method, self._on_node(method) | given) for method, given in area.setup]
        self._method, self._state = "", None

    def next(self, state):
        if self._waiting:
            return self._waiting.pop(0)
        (self._method,), self._state = self._random.choices(self._choices, self._weights), state
        schema = self._random.choice(self._methods[self._method])
        settings = [name for name in schema if schema[name].get("optional") and name not in ("delete", "digest")]
        self._names = [name for name in settings if areas.may_give(self._area, self._method, name)]
        parameters = {self._indexed(name): self._value(name, schema[name]) for name in self._chosen(schema, "")}
        if is_spoiled := self._chance(INVALID):
            self._spoil(parameters)
        step = replace(self._step(schema, parameters), is_spoiled=is_spoiled)
        if step.verb != "GET" and self._chance(TWICE):
            self._waiting.append(step)
        return step

    def _step(self, schema, parameters):
        if self._chance(RESTRICTED):
            return Step(self._method, parameters, self._random.choice(list(USERS)))
        # The commands prompt for passwords, and read keys from a file.
        is_scriptable = not re.search("password|sshkeys|ssh-public-keys", " ".join(parameters))
        if is_scriptable and self._chance(AS_COMMAND):
            return Step(self._method, parameters, form="command")
        if not self._method.startswith(("POST", "PUT")) or not self._chance(AS_JSON):
            return Step(self._method, parameters)
        flags = [name for name, value in parameters.items() if schema.get(name, {}).get("type") == "boolean"]
        as_booleans = {name: bool(parameters[name]) for name in flags if parameters[name] in (0, 1)}
        return Step(self._method, parameters | as_booleans, form="json")

    def _chosen(self, schema, prefix):
        """The required parameters or properties, and a few of the others."""
        names = [name for name in sorted(schema) if not {"alias", "keyAlias"} & schema[name].keys()]
        needed = [
            name
            for name in names
            if not schema[name].get("optional")
            or f"{{{name}}}" in self._method
            or schema[name].get("default_key")
            or (self._is_usual(prefix + name) and self._chance(0.95))
        ]
        others = [each for each in names if each not in needed]
        others = [each for each in others if prefix or areas.may_give(self._area, self._method, each)]
        others = [each for each in others if not each.endswith("digest") or self._chance(0.1)]  # always a wrong one
        lists = [each for each in others if str(schema[each].get("format")).endswith("-list")]
        if lists and self._chance(WITH_LIST):  # lists have many spellings
            needed.append(others.pop(others.index(self._random.choice(lists))))
        count = self._random.choice((1, 1, 2) if self._method.startswith("PUT") and not prefix else (0, 1, 1, 2, 3))
        return needed + self._random.sample(others, min(count, len(others)))

    def _is_usual(self, name):
        if self._method in self._area.usual and "." not in name:
            return name in self._area.usual[self._method]
        return re.fullmatch(examples.USUAL, f"{self._method} {name}")

    def _spoil(self, parameters):
        names = [name for name in parameters if f"{{{name}}}" not in self._method and name not in ("timeout", "path")]
        if not names or self._chance(0.1):
            parameters["unknown"] = 1
        elif self._chance(0.15):
            del parameters[self._random.choice(names)]
        else:
            parameters[self._random.choice(names)] = self._random.choice(examples.INVALID)

    def _value(self, name, schema):
        if schema.get("type") == "array":
            return [self._value(name, schema.get("items", {})) for _ in range(self._random.randint(1, 2))]
        format_ = schema.get("format") or ""
        properties = format_ if isinstance(format_, dict) else self._formats.get(format_)
        if properties and name != "sshkeys":
            return self._property_string(name, properties)
        if name in ("delete", "revert") and schema.get("type") == "string":
            return self._list(
                [self._existing([self._indexed(each) for each in self._names or ["none"]]) for _ in range(2)]
            )
        if format_.endswith("-list"):
            return self._list([self._single(name, format_.removesuffix("-list"), {}) for _ in range(4)], "." in name)
        return self._single(name, format_, schema)

    def _list(self, items, is_property=False):
        items = list(dict.fromkeys(map(str, items)))[: self._random.choice((1, 2, 2))]
        separator = ";" if is_property else self._random.choice((",", ",", ";", " ", None, None))
        return items if separator is None else separator.join(items)

    def _property_string(self, name, properties):
        parts = []
        for key in self._chosen(properties, f"{name}."):
            value = self._value(f"{name}.{key}", properties[key])
            parts.append(str(value) if properties[key].get("default_key") and self._chance(0.8) else f"{key}={value}")
        return ",".join(parts)

    def _single(self, name, format_, schema):
        if found := self._area.usual.get(self._method, {}).get(name) or self._from_state(name):
            return self._random.choice(found)
        key = f"{self._method} {name}"
        if listed := next((each for pattern, each in examples.PARAMETERS.items() if re.fullmatch(pattern, key)), None):
            return self._existing(listed)
        if "enum" in schema:
            return self._random.choice(sorted(schema["enum"]))
        if schema.get("type") == "boolean":
            return self._random.randint(0, 1)
        if format_ in examples.FORMATS:
            return self._existing(examples.FORMATS[format_])
        if schema.get("type") in ("integer", "number"):
            lowest = int(float(schema.get("minimum", 0)))
            return min(lowest + self._random.randint(0, 2), int(float(schema.get("maximum", lowest + 2))))
        return self._existing(_matching(schema.get("pattern")) or examples.NAMES)

    def _from_state(self, name):
        """Guests and volumes that exist, or IDs that are free."""
        if name == "volume" and "/lxc/" not in self._method and self._area is not areas.AREAS["backups"]:
            paths = [each for each in self._state.volumes if "/images/" in each] or ["one/images/102/vm-102-disk-0.raw"]
            return [each.replace("/images/", ":") for each in paths] + ["one:iso/none.iso"]
        if name not in ("vmid", "newid") or not self._chance(EXISTING):
            return []
        if name == "newid" or re.fullmatch(r"POST \S+/(qemu|lxc)", self._method):
            return [each for each in examples.VMIDS if each not in self._state.guests()]
        kind = "qemu-server" if "/qemu/" in self._method else "lxc" if "/lxc/" in self._method else r"[\w-]+"
        return sorted(self._state.guests(kind))

    def _existing(self, values):
        """Prefers what the files mention, unless the step creates something."""
        words = set(re.findall(r"[\w@.-]+", " ".join(self._state.files.values())))
        mentioned = [each for each in values if str(each) in words]
        prefers = mentioned and self._chance(EXISTING / 2 if self._method.startswith("POST") else EXISTING)
        return self._random.choice(mentioned if prefers else values)

    def _indexed(self, name):
        return name.replace("[n]", self._random.choice("001"))

    def _chance(self, share):
        return self._random.random() < share

    @staticmethod
    def _on_node(method):
        return {"node": NODE} if "{node}" in method else {}


def _matching(pattern):
    """The candidates that match a Perl pattern, if Python understands it."""
    try:
        compiled = re.compile(re.sub(r"\(\?\^\w*:", "(?:", pattern or "$^"))
    except re.error:
        return []
    return [each for each in examples.ANYTHING if compiled.fullmatch(each)]

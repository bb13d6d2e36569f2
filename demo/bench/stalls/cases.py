"""The requests for one endpoint: its valid example, with one parameter at a time replaced by an extreme value."""

from __future__ import annotations

import itertools
import random
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from msgspec import inspect

from cluster.guests import schema
from cluster.guests.keys import Kind
from datacenter.api import parameters
from datacenter.api.config.option_keys import OPTIONS
from datacenter.api.endpoint import Endpoint
from datacenter.web.channel import BODY_BYTES_MAX, HEADER_BYTES_MAX
from demo.bench.stalls import configs, examples, values
from demo.bench.stalls.run import STORED
from demo.bench.stalls.values import Shape

# Values that the seed rarely chooses, but that are known to be hard
_ALWAYS = {
    ("PUT /cluster/options", "next-id"): Shape("a", " ", "a"),
    ("PUT /cluster/mapping/usb/{id}", "map"): Shape("node=a,id=10c4:ea60", "\nnode=a§,id=10c4:ea60"),
    ("POST /nodes/{node}/vzdump", "vmid"): Shape("100", ",§"),
    ("POST /access/tfa/{userid}", "totp"): Shape(f"otpauth://totp/a?secret={'A' * 32}&period={2**40}"),
}


@dataclass(frozen=True, slots=True)
class Case:
    label: str
    given: dict[str, Any]


def cases(endpoint: Endpoint, seed: int) -> Iterator[Iterable[Case]]:
    """A sequence for each parameter and for each option of a property string. The most promising cases come first."""
    yield from ([each] for each in _whole_configs(endpoint))
    types = parameters.types_of(endpoint.parameters)
    series: dict[str, list[str]] = {}  # scsi0 to scsi30 are sent together
    for name in types:
        first = re.sub("[0-9]+$", "0", name)
        series.setdefault(first if first in types else name, []).append(name)
    sent: set[tuple[str, int]] = set()  # the drive types share most options, so one type is chosen for each
    for name, names in random.Random(f"{seed} {endpoint.method}").sample(list(series.items()), len(series)):
        dice = random.Random(f"{seed} {endpoint.method} {endpoint.path} {name}")
        described = inspect.type_info(types[name])
        described = described.type if isinstance(described, inspect.Metadata) else described
        if isinstance(described, inspect.StrType | inspect.ListType):
            if shape := _ALWAYS.get((examples.label(endpoint), name)):
                yield _texts(endpoint, names, described, iter([shape]))
            for index, families in enumerate(_shapes(endpoint, name, sent)):
                yield _texts(endpoint, names[:1] if index else names, described, _mixed(families, dice))
        else:
            yield [Case(f"{name}={each}", {name: each}) for each in _scalars(endpoint, name, described)]


def _whole_configs(endpoint: Endpoint) -> Iterator[Case]:
    if _setting(endpoint, "net0"):
        yield from itertools.starmap(Case, configs.REQUESTS[endpoint.path.split("/")[3]].items())
    elif examples.label(endpoint) == "PUT /quire/store/file":
        for guest, stored in configs.STORED.items():
            for label, settings in stored.items():
                content = "".join(f"{key}: {value}\n" for key, value in settings.items())
                yield Case(f"{STORED} {guest} with {label}", {"path": f"nodes/alpha/{guest}.conf", "content": content})


def _scalars(endpoint: Endpoint, name: str, described: inspect.Type) -> list[Any]:
    if isinstance(described, inspect.LiteralType):
        return list(reversed(described.values))
    if not isinstance(described, inspect.IntType | inspect.FloatType):
        return [True]
    limit = getattr(setting.format, "maximum", None) if (setting := _setting(endpoint, name)) else None
    extremes = (limit, described.le, 10**400, "inf", 1e308, 10**18 - 1, described.ge, -(10**18) + 1, "nan", 1e-300, 0)
    return [each for each in dict.fromkeys(extremes) if each is not None and _is_allowed(endpoint, name, each)]


def _setting(endpoint: Endpoint, name: str) -> schema.Setting | None:
    has_settings = "net0" in parameters.types_of(endpoint.parameters)
    return schema.find(Kind.CONTAINER if "/lxc" in endpoint.path else Kind.MACHINE, name) if has_settings else None


def _shapes(endpoint: Endpoint, name: str, sent: set[tuple[str, int]]) -> Iterator[list[list[Shape]]]:
    """For the whole value, then for each of its options."""
    example = str(examples.value(endpoint, name))
    yield values.shapes(example)
    if setting := _setting(endpoint, name):
        new = {key: each for key, each in setting.options.items() if (key, id(each)) not in sent}
        sent.update((key, id(each)) for key, each in new.items())
        is_number = {
            key: each.format.type is not schema.Type.TEXT or isinstance(each.format, schema.Choice)
            for key, each in new.items()
        }
    elif endpoint.path == "/cluster/options" and name in OPTIONS:
        is_number = dict.fromkeys(OPTIONS[name].parts or (), False)
    else:
        is_number = dict.fromkeys(re.findall(r"(?:^|,)([\w-]+)=", example), False)
    for option in is_number:
        others = [part for part in example.split(",") if "=" in part and not part.startswith(f"{option}=")]
        prefix = ",".join([*others, f"{option}="])
        families = (
            [[Shape("9" * 18)], values.numbers("1")]
            if is_number[option]
            else values.shapes(examples.OPTIONS.get(option, "1"))
        )
        yield [[shape.after(prefix) for shape in family] for family in families]


def _mixed(families: list[list[Shape]], dice: random.Random) -> Iterator[Shape]:
    """The first family, then the others in turns, each in random order."""
    shuffled = [dice.sample(family, len(family)) for family in dice.sample(families[1:], len(families) - 1)]
    yield from families[0]
    yield from (shape for turn in itertools.zip_longest(*shuffled) for shape in turn if shape)


def _texts(endpoint: Endpoint, names: list[str], described: inspect.Type, shapes: Iterator[Shape]) -> Iterator[Case]:
    """Only values that pass the parameter's type: the others never reach the handler."""
    in_url = endpoint.method in ("GET", "DELETE") or f"{{{names[0]}}}" in endpoint.path
    room = HEADER_BYTES_MAX if in_url else BODY_BYTES_MAX // len(names)
    item = described.item_type if isinstance(described, inspect.ListType) else described
    item = item.type if isinstance(item, inspect.Metadata) else item
    length = getattr(item, "max_length", None) or min(room, parameters.TEXT_MAX if item is described else room)
    length = min(length, room) if in_url or len(names) > 1 else length
    for shape in shapes:
        # The lengths differ, so that no cache hides the cost.
        given: dict[str, Any] = {name: shape.text(length - index) for index, name in enumerate(names)}
        if isinstance(described, inspect.ListType):
            text = given[names[0]]
            most = described.max_length or parameters.ITEMS_MAX
            items = shape.text(room).split("\n") if "\n" in shape.unit else [text] * (room // (len(text) + 3) or 1)
            given = {names[0]: items[:most]}
        if _is_allowed(endpoint, names[0], given[names[0]]):
            yield Case(f"{names[0]}{f' to {names[-1]}' if names[1:] else ''}={shape}", given)


def _is_allowed(endpoint: Endpoint, name: str, value: object) -> bool:
    try:
        parameters.converted(value, parameters.types_of(endpoint.parameters)[name])
    except ValueError:
        return False
    return True

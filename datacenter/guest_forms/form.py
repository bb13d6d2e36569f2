"""A form edits one device or one group of settings. Pure: it turns a config into fields, and input into changes."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput
from cluster.guests import schema
from cluster.guests.keys import Kind, series_of
from datacenter.guest_forms.inputs import OTHER, Bound, Config, Input, bind, options_of
from datacenter.sheets.fields import Field, Values

Options = dict[str, str]


@dataclass(frozen=True, slots=True)
class Summary:
    """A setting as its table row shows it."""

    headline: str
    details: tuple[str, ...] = ()
    is_default: bool = False


@dataclass(frozen=True, slots=True)
class Form:
    """A form for devices names their `series`. Any other form is named after its main config key."""

    name: str
    label: str
    inputs: tuple[Input, ...]
    icon: str = ""
    series: tuple[str, ...] = ()
    accepts: Callable[[str], bool] = lambda value: True  # tells a disk from a CD/DVD drive
    # Takes the row's key and the config. Without it, the first input is the headline.
    headline: Callable[[str, Config], Summary] | None = None
    # Takes the options before and the changed ones, and returns further changes that those imply.
    implies: Callable[[Options, Options], Options] = lambda before, changed: {}
    check: Callable[[Config], dict[str, str]] = lambda config: {}  # errors by field that involve several settings
    empty: str = _("None")  # the headline if there is nothing to list
    optional: bool = False  # its numbered keys can be edited before they exist
    root_only: bool = False
    example: str = ""  # a value of this kind of device, if the required privileges depend on it
    related: tuple[Form, ...] = ()  # further dialogs for the same device

    @property
    def keys(self) -> tuple[str, ...]:
        """The config keys of a form that is not for devices."""
        return tuple(dict.fromkeys(filter(None, (each.path.partition(".")[0] for each in self.inputs)))) or (self.name,)

    @property
    def first_key(self) -> str:
        if not self.series:
            return self.name
        return "rootfs" if self.series == ("rootfs",) else f"{self.series[0]}0"

    def edits(self, key: str, value: str) -> bool:
        if not self.series:
            return key == self.name
        return (key == self.first_key or (series_of(key) or ("",))[0] in self.series) and self.accepts(value)

    def keys_for(self, key: str) -> tuple[str, ...]:
        return (key,) if self.series else self.keys

    def keys_in(self, kind: Kind, config: Config) -> list[str]:
        """The devices that this form edits, by bus and number."""
        keys = [key for key, value in config.items() if self.edits(key, value) and schema.find(kind, key)]
        places = {key: series_of(key) or (key, 0) for key in keys}
        return sorted(keys, key=lambda key: (self.series.index(places[key][0]), places[key][1]))

    def shown_key(self, key: str) -> str:
        """An optional key configures the network device with the same number."""
        return key.replace(self.name, "net") if self.optional else key if self.series else ""

    def title(self, key: str) -> str:
        return f"{gettext(self.label)} ({self.shown_key(key)})" if self.series else gettext(self.label)

    def bind(self, kind: Kind, key: str, config: Config) -> list[Bound]:
        return list(bind(self.inputs, kind, key, config))

    def summary(self, kind: Kind, key: str, config: Config) -> Summary:
        inputs = _visible(self.bind(kind, key, config))
        inputs = [each for each in inputs if not (each.kind == "choice" and each.value == OTHER)]
        if self.headline is not None:
            first = self.headline(key, config)
        elif inputs:
            first, inputs = Summary(inputs[0].text(), is_default=inputs[0].is_default), inputs[1:]
        else:
            first = Summary("")
        inputs += [each for form in self.related for each in form.bind(kind, key, config)]
        listed = [_detail(each) for each in inputs if each.input.detail and not each.is_default]
        headline, *details = [text for text in (first.headline, *first.details, *listed) if text] or [""]
        return Summary(headline or gettext(self.empty), tuple(details), first.is_default or not headline)

    def changes(self, kind: Kind, key: str, config: Config, submitted: Mapping[str, str]) -> dict[str, str]:
        """The new values of the keys that change; an empty one is to be deleted. Raises InvalidInput by field.

        Only what the user edited is written. Every other option keeps its text, whether the form shows it or not.
        """
        changes = {}
        for each, edits in _edits(self.bind(kind, key, config), submitted).items():
            setting, before = schema.find(kind, each), config.get(each, "")
            if "" in edits or setting is None:
                changes[each] = edits[""]
            else:
                edits |= self.implies(options_of(setting, before), edits)
                changes[each] = with_options(setting, before, edits) or (_bare_device(setting) if self.series else "")
        changes = {each: text for each, text in changes.items() if text != config.get(each, "")}
        if changes and (errors := self.check({each: text for each, text in {**config, **changes}.items() if text})):
            raise InvalidInput("invalid input", fields=errors)
        return changes


@dataclass(frozen=True, slots=True)
class Addition:
    """How a device is added. `fields` ask for what `base` needs to build the value that the form then edits."""

    form: Form
    base: Callable[[Values], str] = lambda values: ""
    fields: tuple[Field, ...] = ()
    series: tuple[str, ...] = ()  # if fewer than the form's, or in another order
    initial: Mapping[str, str] = field(default_factory=dict)  # by field; {number} is the device's number
    intro: str = ""
    single: bool = False  # a guest has at most one

    @property
    def buses(self) -> tuple[str, ...]:
        return self.series or self.form.series


def no_headline(_key: str, _config: Config) -> Summary:
    """For a row that lists its values with their labels."""
    return Summary("")


def with_options(setting: schema.Setting, text: str, edits: Mapping[str, str]) -> str:
    """A property string with some options set, or removed if their new value is empty."""
    assert isinstance(setting.format, schema.Options)
    parts = []
    for part in filter(str.strip, text.split(",")):
        named = options_of(setting, part)  # two for `virtio=MAC`
        if named.keys() & edits.keys():
            parts += [f"{name}={value}" for name, value in named.items() if name not in edits]
        elif part.partition("=")[0].strip() not in edits:  # an empty option, such as `order=`, is not in `named`
            parts.append(part)
    for name, value in edits.items():
        # API clients expect `startup: order=1`, but `memory: 1024`.
        if value and name == setting.format.default != "order":
            parts.insert(0, value)
        elif value:
            parts.append(f"{name}={value}")
    return ",".join(parts)


def _bare_device(setting: schema.Setting) -> str:
    """A device whose last option is removed must not disappear with it."""
    assert isinstance(setting.format, schema.Options)
    if "mapping" in setting.options:
        raise InvalidInput("no device", fields={"host": gettext("Select either a host device or a resource mapping.")})
    return setting.options[setting.format.default].default if setting.format.default else ""


def _visible(inputs: Sequence[Bound]) -> list[Bound]:
    conditions = {each.input.when[0] for each in inputs if each.input.when}
    values = {each.name: each.value for each in inputs if each.name in conditions}
    return [each for each in inputs if not each.input.when or values[each.input.when[0]] in each.input.when[1:]]


def _edits(inputs: Sequence[Bound], submitted: Mapping[str, str]) -> dict[str, Options]:
    """By key, the new text of each option; the option "" is the whole value."""
    edits: dict[str, Options] = {}
    errors = {}
    visible = {each.name for each in _visible(inputs)}
    for each in inputs:
        if each.name in visible and each.name not in submitted and each.stored:  # a choice has just hidden it
            edits.setdefault(each.key, {})[each.option] = ""
    for each in inputs:
        if each.name in submitted and each.is_changed(submitted[each.name]):
            try:
                edits.setdefault(each.key, {})[each.option] = each.to_store(submitted[each.name])
            except ValueError as error:
                errors[each.name] = str(error)
    if errors:
        raise InvalidInput("invalid input", fields=errors)
    return edits


def _detail(bound: Bound) -> str:
    label = gettext(bound.input.label)
    if bound.kind == "check" and bound.value == "1":
        return label
    if bound.input.group and bound.setting.format.type is not schema.Type.TEXT:  # "Reads" alone is ambiguous
        label = f"{gettext(bound.input.group)}, {label}"
    return bound.input.detail.format(label=label, value=bound.text())

"""An input binds one form field to a config key or to one of its options.

The schema supplies the field's kind, choices, default and validation. An input adds the wording and the layout.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.guests import schema
from cluster.guests.keys import Kind
from cluster.guests.properties import is_true
from datacenter.sheets.fields import Choices, Field, Layout
from datacenter.sheets.fields import Kind as FieldKind

Config = Mapping[str, str]
DEVICE = "device"  # stands for the key of a device in the parameter of its fields
OTHER = "*"  # the choice that reveals a text field
YES_NO: Choices = (("1", _("Yes")), ("0", _("No")))


@dataclass(frozen=True, slots=True)
class Codec:
    """Converts between the stored text and the field's value. `show` also takes the whole config."""

    show: Callable[[str, Config], str] = lambda text, config: text
    store: Callable[[str], str] = lambda value: value


@dataclass(frozen=True, slots=True)
class Input:
    """`path` is `KEY`, `KEY.OPTION`, or `.OPTION` for an option of the device that is being edited."""

    path: str
    label: str
    name: str = ""  # of the field; by default the last part of `path`
    kind: FieldKind | None = None  # overrides the schema's
    labels: Choices = ()  # of the schema's choices, or the choices themselves if the schema has none
    lookup: str = ""  # names choices that depend on the guest or its node; without any, the field takes text
    suggestions: Choices = ()
    codec: Codec | None = None
    hint: str = ""
    placeholder: str = ""  # what an empty value means
    advanced: bool = False
    inline: bool = True
    group: str = ""
    when: tuple[str, ...] = ()
    required: bool = False
    permanent: bool = False  # cannot be emptied once it has a value
    legacy: bool = False  # appears only if the config already sets it
    detail: str = "{label}: {value}"  # how a table row lists it; empty if the row's headline covers it

    @property
    def field_name(self) -> str:
        return self.name or self.path.rpartition(".")[2]


@dataclass(frozen=True, slots=True)
class Bound:
    """An input together with the setting that it edits in one config."""

    input: Input
    key: str
    option: str
    setting: schema.Setting
    stored: str
    config: Config

    @property
    def name(self) -> str:
        return self.input.field_name

    @property
    def kind(self) -> FieldKind:
        format_ = self.setting.format
        if self.input.kind is not None:
            return self.input.kind
        if format_.type is schema.Type.BOOLEAN:
            return "check" if self.setting.default else "choice"
        if isinstance(format_, schema.ListOf) and isinstance(format_.item, schema.Choice):
            return "multiple"
        if self.input.labels or isinstance(format_, schema.Choice):
            return "choice"
        return "number" if format_.type is schema.Type.INTEGER else "text"

    @property
    def value(self) -> str:
        """As the browser submits it if the user changes nothing."""
        text = self.stored
        if self.kind in ("check", "choice", "multiple"):
            text = self.setting.read(text)[0] if text else self.setting.default
        if self.input.codec is not None:
            return self.input.codec.show(text, self.config)
        if self.kind == "check":
            return str(int(is_true(text)))
        return ",".join(_items(text)) if self.kind == "multiple" else text

    @property
    def is_default(self) -> bool:
        return not self.is_changed(replace(self, stored="").value) if self.kind != "password" else not self.stored

    def is_changed(self, submitted: str) -> bool:
        if self.kind == "multiple":
            return set(_items(submitted)) != set(_items(self.value))
        if self.kind == "password":
            return submitted != self.value
        return submitted.strip().splitlines() != self.value.strip().splitlines()

    def to_store(self, submitted: str) -> str:
        """The text for the config; empty to delete the key or option. Raises ValueError with the reason."""
        format_ = self.setting.format
        if self.input.codec is not None:
            text = self.input.codec.store(submitted)
        elif self.kind == "check":
            text = "" if submitted == self.setting.default else submitted
        elif isinstance(format_, schema.ListOf):
            text = format_.separators[0].join(_items(submitted))
        else:
            text = submitted.strip()
        if self.option and "," in text:
            raise ValueError(gettext("Commas are not allowed here."))
        text, problems = self.setting.read(text) if text else ("", [])
        if problems:
            raise ValueError(problems[0].reason)
        return text

    def field(self, lookups: Mapping[str, Choices]) -> Field:
        given, choices = self.input, self._choices(lookups)
        kind = "choice" if self.kind == "text" and lookups.get(given.lookup) else self.kind
        parameter = DEVICE + given.path if given.path.startswith(".") else given.path
        is_required = given.required or (given.permanent and bool(self.value))
        return Field(
            self.name,
            given.label,
            kind,
            given.hint,
            choices=choices,
            value=self.value == "1" if kind == "check" else self.value,
            autocomplete="new-password" if kind == "password" else "off",
            suggestions=given.suggestions,
            layout=Layout(
                inline=given.inline and kind not in ("textarea", "multiple", "order"),
                advanced=given.advanced,
                group=given.group,
            ),
            placeholder=(given.placeholder or self.setting.default) if kind not in ("check", "choice") else "",
            required=is_required,
            when=given.when,
            parameter="" if OTHER in dict(choices) else parameter,
        )

    def text(self) -> str:
        """The value in words, for a table row."""
        labels = dict(self._choices({}) if self.kind != "check" else YES_NO)
        items = _items(self.value) if self.kind in ("multiple", "order") else [self.value]
        words = ", ".join(gettext(labels[item]) if item in labels else item for item in items)
        return words or (gettext(self.input.placeholder) if self.input.placeholder else self.setting.default)

    def _choices(self, lookups: Mapping[str, Choices]) -> Choices:
        """A stored value is always among them, so that saving never replaces it unasked."""
        if self.input.lookup:
            choices = dict(lookups.get(self.input.lookup, ()))
        elif self.kind in ("choice", "multiple"):
            choices = dict(self.input.labels or self._schema_choices())
        else:
            return ()
        if self.kind in ("multiple", "order"):
            return (*choices.items(), *((item, item) for item in _items(self.value) if item not in choices))
        if not self.input.required and not self.setting.default:
            choices = {"": self.input.placeholder or _("Default")} | choices
        if self.value:
            choices.setdefault(self.value, self.value)
        return tuple(choices.items())

    def _schema_choices(self) -> Choices:
        format_ = self.setting.format
        item = format_.item if isinstance(format_, schema.ListOf) else format_
        if not isinstance(item, schema.Choice):
            return YES_NO
        return tuple((each, each) for each in item.choices if not each.startswith(self.setting.unsupported_values))


def bind(inputs: Iterable[Input], kind: Kind, device: str, config: Config) -> Iterator[Bound]:
    """Skips an input that Quire ignores for this device, and an older name that is not in use."""
    options: dict[str, dict[str, str]] = {}
    for given in inputs:
        key, _dot, option = given.path.partition(".")
        key = key or device
        setting, stored = schema.find(kind, key), config.get(key, "")
        if setting is not None and option:
            if key not in options:
                options[key] = options_of(setting, stored)
            setting, stored = setting.options.get(option), options[key].get(option, "")
        if setting is not None and setting.support is not schema.Support.UNSUPPORTED and (stored or not given.legacy):
            yield Bound(given, key, option, setting, stored, config)


def options_of(setting: schema.Setting, text: str) -> dict[str, str]:
    """If an option is repeated, the first one counts."""
    return dict(reversed(list(setting.format.parts(text)))) if isinstance(setting.format, schema.Options) else {}


def choice_or_text(choice: Input, text: Input) -> tuple[Input, Input]:
    """Two inputs for one setting: the usual values as a choice, and a text field for any other."""
    usual = {value for value, _label in choice.labels} - {OTHER}
    as_choice = Codec(
        lambda stored, config: stored if stored in usual or not stored else OTHER,
        lambda value: "" if value == OTHER else value,
    )
    as_text = Codec(lambda stored, config: "" if stored in usual else stored, str.strip)
    return (
        replace(choice, codec=as_choice),
        replace(text, codec=as_text, when=(choice.field_name, OTHER), required=True),
    )


def _items(text: str) -> list[str]:
    """People separate list items with commas, semicolons or spaces."""
    return [item for item in re.split(r"[,;\s]+", text) if item]

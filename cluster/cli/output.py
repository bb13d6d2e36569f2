"""Print results as JSON, YAML or text. In text, lists of records become tables in the style of pvesh."""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from cluster.cli.arguments import FORMAT, Values, flag
from cluster.cli.terminal import print_error, printable

OUTPUT_OPTIONS = (
    FORMAT,
    flag("noborder", "Do not draw table borders"),
    flag("noheader", "Do not print table headers"),
    flag("quiet", "Do not print the result"),
)
OUTPUT = (*OUTPUT_OPTIONS, flag("human-readable", "Has no effect: numbers are always printed in full"))


class Style(NamedTuple):
    """`border` and `header` apply to tables."""

    format: str = "text"
    border: bool = True
    header: bool = True


def style_of(values: Values) -> Style:
    """Tables have no borders, so that scripts can split their lines."""
    return Style(values.get("output-format", "text"), border=False)


def table_style(values: Values) -> Style:
    return Style(style_of(values).format, border=not values.get("noborder"), header=not values.get("noheader"))


def is_text(values: Values) -> bool:
    return style_of(values).format == "text"


def present(data: object, values: Values, lines: Iterable[str] = (), warnings: Iterable[str] = ()) -> None:
    """Print `data` if the output format is JSON or YAML. Otherwise print `lines`, and `warnings` to standard error."""
    if not is_text(values):
        show(data, style_of(values))
        return
    for line in lines:
        print(printable(line))
    for warning in filter(None, warnings):
        print_error(warning)


def print_result(values: Values, data: Any, columns: Sequence[str] = ()) -> None:
    """Columns are in alphabetical order, unless `columns` selects them."""
    if is_text(values) and isinstance(data, list) and all(isinstance(row, dict) for row in data):
        columns = columns or sorted({key for row in data for key in row})
        data = [{key: row.get(key) for key in columns} for row in data]
    if data is not None and not values.get("quiet"):
        show(data, table_style(values))


def show_plan(plan: Mapping[str, Any], values: Values) -> int:
    """Print the result of --dry-run. The exit code is 1 if an `obstacle` blocks the plan."""
    plan = {"steps": [], "warnings": [], "obstacle": "", **plan}
    present(plan, values, numbered(plan["steps"]), [*plan["warnings"], plan["obstacle"]])
    return 1 if plan["obstacle"] else 0


def numbered(steps: Iterable[str]) -> list[str]:
    return [f"{position}. {step}" for position, step in enumerate(steps, 1)]


def format_time(time_s: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(time_s))


def format_revision(revision: Sequence[int] | None) -> str:
    return ".".join(map(str, revision or ()))


def show(data: object, style: Style) -> None:
    if text := render(data, style):
        print(text)


def render(data: Any, style: Style) -> str:
    if style.format == "json":
        return json.dumps(data, ensure_ascii=False, separators=(",", ":"), sort_keys=True)
    if style.format == "json-pretty":
        return json.dumps(data, ensure_ascii=False, indent=3, separators=(",", " : "), sort_keys=True)
    if style.format == "yaml":
        return _yaml(data)
    if data is None:
        return ""
    if isinstance(data, dict):
        return table(["key", "value"], [[key, _cell(value)] for key, value in sorted(data.items())], style)
    if isinstance(data, list) and data and all(isinstance(row, dict) for row in data):
        columns = list(dict.fromkeys(key for row in data for key in row))
        return table(columns, [[_cell(row.get(key)) for key in columns] for row in data], style)
    if isinstance(data, list):
        return "\n".join(_cell(each) for each in data)
    return "\n".join(printable(line) for line in str(data).splitlines())


def _yaml(data: Any) -> str:
    """Starts with `---`. Line breaks are escaped, for scripts that search the output line by line."""
    import yaml

    class Dumper(yaml.SafeDumper):
        def represent_scalar(self, tag: str, value: Any, style: str | None = None) -> yaml.ScalarNode:
            value = "~" if tag.endswith(":null") else value
            return super().represent_scalar(tag, value, '"' if "\n" in value else style)

    document = str(yaml.dump(data, Dumper=Dumper, allow_unicode=True, default_flow_style=False, explicit_start=True))
    return document.rstrip("\n").removesuffix("\n...")


def table(columns: list[str], rows: list[list[str]], style: Style) -> str:
    widths = [max(len(cell) for cell in column) for column in zip(columns, *rows, strict=True)]
    lines = [[cell.ljust(width) for cell, width in zip(row, widths, strict=True)] for row in [columns, *rows]]
    if not style.border:
        return "\n".join(" ".join(line).rstrip() for line in lines[0 if style.header else 1 :])
    drawn = [_rule("┌┬┐", widths, "─")]
    if style.header:
        drawn += [_row(lines[0]), _rule("╞╪╡", widths, "═")]
    drawn.append(("\n" + _rule("├┼┤", widths, "─") + "\n").join(map(_row, lines[1:])))
    return "\n".join([*drawn, _rule("└┴┘", widths, "─")])


def _row(cells: list[str]) -> str:
    return "│ " + " │ ".join(cells) + " │"


def _rule(ends: str, widths: list[int], line: str) -> str:
    return ends[0] + ends[1].join(line * (width + 2) for width in widths) + ends[2]


def _cell(value: Any) -> str:
    if value is None:
        return ""
    return printable(value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, separators=(",", ":")))

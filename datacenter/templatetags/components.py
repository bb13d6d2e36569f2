"""Template tags for the shared UI components; docs/internals/ui-components.md shows how to use them.

The small ones use `format_html` instead of a template because a list renders them thousands of times.
"""

from __future__ import annotations

from django import template
from django.template.loader import render_to_string
from django.utils.html import format_html
from django.utils.translation import gettext

from datacenter.tasks import state as task_state
from datacenter.templatetags.widgets import bar, icon, level_icon

register = template.Library()

register.filter("running_tasks", task_state.running)
register.filter("last_finished", task_state.last_finished)

TYPE_ICONS = {"qemu": "vm", "lxc": "container", "pool": "folder"}
# Each state has its own shape, so that colour is never the only signal. A stopped guest is grey and has no mark.
STATE_MARKS = {
    "running": "running",
    "online": "online",
    "stopped": "",
    "template": "",
    "paused": "paused",
    "suspended": "paused",
    "hibernated": "paused",
    "busy": "busy",
    "maintenance": "warning",
    "warning": "warning",
    "offline": "error",
    "error": "error",
    "io-error": "error",
}


def icon_parts(type_: str, state: str | None) -> tuple[str, str]:
    """The names of a resource's icon and of the mark for its state."""
    name = "template" if state == "template" else TYPE_ICONS.get(type_, type_)
    return name, "" if state is None else STATE_MARKS.get(state or "busy", "unknown")


@register.simple_tag
def resource_icon(type_: str, state: str | None = None, label: str = "") -> str:
    """The icon of a VM, container, template, node, storage or pool. Pass `label` if no text nearby names the state."""
    name, mark = icon_parts(type_, state)
    return format_html(
        '<svg class="icon resource-icon is-{}" viewBox="0 0 16 16" {}><use href="#i-{}"/>{}</svg>',
        mark or "plain",
        format_html('role="img" aria-label="{}"', label) if label else format_html('aria-hidden="{}"', "true"),
        name,
        format_html('<use class="resource-mark" href="#m-{}"/>', mark) if mark else "",
    )


@register.simple_tag
def status(level: str, text: str) -> str:
    """A state as shape, colour and word. Levels: good, warning, bad, unknown, running, info, plain."""
    return format_html('<span class="status status-{}">{}{}</span>', level, level_icon(level), text)


@register.simple_tag
def badge(text: str, level: str = "plain") -> str:
    return format_html('<span class="badge badge-{}">{}</span>', level, text)


@register.simple_tag
def meter(fraction: float | None, text: str = "") -> str:
    """A usage bar followed by `text`, or by the percentage."""
    if fraction is None:
        return format_html('<span class="muted">{}</span>', "–")
    return format_html(
        '<span class="meter">{}<span class="num">{}</span></span>', bar(fraction), text or f"{fraction * 100:.0f} %"
    )


@register.simple_tag
def sort_header(key: str, label: str, css: str = "") -> str:
    """The header of a column that `table.js` can sort."""
    return format_html(
        '<th scope="col" class="{}"><button type="button" class="sort" data-sort="{}">{}</button></th>', css, key, label
    )


@register.simple_block_tag
def tile(
    content: str,
    label: str,
    value: object,
    suffix: str = "",
    level: str = "",
    fraction: float | None = None,
    href: str = "",
) -> str:
    """One key figure; the block's content is the line below it."""
    context = {"label": label, "value": value, "suffix": suffix, "level": level, "fraction": fraction, "href": href}
    return render_to_string("components/_tile.html", {**context, "content": content})


@register.simple_block_tag
def empty_state(content: str, icon_name: str, title: str, text: str = "") -> str:
    """Shown in place of an empty list; the block's content is the button that fills it."""
    context = {"icon_name": icon_name, "title": title, "text": text, "content": content}
    return render_to_string("components/_empty_state.html", context)


@register.simple_block_tag
def dropdown(content: str, id_: str, label: str = "", icon_name: str = "", css: str = "", title: str = "") -> str:
    """A button with a menu of the block's `.menu-item` elements. Without a label it is a ⋯ button named `title`."""
    context = {"id": id_, "label": label, "icon_name": icon_name, "css": css, "title": title, "content": content}
    return render_to_string("components/_dropdown.html", context)


@register.simple_tag
def menu_button(url: str, subject: str) -> str:
    """A ⋯ button that loads its menu from `url` when pressed: cheaper than a dropdown in every row of a long list."""
    return format_html(
        '<button type="button" class="icon-button" data-menu-url="{}" aria-expanded="false" aria-label="{}">'
        "{}</button>",
        url,
        gettext("Actions for {name}").format(name=subject),
        icon("more"),
    )

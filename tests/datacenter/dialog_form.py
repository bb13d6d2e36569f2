"""Fills in and submits a dialog's form the way a browser does."""

from __future__ import annotations

import re
from html.parser import HTMLParser
from typing import Any

from tests.datacenter.reader import Reader, text


class _Controls(HTMLParser):
    def __init__(self) -> None:
        super().__init__()
        self.values: dict[str, list[str]] = {}
        self._select = self._textarea = ""

    def handle_starttag(self, tag, attrs) -> None:
        given = dict(attrs)
        name, value = given.get("name"), given.get("value") or ""
        if tag == "input" and name:
            self.values.setdefault(name, [])
            if given.get("type") != "checkbox" or "checked" in given:
                self.values[name].append(re.sub(r"[\r\n]", "", value))
        elif tag == "select":
            self._select, self.values[name] = name, []
        elif tag == "option" and self._select and ("selected" in given or not self.values[self._select]):
            self.values[self._select] = [value]
        elif tag == "textarea":
            self._textarea, self.values[name] = name, [""]

    def handle_data(self, data) -> None:
        if self._textarea:
            self.values[self._textarea] = [data.removeprefix("\n").replace("\n", "\r\n")]

    def handle_endtag(self, tag) -> None:
        if tag in ("select", "textarea"):
            self._select = self._textarea = ""


def form_values(html: str) -> dict[str, list[str]]:
    """What the form submits if the user changes nothing."""
    controls = _Controls()
    controls.feed(html)
    return controls.values


async def open_form(user: Reader, url: str) -> dict[str, list[str]]:
    response = await user.get(url)
    assert response.status_code == 200, text(response)
    return form_values(response.content.decode())


async def post_form(user: Reader, url: str, form: dict[str, list[str]], /, **typed: str | list[str]) -> Any:
    """An empty list unchecks a checkbox."""
    assert typed.keys() <= form.keys(), f"the dialog has only {list(form)}"
    return await user.post(url.partition("?")[0], **form | typed)


async def submit(user: Reader, url: str, /, **typed: str | list[str]) -> Any:
    return await post_form(user, url, await open_form(user, url), **typed)


async def save(user: Reader, url: str, /, **typed: str | list[str]) -> None:
    response = await submit(user, url, **typed)
    assert response.status_code == 200, text(response)


def errors(response: Any) -> dict[str, str]:
    """The messages of a refusal, by field."""
    assert response.status_code == 422, text(response)
    return dict(re.findall(r'<p class="form-error[^"]*"(?: data-field="([^"]*)")?>([^<]*)</p>', text(response)))

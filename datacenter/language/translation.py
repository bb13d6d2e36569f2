"""Translates a `Message` into the page's language, by its template. The API and the command line stay English."""

from __future__ import annotations

from django.conf import settings
from django.utils.translation import get_language, gettext

from cluster.message import Message, fill


def translate(text: str) -> str:
    """Anything but a `Message` is returned as it is. The template may come from another node: it is only a key."""
    if not isinstance(text, Message) or not text or get_language() in (None, settings.LANGUAGE_CODE):
        return text
    template = gettext(text.template)
    if template == text.template:
        template = gettext(f"{template}.").removesuffix(".")  # a sentence that was turned into a `headline`
    return fill(template, {name: translate(value) for name, value in text.params.items()})

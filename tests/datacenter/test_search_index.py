"""The search index keeps up with the site's pages."""

from __future__ import annotations

from django.urls import get_resolver, resolve

from datacenter.api.internal_call import endpoint
from datacenter.shell import object_index, page_index, synonyms


def test_every_page_with_tabs_is_indexed() -> None:
    names = {name.removesuffix("-sheet") for name in map(str, get_resolver().reverse_dict) if name.endswith("-sheet")}
    assert names - {page.name for page in page_index.TABLE_PAGES} == {"account", "networks", "permissions"}


def test_synonyms_and_objects_refer_to_existing_urls() -> None:
    for path in (*synonyms.PAGES, *(kind.page for kind in object_index.KINDS)):
        assert resolve(path if path.startswith("/") else f"/datacenter/{path}")
    assert all(endpoint("GET", kind.api_path) for kind in object_index.KINDS)

"""Template tags of the Cluster page; use `{% load membership %}`. The logic is in `datacenter/membership/`."""

from __future__ import annotations

from django import template
from django.utils.translation import gettext

from datacenter.membership import heat_map, link_cells, overview, topology, witness_words

register = template.Library()
register.simple_tag(overview.tiles, name="cluster_tiles")
register.simple_tag(link_cells.row, name="link_row")
register.simple_tag(link_cells.columns, name="link_columns")
register.simple_tag(link_cells.shows_each_peer, name="shows_each_peer")
register.simple_tag(heat_map.maps, name="heat_maps")
register.simple_tag(topology.seen, name="topology")
register.simple_tag(witness_words.standing, name="witness_standing")
register.filter("witness_tls", witness_words.tls_active)


@register.filter
def witness_state(state: str) -> str:
    return gettext(witness_words.STATES[state]) if state in witness_words.STATES else state


@register.filter
def witness_algorithm(name: str) -> str:
    return gettext(witness_words.ALGORITHMS[name]) if name in witness_words.ALGORITHMS else name

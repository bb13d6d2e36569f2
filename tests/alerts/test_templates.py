"""Webhook templates in Quire's and in Proxmox VE's syntax."""

import json

import pytest

from cluster.alerts import templates
from cluster.alerts.settings import check
from cluster.errors import InvalidInput
from cluster.formats.sections import Section

TEXT = 'a "b"\nü/c'
VALUES = {"title": TEXT, "message": TEXT, "timestamp": "7", "fields.job-id": "daily", "secrets.key": "k&1"}


def saved(template):
    check(Section("webhook", "ops", {"url": "http://127.0.0.1:1", "template": template}))
    return template


def test_helpers_work_in_a_template_and_in_the_body_that_stands_for_it():
    template = saved(
        '{"a": "{{ escape message }}", "b": "{{url-encode title}}", "c": "{{ secrets.key }}", "d": "{{ title }}", '
        '"e": {{ json timestamp }}, "f": "{{ fields.[job-id] }}{{ fields.type }}", "g": {{ json fields }}}'
    )
    sent = {"a": TEXT, "b": "a%20%22b%22%0A%C3%BC%2Fc", "c": "k&1", "d": TEXT, "e": 7, "f": "daily"}
    for body in (templates.fill(template, VALUES), templates.fill_raw(templates.as_raw(template), VALUES)):
        assert json.loads(body) == sent | {"g": {"job-id": "daily"}}


def test_a_body_inserts_values_as_they_are_and_does_not_evaluate_them():
    values = VALUES | {"title": "{{ secrets.key }}"}
    body = templates.fill_raw('{{ message }}|{{{ title }}}|{{ url-encode "a b" }}', values)
    assert body == f"{TEXT}|{{{{ secrets.key }}}}|a%20b"


@pytest.mark.parametrize(
    "place",
    ["{{#if title}}a{{/if}}", "{{ upper title }}", "{{ escape mesage }}", "{{ fields.x }}", "{{ Title }}", "{{}}"],
)
def test_unsupported_syntax_is_refused(place):
    with pytest.raises(InvalidInput):
        saved(f'{{"a": "{place}"}}')
    assert templates.raw_fault(place)


def test_what_an_earlier_release_saved_is_sent_as_before():
    assert templates.fill('"{{{ title }}} {{#if a}}"', {"title": "ü"}) == '"{\\u00fc} {{#if a}}"'

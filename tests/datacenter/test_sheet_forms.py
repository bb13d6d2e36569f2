"""Reading a dialog's fields, and placing the API's errors at them."""

from __future__ import annotations

import pytest
from django.http import QueryDict

from cluster.errors import InvalidInput
from datacenter.sheets import forms
from datacenter.sheets.actions import Action, ApiCall
from datacenter.sheets.fields import Field

FIELDS = (
    Field("mode", "Mode", "choice"),
    Field("address", "Address", when=("mode", "static"), required=True, parameter="net0.ip"),
    Field("routed", "Routed", "check", when=("mode", "static")),
    Field("gateway", "Gateway", when=("routed", "1"), parameter="net0.gw"),
)
ACTION = Action("edit", "Edit", ApiCall("PUT", "/"), FIELDS)


def test_a_hidden_field_is_not_submitted_and_neither_is_one_that_depends_on_it() -> None:
    typed = "address=192.0.2.2&routed=1&gateway=192.0.2.1"
    assert forms.read(ACTION, QueryDict(f"mode=dhcp&{typed}")) == {"mode": "dhcp"}
    assert forms.read(ACTION, QueryDict(f"mode=static&{typed}"))["gateway"] == "192.0.2.1"


def test_a_required_field_is_required_only_while_it_is_shown() -> None:
    assert forms.read(ACTION, QueryDict("mode=dhcp")) == {"mode": "dhcp"}
    with pytest.raises(InvalidInput) as raised:
        forms.read(ACTION, QueryDict("mode=static&address=+"))
    assert list(raised.value.fields) == ["address"]


@pytest.mark.parametrize(
    ("errors", "located"),
    [
        ({"net0": "ip must be valid; gw must be near"}, {"address": "must be valid", "gateway": "must be near"}),
        ({"net0": "gw is wrong; write another"}, {"gateway": "is wrong; write another"}),
        ({"net0": "has no option warp"}, {"address": "has no option warp"}),
        ({"mode": "is unknown", "pool": "is full"}, {"mode": "is unknown", "pool": "is full"}),
    ],
)
def test_an_error_about_one_option_goes_to_the_field_of_that_option(errors, located) -> None:
    assert forms.errors_by_field(FIELDS, errors) == located

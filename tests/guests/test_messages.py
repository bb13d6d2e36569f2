"""Reasons that are assembled from parts keep the template of each part, so that pages can translate them."""

from __future__ import annotations

import sys

import pytest

from cluster.errors import InvalidInput, TaskFailed
from cluster.guests import creation, schema
from cluster.guests.keys import Kind
from cluster.guests.migration import Plan
from cluster.guests.routes import Hindrance
from cluster.hypervisor.containers import lxc
from cluster.message import Message
from datacenter.sheets.fields import Field
from datacenter.sheets.forms import errors_by_field


def templates(text: str) -> set[str]:
    return {text.template}.union(*map(templates, text.params.values())) if isinstance(text, Message) else set()


def refused(values: dict[str, str]) -> dict[str, str]:
    with pytest.raises(InvalidInput) as error:
        creation.checked(Kind.MACHINE, values)
    return dict(error.value.fields)


@pytest.mark.parametrize(
    ("key", "value", "template"),
    [
        ("cores", "many", "a whole number"),
        ("vmgenid", "x", "a UUID, 1 to generate one, or 0 for none"),
        ("bios", "ovfm", "(did you mean {match}?)"),
        ("net0", "virtio,tag=5000,rate=fast", "{noun} from {min} to {max}"),
        ("net0", "virtio,trunks=x", "a VLAN ID or a range like 10-20"),
        ("memroy", "512", "is not a setting of a VM"),
    ],
)
def test_an_invalid_value_keeps_its_template(key: str, value: str, template: str) -> None:
    assert template in templates(refused({key: value})[key])


def test_a_form_shows_the_reason_of_each_option_at_its_field() -> None:
    fields = [Field(name, name, parameter=f"net0.{name}") for name in ("tag", "rate")]
    found = errors_by_field(fields, refused({"net0": "virtio,tag=5000,rate=fast"}))
    assert found == {"tag": "must be a whole number from 0 to 4094", "rate": "must be a number"}
    assert all(isinstance(reason, Message) for reason in found.values())


def test_warnings_keep_their_templates() -> None:
    [warning] = schema.warnings(Kind.MACHINE, {"hotplug": "memory"})
    assert templates(warning) == {"{key}: {phrase} is not supported.", "value {item}"}


def test_a_refused_migration_keeps_its_templates() -> None:
    blocker = Hindrance(Message("{key} is a local device.", key="usb0"), Message("Remove it from the VM."))
    refusal = Plan("beta", hindrances=(blocker, blocker)).refusal
    assert templates(refusal) >= {"{key} is a local device.", "Remove it from the VM."}


async def test_an_error_of_the_container_worker_keeps_its_template(monkeypatch: pytest.MonkeyPatch) -> None:
    program = (
        "from cluster.hypervisor.containers import worker\n"
        "def fail(): raise worker.TaskFailed(worker.Message('No {what}.', what='space'))\n"
        "worker.ACTS['fail'] = fail\n"
        "worker.main('fail')"
    )
    monkeypatch.setattr(lxc, "_WORKER", (sys.executable, "-c", program))
    with pytest.raises(TaskFailed, match=r"^No space\.$") as error:
        await lxc.LxcContainers()._work("fail", 30)
    assert templates(error.value.message) == {"No {what}."}

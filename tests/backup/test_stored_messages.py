"""Stored errors stay translatable, and a reader that knows no templates still gets the English text."""

import json

import msgspec

from cluster.availability import status
from cluster.backup import record
from cluster.message import Message
from cluster.storage import os_errors

REASON = Message("{target} is offline.", target="beta")


def test_a_backup_record_keeps_its_reason() -> None:
    data = record.render(record.Record(failure=record.Failure(1, "alpha", REASON, "upid")))
    assert record.parse(data).failure.reason.template == REASON.template
    assert json.loads(data)["failure"]["reason"] == "beta is offline."


def test_the_ha_status_keeps_its_reason() -> None:
    written = status.Status(service_status={"vm:100": status.Service("error", "alpha", cmd=("a", "b"), reason=REASON)})
    data = status.render(written)
    assert status.read(data, status.Status) == written == msgspec.json.decode(data, type=status.Status)
    assert status.read(data, status.Status).service_status["vm:100"].reason.template == REASON.template


def test_common_os_errors_are_messages() -> None:
    assert isinstance(os_errors.describe("/mnt/nas", "Stale file handle"), Message)
    assert os_errors.describe("/mnt/nas", "Too many links") == "/mnt/nas: Too many links."

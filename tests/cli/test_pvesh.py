"""What pvesh prints for an empty result."""

from types import SimpleNamespace

import pytest

from cluster.cli import pvesh


@pytest.mark.parametrize(
    ("method", "options", "expected"),
    [
        ("GET", {"output-format": "json"}, "null\n"),
        ("GET", {"output-format": "json", "quiet": True}, ""),
        ("GET", {}, ""),
        ("PUT", {"output-format": "json"}, ""),
    ],
)
def test_a_read_without_a_result_is_still_valid_json(method, options, expected, monkeypatch, capsys):
    monkeypatch.setattr(pvesh, "ApiClient", lambda daemon, proxy: SimpleNamespace(data=lambda *request: None))
    assert pvesh.call(method, {"path": "/cluster/config/totem", "given": [], **options}, None) == 0
    assert capsys.readouterr().out == expected

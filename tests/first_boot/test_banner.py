"""The first boot's command: the login banner, the exit code, and when the settings are deleted."""

from types import SimpleNamespace

from cluster.errors import Conflict
from cluster.first_boot import __main__ as program


def test_the_settings_stay_until_the_setup_has_ended(tmp_path, monkeypatch):
    settings, banner = tmp_path / "first-boot.json", tmp_path / "banner"
    state = {"url": "https://alpha:8006", "fingerprint": "AB", "detail": "a\\b"}

    def call(request, _timeout_s):
        if request["method"] == "first-boot.start" and not state["status"]:
            raise Conflict("Refused.")
        return state | {"upid": "UPID:"}

    monkeypatch.setattr(program, "BlockingClient", lambda _path: SimpleNamespace(call=call))
    monkeypatch.setattr(program, "follow", lambda *_: 0)
    for status, expected in ("", (1, True)), ("failed", (1, False)), ("completed", (0, False)):
        settings.touch()
        state["status"] = status
        assert (program.main(["--settings", str(settings), "--banner", str(banner)]), settings.exists()) == expected
    assert "https://alpha:8006" in banner.read_text() and "a\\\\b" in banner.read_text()

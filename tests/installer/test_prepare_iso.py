"""prepare-iso with the real xorriso. The host tests boot its results."""

import shutil
from pathlib import Path

import pytest

from installer import sources
from installer.__main__ import main
from installer.programs import run
from tests.installer.examples import ANSWER

pytestmark = pytest.mark.skipif(not shutil.which("xorriso"), reason="needs xorriso")


@pytest.fixture(autouse=True)
def image(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("answer.toml").write_text(ANSWER)
    Path("empty").touch()
    run("xorriso", "-outdev", "quire.iso", "-map", "empty", "/quire/installer.squashfs")


def test_the_copy_holds_the_answers_and_is_private(capsys):
    assert main(["prepare-iso", "quire.iso", "--fetch-from", "iso", "--answer-file", "answer.toml"]) == 0
    assert Path(copy := "quire-auto-from-iso.iso").stat().st_mode & 0o777 == 0o600
    run("xorriso", "-osirrox", "on", "-indev", copy, "-extract", "/quire", "medium")
    assert sources.configured(Path("medium")).mode == "iso" and Path("medium/answer.toml").read_text() == ANSWER
    assert main(["prepare-iso", copy, "--fetch-from", "partition"]) == 1
    assert "already been prepared" in capsys.readouterr().err


def test_the_copy_holds_the_token_of_the_answer_server():
    assert main(["prepare-iso", "quire.iso", "--fetch-from", "http", "--answer-auth-token", "site:s3cret"]) == 0
    run("xorriso", "-osirrox", "on", "-indev", "quire-auto-from-http.iso", "-extract", "/quire", "medium")
    source = sources.configured(Path("medium"))
    assert source.token.reveal() == "site:s3cret" and "s3cret" not in repr(source)


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ("quire.iso --fetch-from iso", "must be used together"),
        ("quire.iso --fetch-from iso --answer-file empty", "global: This key is required"),
        ("quire.iso --fetch-from iso --answer-file missing", "missing: No such file"),
        ("quire.iso --fetch-from http --url http://127.0.0.1/", "https://"),
        ("quire.iso --fetch-from http --cert-fingerprint AB:CD", "SHA-256"),
        ("quire.iso --fetch-from partition --answer-auth-token a:b", "need --fetch-from http"),
        ("quire.iso --fetch-from http --answer-auth-token ä", "printable ASCII"),
        ("quire.iso --fetch-from http --on-first-boot empty", "#! line"),
        ("quire.iso --fetch-from http --output quire.iso", "already exists"),
        ("answer.toml --fetch-from http", "not a Quire installer image"),
    ],
)
def test_a_mistake_writes_nothing(arguments, reason, capsys):
    assert main(["prepare-iso", *arguments.split()]) == 1
    assert reason in capsys.readouterr().err
    assert {each.name for each in Path().iterdir()} == {"answer.toml", "empty", "quire.iso"}

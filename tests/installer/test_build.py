"""script/build-installer before its first stage. The host tests build the image."""

import subprocess

import pytest

from demo.visitor import ROOT


@pytest.mark.parametrize("has_keyring", [False, True])
def test_a_build_without_a_keyring_warns_that_quire_gets_no_updates(tmp_path, has_keyring):
    (keyring := tmp_path / "keyring.deb").touch()
    options = ["--packages", tmp_path, *(["--keyring", keyring] if has_keyring else [])]
    done = subprocess.run([ROOT / "script/build-installer", *options], capture_output=True, text=True, timeout=60)
    assert ("cannot update Quire" in done.stderr) != has_keyring

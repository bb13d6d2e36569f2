"""The recipients of an encrypted configuration backup must be public keys."""

import pytest

from cluster.backup import age
from cluster.errors import InvalidInput


def test_a_private_key_a_plugin_or_a_missing_comma_is_refused_without_being_quoted():
    key = "age1" + "q" * 58
    for wrong in ("AGE-SECRET-KEY-1QQQQ", f"{key},age1yubikey1qqqq", f"ssh-ed25519 QQQQ me {key}", key[:-1], ""):
        with pytest.raises(InvalidInput, match="public keys") as refused:
            age.encrypt(b"", wrong)
        assert "qqqq" not in str(refused.value).lower()

"""Retries of a request that another node refuses."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from cluster.control.proof import NOT_PROVEN
from cluster.errors import Unauthenticated
from cluster.node import peer_lines


@pytest.mark.parametrize(("reason", "retried"), [(NOT_PROVEN, True), ("The clocks differ.", False)])
async def test_a_lasting_refusal_is_reported_and_only_a_wrong_key_is_retried(monkeypatch, reason, retried):
    monkeypatch.setattr(peer_lines, "KEY_CHANGE_S", 0.5)
    forwarding = SimpleNamespace(locate=str, pinned=AsyncMock(side_effect=Unauthenticated(reason)))
    with pytest.raises(Unauthenticated, match=reason):
        await peer_lines.PeerLines(forwarding, int, bytes).open("beta", peer_lines.ShellWanted("root@pam"))
    assert (forwarding.pinned.await_count > 1) == retried

"""No page shows a word that no catalogue knows: all pages and dialogs, rendered in a language that marks what it says.

Whatever is translated comes out between ⟦ and ⟧; what is left must be data: names, addresses, figures, keys.
"""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from django.test import AsyncClient

from datacenter import gateway
from tests.browser.services import Services
from tests.datacenter.conftest import ORIGIN, Visitor, text
from tests.datacenter.fake_daemon import PASSWORD
from tests.datacenter.translations import marking as marking
from tests.datacenter.translations import unmarked

DATACENTER = (
    "summary", "cluster", "what-if", "options", "permissions", "permissions/groups", "permissions/roles",
    "permissions/tokens", "permissions/two-factor", "permissions/realms", "permissions/rights?userid=root@pam", "tasks",
    "snapshots", "snapshots/schedules", "ceph",
    "log", "events", "alerts", "alerts/history", "alerts/rules", "alerts/targets", "alerts/silences", "config",
)  # fmt: skip
NODE = ("", "/checks", "/network", "/time", "/services", "/certificates", "/updates", "/tasks")
PAGES = [f"/datacenter/{name}" for name in DATACENTER] + [f"/nodes/alpha{tab}" for tab in NODE] + ["/account"]


@pytest.fixture
async def visitor(tmp_path: Path, settings: Any) -> AsyncIterator[Visitor]:
    """At the pages of a real daemon over a simulated cluster, which has something to show on each."""
    node = Services(tmp_path)
    node.start("whole")
    settings.QUIRE_SOCKET = str(tmp_path / "control.sock")
    visitor = Visitor.__new__(Visitor)
    visitor.client, visitor.headers = AsyncClient(), dict(ORIGIN)
    await visitor.sign_in(PASSWORD)
    yield visitor
    await gateway.client().close()
    node.stop("whole")


@pytest.mark.usefixtures("marking")
async def test_every_word_on_every_page_and_in_every_dialog_comes_from_a_catalogue(visitor: Visitor) -> None:
    found: dict[str, set[str]] = {}
    seen: set[str] = set()
    for path in PAGES:
        page = await visitor.get(path)
        assert page.status_code == 200, (path, page.status_code, text(page)[-600:])
        found[path] = unmarked(text(page))
        for address in re.findall(r'hx-get="([^"]+)"[^>]*hx-target="#dialog-slot"', text(page)):
            if (name := re.sub(r"alpha|beta|gamma|delta", "*", address.partition("?")[0])) not in seen:
                seen.add(name)
                found[name] = unmarked(text(await visitor.htmx(address.replace("&amp;", "&"))))
    everywhere = found["/datacenter/summary"]
    told = [f"{path}: {words[:160]}" for path, some in found.items() for words in sorted(some - everywhere)]
    told += [f"everywhere: {words}" for words in sorted(everywhere)]
    assert not told, "\n".join(told)
    assert len(seen) > 15

"""A page behind a reverse proxy that changes what the browser sent says which header is missing."""

from __future__ import annotations

from typing import Any

import pytest

from tests.datacenter.conftest import Visitor, text
from tests.datacenter.fake_daemon import FakeDaemon

HERE, CREATE = "https://testserver", "/datacenter/cluster/create"


@pytest.mark.parametrize(
    ("page", "says"),
    [
        ("https://pve.example", "at https://pve.example, but the request arrived for https://testserver."),
        ("https://testserver:8443", "forward the original Host header, including the port"),
        ("http://testserver", "requires HTTPS"),
    ],
)
async def test_a_refused_change_names_the_header(page: str, says: str, visitor: Visitor) -> None:
    refused = await visitor.post(CREATE, {"clustername": "office"}, Origin=page)
    assert refused.status_code == 403 and says in text(refused)
    refused = await visitor.post("/session/sign-in", {"username": "root"}, Origin=page, Sec_Fetch_Site="cross-site")
    assert says in text(refused)


async def test_what_another_site_sends_is_text(visitor: Visitor) -> None:
    refused = await visitor.post(CREATE, {}, Origin="https://<b>evil</b>" + "x" * 5000)
    assert "<b>evil" not in text(refused) and "&lt;b&gt;evil" in text(refused) and len(text(refused)) < 3000


async def test_a_page_that_is_too_old_is_told_so(visitor: Visitor) -> None:
    visitor.headers["CSRFPreventionToken"] = "00000000:nobody"
    assert "The page has expired" in text(await visitor.post(CREATE, {}, Origin=HERE))


async def test_a_page_whose_socket_never_opens_learns_why(visitor: Visitor, daemon: FakeDaemon) -> None:
    async def why(page: str) -> Any:
        return await visitor.client.get("/live", {"page": page}, secure=True)

    answer = await why("https://pve.example")
    assert answer.status_code == 426 and "Host header" in text(answer)
    assert "Upgrade and Connection" in text(await why(HERE))

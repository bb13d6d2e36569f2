"""No endpoint, page or dialog shows a secret, or another user's data, to a built-in role that may not read it."""

from __future__ import annotations

import asyncio
import html
import re
from collections import defaultdict
from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest

from cluster.access.privileges import BUILT_IN, PRIVILEGES
from datacenter.api.table import ENDPOINTS
from demo.backups import FILES_S
from tests.datacenter.reader import Reader
from tests.security import markers
from tests.security.populated import DISK, ROOT, Site, api_url, populated
from tests.security.urls import PAGES, filled

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

ACL = {
    **{role: {"/": role} for role in BUILT_IN},
    "tenant": {"/vms/103": "PVEVMAdmin", "/storage/local": "PVEDatastoreUser", "/pool/lab": "PVEPoolUser"},
    "excluded": {"/": "Administrator", **{f"/vms/{each}": "NoAccess" for each in (100, 101, 102, 105)}},
}
# Each user's privileges on the objects that hold markers.
HELD = BUILT_IN | {"tenant": BUILT_IN["PVEDatastoreUser"], "excluded": PRIVILEGES - BUILT_IN["PVEVMAdmin"]}
EDITABLE = {
    "/cluster/alerts/settings": "webhookquery",
    "/cluster/options": "proxypassword",
    "/access/domains/ad": "yubicokey",
    "/access/users": "legacytotp",
}
LINK = re.compile(r'(?:href|hx-get)="(/(?!static/|manual/|api2/|datacenter/(?:config|api|backup/files))[^"#]*)')


@pytest.fixture
async def site(tmp_path: Path, settings: Any) -> AsyncIterator[Site]:
    markers.plant_in_disk(tmp_path / "disk")
    async with populated(tmp_path, settings) as running:
        yield running


def api_urls(site: Site) -> Iterator[str]:
    """Every GET endpoint, for each object that holds a marker."""
    others = {
        "vmid": ["102", str(markers.WINDOWS_VM)],
        "realm": ["openid", "ldap", "ad"],
        "storage": ["share", "ceph", "restic"],
        "volume": [DISK],
        "upid": [each.upid for each in site.daemon.tasks.list()],
    }
    windows_backup = site.daemon.backups.records.of(markers.WINDOWS_VM).good.volid
    for endpoint in (each for each in ENDPOINTS if each.method == "GET"):
        values = site.parameters(endpoint)
        yield api_url(endpoint.path, values)
        if "volume" in values and "filepath" not in values:  # it has no disk to browse
            yield api_url(endpoint.path, values | {"volume": windows_backup})
        for name in endpoint.parameters.__struct_encode_fields__:
            for value in others.get(name, []) if name in values else ["1"] if name in ("full", "current") else []:
                yield api_url(endpoint.path, values | {name: value})


async def store_files(site: Site) -> AsyncIterator[str]:
    folders = [""]
    for folder in folders:
        for entry in await site.as_root("GET", "/quire/store/list", {"path": folder}):
            path = f"{folder}/{entry['name']}".lstrip("/")
            if entry["type"] == "dir":
                folders.append(path)
            else:
                yield path


async def store_urls(site: Site) -> AsyncIterator[str]:
    """Every file of the store, and its last change, in the API and on the pages."""
    async for path in store_files(site):
        revision = (await site.as_root("GET", "/quire/store/changes", {"path": path, "limit": "1"}))[0]["revision"]
        yield api_url("/quire/store/file", {"path": path, "revision": revision})
        yield api_url("/quire/store/diff", {"path": path, "newer": revision})
        for page in ("shown", "edit", "change"):
            yield f"/datacenter/config/{page}?{urlencode({'path': path, 'revision': revision})}"


async def read(reader: Reader, url: str) -> str:
    async with asyncio.timeout(FILES_S):  # the file restore VM may take longer to start than a request waits
        while not (response := await reader.get(url)).streaming and b"is still being read" in response.content:
            pass
    assert response.status_code != 401 or url.startswith("/session/"), url
    content = b"".join([each async for each in response.streaming_content]) if response.streaming else response.content
    return html.unescape(content.decode(errors="replace"))


async def crawl(site: Site, generated: dict[str, str]) -> dict[str, set[str]]:
    """The markers that root@pam sees at every address, including all that pages link to."""
    files = urlencode({"node": "alpha", "volume": site.backup, "filepath": "/scsi0/disk"})
    urls = [*api_urls(site), *[each async for each in store_urls(site)], *map(filled, PAGES)]
    urls += ["/machines/101", f"/datacenter/backup/files?{files}"]
    root, seen = Reader(site.node, ROOT), {}
    for url in urls:
        if url not in seen:
            text = await read(root, url)
            seen[url] = markers.markers_in(text, generated)
            urls += LINK.findall(text)
            assert len(seen) < 3000, "the links do not end"
    return seen


def may_see(user: str, name: str) -> bool:
    if (user, name) == ("excluded", "deletedname"):  # a deleted guest has no ACL entries
        return True
    return any(each <= HELD[user] for each in markers.READERS.get(name, ()))


def strongest_without(name: str) -> set[str]:
    """The users who may not see the marker, except the roles whose privileges another such role includes."""
    refused = {user for user in ACL if not may_see(user, name)}
    roles = refused & BUILT_IN.keys()
    return refused - {one for one in roles if any(HELD[one] < HELD[other] for other in roles)}


@pytest.mark.parametrize(
    "everywhere", [False, pytest.param(True, marks=[pytest.mark.exhaustive, pytest.mark.timeout(1800)])]
)
async def test_no_role_sees_a_marker_without_the_privileges_for_it(site: Site, everywhere: bool) -> None:
    """Without `everywhere`, an address is read by the strongest users who may not see what root@pam sees there."""
    generated = await markers.plant(site)
    seen = await crawl(site, generated)
    stored = markers.markers_in("\n".join([site.text(path) async for path in store_files(site)]), generated)
    assert set().union(*seen.values()) >= stored | markers.READERS.keys()
    assert any("windowspassword" in names for url, names in seen.items() if "/extractconfig" in url)

    lines = [f"user:{user}@pve:1:0::::::\n" for user in ACL]
    lines += [f"acl:1:{path}:{user}@pve:{role}:\n" for user, roles in ACL.items() for path, role in roles.items()]
    await site.append("user.cfg", "".join(lines))
    readers, leaks = {user: Reader(site.node, f"{user}@pve") for user in ACL}, defaultdict(list)
    for url, names in seen.items():
        for user in sorted(ACL if everywhere else set().union(*map(strongest_without, names))):
            for name in markers.markers_in(await read(readers[user], url), generated):
                if not may_see(user, name):
                    leaks[f"{name} at {url}"].append(user)
    assert not leaks, "\n".join(f"{leak}: {', '.join(users)}" for leak, users in sorted(leaks.items()))

    administrator = readers["Administrator"]  # must get the real values, or saving a form would store the mask
    for path, name in EDITABLE.items():
        assert markers.mark(name) in await read(administrator, api_url(path, {}))

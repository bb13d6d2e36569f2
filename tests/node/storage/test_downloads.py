"""A file from the web is in its storage once it is whole and right, and leaves nothing beside it otherwise."""

from __future__ import annotations

import gzip
import hashlib
from pathlib import Path

import pytest

from cluster.errors import InvalidInput, Unavailable
from cluster.node.outgoing.proxy import ProxyOption
from cluster.node.outgoing.web_file import WebFiles
from cluster.node.storage.downloads import Downloads, WebImage, without_secrets
from cluster.node.storage.uploads import Uploads
from cluster.storage.directory import DirectoryVolumes
from cluster.storage.volumes import act
from tests.node.guests.office import Tasks
from tests.node.outgoing.web import DATA, Web
from tests.node.storage.web import web as web
from tests.storage.examples import file, storage  # noqa: F401

MIB = 1 << 20
SUM = hashlib.sha512(DATA).hexdigest()


class Real:
    """A folder as a storage, without a process of its own."""

    def __init__(self, volumes: DirectoryVolumes) -> None:
        self.volumes = volumes

    async def work(self, _storage: str, name: str, /, **given: object) -> object:
        return act(self.volumes, name, given)


@pytest.fixture
def downloads(tmp_path: Path, storage: object) -> Downloads:  # noqa: F811
    volumes = Real(DirectoryVolumes(storage))  # type: ignore[arg-type]
    return Downloads(
        WebFiles(local=True), Uploads(tmp_path / "coming", None), volumes, lambda name: 64 * MIB, ProxyOption({}.get)
    )


def left(tmp_path: Path) -> list[Path]:
    return list((tmp_path / "coming").iterdir())


async def test_a_file_is_fetched_checked_and_there(downloads: Downloads, web: Web, tmp_path: Path) -> None:
    image = WebImage(f"{web.url}/a.iso?token=hush", "iso", "debian 12.iso", SUM, "sha512")
    task = Tasks()
    assert await downloads.bring(task, "data", image) == "iso/debian_12.iso"
    assert (tmp_path / "template/iso/debian_12.iso").read_bytes() == DATA and left(tmp_path) == []
    assert "hush" not in str(task.lines)


async def test_a_file_that_is_not_what_its_checksum_says_is_not_taken(
    downloads: Downloads, web: Web, tmp_path: Path
) -> None:
    for compression in ("", "gz"):
        image = WebImage(f"{web.url}/a.iso", "iso", "a.iso", "0" * 128, "sha512", compression)
        with pytest.raises(InvalidInput, match="checksum mismatch"):
            await downloads.bring(Tasks(), "data", image)
    assert left(tmp_path) == [] and not list((tmp_path / "template/iso").iterdir())


async def test_a_packed_file_is_unpacked(downloads: Downloads, web: Web, tmp_path: Path) -> None:
    web.data = gzip.compress(DATA)
    await downloads.bring(Tasks(), "data", WebImage(f"{web.url}/a.iso.gz", "iso", "a.iso", compression="gz"))
    assert (tmp_path / "template/iso/a.iso").read_bytes() == DATA
    web.data = DATA
    with pytest.raises(InvalidInput, match="it is not compressed"):
        await downloads.bring(Tasks(), "data", WebImage(f"{web.url}/a.iso.gz", "iso", "b.iso", compression="gz"))
    assert left(tmp_path) == []


async def test_an_image_is_named_after_its_format_where_its_own_name_says_nothing(
    downloads: Downloads, web: Web, tmp_path: Path
) -> None:
    assert await downloads.bring(Tasks(), "data", WebImage(web.url, "import", "noble.img")) == "import/noble.raw"
    with pytest.raises(InvalidInput, match="not a valid qcow2 image"):
        await downloads.bring(Tasks(), "data", WebImage(web.url, "import", "noble.qcow2"))


async def test_a_file_of_a_wrong_kind_is_refused_before_anything_is_asked(downloads: Downloads, web: Web) -> None:
    with pytest.raises(InvalidInput):
        await downloads.bring(Tasks(), "data", WebImage(web.url, "iso", "debian.txt"))
    with pytest.raises(InvalidInput):
        await downloads.bring(Tasks(), "data", WebImage(web.url, "iso", "a.iso", compression="lzo"))
    with pytest.raises(InvalidInput, match="algorithm is unknown"):
        await downloads.bring(Tasks(), "data", WebImage(web.url, "iso", "a.iso", checksum="00"))
    assert web.asked == []


async def test_a_server_that_has_no_such_file_is_told(downloads: Downloads, web: Web, tmp_path: Path) -> None:
    with pytest.raises(Unavailable, match="404"):
        await downloads.bring(Tasks(), "data", WebImage(f"{web.url}/gone", "iso", "a.iso"))
    assert left(tmp_path) == []


def test_an_address_is_logged_without_what_may_be_a_secret() -> None:
    assert without_secrets("https://alice:hush@example.org:8443/a.iso?key=hush") == "https://example.org/a.iso"

"""Images that a guest needs arrive from the web or another node, unchanged and without replacing other files."""

import hashlib
import lzma

import pytest

from cluster.errors import InvalidInput
from cluster.guests.drives import DriveWish, Wish
from cluster.guests.ownership import attachment_faults
from cluster.node.guests.volumes.images import Images
from cluster.node.outgoing.proxy import ProxyOption
from cluster.node.outgoing.web_file import WebFiles
from cluster.node.storage.downloads import Downloads, WebImage
from cluster.node.storage.peer_images import PeerImages
from cluster.node.storage.uploads import Uploads
from cluster.storage.definition import storages
from cluster.storage.directory import DirectoryVolumes
from cluster.storage.kinds import CONTENT
from cluster.storage.volumes import act
from tests.node.storage.web import web  # noqa: F401
from tests.storage.examples import file
from tests.storage.images import DISK, compressed, descriptor, image, imported


class Task:
    user = "root@pam"

    def __init__(self):
        self.lines = []
        self.log = self.lines.append

    def step(self, name, fraction):
        pass


class Node:
    def __init__(self, folder, peer=None):
        self.storage = storages(f"dir: data\n\tpath {folder}\n\tcontent {','.join(CONTENT)}\n".encode())[1]
        self.volumes, uploads = DirectoryVolumes(self.storage), Uploads(folder / "coming", None)
        self.peers = PeerImages(self, uploads, lambda _, wanted: peer.peers.give(wanted.volume), lambda: ["alpha"])
        self.downloads = Downloads(WebFiles(local=True), uploads, self, lambda _: None, ProxyOption({}.get))
        self.images = Images(self.downloads, self, lambda: [self.storage], self.peers)

    async def look(self, _storage, name, /, **given):
        return act(self.volumes, name, given)

    work = look

    def path(self, volume):
        return self.volumes.look(volume.removeprefix("data:"))[1]

    def read(self, volume):
        with open(self.path(volume), "rb") as stored:
            return stored.read()

    async def bring(self, source, wish=Wish.COPY, checksum=""):
        return (await self.images.bring(Task(), DriveWish("scsi0", wish, source=source, checksum=checksum))).source


@pytest.fixture
def alpha(tmp_path):
    return Node(tmp_path / "alpha")


@pytest.fixture
def beta(tmp_path, alpha):
    return Node(tmp_path / "beta", alpha)


@pytest.mark.parametrize("name", ["Win 11 (1).iso", "Установка.iso", "Bu\N{COMBINING DIAERESIS}ro.iso", "k=v.iso"])
async def test_an_iso_image_keeps_its_name_on_another_node(name, alpha, beta):
    file(alpha.storage, f"template/iso/{name}", b"disc")
    assert beta.read(await beta.bring(f"data:iso/{name}", Wish.THERE)) == b"disc"


async def test_an_esxi_pair_is_copied_from_another_node_as_a_pair(alpha, beta):
    file(alpha.storage, "import/a b.vmdk", descriptor('RW 8192 VMFS "a b-flat.vmdk"'))
    file(alpha.storage, "import/a b-flat.vmdk", DISK)
    assert imported(beta.volumes, beta.path(await beta.bring("data:import/a b.vmdk"))).read_bytes() == DISK


async def test_an_image_from_another_node_is_checked_when_it_is_imported(alpha, beta):
    file(alpha.storage, "import/a.vmdk", descriptor('RW 8192 VMFS "../../secret"'))
    with pytest.raises(InvalidInput, match="refers to another file"):
        imported(beta.volumes, beta.path(await beta.bring("data:import/a.vmdk")))


async def test_a_compressed_image_is_imported_from_a_url_and_downloaded_once(alpha, web, tmp_path):  # noqa: F811
    web.data = lzma.compress(image(tmp_path / "a", "qcow2").read_bytes(), preset=0)
    url, checksum = f"{web.url}/debian.qcow2.xz", f"sha256:{hashlib.sha256(web.data).hexdigest()}"
    volume = await alpha.bring(url, checksum=checksum)
    assert imported(alpha.volumes, alpha.path(volume)).read_bytes() == DISK
    web.data = bytes(len(web.data))
    assert await alpha.bring(url, checksum=checksum) == volume


@pytest.mark.parametrize(("compression", "name"), [("xz", "a.img"), ("zst", "a.qcow2.zst")])
async def test_a_download_is_decompressed_on_request(compression, name, alpha, web, tmp_path):  # noqa: F811
    qcow2 = image(tmp_path / "a", "qcow2").read_bytes()
    web.data = compressed(tmp_path / "a", compression).read_bytes()
    await alpha.downloads.bring(Task(), "data", WebImage(web.url, "import", name, compression=compression))
    assert alpha.read("import/a.qcow2") == qcow2


async def test_a_drive_with_a_url_never_replaces_or_reuses_a_different_file(alpha, web):  # noqa: F811
    other = bytes(len(web.data))
    file(alpha.storage, "template/iso/install.iso", other)
    checksum = f"sha256:{hashlib.sha256(web.data).hexdigest()}"
    assert alpha.read(await alpha.bring(f"{web.url}/install.iso", Wish.THERE, checksum)) == web.data
    web.data = b"another release"
    assert alpha.read(await alpha.bring(f"{web.url}/install.iso", Wish.THERE)) == web.data
    assert alpha.read("iso/install.iso") == other


async def test_a_download_that_replaces_a_file_logs_it(alpha, web):  # noqa: F811
    file(alpha.storage, "template/iso/a.iso", b"older")
    await alpha.downloads.bring(task := Task(), "data", WebImage(web.url, "iso", "a.iso"))
    assert alpha.read("iso/a.iso") == web.data and "Replaced the existing file data:iso/a.iso." in task.lines


@pytest.mark.parametrize("drive", ["{}", "{},media=cdrom", "data:0,import-from={}"])
def test_credentials_are_refused_before_a_task_starts(drive):
    url = "http://u:SECRET@127.0.0.1/a.iso"
    assert attachment_faults({"ide2": drive.format(url)}, 100)["ide2"].endswith("without a user name or password")
    with pytest.raises(InvalidInput, match="without a user name or password"):
        WebImage(url, "iso", "a.iso").check()

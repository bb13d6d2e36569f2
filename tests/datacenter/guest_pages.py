"""Guests and users for the tests of the guest pages."""

import pytest

from cluster.guests.config import parse
from cluster.guests.keys import Kind
from tests.datacenter.dialog_form import open_form
from tests.datacenter.reader import Reader
from tests.datacenter.self_service import bob_with
from tests.node.alone import Alone
from tests.waiting import until, until_shown

CREATE, KEYS = "/create/vm", "/account/ssh-keys/add"


@pytest.fixture
async def admin(node: Alone) -> Reader:
    user = await bob_with(node, "/:bob@pve:Administrator")
    await shows(user, CREATE, '<option value="vm"')
    return user


async def checked(user: Reader, url: str, **typed: str | list[str]) -> str:
    return await user.page(url.partition("?")[0], check="1", **await open_form(user, url) | typed)


FILE, CONTAINER_FILE = "nodes/alpha/qemu-server/100.conf", "nodes/alpha/lxc/200.conf"
HARDWARE, OPTIONS, CLOUD_INIT = (f"/machines/100/{name}" for name in ("hardware", "options", "cloud-init"))
KEY = f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'A' * 43} alice@example.org"


def config(node: Alone, file: str = FILE) -> dict[str, str]:
    kind = Kind.CONTAINER if "/lxc/" in file else Kind.MACHINE
    return parse(node.daemon.local_store.tree.read(file) or b"", kind).main


async def shows(user: Reader, url: str, words: str) -> None:
    await until_shown(lambda: user.page(url), words)


async def created(node: Alone, vmid: int) -> dict[str, str]:
    file = f"nodes/alpha/qemu-server/{vmid}.conf"

    async def is_complete() -> bool:
        return "lock" not in config(node, file)

    await until(is_complete)
    return config(node, file)

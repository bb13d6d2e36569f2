"""The Ceph client's own rules, with simulated bindings. Real Ceph is in `test_contract.py`."""

import errno
import json
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from cluster.errors import Conflict, Unavailable
from cluster.storage.ceph import admin, connection, devices, lockout, protocol, reports
from cluster.storage.drivers import volumes_of
from cluster.storage.pools.rbd import RbdPool
from cluster.storage.usage import Usage
from tests.storage.examples import KEY
from tests.storage.programs import defined
from tests.storage.programs import programs as programs

STORAGES = (
    b"rbd: own\n\nrbd: named\n\tmonhost 192.0.2.1:3300\n\nrbd: external\n\tmonhost 192.0.2.9\n\ncephfs: fs\n\n"
    b"dir: inside\n\tpath /mnt/pve/fs/a\n\ndir: beside\n\tpath /mnt/pve/fs2\n"
)


class CephError(Exception):
    def __init__(self, text, errno):
        super().__init__(text)
        self.errno = errno


@pytest.fixture
def ceph(monkeypatch, tmp_path):
    """`answers` has the monitors' output by prefix, or their errno."""

    def mon_command(text, _data):
        ceph.requests.append(request := json.loads(text))
        answer = ceph.answers.get(request["prefix"], {})
        return (-answer, b"", f"bad key {KEY}") if isinstance(answer, int) else (0, json.dumps(answer).encode(), "")

    library = MagicMock(Error=CephError, OSError=CephError, ObjectNotFound=KeyError, RBD_SNAP_NAMESPACE_TYPE_USER=0)
    library.Rados.return_value = cluster = MagicMock(mon_command=mon_command, get_fsid=lambda: "id")
    monkeypatch.setattr(connection, "importlib", SimpleNamespace(import_module=lambda _: library))
    monkeypatch.setattr(connection, "_connection", {})
    monkeypatch.setattr(protocol, "socket", None)
    monkeypatch.setattr(devices, "SYSFS", tmp_path / "sys")
    connection.binding.cache_clear()
    yield (
        ceph := SimpleNamespace(
            answers={},
            requests=[],
            rbd=library.RBD(),
            image=library.Image().__enter__(),
            pool=cluster.open_ioctx(),
            storage=lambda more="": defined("rbd", f"monhost a.invalid:3300|pool vms|{more}", tmp_path),
        )
    )
    connection.binding.cache_clear()


def test_usage_is_that_of_the_data_pool_within_its_quota(ceph):
    for settings, quota, health, expected in (
        ("", 0, "HEALTH_OK", Usage(100, 30, 70)),
        ("", 50, "HEALTH_WARN", Usage(50, 30, 20, health="HEALTH_WARN")),
        ("", 20, "HEALTH_OK", Usage(30, 30, 0)),
        ("data-pool ec", 500, "HEALTH_OK", Usage(71, 1, 70)),
    ):
        stats = {"max_avail": 70, "quota_bytes": quota, "bytes_used": 90}
        pools = [{"name": name, "stats": stats | {"stored": used}} for name, used in (("ec", 1), ("vms", 30))]
        ceph.answers |= {"df": {"pools": pools}, "health": {"status": health}}
        assert RbdPool(ceph.storage(settings)).usage() == expected


def test_images_are_created_in_the_namespace_and_never_shrink(ceph):
    pool = RbdPool(ceph.storage("namespace ns|data-pool ec|username al"))
    pool.create("vm-1-a", 513)
    pool.resize("vm-1-a", 1025)
    ceph.pool.set_namespace.assert_called_with("ns")
    ceph.rbd.create.assert_called_once_with(ceph.pool, "vm-1-a", 1024, old_format=False, data_pool="ec")
    ceph.image.resize.assert_called_once_with(1536, allow_shrink=False)
    ceph.image.list_snaps.return_value = [
        {"id": 9 - at, "name": name, "namespace": at // 2} for at, name in enumerate("abc")
    ]
    assert pool.snapshots("vm-1-a") == ["b", "a"]
    assert pool.path("vm-1-a") == f"rbd:vms/ns/vm-1-a:conf={pool.storage.runtime}/nas.conf:id=al"


def test_the_kernel_maps_an_image_only_where_qemu_cannot_open_it(ceph, programs):
    assert RbdPool(ceph.storage("keyring K")).attach("vm-1-a", False).rbd.monitors == (("a.invalid", 3300),)
    for settings, device, arguments in (
        ("", True, "noshare,ms_mode=prefer-crc vms/vm-1-a"),
        ("krbd 1", False, "noshare,rxbounce,ms_mode=prefer-crc vms/vm-1-a"),
        ("namespace ns", False, "noshare,rxbounce,ms_mode=prefer-crc vms/ns/vm-1-a"),
    ):
        with pytest.raises(Unavailable, match="did not map"):
            RbdPool(ceph.storage(settings)).attach("vm-1-a", device)
        assert programs.taken()[0].endswith(f" map -o {arguments}")
    wanted = {"cluster_fsid": "id", "pool": "vms", "pool_ns": "", "name": "vm-1-a", "current_snap": "-"}
    for number, different in enumerate([*wanted, None]):
        (folder := devices.SYSFS / str(number)).mkdir(parents=True)
        for name, value in wanted.items():
            (folder / name).write_text("other" if name == different else f"{value}\n")
        RbdPool(ceph.storage()).detach("vm-1-a")
        assert programs.taken() == ([] if different else ["rbd --conf /dev/null unmap /dev/rbd5"])
    assert not protocol.needs_msgr2("a.invalid:3300,b.invalid:6789")


def test_fencing_blocks_watchers_lock_holders_and_noted_clients(ceph, monkeypatch):
    monkeypatch.setattr(RbdPool, "entry", lambda _, name: SimpleNamespace(name=name))
    ceph.image.watchers_list.return_value = [{"addr": "a"}]
    ceph.image.list_lockers.return_value = {"lockers": [("client.1", "cookie", "b")]}
    ceph.pool.get_xattr.return_value = b'["c"]'
    assert volumes_of(ceph.storage()).fence("vm-1-a") == ["a", "b", "c"]
    blocked = sorted((each["blocklistop"], each["addr"], each["expire"] / 86400) for each in ceph.requests)
    assert blocked == [("add", each, 365) for each in "abc"]


def test_errors_and_refusals(ceph):
    storage = ceph.storage()
    for name, error, text in (
        ("ETIMEDOUT", Unavailable, "not responding"), ("EDQUOT", Unavailable, "full"), ("ENOSPC", Unavailable, "full"),
        ("EPERM", Unavailable, "denied"), ("EACCES", Unavailable, "denied"), ("EBUSY", Conflict, "failed"),
    ):  # fmt: skip
        ceph.answers["df"] = getattr(errno, name)
        with pytest.raises(error, match=text):
            connection.command(storage, "df")
    ceph.answers |= {"osd purge-actual": errno.EBUSY, "status": {"mgrmap": {"available": False}}}
    found = admin.run(storage, "command", {"request": {"prefix": "osd purge"}, "data": ""})
    assert found == {"refusal": ("bad key ***", errno.EBUSY)}
    with pytest.raises(Unavailable, match="manager"):
        admin.run(storage, "command", {"request": {"prefix": "osd safe-to-destroy"}, "data": ""})
    assert [connection.decoded(each) for each in (b'{"a": -inf}', b"done", b"\n")] == [{"a": 0}, "done", None]


def test_which_pools_are_empty_and_which_can_hold_disks(ceph):
    for key, expected in (("rbd_directory", False), ("rbd_data.1f.0", True), ("file", True)):
        ceph.pool.__enter__().list_objects.return_value = [SimpleNamespace(key=key)]
        assert admin.run(ceph.storage(), "has_objects", {"pool": "vms"}) == {"result": expected}
    pools = (("vms", 1, ["rbd"]), ("new", 1, []), ("erasure", 3, ["rbd"]), ("files", 1, ["cephfs"]))
    fields = ("pool_name", "type", "application_metadata")
    ceph.answers["osd dump"] = {"pools": [dict(zip(fields, each, strict=True)) for each in pools]}
    assert reports.report(ceph.storage(), "choices") == ["vms", "new"]


def test_a_former_member_or_a_restored_copy_is_locked_out_of_the_deployed_ceph():
    record, plain = b"192.0.2.1\n", {"storage.cfg": STORAGES, "ceph.conf": b"[global]\nfsid=1\nmon_host=192.0.2.1\n"}
    owner = plain | {"ceph/deployment.json": b"{}"}
    former, stranger = {"storage.cfg": STORAGES, lockout.PATH: record}, owner | {"ceph.conf": b"[global]\nfsid=2\n"}
    assert lockout.on_leaving(owner.get, "a", ["a", "b"]) == {lockout.PATH: record}
    assert lockout.on_leaving(owner.get, "a", ["a"]) == lockout.on_leaving(plain.get, "a", ["a", "b"]) == {}
    assert lockout.storages(former.get) == {"own", "named", "fs", "inside"} and not lockout.storages(plain.get)
    nodes = owner, plain, stranger, owner | former
    assert [lockout.on_restoring(owner.get, each.get) for each in nodes] == [None, record, record, record]
    assert [lockout.on_rewinding(former.get, each.get) for each in (plain, owner, former)] == [record, None, None]

"""Single values in settings: volume names, paths and URLs."""

from cluster.formats.download_urls import url_fault
from cluster.formats.paths import normal_path
from cluster.formats.pool_names import PoolName, base_name, pool_name


def test_a_volume_on_a_pool_has_its_own_guest_format_and_template():
    for text, expected in {
        "vm-100-disk-0": PoolName("vm-100-disk-0", 100, "raw"),
        "basevol-900-disk-1": PoolName("basevol-900-disk-1", 900, "subvol"),
        "base-900-disk-1/vm-100-disk-0": PoolName("vm-100-disk-0", 100, "raw", "base-900-disk-1"),
        "basevol-900-disk-1/subvol-100-disk-0": PoolName("subvol-100-disk-0", 100, "subvol", "basevol-900-disk-1"),
        "vm-900-disk-1/vm-100-disk-0": None, "100/vm-100-disk-0.raw": None, "vm-0100-disk-0": None, "vm-100-a@b": None,
    }.items():  # fmt: skip
        assert pool_name(text) == expected
    names = ["vm-100-vm-0.qcow2", "subvol-100-disk-0", "subvol-100-disk-0.subvol"]
    assert list(map(base_name, names)) == ["base-100-vm-0.qcow2", "basevol-100-disk-0", "subvol-100-disk-0.subvol"]


def test_a_normal_path_keeps_what_validation_must_refuse():
    assert list(map(normal_path, ["//mnt/./a//", "/", "/a/../b", "a//b"])) == ["/mnt/a", "/", "/a/../b", "a//b"]


def test_a_download_url_is_http_without_credentials():
    valid = ["http://a.example/x@1.iso", "HTTPS://[fd00::1]:8443/?a=b"]
    invalid = [
        "ftp://a/x",
        "http:///x",
        "http://a/x y",
        "http://u:p@a/",
        "http://u%40a/",
        "http://u:p/w@a/",
        "http://a:0/",
    ]
    assert [each for each in valid + invalid if not url_fault(each)] == valid

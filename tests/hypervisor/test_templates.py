"""Unpacking an OCI image."""

import subprocess

import pytest

from cluster.hypervisor.containers import templates
from lab.containers import build_oci_layout

pytestmark = [pytest.mark.slow, pytest.mark.corosync]  # umoci needs root


def test_an_image_with_zstd_layers_is_unpacked(tmp_path, monkeypatch):
    build_oci_layout(tmp_path / "image", "--config.entrypoint=sh")
    convert = ["skopeo", "copy", "--dest-compress-format=zstd", "oci:image:latest", "oci:zstd:latest"]
    subprocess.run(convert, cwd=tmp_path, check=True)
    # Reproducible builds date every file to the epoch.
    pack = ["tar", "--mtime=@0", "-cf", "../image.tar", "blobs", "index.json", "oci-layout"]
    subprocess.run(pack, cwd=tmp_path / "zstd", check=True)
    assert b"tar+zstd" in (tmp_path / "image.tar").read_bytes()
    (root := tmp_path / "root").mkdir()
    monkeypatch.chdir(root)
    with (tmp_path / "image.tar").open("rb") as template:
        assert templates.unpack(template)["entrypoint"] == "sh"
    assert (root / "bin/busybox").is_file() and not list(root.glob(".*"))

"""`pvesm export` and `pvesm import` with real images. The streams are built here as Proxmox VE specifies them."""

import asyncio
import random
import subprocess
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.cli.node import environment
from tests.node.alone import alone
from tests.node.backup.office import Office

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]

CONTENT = random.Random(0).randbytes(70_000) + bytes(9 << 20) + b"\1" * 656
HEADER = len(CONTENT).to_bytes(8, "little")
RAW, QCOW2 = "local:100/vm-100-disk-0.raw", "local:100/vm-100-disk-0.qcow2"


@pytest.fixture
async def office(tmp_path: Path) -> AsyncIterator[Office]:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as node:
        yield Office(node)


@pytest.fixture
def qcow2(tmp_path: Path) -> bytes:
    """CONTENT is in the snapshot `before`. The file ends with the snapshot table."""
    (tmp_path / "raw").write_bytes(CONTENT)
    steps = "qemu-img convert -O qcow2 raw q && qemu-img snapshot -c before q && qemu-io -c 'write -q 0 1M' q"
    subprocess.run(["sh", "-c", f"{steps} && qemu-img snapshot -c after q"], cwd=tmp_path, check=True)
    return (tmp_path / "q").read_bytes()


async def pvesm(office: Office, line: str, stdin: bytes = b"", error: str = "") -> bytes:
    command, variables = [sys.executable, "-m", "cluster.cli.pvesm"], environment(office.daemon.options.socket)
    done = await asyncio.to_thread(
        subprocess.run, command + line.split(), input=stdin, env=variables, capture_output=True, timeout=120
    )
    assert bool(done.returncode) == bool(error) and error.encode() in done.stderr, done.stderr
    assert b"Traceback" not in done.stderr
    return done.stdout


def images(office: Office) -> dict[str, bytes]:
    return {each.name: each.read_bytes() for each in office.local.glob("images/*/*")}


async def test_a_raw_stream_is_imported_sparsely_and_never_overwrites(office: Office) -> None:
    assert (
        await pvesm(office, f"import {RAW} raw+size -", HEADER + CONTENT)
        == b"successfully imported '%s'\n" % RAW.encode()
    )
    assert await pvesm(office, f"export {RAW} raw+size -") == HEADER + CONTENT
    assert (office.local / "images/100/vm-100-disk-0.raw").stat().st_blocks * 512 < len(CONTENT) * 0.6
    other = HEADER + CONTENT[::-1]
    await pvesm(office, f"import {RAW} raw+size -", other, "already exists")
    assert b"vm-100-disk-1.raw'" in await pvesm(office, f"import {RAW} raw+size - -allow-rename 1", other)
    assert images(office) == {"vm-100-disk-0.raw": CONTENT, "vm-100-disk-1.raw": CONTENT[::-1]}


async def test_a_qcow2_stream_keeps_its_snapshots(office: Office, qcow2: bytes) -> None:
    await pvesm(office, f"import {QCOW2} qcow2+size - -with-snapshots 1", HEADER + qcow2)
    assert await pvesm(office, f"export {QCOW2} qcow2+size - -with-snapshots 1") == HEADER + qcow2
    assert await pvesm(office, f"export {QCOW2} raw+size - --snapshot before") == HEADER + CONTENT
    await pvesm(office, f"export {QCOW2} raw+size - --with-snapshots", error="with-snapshots: ")
    other = QCOW2.replace("disk-0", "disk-1")
    await pvesm(office, f"import {other} qcow2+size - --with-snapshots --delete-snapshot after", HEADER + qcow2)
    assert await office.daemon.guests.disks.act(other, "snapshot_names") == ["before"]


async def test_a_raw_stream_is_converted_to_the_format_of_the_volume(office: Office) -> None:
    first, second = (f"local:100/vm-100-disk-{number}.vmdk" for number in (0, 1))
    await pvesm(office, f"import {first} raw+size -", HEADER + CONTENT)
    stream = await pvesm(office, f"export {first} vmdk+size - --with-snapshots")
    await pvesm(office, f"import {second} vmdk+size - --with-snapshots", stream[:-70_000], "truncated")
    await pvesm(office, f"import {second} vmdk+size - --with-snapshots", stream)
    assert await pvesm(office, f"export {second} raw+size -") == HEADER + CONTENT


async def test_a_damaged_stream_leaves_nothing(office: Office, qcow2: bytes) -> None:
    whole = HEADER + CONTENT
    for stream, error in ((whole[:4], "size"), (CONTENT, "size"), (whole[:-1], "completely"), (whole + b"x", "longer")):
        await pvesm(office, f"import {RAW} raw+size -", stream, error)
    for length in (200, len(qcow2) // 2, qcow2.rindex(b"after") + 4):
        await pvesm(office, f"import {QCOW2} qcow2+size - --with-snapshots", HEADER + qcow2[:length], "truncated")
    assert not images(office)


async def test_an_image_with_a_backing_file_is_refused(office: Office, qcow2: bytes, tmp_path: Path) -> None:
    await asyncio.to_thread(
        subprocess.run,
        ["qemu-img", "create", "-qf", "qcow2", "-F", "qcow2", "-b", "q", "linked"],
        cwd=tmp_path,
        check=True,
    )
    stream = HEADER + (tmp_path / "linked").read_bytes()
    await pvesm(office, f"import {QCOW2} qcow2+size - --with-snapshots", stream, "another file")
    assert not images(office)


async def test_an_export_file_is_complete_or_absent(office: Office, tmp_path: Path) -> None:
    await office.machine()
    file = tmp_path / "stream"
    await pvesm(office, f"export {QCOW2} raw+size {file} --snapshot missing", error="snapshot")
    assert not file.exists()
    await pvesm(office, f"export {QCOW2} qcow2+size {file} --with-snapshots")
    await pvesm(office, f"export {QCOW2} raw+size {file}", error="File exists")
    assert file.read_bytes()[8:] == office.image(100).read_bytes() and "lock" not in office.values(100)

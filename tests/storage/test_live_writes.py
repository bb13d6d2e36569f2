"""The undo log of a replica that a live migration writes to."""

import io
import os
import random
import shutil
from dataclasses import replace
from pathlib import Path

from cluster.storage.replicas import chunks, live_writes, receiving
from cluster.storage.replicas.chunks import BLOCK_BYTES


def test_a_failover_at_any_flush_gets_the_committed_generation(tmp_path, monkeypatch):
    committed = random.Random(1).randbytes(2 * BLOCK_BYTES) + bytes(512)
    disk = receiving.ReplicaDisk(str(tmp_path / "images"), 100, "disk.raw", len(committed))
    disk.folder.mkdir(parents=True)
    (disk.folder / "current").write_bytes(committed)
    receiving.place([disk], "current")
    writes = [(0, b"a" * BLOCK_BYTES), (1, bytes(BLOCK_BYTES)), (0, b"b" * BLOCK_BYTES), (2, b"c" * 512)]
    rounds = chunks.mark(chunks.BEAT).join(chunks.frame(0, index * BLOCK_BYTES, data) for index, data in writes)
    crashes = []

    def record_state(_descriptor):
        crashes.append(shutil.copytree(disk.images, tmp_path / str(len(crashes))))

    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", record_state)
        patch.setattr(os, "fdatasync", record_state)
        live_writes.receive([disk], [], "current", io.BytesIO(rounds + chunks.mark(chunks.END)))

    assert disk.place.read_bytes() == b"b" * BLOCK_BYTES + bytes(BLOCK_BYTES) + b"c" * 512
    assert len(crashes) > 2 * len(writes)
    for images in (*crashes, disk.images):
        receiving.place([crashed := replace(disk, images=str(images))], "current")
        assert crashed.place.read_bytes() == committed


def test_a_disk_that_is_set_aside_is_not_the_next_base_through_a_leftover_link(tmp_path):
    disk = receiving.ReplicaDisk(str(tmp_path), 100, "a.raw", size=4)
    disk.folder.mkdir(parents=True)
    (disk.folder / "first").write_bytes(b"data")
    receiving.place([disk], "first")
    (kept,) = receiving.retire([disk], reuse=False)
    assert receiving.prepare([disk], [], "", "second") == [""]
    assert Path(kept).read_bytes() == b"data"

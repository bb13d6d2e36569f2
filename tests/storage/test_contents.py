"""A disk's content as a stream between storages, and as a stream of `pvesm import`."""

import contextlib
import io
import os

import pytest

from cluster.errors import TaskFailed
from cluster.storage import contents, exports
from cluster.storage.replicas.disks import open_image

MIB = 1 << 20


def disk(path, size, pieces=()):
    with path.open("wb") as file:
        file.truncate(size)
        for offset, data in pieces:
            os.pwrite(file.fileno(), data, offset)
    return contextlib.closing(open_image(str(path), "raw", writable=True))


def test_each_round_sends_only_changed_pieces_and_clears_what_is_gone(tmp_path):
    end = 3 * MIB + 512
    with disk(tmp_path / "copy", end) as copy, (tmp_path / "digests").open("w+b") as digests:
        for size, pieces, count in (
            (end, [(5, b"a"), (2 * MIB, b"b"), (end - 1, b"c")], 3),
            (end, [(5, b"a"), (2 * MIB, b"B"), (end - 1, b"c")], 1),
            (2 * MIB, [(MIB, b"d")], 4),
        ):
            with disk(tmp_path / "source", size, pieces) as source:
                contents.send(source, digests.fileno(), stream := io.BytesIO())
                contents.receive(copy, io.BytesIO(stream.getvalue()))
                is_equal = copy.read(0, 2 * end) == source.read(0, size).ljust(end, b"\0")
            assert is_equal and stream.tell() // MIB == count
    with disk(tmp_path / "small", MIB) as small, pytest.raises(TaskFailed):
        contents.receive(small, io.BytesIO(stream.getvalue()))


def test_an_imported_stream_has_exactly_the_size_in_its_header(tmp_path):
    data = bytes(MIB) + b"end"
    assert exports.HEADER.unpack((3).to_bytes(8, "little")) == (3,)
    with disk(tmp_path / "disk", 2 * MIB, [(MIB, b"x" * 513)]) as target:
        exports.import_content(io.BytesIO(data), target, len(data))
        assert target.read(MIB, 513) == b"end".ljust(512, b"\0") + b"x"
        for size, error in ((len(data) - 1, TaskFailed), (len(data) + 1, EOFError)):
            with pytest.raises(error):
                exports.import_content(io.BytesIO(data), target, size)

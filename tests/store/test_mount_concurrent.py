"""Concurrent writers of one file in a real mount: every write is kept, or its writer gets an error."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from io import FileIO
from pathlib import Path

import pytest

from cluster.replica.entry import FILE_SIZE_MAX
from cluster.store.mount.commits import PROPOSALS_MAX
from tests.store.mounted import Mounted, errno_of, mounted
from tests.waiting import wait_until


@pytest.fixture(scope="module")
def mount(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Mounted]:
    with mounted(tmp_path_factory.mktemp("mount")) as served:
        yield served


@pytest.fixture
def path(mount: Mounted, request: pytest.FixtureRequest) -> Iterator[Path]:
    """A file with the content `old `."""
    path = mount.path / request.node.name
    mount.put(path.name, b"old ")
    yield path
    mount.reset()


def flush(file: FileIO) -> None:
    os.close(os.dup(file.fileno()))


@contextlib.contextmanager
def in_flight(mount: Mounted, call: Callable[[], object]) -> Iterator[Future[int]]:
    """The call's change has been proposed, and reaches the log after the block. Yields the call's error number."""
    mount.command("hold", True)
    with ThreadPoolExecutor() as pool:
        try:
            result = pool.submit(errno_of, call)
            wait_until(lambda: mount.command("waiting") == 1, "nothing was proposed")
            yield result
        finally:
            mount.command("hold", False)


@pytest.mark.parametrize(
    ("script", "writers", "lines"),
    [
        ("for w in 1 2; do for n in $(seq 50); do echo $w-$n >> $0; done & done; wait", 2, 50),
        ("for w in $(seq 80); do echo $w-1 >> $0 & done; wait", 80, 1),
        ("exec 3>> $0; for w in 1 2 3; do for n in $(seq 30); do echo $w-$n >&3; done & done; wait", 3, 30),
    ],
    ids=["loops", "burst", "shared descriptor"],
)
def test_shells_that_append_keep_every_line(mount: Mounted, path: Path, script: str, writers: int, lines: int) -> None:
    mount.run("bash", "-c", script, f"shell-{writers}")
    expected = [f"{writer + 1}-{line + 1}" for writer in range(writers) for line in range(lines)]
    assert sorted((mount.path / f"shell-{writers}").read_text().splitlines()) == sorted(expected)


def test_an_append_follows_changes_at_any_time_before_its_commit(mount: Mounted, path: Path) -> None:
    with FileIO(path, "a") as file:
        mount.command("late", True)  # the kernel keeps the old size
        mount.put(path.name, b"after open ")
        file.write(b"mine")
        mount.put(path.name, b"after write ")
        with in_flight(mount, file.close) as closed:
            mount.put(path.name, b"during close ")
    assert (closed.result(), mount.content(path.name)) == (0, b"during close mine")


def test_append_mode_can_be_set_after_open(mount: Mounted, path: Path) -> None:
    with FileIO(path, "r+") as file:
        fcntl.fcntl(file, fcntl.F_SETFL, os.O_APPEND)
        file.write(b"mine")
        mount.put(path.name, b"old theirs ")
    assert path.read_bytes() == b"old theirs mine"


@pytest.mark.parametrize("data", [b"", b"mine"])
def test_two_nodes_can_both_create_the_file(mount: Mounted, path: Path, data: bytes) -> None:
    path.unlink()
    with FileIO(path, "a") as file:
        file.write(data)
        with in_flight(mount, file.close) as closed:
            mount.put(path.name, b"theirs ")
    assert (closed.result(), path.read_bytes()) == (0, b"theirs " + data)


def test_writes_at_different_offsets_are_merged(mount: Mounted, path: Path) -> None:
    with FileIO(path, "r+") as one, FileIO(path, "r+") as two:
        os.pwrite(one.fileno(), b"O", 0)
        os.pwrite(one.fileno(), b"1", 4)
        os.pwrite(two.fileno(), b"2", 6)
        mount.put(path.name, b"oLd ")
    assert path.read_bytes() == b"OLd 1\x002"


@pytest.mark.parametrize(
    ("change", "theirs"),
    [
        (lambda fd: os.pwrite(fd, b"X", 1), b"oYd "),
        (lambda fd: os.pwrite(fd, b"mine", 4), b"old theirs"),
        (lambda fd: os.pwrite(fd, b"mine", 4), b"o"),
        (lambda fd: os.ftruncate(fd, 2), b"old theirs"),
    ],
    ids=["same byte", "same end", "shortened", "truncation"],
)
def test_a_conflict_fails_every_flush(mount: Mounted, path: Path, change: Callable, theirs: bytes) -> None:
    with FileIO(path, "r+") as file:
        change(file.fileno())
        mount.put(path.name, theirs)
        assert errno_of(lambda: flush(file)) == errno_of(file.close) == errno.ESTALE
    assert mount.content(path.name) == theirs


def test_truncating_by_name_keeps_a_concurrent_write(mount: Mounted, path: Path) -> None:
    with in_flight(mount, lambda: os.truncate(path, 2)) as truncated:
        mount.put(path.name, b"Old ")
    assert (truncated.result(), mount.content(path.name)) == (0, b"Ol")


def test_a_shell_redirection_replaces_the_whole_file(mount: Mounted, path: Path) -> None:
    with FileIO(path, "w") as file:
        flush(file)
        mount.put(path.name, b"theirs, which is longer")
        file.write(b"mine")
    assert (path.read_bytes(), mount.changes()) == (b"mine", [["Write"], ["Expect", "Write"]])


@pytest.mark.parametrize("theirs", [b"", b"bb", b"theirs, which is longer"])
@pytest.mark.parametrize("flags", [0, os.O_APPEND])
def test_a_truncating_writer_ends_with_its_whole_content(mount: Mounted, path: Path, flags: int, theirs: bytes) -> None:
    with FileIO(os.open(path, os.O_WRONLY | os.O_TRUNC | flags), "w") as file:
        file.write(b"one ")
        flush(file)
        path.write_bytes(theirs)
        file.write(b"two")
        with in_flight(mount, file.close) as closed:
            mount.put(path.name, theirs + b"!")
    assert (closed.result(), mount.content(path.name)) == (0, b"one two")


def test_racing_redirections_succeed_and_never_mix(mount: Mounted, path: Path) -> None:
    race = "{ /bin/echo aaaaaaaa; /bin/echo AAAA; } >$0 & /bin/echo bb >$0; wait $!"
    for _ in range(20):
        mount.run("bash", "-ec", race, path.name)
        assert mount.content(path.name) in (b"aaaaaaaa\nAAAA\n", b"bb\n")


def test_a_redirection_reports_an_append_instead_of_overwriting_it(mount: Mounted, path: Path) -> None:
    mount.run("bash", "-c", "exec 5>$0; echo long-line >>$0; ! echo x >&5", path.name)
    assert mount.content(path.name) == b"long-line\n"


def test_truncating_in_append_mode_keeps_an_append_since_the_open(mount: Mounted, path: Path) -> None:
    with FileIO(os.open(path, os.O_WRONLY | os.O_TRUNC | os.O_APPEND), "w") as file:
        file.write(b"mine")
        with FileIO(path, "a") as other:
            other.write(b"theirs")
        assert (errno_of(file.close), mount.content(path.name)) == (errno.ESTALE, b"old theirs")


def test_a_redirection_keeps_an_append_that_its_node_has_not_seen_yet(mount: Mounted, path: Path) -> None:
    with FileIO(path, "w") as file, FileIO(path, "a") as other, ThreadPoolExecutor() as pool:
        flush(file)
        file.write(b"mine")
        other.write(b"theirs")
        with in_flight(mount, other.close) as appended:
            closed = pool.submit(errno_of, file.close)
            wait_until(lambda: mount.command("waiting") == 2, "the file is not being closed")
    assert (appended.result(), closed.result(), mount.content(path.name)) == (0, errno.ESTALE, b"theirs")


def test_close_waits_for_the_flush_of_a_duplicate(mount: Mounted, path: Path) -> None:
    with FileIO(path, "a") as file, ThreadPoolExecutor() as pool:
        file.write(b"mine")
        with in_flight(mount, lambda: flush(file)) as first:
            mount.command("requests")
            second = pool.submit(errno_of, file.close)
            wait_until(lambda: "flush" in mount.command("requests"), "the file is not being closed")
            mount.command("fail", "no-quorum")
        assert first.result() == second.result() == errno.EACCES


@pytest.mark.parametrize("failure", ["", "busy"])
@pytest.mark.parametrize(("mode", "expected"), [("a", b"old +12"), ("r+", b"12d +"), ("w", b"12")])
def test_a_write_during_a_flush_is_applied_once(
    mount: Mounted, path: Path, failure: str, mode: str, expected: bytes
) -> None:
    with FileIO(path, mode) as file:
        file.write(b"1")
        with in_flight(mount, lambda: flush(file)):
            file.write(b"2")
            mount.put(path.name, b"old +")
            mount.command("fail", failure)
        mount.command("fail", "")
    assert path.read_bytes() == expected


def test_an_append_with_an_unknown_outcome_is_never_repeated(mount: Mounted, path: Path) -> None:
    with FileIO(path, "a") as file:
        file.write(b"mine ")
        mount.command("fail", "unknown")
        assert errno_of(lambda: flush(file)) == errno.EIO
        mount.command("fail", "")
        mount.put(path.name, b"old mine theirs")  # it was committed after all
        assert errno_of(lambda: file.write(b"more")) == errno_of(file.close) == errno.EIO
    assert mount.content(path.name) == b"old mine theirs"


def test_the_size_limit_applies_to_the_merged_content(mount: Mounted, path: Path) -> None:
    with FileIO(path, "a") as file:
        file.write(b"mine")
        path.write_bytes(b"x" * (FILE_SIZE_MAX - 3))
        assert errno_of(lambda: file.write(b"!")) == errno_of(file.close) == errno.EFBIG
    assert mount.content(path.name) == b"x" * (FILE_SIZE_MAX - 3)


def test_an_append_follows_a_concurrent_rename(mount: Mounted, path: Path) -> None:
    with FileIO(path, "a") as file:
        file.write(b"mine")
        with in_flight(mount, file.close) as closed:
            mount.command("rename", path.name, "renamed")
    assert (closed.result(), mount.content(path.name), mount.content("renamed")) == (0, None, b"old mine")


@pytest.mark.parametrize("is_new", [False, True])
@pytest.mark.parametrize(("mode", "error", "expected"), [("a", 0, b"new mine"), ("w", errno.ESTALE, b"new ")])
def test_only_appends_continue_in_a_replacement(
    mount: Mounted, path: Path, is_new: bool, mode: str, error: int, expected: bytes
) -> None:
    if is_new:
        path.unlink()
    with FileIO(path, mode) as file:
        file.write(b"mine")
        (mount.path / "temporary").write_bytes(b"new ")
        (mount.path / "temporary").rename(path)
        assert (errno_of(file.close), mount.content(path.name)) == (error, expected)


def test_writing_to_a_file_that_another_node_deleted_fails(mount: Mounted, path: Path) -> None:
    with FileIO(path, "a") as file:
        file.write(b"mine")
        mount.command("remove", path.name)
        assert errno_of(lambda: file.write(b"more")) == errno_of(file.close) == errno.ESTALE
    assert mount.content(path.name) is None


def test_a_cached_name_does_not_open_a_deleted_file(mount: Mounted, path: Path) -> None:
    (mount.path / "barrier").write_bytes(b"")  # returns after all earlier invalidations
    path.stat()
    mount.command("late", True)
    mount.command("remove", path.name)
    with FileIO(path, "a") as file:
        file.write(b"mine")
    assert mount.content(path.name) == b"mine"


def test_a_file_that_was_unlinked_here_stays_usable_and_private(mount: Mounted, path: Path) -> None:
    with FileIO(path, "a+") as file:
        path.unlink()
        path.write_bytes(b"another file")
        file.write(b"mine")
        flush(file)
        assert os.pread(file.fileno(), 100, 0) == b"old mine"
    assert path.read_bytes() == b"another file"


def test_a_burst_of_closes_waits_instead_of_failing(mount: Mounted, path: Path) -> None:
    paths = [path.with_name(f"burst-{number}") for number in range(PROPOSALS_MAX + 10)]
    requests = Counter[str]()

    def all_are_closing() -> bool:
        requests.update(mount.command("requests"))
        return requests["flush"] >= len(paths)

    mount.command("hold", True)
    with ThreadPoolExecutor(len(paths)) as pool:
        written = pool.map(lambda one: one.write_bytes(b"x"), paths)
        wait_until(all_are_closing, "not all files are being closed")
        mount.command("hold", False)
        assert sum(written) == len(paths)
    assert {mount.content(one.name) for one in paths} == {b"x"}


@pytest.mark.parametrize("mode", ["w", "a"])
def test_an_exclusive_creator_does_not_write_into_another_version(mount: Mounted, path: Path, mode: str) -> None:
    path.unlink()
    with FileIO(path, "x") as file:
        with FileIO(path, mode) as other:
            other.write(b"theirs, which is longer")
        assert errno_of(lambda: file.write(b"mine")) == errno.ESTALE
    assert mount.content(path.name) == b"theirs, which is longer"


@pytest.mark.parametrize("theirs", [b"old theirs", b"o"])
@pytest.mark.parametrize("flushed", [False, True])
def test_a_change_before_the_first_write_conflicts(mount: Mounted, path: Path, flushed: bool, theirs: bytes) -> None:
    with FileIO(path, "r+") as file:
        if flushed:
            file.write(b"o")
        file.seek(0, os.SEEK_END)
        mount.put(path.name, theirs)
        flush(file)
        os.pread(file.fileno(), 1, 0)
        assert errno_of(lambda: file.write(b"mine")) == errno_of(file.truncate) == errno.ESTALE
    assert mount.content(path.name) == theirs


@pytest.mark.parametrize("theirs", [b"theirs, which is longer", b"t"])
def test_a_writer_may_overwrite_what_it_has_read_or_written(mount: Mounted, path: Path, theirs: bytes) -> None:
    with FileIO(path, "r+") as file:
        mount.put(path.name, theirs)
        assert file.read() == theirs
        for data in (b"first", b"2", b"third"):
            file.truncate(os.pwrite(file.fileno(), data, 0))
            flush(file)
    assert mount.content(path.name) == b"third"


def test_a_change_elsewhere_before_the_first_write_is_kept(mount: Mounted, path: Path) -> None:
    with FileIO(path, "r+") as file:
        mount.put(path.name, b"oLd \0x")
        for offset in (0, 4, 6):
            os.pwrite(file.fileno(), b"!", offset)
    assert mount.content(path.name) == b"!Ld !x!"


@pytest.mark.parametrize(("mode", "error", "expected"), [("a", 0, b"new 12"), ("w", errno.ESTALE, b"new ")])
def test_saving_with_a_backup_is_a_replacement(
    mount: Mounted, path: Path, mode: str, error: int, expected: bytes
) -> None:
    with FileIO(path, mode) as file:
        backup = path.rename(f"{path}~")
        file.write(b"0")
        flush(file)
        file.write(b"1")
        path.write_bytes(b"new ")
        backup.unlink()
        assert errno_of(lambda: file.write(b"2")) == errno_of(file.close) == error
    assert mount.content(path.name) == expected


def test_a_temporary_file_may_be_renamed_before_it_is_unlinked(mount: Mounted, path: Path) -> None:
    with FileIO(path, "a") as file:
        path.rename(f"{path}~").unlink()
        file.write(b"mine")
    assert mount.content(path.name) is None

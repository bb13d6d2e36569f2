"""Reads and writes through a real mount: commits, visibility and the kernel's caches."""

from __future__ import annotations

import errno
import os
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.store.mounted import Mounted, mounted
from tests.waiting import wait_until

VIRTUAL = {"local", "qemu-server", "lxc", "openvz", ".version", ".members", ".vmlist", ".clusterlog", ".rrd", ".debug"}
Reader = Callable[[Path], bytes]


@pytest.fixture(scope="module")
def served(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Mounted]:
    with mounted(tmp_path_factory.mktemp("mount")) as mount:
        yield mount


@pytest.fixture
def mount(served: Mounted) -> Iterator[Mounted]:
    served.reset()
    yield served
    served.reset()


@pytest.fixture
def folder(mount: Mounted, request: pytest.FixtureRequest) -> Path:
    path = mount.path / request.node.name
    path.mkdir()
    mount.changes()
    return path


@pytest.fixture
def read_elsewhere(mount: Mounted) -> Iterator[Reader]:
    with mount.other_reader() as read:
        yield read


def test_a_closed_file_is_one_change_in_the_store(mount: Mounted, folder: Path) -> None:
    (folder / "file").write_bytes(b"content")
    assert mount.content(f"{folder.name}/file") == b"content"
    assert mount.changes() == [["Write"]]


def test_writing_in_pieces_of_4_kib_is_one_change(mount: Mounted, folder: Path) -> None:
    data = os.urandom(300_000)
    with open(folder / "file", "wb", buffering=0) as file:
        for start in range(0, len(data), 4096):
            file.write(data[start : start + 4096])
        assert mount.content(f"{folder.name}/file") is None
    assert mount.content(f"{folder.name}/file") == data
    assert mount.changes() == [["Write"]]


def test_each_fsync_is_a_change_and_closing_adds_none(mount: Mounted, folder: Path) -> None:
    with open(folder / "file", "wb", buffering=0) as file:
        file.write(b"one")
        os.fsync(file)
        assert mount.content(f"{folder.name}/file") == b"one"
        os.fsync(file)
        file.write(b"two")
        os.fsync(file)
        assert mount.content(f"{folder.name}/file") == b"onetwo"
    assert mount.changes() == [["Write"], ["Expect", "Write"]]


def test_an_untouched_handle_proposes_nothing(mount: Mounted, folder: Path) -> None:
    (folder / "file").write_bytes(b"content")
    mount.changes()
    with open(folder / "file", "r+b") as file:
        assert file.read() == b"content"
    assert mount.changes() == []


def test_appending_continues_at_the_end(mount: Mounted, folder: Path) -> None:
    (folder / "file").write_bytes(b"one\n")
    with open(folder / "file", "ab", buffering=0) as file:
        file.write(b"two\n")
        file.write(b"three\n")
    assert mount.content(f"{folder.name}/file") == b"one\ntwo\nthree\n"


def test_a_write_in_the_middle_keeps_the_rest(mount: Mounted, folder: Path) -> None:
    (folder / "file").write_bytes(b"0123456789")
    with open(folder / "file", "r+b", buffering=0) as file:
        file.seek(4)
        file.write(b"XY")
    assert mount.content(f"{folder.name}/file") == b"0123XY6789"


def test_a_gap_is_filled_with_zeros(mount: Mounted, folder: Path) -> None:
    with open(folder / "file", "wb", buffering=0) as file:
        file.seek(5)
        file.write(b"x")
    assert mount.content(f"{folder.name}/file") == b"\0\0\0\0\0x"


def test_truncating_by_name_and_by_handle(mount: Mounted, folder: Path) -> None:
    path = folder / "file"
    path.write_bytes(b"0123456789")
    os.truncate(path, 4)
    assert mount.content(f"{folder.name}/file") == b"0123"
    with open(path, "r+b", buffering=0) as file:
        file.truncate(6)
        assert os.fstat(file.fileno()).st_size == 6
    assert mount.content(f"{folder.name}/file") == b"0123\0\0"
    assert path.read_bytes() == b"0123\0\0"


def test_writing_less_over_more_leaves_no_tail(mount: Mounted, folder: Path) -> None:
    path = folder / "file"
    path.write_bytes(b"a long first content")
    path.read_bytes()
    path.write_bytes(b"short")
    assert (path.read_bytes(), mount.content(f"{folder.name}/file")) == (b"short", b"short")


def test_renaming_over_a_file_replaces_it_at_once(mount: Mounted, folder: Path) -> None:
    path = folder / "file"
    path.write_bytes(b"old")
    with open(path, "rb") as old:
        (folder / "file.tmp").write_bytes(b"new")
        os.rename(folder / "file.tmp", path)
        assert path.read_bytes() == b"new"
        assert old.read() == b"old"
    assert mount.changes() == [["Write"], ["Write"], ["Rename"]]
    assert sorted(os.listdir(folder)) == ["file"]


def test_an_exclusive_create_commits_immediately(mount: Mounted, folder: Path) -> None:
    fd = os.open(folder / "file", os.O_WRONLY | os.O_CREAT | os.O_EXCL)
    try:
        assert mount.content(f"{folder.name}/file") == b""
        with pytest.raises(FileExistsError):
            os.open(folder / "file", os.O_WRONLY | os.O_CREAT | os.O_EXCL)
        os.write(fd, b"mine")
    finally:
        os.close(fd)
    assert mount.content(f"{folder.name}/file") == b"mine"


def test_a_file_unlinked_before_its_close_is_never_committed(mount: Mounted, folder: Path) -> None:
    with open(folder / "file", "wb", buffering=0) as file:
        file.write(b"x")
        os.unlink(folder / "file")
        assert not (folder / "file").exists()
    assert mount.changes() == []
    assert os.listdir(folder) == []
    folder.rmdir()


def test_a_directory_with_a_provisional_file_is_not_empty(mount: Mounted, folder: Path) -> None:
    with open(folder / "file", "wb", buffering=0) as file:
        file.write(b"x")
        with pytest.raises(OSError, match="not empty"):
            folder.rmdir()
    assert mount.content(f"{folder.name}/file") == b"x"


def test_a_file_renamed_while_it_is_being_written_keeps_all_of_it(mount: Mounted, folder: Path) -> None:
    with open(folder / "new", "wb", buffering=0) as file:
        file.write(b"one ")
        os.rename(folder / "new", folder / "file")
        file.write(b"two")
    assert mount.content(f"{folder.name}/file") == b"one two"
    assert os.listdir(folder) == ["file"]


def test_other_readers_see_the_whole_old_or_the_whole_new_content(
    mount: Mounted, folder: Path, read_elsewhere: Reader
) -> None:
    path = folder / "file"
    path.write_bytes(b"old old old")
    assert read_elsewhere(path) == b"old old old"
    with open(path, "wb", buffering=0) as file:
        assert read_elsewhere(path) == b"old old old"
        file.write(b"new ")
        assert read_elsewhere(path) == b"old old old"
        file.write(b"new, and longer than what was there before")
        assert os.fstat(file.fileno()).st_size == 46
        assert read_elsewhere(path) == b"old old old"
    wait_until(
        lambda: read_elsewhere(path) == b"new new, and longer than what was there before", "the new content is missing"
    )


def test_a_new_file_has_no_content_for_others_until_it_is_closed(
    mount: Mounted, folder: Path, read_elsewhere: Reader
) -> None:
    with open(folder / "file", "wb", buffering=0) as file:
        file.write(b"half")
        assert read_elsewhere(folder / "file") == b""
    assert read_elsewhere(folder / "file") == b"half"


def test_a_time_set_is_kept(mount: Mounted, folder: Path) -> None:
    path = folder / "file"
    path.write_bytes(b"x")
    os.utime(path, (5, 1_600_000_000))
    assert path.stat().st_mtime == 1_600_000_000
    os.utime(folder, (5, 1_500_000_000))
    assert folder.stat().st_mtime == 1_500_000_000


def test_a_time_set_while_writing_goes_with_the_content(mount: Mounted, folder: Path) -> None:
    with open(folder / "file", "wb", buffering=0) as file:
        file.write(b"x")
        os.utime(file.fileno(), (5, 1_600_000_000))
    assert mount.changes() == [["Write", "Touch"]]
    assert (folder / "file").stat().st_mtime == 1_600_000_000


def test_a_write_during_a_flush_is_not_lost(mount: Mounted, folder: Path) -> None:
    with open(folder / "file", "wb", buffering=0) as file:
        file.write(b"one ")
        mount.command("hold", True)
        flushing = threading.Thread(target=os.close, args=(os.dup(file.fileno()),))
        flushing.start()
        wait_until(lambda: mount.command("requests").get("flush", 0) > 0, "nothing is flushed")
        file.write(b"two")
        mount.command("hold", False)
        flushing.join(10)
    assert mount.content(f"{folder.name}/file") == b"one two"


# --- kernel caches ----------------------------------------------------------------------------------------------------


def test_a_repeated_read_is_served_from_the_cache(mount: Mounted, folder: Path) -> None:
    (folder / "file").write_bytes(b"content")
    (folder / "file").read_bytes()
    mount.command("requests")
    for _ in range(50):
        assert (folder / "file").read_bytes() == b"content"
        os.stat(folder / "file")
    asked = mount.command("requests")
    assert asked.get("read", 0) + asked.get("getattr", 0) + asked.get("lookup", 0) <= 3
    assert (asked["open"], asked.get("flush", 0)) == (50, 0)


def test_a_listing_is_cached_until_the_directory_changes(mount: Mounted, folder: Path) -> None:
    for number in range(300):
        mount.put(f"{folder.name}/file-{number:04}", b"")
    names = [f"file-{number:04}" for number in range(300)]
    wait_until(lambda: sorted(os.listdir(folder)) == names, "not all are listed")

    def asked() -> int:
        mount.command("requests")
        for _ in range(20):
            assert sorted(os.listdir(folder)) == names
        return sum(mount.command("requests").values())

    wait_until(lambda: asked() == 0, "it is asked for again and again")
    mount.put(f"{folder.name}/file-0300", b"")
    wait_until(lambda: sorted(os.listdir(folder)) == [*names, "file-0300"], "a new file is not listed")
    mount.command("remove", f"{folder.name}/file-0000")
    wait_until(lambda: sorted(os.listdir(folder)) == [*names[1:], "file-0300"], "a removed file is listed")


def test_close_invalidates_the_cached_listing_and_content(mount: Mounted, folder: Path, read_elsewhere: Reader) -> None:
    for number in range(30):
        path = folder / f"file-{number}"
        with open(path, "wb") as file:
            assert path.name not in os.listdir(folder)
            assert read_elsewhere(path) == b""
            file.write(b"new")
        assert path.name in os.listdir(folder)
        assert read_elsewhere(path) == b"new"
        with open(path, "r+b") as file:
            assert read_elsewhere(path) == b"new"
            file.write(b"N")
        assert path.read_bytes() == b"New"


def test_links_and_negative_lookups_are_cached(mount: Mounted, folder: Path) -> None:
    def asked() -> int:
        mount.command("requests")
        for _ in range(20):
            assert os.readlink(mount.path / "local") == "nodes/alpha"
            assert not (folder / "absent").exists()
        return sum(mount.command("requests").values())

    wait_until(lambda: asked() == 0, "they are asked for again and again")
    mount.put(f"{folder.name}/absent", b"x")
    wait_until(lambda: (folder / "absent").exists(), "what was made stays absent")


def test_an_open_file_stays_readable_after_a_remote_delete(mount: Mounted, folder: Path) -> None:
    (folder / "file").write_bytes(b"content")
    with open(folder / "file", "rb", buffering=0) as file:
        mount.command("remove", f"{folder.name}/file")
        wait_until(lambda: not (folder / "file").exists(), "a removed file stays")
        assert os.fstat(file.fileno()).st_size == 7
        assert file.read() == b"content"


@pytest.mark.parametrize("told", [True, False])
def test_a_store_replaced_by_another_shows_nothing_of_the_old(mount: Mounted, told: bool) -> None:
    mount.command("replace", {"one": "old one", "two": "old two", "three": "old three"}, True)
    assert {name: (mount.path / name).read_text() for name in ("one", "two")} == {"one": "old one", "two": "old two"}
    wait_until((mount.path / "three").exists, "a name that the kernel has cached as absent stays absent")
    assert os.stat(mount.path / "three").st_size == 9
    mount.command("replace", {"two": "new", "one": "old"}, told)  # with the same inodes for other names
    mount.put("one", b"new one")
    wait_until(
        lambda: (mount.path / "one").read_text() == "new one" and (mount.path / "two").read_text() == "new",
        "the old content stays",
    )
    wait_until(lambda: {"one", "two"} == {*os.listdir(mount.path)} - VIRTUAL, "the old names stay")
    wait_until(lambda: not (mount.path / "three").exists(), "an old file stays")


def test_late_invalidations_never_expose_another_files_content(mount: Mounted) -> None:
    def read() -> dict[str, str]:
        return {name: (mount.path / name).read_text() for name in ("one", "two")}

    mount.command("replace", {"one": "one, old", "two": "two, old"}, True)
    assert read() == {"one": "one, old", "two": "two, old"}
    mount.command("late", True)
    mount.command("replace", {"two": "two, new", "one": "one, new"}, True)  # each with the inode of the other
    seen = [read()]
    while mount.command("tell"):
        seen.append(read())
    assert len(seen) > 3
    assert seen == [{"one": "one, new", "two": "two, new"}] * len(seen)


def test_stores_replaced_one_after_the_other_never_show_a_file_under_another_s_name(mount: Mounted) -> None:
    names = ["one", "two", "three", "four"]
    mount.command("replace", dict.fromkeys(names, ""), True)
    wait_until(lambda: all((mount.path / name).exists() for name in names), "a name that was missing stays so")
    for turn in range(200):
        names.append(names.pop(0))
        mount.command("replace", {name: f"{name:5} {turn}" for name in names}, True)
        assert {name: (mount.path / name).read_text().split()[0] for name in names} == {name: name for name in names}


def test_an_open_writer_cannot_write_into_a_replaced_store(mount: Mounted) -> None:
    mount.command("replace", {"one": "1", "two": "2"}, True)
    (mount.path / "open").mkdir()
    changed = open(mount.path / "one", "r+b", buffering=0)  # noqa: SIM115
    made = open(mount.path / "open/new", "wb", buffering=0)  # noqa: SIM115
    for file in (changed, made):
        file.write(b"mine")
    mount.command("replace", {"two": "2", "one": "1"}, True)
    mount.command("mkdir", "priv")  # with the inode that `open` had
    for file in (changed, made):
        with pytest.raises(OSError) as failed:
            file.close()
        assert failed.value.errno == errno.ESTALE
    assert mount.command("entries") == ["one", "priv", "two"]
    assert (mount.content("one"), mount.content("two")) == (b"1", b"2")


def test_remote_writes_are_visible(mount: Mounted, folder: Path) -> None:
    path = folder / "file"
    path.write_bytes(b"first")
    for number in range(30):
        data = b"x" * number
        mount.put(f"{folder.name}/file", data)
        wait_until(
            lambda data=data: (path.read_bytes(), path.stat().st_size) == (data, len(data)), "the old content stays"
        )


def test_remote_creates_deletes_and_renames_are_visible(mount: Mounted, folder: Path) -> None:
    assert not (folder / "file").exists()
    mount.put(f"{folder.name}/file", b"x")
    wait_until(lambda: (folder / "file").exists(), "a new file is missing")
    mount.command("rename", f"{folder.name}/file", f"{folder.name}/other")
    wait_until(lambda: not (folder / "file").exists() and (folder / "other").read_bytes() == b"x", "the old name stays")
    mount.command("remove", f"{folder.name}/other")
    wait_until(lambda: not (folder / "other").exists() and os.listdir(folder) == [], "a removed file stays")


def test_a_remote_replacement_invalidates_the_cache(mount: Mounted, folder: Path) -> None:
    path = folder / "file"
    path.write_bytes(b"old")
    assert path.read_bytes() == b"old"
    mount.put(f"{folder.name}/tmp", b"new")
    mount.command("rename", f"{folder.name}/tmp", f"{folder.name}/file")
    wait_until(lambda: path.read_bytes() == b"new", "the old file stays")


def test_modes_follow_the_quorum_at_once(mount: Mounted, folder: Path) -> None:
    (folder / "file").write_bytes(b"x")
    assert (folder / "file").stat().st_mode & 0o777 == 0o640
    mount.command("writable", False)
    wait_until(lambda: (folder / "file").stat().st_mode & 0o777 == 0o440, "still writable")
    wait_until(lambda: folder.stat().st_mode & 0o777 == 0o555, "still writable")
    assert os.lstat(mount.path / "local").st_mode & 0o200 == 0
    mount.command("writable", True)
    wait_until(lambda: (folder / "file").stat().st_mode & 0o777 == 0o640, "still read-only")


def test_a_stalled_cluster_does_not_stop_reading(mount: Mounted, folder: Path, read_elsewhere: Reader) -> None:
    (folder / "file").write_bytes(b"content")
    mount.command("hold", True)
    writing = [threading.Thread(target=(folder / f"w{n}").write_bytes, args=(b"x",)) for n in range(8)]
    for thread in writing:
        thread.start()
    assert read_elsewhere(folder / "file") == b"content"
    assert "file" in os.listdir(folder)
    mount.command("hold", False)
    for thread in writing:
        thread.join(10)
    assert len(os.listdir(folder)) == 9


def test_a_large_folder_is_listed_whole(mount: Mounted, folder: Path) -> None:
    for number in range(700):
        mount.put(f"{folder.name}/file-{number:04}", b"")
    assert sorted(os.listdir(folder)) == [f"file-{number:04}" for number in range(700)]


def test_a_listing_includes_dot_and_dot_dot(mount: Mounted, folder: Path) -> None:
    (folder / "below").mkdir()
    listed = mount.run("ls", "-ai", str(folder / "below")).stdout.split()
    assert listed == [str((folder / "below").stat().st_ino), ".", str(folder.stat().st_ino), ".."]


def test_a_folder_may_change_while_it_is_listed(mount: Mounted, folder: Path) -> None:
    for number in range(300):
        mount.put(f"{folder.name}/file-{number:04}", b"")
    with os.scandir(folder) as listing:
        seen = [next(listing).name]
        for number in range(0, 300, 2):
            mount.command("remove", f"{folder.name}/file-{number:04}")
        seen += [entry.name for entry in listing]
    assert len(seen) == len(set(seen))
    assert {f"file-{number:04}" for number in range(1, 300, 2)} <= set(seen)

"""What every storage driver must do on the real component. A subclass provides the fixture `driver`.

`test_contract.py` runs it on what works on any machine, and `tests/hosts/test_storage.py` on the rest.
"""

import base64
import hashlib

import pytest

from cluster.errors import Conflict, InvalidInput, NotFound
from tests.storage.driver import MIB


class DiskContract:
    def test_a_new_volume_is_listed_until_it_is_deleted(self, driver):
        guest = driver.new_guest()
        first, second = (driver("allocate", guest=guest, size=8 * MIB, format=driver.format) for _ in range(2))
        assert driver.names(guest) == [first, second]
        found = driver("look", name=first)
        assert (found["guest"], found["size"], found["format"]) == (guest, 8 * MIB, driver.format)
        driver("free", name=first)
        assert driver.names(guest) == [second]
        for operation in ("look", "free", "attach"):
            with pytest.raises(NotFound):
                driver(operation, name=first)

    def test_an_existing_volume_is_never_overwritten(self, driver):
        name = driver.new_disk("write -P 1 0 1M")
        guest, file = driver("look", name=name)["guest"], name.rpartition("/")[2]
        with pytest.raises(Conflict):
            driver("allocate", guest=guest, size=MIB, format=driver.format, name=file)
        with pytest.raises(Conflict):
            driver("hand_over", name=driver.new_disk(), guest=guest, file=file)
        driver.io(name, "read -P 1 0 1M")

    def test_a_name_cannot_leave_the_storage(self, driver):
        for name in ("../vm-1-disk-0", "1/../../vm-1-disk-0.raw", "--help", "vm-1-disk-0@snapshot"):
            with pytest.raises((InvalidInput, NotFound)):
                driver("free", name=name)

    def test_a_new_volume_exposes_no_data_of_a_former_owner(self, driver):
        former = driver.new_disk("write -P 0xee 0 8M")
        guest = driver("look", name=former)["guest"]
        driver("snapshot", name=former, act="create", snapshot="old")
        driver("free", name=former)
        name = driver("allocate", guest=guest, size=8 * MIB, format=driver.format)
        assert name == former and driver("snapshot_names", name=name) == []
        # A small write allocates a whole chunk, which the former volume may have used.
        driver.io(name, "read -P 0 0 8M", *(f"write -P 1 {each}M 4k" for each in range(8)))
        driver.io(name, *(f"read -P 0 {each * 1024 + 4}k 1020k" for each in range(8)))

    def test_a_resized_volume_keeps_its_data_and_ends_in_zeros(self, driver):
        name = driver.new_disk("write -P 1 0 8M")
        driver("resize", name=name, size=16 * MIB)
        assert driver("look", name=name)["size"] == 16 * MIB
        driver.io(name, "read -P 1 0 8M", "read -P 0 8M 8M")

    def test_a_rollback_restores_the_snapshot_and_keeps_it(self, driver):
        name = driver.new_disk("write -P 1 0 1M")
        driver("snapshot", name=name, act="create", snapshot="before")
        for _ in range(2):
            driver.io(name, "write -P 2 0 2M")
            driver("snapshot", name=name, act="apply", snapshot="before")
            driver.io(name, "read -P 1 0 1M", "read -P 0 1M 1M")
        driver("snapshot", name=name, act="delete", snapshot="before")
        assert driver("snapshot_names", name=name) == []
        driver.io(name, "read -P 1 0 1M")

    def test_a_rollback_never_loses_a_newer_snapshot(self, driver):
        name = driver.new_disk()
        for byte, snapshot in ((1, "z_old"), (2, "a_new")):
            driver.io(name, f"write -P {byte} 0 1M")
            driver("snapshot", name=name, act="create", snapshot=snapshot)
        if driver.storage.can.rolls_back_to_any:
            driver("snapshot", name=name, act="apply", snapshot="z_old")
            driver.io(name, "read -P 1 0 1M")
        else:
            with pytest.raises(Conflict, match="a_new"):
                driver("snapshot", name=name, act="apply", snapshot="z_old")
        assert driver("snapshot_names", name=name) == ["z_old", "a_new"]
        driver("snapshot", name=name, act="apply", snapshot="a_new")
        driver.io(name, "read -P 2 0 1M")

    def test_the_size_of_a_snapshot_is_the_data_that_only_it_holds(self, driver):
        name = driver.new_disk("write -P 1 0 16M", size=64 * MIB)
        for snapshot, write in (("first", "write -P 2 0 8M"), ("second", "write -P 3 4M 8M"), ("third", "flush")):
            driver("snapshot", name=name, act="create", snapshot=snapshot)
            driver.io(name, write)
        sizes = driver("snapshot_sizes", name=name)
        if driver.storage.kind == "zfspool":  # it compresses the data
            assert sizes.keys() == {"first", "second", "third"}
        elif driver.storage.kind == "lvmthin":
            assert sizes == {}
        else:
            assert sizes == {"first": 8 * MIB, "second": 4 * MIB, "third": 0}

    def test_a_snapshot_is_copied_as_it_was(self, driver):
        name = driver.new_disk("write -P 1 0 1M")
        driver("snapshot", name=name, act="create", snapshot="before")
        driver.io(name, "write -P 2 0 1M")
        driver.io(driver.copy(name, snapshot="before"), "read -P 1 0 1M")
        driver.io(name, "read -P 2 0 1M")

    def test_a_copy_is_identical_and_sparse(self, driver):
        copy = driver.copy(driver.new_disk("write -P 1 0 1M", "write -P 2 63M 1M", size=64 * MIB))
        driver.io(copy, "read -P 1 0 1M", "read -P 0 1M 62M", "read -P 2 63M 1M")
        assert driver("look", name=copy)["used"] <= 12 * MIB

    def test_a_foreign_image_is_imported(self, driver):
        image = f"{driver.scratch}/{driver.new_guest()}.vmdk"
        driver.run("qemu-img", "create", "-f", "vmdk", image, "8M")
        driver.run("qemu-io", "-c", "write -P 7 1M 1M", image)
        name = driver("copy", guest=driver.new_guest(), source=image, source_format="", format=driver.format)
        driver.io(name, "read -P 0 0 1M", "read -P 7 1M 1M")

    def test_a_failed_copy_leaves_nothing(self, driver):
        guest, missing = driver.new_guest(), f"{driver.scratch}/missing"
        with pytest.raises((InvalidInput, NotFound)):
            driver("copy", guest=guest, source=missing, source_format="", format=driver.format)
        assert driver.names(guest) == []

    def test_linked_clones_are_independent_and_keep_their_base(self, driver):
        base = driver("become_base", name=(disk := driver.new_disk("write -P 1 0 2M")))
        assert driver("become_base", name=disk) == base
        one, other = (driver("link", guest=driver.new_guest(), base=base) for _ in range(2))
        driver.io(one, "write -P 2 0 1M", "read -P 1 1M 1M")
        assert driver.names(driver("look", name=other)["guest"]) == [other]
        if driver.storage.can.names_base:
            with pytest.raises(Conflict):
                driver("free", name=base)
        else:
            driver("free", name=base)
        driver.io(other, "read -P 1 0 2M")
        for each in (one, other, *[base] * driver.storage.can.names_base):
            driver("free", name=each)

    def test_a_base_is_writable_again_and_later_clones_have_its_new_data(self, driver):
        base = driver("become_base", name=driver.new_disk("write -P 1 0 1M"))
        for _ in range(2):
            driver("unprotect", name=base)
        driver.io(base, "write -P 2 0 1M")
        assert driver("become_base", name=base) == base
        clone = driver("link", guest=driver.new_guest(), base=base)
        driver("unprotect", name=base)
        driver.io(clone, "read -P 2 0 1M")
        for each in (clone, base):
            driver("free", name=each)

    def test_a_volume_is_reassigned_with_its_data(self, driver):
        name, guest = driver.new_disk("write -P 1 0 1M"), driver.new_guest()
        renamed = driver("hand_over", name=name, guest=guest)
        assert driver.names(guest) == [renamed]
        driver.io(renamed, "read -P 1 0 1M")

    def test_a_renamed_volume_keeps_its_snapshots_and_leaves_none_to_its_former_name(self, driver):
        name = driver.new_disk("write -P 1 0 1M")
        guest, file = driver("look", name=name)["guest"], name.rpartition("/")[2]
        for snapshot in ("z_old", "a_new"):
            driver("snapshot", name=name, act="create", snapshot=snapshot)
        driver.io(name, "write -P 2 0 1M")
        renamed = name.replace("-disk-", "-trash-0123abcd-disk-")
        for _ in range(2):
            driver("rename", name=name, file=renamed.rpartition("/")[2])
        assert driver("allocate", guest=guest, size=MIB, format=driver.format) == name
        assert driver("snapshot_names", name=name) == []
        with pytest.raises(Conflict):
            driver("rename", name=renamed, file=file)
        driver("free", name=name)
        driver("rename", name=renamed, file=file)
        assert driver.names(guest) == [name] and driver("snapshot_names", name=name) == ["z_old", "a_new"]
        driver.io(name, "read -P 2 0 1M")
        driver("snapshot", name=name, act="apply", snapshot="a_new")
        driver.io(name, "read -P 1 0 1M")
        with pytest.raises(NotFound):
            driver("rename", name=renamed, file=file.replace("-disk-0", "-disk-1"))

    def test_a_linked_clone_follows_its_renamed_base(self, driver):
        base = driver("become_base", name=driver.new_disk("write -P 1 0 1M"))
        clone = driver("link", guest=(guest := driver.new_guest()), base=base)
        renamed = base.replace("-disk-", "-trash-0123abcd-disk-")
        driver("rename", name=base, file=renamed.rpartition("/")[2])
        assert driver.names(guest) == [clone := clone.replace(base, renamed)]
        driver.io(clone, "read -P 1 0 1M")

    def test_a_small_volume_is_written_and_read_back(self, driver):
        name, data = driver.new_disk(size=4 * MIB), base64.b64encode(b"firmware" * 1000).decode()
        driver("fill", name=name, data=data)
        assert driver("dump", name=name) == data


class FileContract:
    """For the types that hold ISO images, templates and backups."""

    def test_a_file_is_stored_listed_and_deleted(self, driver):
        source = f"{driver.scratch}/upload"
        driver.run("sh", "-c", 'echo "#cloud-config" >"$0"', source)
        name = driver("take", source=source, content="snippets", file="user.yaml")
        assert [each["name"] for each in driver("list", content="snippets")] == [name]
        assert driver("read", name=name) == "#cloud-config\n"
        assert driver("digest", name=name, algorithm="sha256") == hashlib.sha256(b"#cloud-config\n").hexdigest()
        driver.run("sh", "-c", 'echo other >"$0"', source)
        with pytest.raises(Conflict):
            driver("take", source=source, content="snippets", file="user.yaml")
        driver("free", name=name)
        assert driver("list", content="snippets") == []

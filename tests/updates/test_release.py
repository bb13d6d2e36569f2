"""The rules for accepting an uploaded release."""

from cluster.errors import InvalidInput
from cluster.updates import release

MIB = 1 << 20
INDEX = "\n".join(
    f"Package: {name}\nVersion: {version}\nArchitecture: {architecture}\nFilename: ./{file}\nSHA256: {file[0]}1\n"
    for name, version, architecture, file in (
        ("quire", "0.5.0", "amd64", "a.deb"), ("quire", "0.5.1", "arm64", "b.deb"), ("keys", "2", "all", "c.deb"),
    )
)  # fmt: skip


def accepts(check, *arguments, **more):
    try:
        check(*arguments, **more)
    except InvalidInput:
        return False
    return True


def test_only_indexes_and_packages_of_a_bounded_size_are_unpacked():
    valid = [("InRelease", MIB, []), ("Packages", 0, range(63)), ("quire_0.5.0~rc1+b1_amd64.deb", 512 * MIB, [])]
    invalid = [("Packages", MIB + 1, []), ("a.deb", 512 * MIB + 1, []), ("a.deb", -1, []), ("a.deb", 1, range(64))]
    invalid += [(name, 1, ["a.deb"]) for name in ("a.deb", "../b.deb", "x/b.deb", "b.deb.sh", "Release")]
    assert [each for each in valid + invalid if accepts(release.check_member, *each, is_file=True)] == valid
    assert not accepts(release.check_member, "a.deb", 0, [], is_file=False)
    assert [accepts(release.check_size, 512 * MIB + more) for more in (0, 1)] == [True, False]


def test_a_release_is_valid_from_ten_seconds_before_its_date_until_it_expires():
    date, until = "Date: Thu, 01 Jan 1970 02:00:00 +0100\n", "Valid-Until: Thu, 01 Jan 1970 02:00:00 UTC\n"
    times = [3589, 3590, 7200, 7201]
    assert [each for each in times if accepts(release.check_dates, date + until, each)] == [3590, 7200]
    assert accepts(release.check_dates, date, 10**10) and not accepts(release.check_dates, until, 3600)


def test_every_file_must_have_its_signed_checksum():
    signed = "MD5Sum:\n m1 9 Packages\nSHA256:\n z1 5 Packages.gz\n p1 9 Packages\n"
    sums = {"InRelease": "i1", "Packages": "p1", "a.deb": "a1", "b.deb": "b1", "c.deb": "c1"}
    assert accepts(release.check_contents, signed, INDEX, sums)
    for changes in ({"Packages": "z1"}, {"Packages": "m1"}, {"c.deb": "a1"}, {"b.deb": None}, {"d.deb": "d1"}):
        assert not accepts(release.check_contents, signed, INDEX, sums | changes), changes


def test_the_versions_are_those_for_the_nodes_architecture():
    assert release.versions(INDEX, "amd64") == {"quire": "0.5.0", "keys": "2"}
    assert not accepts(release.versions, INDEX, "riscv64")


def test_no_release_is_skipped_or_downgraded():
    valid, invalid = ["1.4.2", "1.4.9", "1.5.0~rc1", "1.5.7", "2.0.1"], ["1.6.0", "1.10.0", "2.1.0", "3.0.0"]
    assert [each for each in valid + invalid if accepts(release.check_upgrade, "1.4.2", each, is_older=False)] == valid
    assert not accepts(release.check_upgrade, "1.4.2", "1.4.1", is_older=True)

"""The names, addresses and checksums of the templates on an image server."""

import gzip
import json

from cluster.storage.template_index import checksum_of, index_url, read_index


def test_debian_and_ubuntu_are_also_listed_by_their_version_number():
    versions = {"1": {"items": {"root": {"ftype": "root.tar.xz", "path": "a", "sha256": "0" * 64}}}}
    products = {}
    for each in (
        "Debian trixie 13 default",
        "Debian trixie 13 cloud",
        "Ubuntu noble 24.04 default",
        "Alpine 3.24 3.24 default",
    ):
        system, release, number, variant = each.split()
        aliases = ",".join(f"{system.lower()}/{name}/{variant}" for name in (release, number))
        products[each] = {
            "os": system,
            "release": release,
            "variant": variant,
            "aliases": aliases,
            "arch": "amd64",
            "versions": versions,
        }
    found = read_index(json.dumps({"products": products}).encode(), "https://images.test/", "amd64")
    assert [each["template"].removesuffix("_amd64.tar.xz") for each in found] == [
        "alpine-3.24-default",
        "debian-13-standard",
        "debian-trixie-cloud",
        "debian-trixie-default",
        "ubuntu-24.04-standard",
        "ubuntu-noble-default",
    ]


def test_the_newest_build_is_downloaded_from_the_root_of_the_server():
    builds = {day: {"items": {"a": {"ftype": "root.tar.xz", "path": f"i/{day}", "sha256": day * 64}}} for day in "132"}
    index = {"products": {"a": {"os": "Alpine", "release": "edge", "arch": "amd64", "versions": builds}}}
    (found,) = read_index(json.dumps(index).encode(), index_url("https://images.test/lxc/"), "amd64")
    assert (found["location"], checksum_of(found)) == ("https://images.test/lxc/i/3", ("3" * 64, "sha256"))


def test_an_aplinfo_template_needs_the_architecture_and_a_strong_checksum():
    sums, url = f"sha256sum: {'1' * 64}\nSHA512sum: {'2' * 128}", index_url("https://images.test/a/aplinfo.dat.gz")
    entries = {"good": sums, "arm": f"{sums}\nArchitecture: arm64", "weak": f"md5sum: {'3' * 32}\nsha256sum: 1"}
    text = "\n\n".join(f"Location: system/{name}.tar.zst\n{lines}" for name, lines in entries.items())
    (found,) = read_index(gzip.compress(text.encode()), url, "amd64")
    assert found["location"] == "https://images.test/a/system/good.tar.zst"
    assert checksum_of(found) == ("2" * 128, "sha512")

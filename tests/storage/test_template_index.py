"""The names of the templates on an image server."""

import json

from cluster.storage.template_index import read_index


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

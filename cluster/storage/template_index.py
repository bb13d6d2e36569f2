"""Reads an image server's list of container templates: simplestreams, or an `aplinfo.dat` of Proxmox VE. Pure.

A template has the fields of the API's `aplinfo`. One without a SHA-2 checksum is left out.
"""

from __future__ import annotations

import gzip
import io
import json
import re
import zlib
from collections.abc import Iterator
from typing import Any
from urllib.parse import urljoin, urlsplit

from cluster.errors import InvalidInput
from cluster.formats.text import read_text
from cluster.storage import names

INDEX_BYTES_MAX, TEMPLATES_MAX = 16 << 20, 2000
_DIGITS = {"sha512": 128, "sha256": 64}
_FIELDS = ("package", "version", "type", "os", "section", "architecture", "infopage", "sha512sum", "sha256sum")

Template = dict[str, str]


def index_url(server: str) -> str:
    is_file = urlsplit(server).path.endswith((".dat", ".gz", ".json"))
    return server if is_file else f"{server.rstrip('/')}/streams/v1/images.json"


def read_index(data: bytes, url: str, architecture: str) -> list[Template]:
    """Raises InvalidInput."""
    try:
        if data.startswith(b"\x1f\x8b"):
            data = gzip.GzipFile(fileobj=io.BytesIO(data)).read(INDEX_BYTES_MAX + 1)
        if len(data) > INDEX_BYTES_MAX:
            raise InvalidInput(f"The template index is larger than {INDEX_BYTES_MAX >> 20} MiB.")
        text = read_text(data, "cp1252").text.strip()
        listed = _simplestreams(text, url) if text.startswith("{") else _aplinfo(text, url)
        found = {each["template"]: each for each in listed if _is_usable(each, architecture)}
    except (ValueError, KeyError, TypeError, AttributeError, RecursionError, OSError, EOFError, zlib.error):
        found = {}
    if not 0 < len(found) <= TEMPLATES_MAX:
        raise InvalidInput(
            f"The template index must list 1 to {TEMPLATES_MAX} templates for {architecture} with a SHA-256 or "
            "SHA-512 checksum. Check the option template-server."
        )
    return [found[name] for name in sorted(found)]


def checksum_of(template: Template) -> tuple[str, str]:
    """The digest and its algorithm; both empty if there is none."""
    given = ((template.get(f"{name}sum", ""), name) for name in _DIGITS)
    return next((each for each in given if re.fullmatch(f"[0-9a-fA-F]{{{_DIGITS[each[1]]}}}", each[0])), ("", ""))


def _is_usable(template: Template, architecture: str) -> bool:
    return bool(
        all(isinstance(each, str) and len(each) <= 500 for each in template.values())
        and template.get("architecture", architecture).lower() == architecture
        and re.fullmatch(r"\w[\w.+-]*\.tar\.(gz|xz|zst|bz2)", template["template"])
        and template["location"].startswith(("http://", "https://"))
        and checksum_of(template)[0]
    )


def _simplestreams(text: str, url: str) -> Iterator[Template]:
    """Such servers rebuild daily and keep few builds, so the file name has no date."""
    for product in json.loads(text)["products"].values():
        builds = {
            version: item
            for version, build in product.get("versions", {}).items()
            for item in build["items"].values()
            if item.get("ftype") == "root.tar.xz"
        }
        for package in _package_names(product) if builds else ():
            system, release, variant = product["os"], product["release"], product.get("variant", "default")
            version = max(builds)
            yield {
                "template": f"{package}_{product['arch']}.tar.xz",
                "package": package,
                "version": version,
                "type": "lxc",
                "os": system.lower(),
                "section": "system",
                "architecture": product["arch"],
                "headline": f"{system} {release} ({variant})",
                "location": urljoin(urljoin(url, "../../"), builds[version]["path"]),
                "sha256sum": builds[version].get("sha256", ""),
            }


def _package_names(product: dict[str, Any]) -> Iterator[str]:
    """Scripts search for Proxmox VE's names, like `debian-13-standard`. Only the aliases have the version number."""
    system, variant = product["os"].lower(), product.get("variant", "default")
    yield names.safe_name(f"{system}-{product['release']}-{variant}".lower())
    number = re.search(r"/([0-9]+(?:\.[0-9]+)?)(?:[/,]|$)", f"/{product['release']},{product.get('aliases', '')}")
    if number and system in ("debian", "devuan", "ubuntu") and variant == "default":
        yield f"{system}-{number[1]}-standard"


def _aplinfo(text: str, url: str) -> Iterator[Template]:
    for paragraph in re.split(r"\n[ \t]*\n", text):
        given = {key.lower(): value.strip() for key, value in re.findall(r"(?m)^([\w-]+)[ \t]*:(.*)", paragraph)}
        if location := given.get("location"):
            yield {
                "type": "lxc",
                "section": "system",
                **{name: given[name] for name in _FIELDS if name in given},
                "template": location.rpartition("/")[2],
                "headline": given.get("description", "")[:200],
                "location": urljoin(url, location),
            }

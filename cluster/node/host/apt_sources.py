"""Reads apt's repositories, in the one-line and the deb822 format of sources.list(5). Blocking."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator
from pathlib import Path

from cluster.control.apt_requests import AptFile, AptFileError, AptOption, AptRepository, AptSources

DIRECTORY = Path("/etc/apt")
_FILE_NAME = re.compile(r"[\w:-][\w.:-]*\.(list|sources)", re.ASCII)  # apt ignores any other file
_LOGIN = re.compile(r"(?<=://)[^/\s]+(?=@)")  # a token may take the place of the user name
_ENTRY = re.compile(r"(deb|deb-src)\s+(?:\[([^]]*)\]\s*)?(cdrom:\[[^]]*\]\S*|\S+:\S+)\s+(\S+)(.*)")
_FIELD = re.compile(r"(?m)^([^\s:]+)[ \t]*:(.*(?:\n[ \t].*)*)")
_OWN_FIELDS = ("types", "uris", "suites", "components", "enabled")
_FALSE = frozenset({"no", "false", "without", "off", "disable", "0"})


def read_sources(directory: Path) -> AptSources:
    """Logins are masked, also for the digests."""
    files: list[AptFile] = []
    errors: list[AptFileError] = []
    for path in (directory / "sources.list", *sorted(directory.glob("sources.list.d/*"))):
        try:
            if _FILE_NAME.fullmatch(path.name) and path.is_file():
                files.append(_read(path))
        except (OSError, ValueError) as error:
            errors.append({"path": str(path), "error": str(error)})
    digest = hashlib.sha256(b"".join(bytes(each["digest"]) for each in files)).hexdigest()
    return {"digest": digest, "files": files, "errors": errors, "infos": [], "standard-repos": []}


def _read(path: Path) -> AptFile:
    text, type_ = _LOGIN.sub("***", path.read_text("utf-8", "replace")), path.suffix[1:]
    return {
        "path": str(path),
        "file-type": type_,
        "digest": list(hashlib.sha256(text.encode()).digest()),
        "repositories": list(_lines(text) if type_ == "list" else _stanzas(text)),
    }


def _lines(text: str) -> Iterator[AptRepository]:
    """An entry that is commented out is a disabled repository."""
    comments: list[str] = []
    for number, line in enumerate(map(str.strip, text.splitlines()), 1):
        entry, _, comment = line.lstrip("# \t").partition("#")
        if found := _ENTRY.fullmatch(entry):
            options = (each.partition("=") for each in (found[2] or "").split())
            repository = AptRepository(
                Types=[found[1]],
                URIs=[found[3]],
                Suites=[found[4]],
                Components=found[5].split(),
                Options=[AptOption(Key=key, Values=values.split(",")) for key, _, values in options],
                FileType="list",
                Enabled=int(not line.startswith("#")),
            )
            yield _commented(repository, [*comments, comment])
            comments = []
        elif line.startswith("#"):
            comments.append(line[1:])
        elif line:
            raise ValueError(f"Line {number} is not a repository entry.")


def _stanzas(text: str) -> Iterator[AptRepository]:
    for number, stanza in enumerate(re.split(r"\n\s*\n", text), 1):
        if not (body := re.sub(r"(?m)^#.*\n?", "", stanza).strip()):
            continue
        fields = {key: value.split() for key, value in _FIELD.findall(body)}
        lower = {key.lower(): values for key, values in fields.items()}
        types, uris, suites, components, enabled = (lower.get(key, []) for key in _OWN_FIELDS)
        if not (types and uris and suites) or set(types) - {"deb", "deb-src"}:
            raise ValueError(f"Stanza {number} needs Types (deb or deb-src), URIs and Suites.")
        repository = AptRepository(
            Types=types,
            URIs=uris,
            Suites=suites,
            Components=components,
            Options=[AptOption(Key=key, Values=fields[key]) for key in fields if key.lower() not in _OWN_FIELDS],
            FileType="sources",
            Enabled=int("".join(enabled).lower() not in _FALSE),
        )
        yield _commented(repository, re.findall(r"(?m)^#(.*)", stanza))


def _commented(repository: AptRepository, lines: list[str]) -> AptRepository:
    comment = "\n".join(filter(None, map(str.strip, lines)))
    return {**repository, "Comment": comment} if comment else repository

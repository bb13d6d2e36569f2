"""The request for a node's apt repositories. The fields have Proxmox VE's names."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from cluster.control.request import Request


class AptOption(TypedDict):
    Key: str
    Values: list[str]


class AptRepository(TypedDict):
    Types: list[str]
    URIs: list[str]
    Suites: list[str]
    Components: list[str]
    Options: list[AptOption]
    FileType: str
    Enabled: int
    Comment: NotRequired[str]


class AptFileError(TypedDict):
    path: str
    error: str


AptFile = TypedDict(
    "AptFile", {"path": str, "file-type": str, "digest": list[int], "repositories": list[AptRepository]}
)
AptSources = TypedDict(
    "AptSources",
    {
        "digest": str,
        "files": list[AptFile],
        "errors": list[AptFileError],
        "infos": list[dict[str, str]],
        "standard-repos": list[dict[str, str]],
    },
)


class ListAptSources(Request[AptSources], tag="host.apt-sources"):
    """`infos` and `standard-repos` are empty: they are about Proxmox's own repositories."""

    user: str

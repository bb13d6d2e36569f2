"""Read the files that options name."""

from __future__ import annotations

import os

from cluster.errors import InvalidInput

FILE_BYTES_MAX = 64 << 10


def read_file(parameter: str, path: str) -> str:
    from cluster.formats.text import read_text

    try:
        with open(os.path.expanduser(path), "rb") as file:
            data = file.read(FILE_BYTES_MAX + 1)
    except OSError as error:
        raise InvalidInput("The file cannot be opened.", fields={parameter: str(error.strerror)}) from None
    if len(data) > FILE_BYTES_MAX:
        raise InvalidInput("The file is too large.", fields={parameter: f"at most {FILE_BYTES_MAX >> 10} KiB"})
    return read_text(data, "cp1252").text

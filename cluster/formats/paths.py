"""The normal form of paths in settings. Pure."""

from __future__ import annotations


def normal_path(path: str) -> str:
    """An absolute path without `.` and without repeated or trailing slashes. Any other text is returned unchanged.

    Unlike `os.path.normpath`, this keeps `..`, so that validation can refuse it."""
    if not path.startswith("/"):
        return path
    return "/" + "/".join(part for part in path.split("/") if part not in ("", "."))

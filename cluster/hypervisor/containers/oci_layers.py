"""Recompresses the zstd layers of an untrusted OCI image with gzip, because Debian's umoci cannot read them.

umoci still verifies each layer's content against the image's config.
"""

from __future__ import annotations

import hashlib
import json
import tempfile
from pathlib import Path
from typing import Any

from cluster.errors import TaskFailed
from cluster.storage.file_systems import run

Descriptor = dict[str, Any]


def without_zstd(layout: Path, descriptor: Descriptor) -> Descriptor:
    """Takes and returns the descriptor of a manifest. Raises TaskFailed."""
    manifest = json.loads(_blob(layout, descriptor["digest"]).read_bytes())
    layers = [each for each in manifest.get("layers", ()) if each["mediaType"].endswith("+zstd")]
    if not layers:
        return descriptor
    with tempfile.TemporaryDirectory(dir=layout) as folder:
        new, converted = Path(folder, "blob"), {}
        for digest in {each["digest"] for each in layers}:  # a layer may be listed twice
            run("zstd", "--decompress", "--rm", "-o", str(new), str(_blob(layout, digest)))
            # The layers share the root disk with their unpacked files. Without --no-name, gzip fails on an mtime of 0.
            run("gzip", "--fast", "--no-name", str(new))
            converted[digest] = _add(layout, new.with_suffix(".gz"))
        for each in layers:
            each.update(converted[each["digest"]], mediaType=each["mediaType"].replace("+zstd", "+gzip"))
        new.write_text(json.dumps(manifest))
        return descriptor | _add(layout, new)


def _add(layout: Path, file: Path) -> Descriptor:
    with file.open("rb") as opened:
        digest = f"sha256:{hashlib.file_digest(opened, 'sha256').hexdigest()}"
    return {"digest": digest, "size": file.rename(_blob(layout, digest)).stat().st_size}


def _blob(layout: Path, digest: str) -> Path:
    path = layout / "blobs" / digest.replace(":", "/")
    if not path.parent.resolve().is_relative_to(layout.resolve()) or path.is_symlink():
        raise TaskFailed("The OCI image refers to a file outside of it.")
    return path

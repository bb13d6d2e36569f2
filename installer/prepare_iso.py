"""Writes a copy of the installer image that installs unattended."""

from __future__ import annotations

import tempfile
from pathlib import Path

from cluster.errors import InvalidInput
from cluster.process.base import SYSTEM_PATH, require_program
from installer import answer, download, planner, programs, sources
from installer.sources import Source


def prepare(image: Path, output: Path, source: Source, answers: bytes | None, hook: bytes | None) -> None:
    _check_options(source, answers, hook)
    _check_image(image)
    if output.exists():
        raise InvalidInput(f"{output} already exists. Delete it, or choose another --output.")
    files = sources.files_of(source) | {sources.ANSWER: answers, sources.HOOK: hook}
    with tempfile.TemporaryDirectory(dir=output.absolute().parent) as folder:
        partial = Path(folder, "image.iso")
        partial.touch(0o600)  # the answers contain secrets
        words = ["xorriso", "-report_about", "SORRY", "-indev", f"stdio:{image}", "-outdev", f"stdio:{partial}"]
        for name, content in files.items():
            if content:
                Path(folder, name).write_bytes(content)
                words += ["-map", f"{folder}/{name}", f"/quire/{name}"]
        programs.run(*words, "-boot_image", "any", "replay", timeout_s=programs.COPY_S)
        partial.rename(output)


def _check_options(source: Source, answers: bytes | None, hook: bytes | None) -> None:
    if (answers is not None) != (source.mode == "iso"):
        raise InvalidInput("--answer-file and --fetch-from iso must be used together.")
    if (source.url or source.fingerprint or source.token) and source.mode != "http":
        raise InvalidInput("--url, --cert-fingerprint and --answer-auth-token need --fetch-from http.")
    if not source.label or (source.label != sources.LABEL and source.mode != "partition"):
        raise InvalidInput("--partition-label needs a label and --fetch-from partition.")
    if source.url:
        download.checked_url(source.url)
    download.checked_fingerprint(source.fingerprint)
    download.checked_token(source.token)
    if hook is not None and (len(hook) > answer.BYTES_MAX or not hook.startswith(b"#!") or b"\r\n" in hook[:256]):
        raise InvalidInput("--on-first-boot needs a script of at most 1 MiB, with a #! line and Unix line endings.")
    if answers is not None:
        planner.check_hook(parsed := answer.parse(answers), hook or b"")
        if hook and not parsed.hook_ordering:
            raise InvalidInput('--on-first-boot needs [first-boot] with source = "from-iso" in the answer file.')


def _check_image(image: Path) -> None:
    require_program("xorriso", SYSTEM_PATH)
    if not image.is_file():
        raise InvalidInput(f"{image} is not a file.")
    listed = programs.attempt("xorriso", "-indev", f"stdio:{image}", "-find", "/quire").text
    if "/quire/installer.squashfs" not in listed:
        raise InvalidInput(f"{image} is not a Quire installer image.")
    if f"/quire/{sources.SETTINGS}" in listed:  # its secrets would be copied along
        raise InvalidInput(f"{image} has already been prepared. Start from the original image.")

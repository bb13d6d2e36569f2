"""Checks answer files, and prepares installer images for unattended installation."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path

from cluster.errors import QuireError
from cluster.secret import Secret
from installer import answer, prepare_iso, sources


def _validate(options: argparse.Namespace) -> None:
    for note in answer.notes(answer.parse(sources.read_file(options.file))):
        print(f"Warning: {note}")
    print("The answer file is valid. The installer checks the disks and the network on the server.")


def _prepare(options: argparse.Namespace) -> None:
    output = options.output or Path(f"{str(options.image).removesuffix('.iso')}-auto-from-{options.fetch_from}.iso")
    token = Secret(options.answer_auth_token)
    source = sources.Source(options.fetch_from, options.partition_label, options.url, options.cert_fingerprint, token)
    answers, hook = (sources.read_file(each) if each else None for each in (options.answer_file, options.on_first_boot))
    prepare_iso.prepare(options.image, output, source, answers, hook)
    print(f"Wrote {output}. A server that boots it is installed without confirmation.")


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m installer", description=__doc__)
    commands = parser.add_subparsers(required=True)
    validate = commands.add_parser("validate-answer", help="check an answer file")
    validate.add_argument("file", type=Path)
    validate.set_defaults(run=_validate)
    prepare = commands.add_parser("prepare-iso", help="write a copy of the image that installs unattended")
    prepare.add_argument("image", type=Path)
    prepare.add_argument(
        "--fetch-from", required=True, choices=["iso", "partition", "http"], help="the answers' source"
    )
    prepare.add_argument("--answer-file", type=Path, help="the file to include, for iso")
    prepare.add_argument("--partition-label", default=sources.LABEL, help="default: %(default)s")
    prepare.add_argument("--url", default="", help="an HTTPS URL; default: DHCP option 250")
    prepare.add_argument("--cert-fingerprint", default="", help="SHA-256 of the server's certificate")
    prepare.add_argument("--answer-auth-token", default="", help="a bearer token for the server")
    prepare.add_argument("--on-first-boot", type=Path, help="the script for the section [first-boot]")
    prepare.add_argument("--output", type=Path, help="default: IMAGE-auto-from-SOURCE.iso")
    prepare.set_defaults(run=_prepare)
    return parser


def main(arguments: Sequence[str]) -> int:
    options = _parser().parse_args(arguments)
    try:
        options.run(options)
    except QuireError as error:
        print(error.message, file=sys.stderr)
        return 1
    except OSError as error:
        print(f"{error.filename}: {error.strerror}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

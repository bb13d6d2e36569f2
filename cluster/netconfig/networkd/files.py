"""Finds networkd's files on this host, and names Quire's own.

The first .network file by name that matches an interface wins, in whichever directory. Quire's names sort before the
usual two-digit prefixes, so the administrator's and netplan's files stay as they are.
"""

from __future__ import annotations

import glob
import re
from collections.abc import Iterator, Mapping
from pathlib import Path

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.netconfig import file_io, kernel
from cluster.netconfig.declarative import ini
from cluster.netconfig.networkd.plan import Plan, without_notes
from cluster.netconfig.networkd.units import Configuration, Unit

ETC, RUN = Path("/etc/systemd/network"), Path("/run/systemd/network")
DIRECTORIES = (ETC, RUN, Path("/usr/local/lib/systemd/network"), Path("/usr/lib/systemd/network"))
STATE = Path("/run/systemd/netif")
PERMANENT, TRIAL = "0-quire-", "0-0-quire-trial-"
_NO_HOST = "!*"
_HEADER = "Written by Quire, which keeps the settings that you add here."
_DISABLED = f"# Written by Quire, which has replaced or deleted this interface.\n[Match]\nHost={_NO_HOST}\n".encode()


def link_state(index: int, kind: str = "links") -> dict[str, str]:
    """networkctl's JSON lacks the DHCP identity in systemd 252."""
    lines = (file_io.read(STATE / kind / str(index)) or b"").decode(errors="surrogateescape").splitlines()
    return {key: value for key, _, value in (line.partition("=") for line in lines)}


def configuration(links: Mapping[str, kernel.Link]) -> Configuration:
    networks, iaids = {}, {}
    for name, link in links.items():
        if kernel.is_guest_interface(link):
            continue
        state = link_state(link["ifindex"])
        # networkd still names the temporary file after a change has become permanent.
        candidates = [RUN / f"{TRIAL}{name}.network", ETC / f"{PERMANENT}{name}.network"]
        candidates += [Path(path) for path in [state.get("NETWORK_FILE")] if path]
        if path := next((each for each in candidates if each.is_file()), None):
            networks[name] = _unit(path)
        client = link_state(link["ifindex"], "leases").get("CLIENTID", "")
        if found := re.match("ff([0-9a-f]{8})", client) or re.match(
            "0x([0-9a-f]+)", state.get("DHCP6_CLIENT_IAID", "")
        ):
            iaids[name] = int(found[1], 16)
    netdevs: dict[str, Unit] = {}
    for unit in units("*.netdev"):
        if unit.document.get("Match", "Host") != _NO_HOST:
            netdevs.setdefault(unit.document.get("NetDev", "Name"), unit)
    return Configuration(networks, netdevs, iaids)


def units(pattern: str) -> Iterator[Unit]:
    return (_unit(path) for path in _visible(pattern))


def permanent(plan: Plan, present: Configuration) -> dict[Path, bytes | None]:
    files: dict[Path, bytes | None] = {}
    for suffix, documents, old in (
        ("network", plan.networks, present.networks),
        ("netdev", plan.netdevs, present.netdevs),
    ):
        for name, document in documents.items():
            path, source = ETC / f"{PERMANENT}{name}.{suffix}", old.get(name)
            header = _HEADER
            if source and source.path == path:
                files |= dict.fromkeys(each for each in (path, *source.drop_ins) if each.is_relative_to(ETC))
            elif source and suffix == "netdev":
                files[ETC / f"{source.path.name}.d/zz-quire.conf"] = _DISABLED
            elif source and document:
                _require_precedence(name, source.path)
                header += f"\nFor {name}, it replaces {source.path}."
            if document and source and source.path == path:
                original = b"\n".join(file_io.read(each) or b"" for each in (path, *source.drop_ins))
                files[path] = document.patch(original, continuation=True)
            elif document:
                files[path] = document.render(header)
    return files


def temporary(plan: Plan, present: Configuration) -> dict[Path, bytes]:
    files = {
        RUN / f"{TRIAL}{name}.network": each.render()
        for name, each in plan.networks.items()
        if each and without_notes(each) != without_notes(present.network(name))
    }
    files |= {RUN / f"{TRIAL}{name}.netdev": each.render() for name, each in plan.netdevs.items() if each}
    replaced = (present.netdevs[name].path for name in plan.netdevs if name in present.netdevs)
    return files | {RUN / f"{path.name}.d/zz-quire-trial.conf": _DISABLED for path in replaced}


def remove_temporary() -> None:
    for path in [*RUN.glob(f"{TRIAL}*"), *RUN.glob("*.netdev.d/zz-quire-trial.conf")]:
        path.unlink(missing_ok=True)


def _require_precedence(name: str, path: Path) -> None:
    if path.name < f"{PERMANENT}{name}.network":
        raise InvalidInput(
            Message(
                "{path} would override Quire's settings for {name}. Rename it so that it starts with two digits.",
                path=path,
                name=name,
            )
        )


def _visible(pattern: str) -> list[Path]:
    """Sorted by name. A file hides those with the same name in later directories."""
    found = {path.name: path for directory in reversed(DIRECTORIES) for path in directory.glob(pattern)}
    return [path for _, path in sorted(found.items()) if path.is_file()]


def _unit(path: Path) -> Unit:
    drop_ins = _visible(f"{glob.escape(path.name)}.d/*.conf")
    parsed = (ini.parse(file_io.read(each) or b"", continuation=True) for each in (path, *drop_ins))
    return Unit(path, ini.Document([section for each in parsed for section in each.sections]), tuple(drop_ins))

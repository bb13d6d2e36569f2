"""`pvecm keygen`, `updatecerts` and `rotate-keys`.

`keygen` works without the daemon. It is for setting up corosync by hand; `pvecm create` generates its own key.
"""

from __future__ import annotations

import os
import secrets
import time
from typing import TYPE_CHECKING

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, argument, flag
from cluster.cli.output import present, show_plan
from cluster.cli.task import run_task
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import Conflict, Forbidden, NoQuorum, Unavailable

if TYPE_CHECKING:
    from cluster.control.membership_requests import CertificateRenewal

COMMANDS = Commands(common=(DRY_RUN, FORMAT))
KEY_BYTES = 256
REQUEST_S = 20.0
QUORUM_S, REPORT_EVERY_S, POLL_S = 80.0, 5.0, 0.2


@COMMANDS.add("keygen", "Generate a corosync key.", argument("filename", "Output file, which must not exist"))
def keygen(values: Values, _daemon: BlockingClient) -> int:
    path = os.path.abspath(values["filename"])
    if os.geteuid() != 0:
        raise Forbidden("Only root can generate a corosync key.")
    if os.path.lexists(path):
        raise Conflict(f"{path} already exists.")
    if values.get("dry-run"):
        return show_plan({"steps": [f"Write a new {KEY_BYTES}-byte key to {path}, readable only by root."]}, values)
    try:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o400), "wb") as file:
            file.write(secrets.token_bytes(KEY_BYTES))
            file.flush()
            os.fsync(file.fileno())
    except OSError as error:
        raise Unavailable(f"Cannot write {path}: {error.strerror}.") from None
    present({"file": path, "bytes": KEY_BYTES}, values)
    return 0


@COMMANDS.add(
    "updatecerts",
    "Renew this node's certificate if it is missing or invalid.",
    flag("force", "Renew the certificate even if it is valid"),
    flag("silent", "Without quorum, exit successfully instead of waiting"),
    flag("unmerge-known-hosts", "Ignored; accepted for compatibility with Proxmox VE"),
)
def updatecerts(values: Values, daemon: BlockingClient) -> int:
    """Proxmox VE's services run this with --silent before they start, so it must not block them after a power cut."""
    force, silent = bool(values.get("force")), bool(values.get("silent"))
    if values.get("dry-run"):
        step = "Renew this node's certificate." if force else "Renew this node's certificate if missing or invalid."
        return show_plan({"steps": [step]}, values)
    try:
        renewal = _renew(daemon, force, wait_s=0.0 if silent else QUORUM_S)
    except (NoQuorum, Unavailable) as error:
        if not silent:
            raise
        print_error(error.message)
        return 0
    present(renewal, values, [renewal["fingerprint"]] if renewal["renewed"] and not silent else [])
    return 0


@COMMANDS.add("rotate-keys", "Replace the CAs, node certificates, ticket keys and the corosync key.", failed=1)
def rotate_keys(values: Values, daemon: BlockingClient) -> int:
    if not values.get("dry-run"):
        return run_task(values, daemon, {"method": "cluster.rotate-keys"}, REQUEST_S)
    plan = daemon.call({"method": "cluster.plan-key-rotation"}, REQUEST_S)
    manual = [f"Change these yourself if they were disclosed. {line}" for line in plan["manual"]]
    return show_plan({**plan, "warnings": [*plan["warnings"], *manual]}, values)


def _renew(daemon: BlockingClient, force: bool, wait_s: float) -> CertificateRenewal:
    """Wait up to `wait_s` for quorum. Raises NoQuorum or Unavailable."""
    end_s = time.monotonic() + wait_s
    report_s = 0.0
    while True:
        try:
            renewal: CertificateRenewal = daemon.call({"method": "node.renew-certificate", "force": force}, REQUEST_S)
            return renewal
        except NoQuorum:
            now_s = time.monotonic()
            if now_s >= end_s:
                raise
            if now_s >= report_s:
                print_error("Waiting for quorum …")
                report_s = now_s + REPORT_EVERY_S
        time.sleep(POLL_S)

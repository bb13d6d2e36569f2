"""One call to a certificate authority, in a process of its own: it can be stopped, and the daemon stays small.

It reads `{account, action, given}`, and writes JSON lines: `log` and `warn`, then `answer` or `error`.
"""

from __future__ import annotations

import json
import signal
import sys
from functools import partial

import josepy.errors
from acme import errors, messages

from cluster.acme.authority import Authority
from cluster.control.failures import to_wire
from cluster.errors import QuireError, TaskFailed
from cluster.message import Message


def report(kind: str, value: object) -> None:
    print(json.dumps({kind: value}), flush=True)


def describe(error: BaseException, url: str) -> str:
    problem = error.error if isinstance(error, errors.IssuanceError) else error
    if isinstance(problem, messages.Error):
        return Message("The certificate authority refused: {reason}", reason=problem.detail or problem.description)
    if isinstance(error, errors.TimeoutError):
        return Message("The certificate authority did not finish in time.")
    if not isinstance(error, OSError):
        return Message("{url} is not an ACME directory, or sent an invalid response.", url=url)
    while cause := error.__cause__ or error.__context__:
        error = cause
    return Message("{peer} cannot be reached: {reason}.", peer=url, reason=getattr(error, "strerror", "") or error)


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that DNS records are removed
    request = json.load(sys.stdin)
    try:
        authority = Authority(request["account"], partial(report, "log"), partial(report, "warn"))
        report("answer", getattr(authority, request["action"])(**request["given"]))
    except QuireError as error:
        report("error", to_wire(error))
    except (errors.Error, josepy.errors.Error, OSError, KeyError) as error:
        report("error", to_wire(TaskFailed(describe(error, request["account"]["directory"]))))


if __name__ == "__main__":
    main()

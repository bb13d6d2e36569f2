"""`pvecm`: manage the cluster and its configuration store."""

from __future__ import annotations

import sys
from collections.abc import Sequence

from cluster.cli import (
    acceptance,
    alerts,
    answer_file,
    api,
    events,
    exchange,
    health,
    history,
    join_tokens,
    keys,
    links,
    membership,
    quorum,
    removal,
    store,
    tunnel,
    what_if,
    witness,
)
from cluster.cli.arguments import Commands, Values, argument
from cluster.cli.dispatch import dispatch, with_help
from cluster.control.blocking import BlockingClient

COMMANDS = Commands()
_CLUSTER_MODULES = (membership, join_tokens, removal, quorum, witness, links, health, what_if, events, alerts)
for _module in (*_CLUSTER_MODULES, acceptance, answer_file, store, history, exchange, api, keys, tunnel):
    COMMANDS.update(_module.COMMANDS)


@COMMANDS.add(
    "completion",
    "Print a shell completion script.",
    argument("shell", "bash, zsh or fish", choices=("bash", "zsh", "fish")),
)
def completion(values: Values, _daemon: BlockingClient) -> None:
    from cluster.cli.completions import completion_text

    print(completion_text(values["shell"], "pvecm", with_help(COMMANDS).values()))


@COMMANDS.add("manual", "Print the pvecm man page in roff format.")
def manual(_values: Values, _daemon: BlockingClient) -> None:
    from cluster.cli.manual_page import page
    from cluster.cli.programs import PROGRAMS

    print(page("pvecm", PROGRAMS["pvecm"], with_help(COMMANDS).values()), end="")


def main(arguments: Sequence[str] | None = None) -> int:
    return dispatch(COMMANDS, arguments)


if __name__ == "__main__":
    sys.exit(main())

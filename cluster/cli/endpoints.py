"""Derive commands from the API: a command names its endpoint, arguments and output, and gets its options."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from typing import Any, NamedTuple, Protocol

from cluster.cli import api_schema
from cluster.cli.arguments import INVALID, PASSWORDS, Commands, Parameter, Values, argument
from cluster.cli.output import present, print_result
from cluster.cli.task import is_upid
from cluster.cli.terminal import read_password
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

NODE = "/nodes/{node}"


class Transport(Protocol):
    """`node` in a path defaults to this node. `wait` follows a task, and returns the exit code."""

    def request(self, endpoint: str, parameters: Values) -> Any: ...

    def wait(self, upid: str) -> int: ...


class Invocation(NamedTuple):
    """`values` holds the whole command line, and `parameters` the part that belongs to the endpoint."""

    values: Values
    daemon: BlockingClient
    api: Transport
    endpoint: str
    parameters: Values

    def request(self) -> Any:
        return self.api.request(self.endpoint, self.parameters)

    def run(self) -> int:
        """Call the endpoint, and wait for the task if it starts one."""
        return self.api.wait(result) if is_upid(result := self.request()) else 0


Action = Callable[[Invocation], int | None]


class ApiCommands(Commands):
    def __init__(
        self,
        program: str,
        transport: Callable[[BlockingClient, Values], Transport],
        common: tuple[Parameter, ...] = (),
    ) -> None:
        super().__init__(program, common)
        self._transport = transport

    def derive(
        self,
        synopsis: str,
        endpoint: str,
        action: Action = Invocation.run,
        *own: Parameter,
        text: str = "",
        fixed: Values | None = None,
        without: str = "",
        open: bool = False,
        bare_flags: bool = False,
    ) -> None:
        """Add a command such as `disk move <vmid> <disk> [<storage>]`.

        The endpoint's other parameters become options, except those that are `fixed` or named in `without`. `own`
        parameters are not sent, and replace the endpoint's of the same name."""
        words, schema = synopsis.split(), api_schema.parameters(endpoint)
        arguments = [_argument(schema[word.strip("[<>]")], word[0] == "[") for word in words if word[0] in "[<"]
        taken = {each.name for each in arguments if not each.optional} | {each.name for each in own}
        taken.update(without.split(), fixed or (), ["node"] if NODE in endpoint else ())
        derived = [*arguments, *(each for name, each in schema.items() if name not in taken)]

        def run(values: Values, daemon: BlockingClient) -> int | None:
            parameters = _parameters(values, derived, fixed or {}, taken)
            return action(Invocation(values, daemon, self._transport(daemon, values), endpoint, parameters))

        name = " ".join(words[: len(words) - len(arguments)])
        self.add(name, text or api_schema.summary(endpoint), *derived, *own, open=open, bare_flags=bare_flags)(run)


def as_lines(lines: Callable[[Any], Iterable[str]]) -> Action:
    """Print the result with this formatter."""
    return lambda call: present(result := call.request(), call.values, lines(result))


def as_table(columns: str = "") -> Action:
    return lambda call: print_result(call.values, call.request(), columns.split())


def _argument(parameter: Parameter, optional: bool) -> Parameter:
    if parameter.name == "vmid":  # checked by the parser, because commands also use it outside the API
        return argument("vmid", "", "integer", minimum=100)
    return parameter._replace(positional=True, optional=optional)


def _parameters(values: Values, derived: Iterable[Parameter], fixed: Values, taken: Collection[str]) -> Values:
    """Undeclared options are sent too, so that the API reports them, but they never override the command."""
    parameters = {each.name: values[each.name] for each in derived if each.name in values} | fixed
    for name, value in values.get("given", ()):
        if name in taken and str(parameters.get(name)) != value:
            raise InvalidInput(INVALID, fields={name: "unknown option"})
        parameters[name] = value
    return parameters | {name: read_password() for name in PASSWORDS if parameters.get(name) is True}

"""The shape of the code, kept by reading it: which way imports point, and the habits every file keeps.

Nothing is imported here, only parsed. The arrows are drawn in CONTRIBUTING.md.
"""

from __future__ import annotations

import ast
import re
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

import pytest

from tests.sources import FILES, MODULES, ROOT, below, name_of, nodes, parsed

LINES_MAX = 700  # a file that long has surely got a second job; a shorter one is divided by its jobs, not by its length

IMPURE = {"asyncio", "time", "random", "os", "socket", "sqlite3", "threading", "subprocess", "secrets", "datetime"}
# What the core may use beside the standard library: msgspec turns values into bytes and back, and does nothing else.
PURE = {"msgspec"}
SHARED = ("cluster.model", "cluster.errors", "cluster.message", "cluster.codec")
FRAMEWORKS = {"django", "channels", "daphne", "twisted", "django_htmx"}
SITE_MAY_SEE = {
    "cluster.control.client",
    "cluster.control.line",
    "cluster.control.request",
    "cluster.control.responses",
    "cluster.codec",
    "cluster.message",
    "cluster.access.privileges",  # pure: names of privileges, and which a built-in role has
    "cluster.access.names",  # pure
    "cluster.access.realm_sync",  # pure: the options that a realm implies
    "cluster.health.summary",  # pure: what is said of the same state, wherever it is said
    "cluster.health.advice",
    "cluster.health.findings",
    "cluster.health.partial_partition",
    "cluster.formats.addresses",
    "cluster.formats.bounds",
    "cluster.formats.sections",  # pure: the grammars of files
    "cluster.formats.key_values",
    "cluster.formats.text",
    "cluster.guests.schema",  # pure: guest settings
    "cluster.guests.boot_order",
    "cluster.guests.keys",
    "cluster.guests.missing",
    "cluster.guests.pending",
    "cluster.guests.privileges",
    "cluster.guests.properties",
    "cluster.guests.tags",
    "cluster.appliances.plan",  # pure: the settings of an imported VM
    "cluster.backup.listing",  # pure: filtering and paging a directory
    "cluster.events.task_text",  # pure: the wording of tasks
    "cluster.events.task_types",
    "cluster.storage.kinds",  # pure: what each storage type can do
    "cluster.ceph.summary_types",  # pure: Ceph's state, and the warnings about a pool's settings
    "cluster.ceph.maps",
    "cluster.ceph.pools",
    "cluster.model",
    "cluster.deadline",
    "cluster.errors",
    "cluster.secret",
    "cluster.tls_client",
}
# A thin adaptor over the daemon, run by manage.py.
SITE_EXCEPTIONS = {"datacenter/management/commands/runnode.py"}


TEMPLATES = sorted(path for path in FILES if path.suffix == ".html")
IMPORTABLE = {
    str(each).replace("/", ".")
    for path in FILES
    if path.suffix == ".py"
    for each in (path.relative_to(ROOT).with_suffix(""), *path.relative_to(ROOT).parents)
}


def imports(path: Path) -> Iterator[str]:
    """Every module that a file imports, by its full name, wherever in the file it does so."""
    package = name_of(path).removesuffix(".py").split("/")[:-1]
    for node in nodes(path, ast.Import, ast.ImportFrom):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        else:
            base = package[: len(package) - node.level + 1] if node.level else []
            module = ".".join([*base, *([node.module] if node.module else [])])
            # `from cluster import errors` imports a module; `from cluster.errors import NotFound` a name in one.
            for alias in node.names:
                yield f"{module}.{alias.name}" if f"{module}.{alias.name}" in IMPORTABLE else module


def top(module: str) -> str:
    return module.partition(".")[0]


def offenders(paths: list[Path], forbidden: Callable[[str], bool]) -> list[str]:
    found = {(name_of(path), module) for path in paths for module in imports(path) if forbidden(module)}
    return [f"{name} imports {module}" for name, module in sorted(found)]


# --- arrows -----------------------------------------------------------------------------------------------------------


def test_no_test_module_is_imported():
    assert offenders(MODULES, lambda module: top(module) == "tests" and ".test_" in module) == []


def test_the_replica_is_pure() -> None:
    def forbidden(module: str) -> bool:
        if top(module) == "cluster":
            return not (module in SHARED or module.startswith("cluster.replica"))
        return top(module) in IMPURE or top(module) not in sys.stdlib_module_names | PURE

    assert offenders(below("cluster/replica"), forbidden) == []


def test_the_rules_of_access_are_pure() -> None:
    def forbidden(module: str) -> bool:
        if top(module) == "cluster":
            return module not in SHARED and not module.startswith(("cluster.access", "cluster.formats"))
        return top(module) in IMPURE or top(module) not in sys.stdlib_module_names

    assert offenders(below("cluster/access"), forbidden) == []


def test_the_grammars_of_files_are_pure() -> None:
    def forbidden(module: str) -> bool:
        if top(module) == "cluster":
            return module not in SHARED and not module.startswith("cluster.formats")
        return top(module) in IMPURE or top(module) not in sys.stdlib_module_names

    assert offenders(below("cluster/formats"), forbidden) == []


@pytest.mark.parametrize("room", ["guests", "firewall"])
def test_what_a_guest_is_and_may_is_decided_without_one(room: str) -> None:
    def forbidden(module: str) -> bool:
        if top(module) == "cluster":
            seen = (f"cluster.{room}", "cluster.guests", "cluster.formats", *SHARED)
            return not module.startswith(seen)
        return top(module) in IMPURE or top(module) not in sys.stdlib_module_names | {"yaml"}

    assert offenders(below(f"cluster/{room}"), forbidden) == []


def test_health_checks_are_pure() -> None:
    def forbidden(module: str) -> bool:
        if top(module) == "cluster":
            return not module.startswith(("cluster.health", "cluster.replica", "cluster.formats", *SHARED))
        return top(module) in IMPURE or top(module) not in sys.stdlib_module_names

    assert offenders(below("cluster/health"), forbidden) == []


def test_what_the_event_recorder_decides_is_pure() -> None:
    def forbidden(module: str) -> bool:
        if top(module) == "cluster":
            seen = (*SHARED, "cluster.replica.effects")
            return module not in seen and not module.startswith("cluster.events")
        impure = IMPURE - {"time", "datetime"}  # for writing moments down; no clock is read
        return top(module) in impure or top(module) not in sys.stdlib_module_names | PURE

    assert offenders(below("cluster/events"), forbidden) == []


def test_the_installers_planner_is_pure() -> None:
    pure = {f"installer.{path.stem}": path for path in below("installer") if 'Pure."""' in path.read_text()}
    shared = (
        *SHARED,
        "cluster.secret",
        "cluster.formats.text",
        "cluster.first_boot.section",
        "cluster.first_boot.identity",
        "cluster.first_boot.root_login",
    )
    shared += ("cluster.first_boot.network", "cluster.network.host.topology", "cluster.corosync.names")

    def forbidden(module: str) -> bool:
        if top(module) in ("cluster", "installer"):
            return module not in (*pure, *shared, "installer.values")  # which reads the time zone database
        return top(module) in IMPURE | {"pathlib"} or top(module) not in sys.stdlib_module_names | PURE

    assert "installer.planner" in pure and offenders([*pure.values()], forbidden) == []


def test_a_node_does_not_need_the_installer() -> None:
    node = [*below("cluster"), *below("datacenter"), *below("quire")]
    assert offenders(node, lambda module: top(module) == "installer") == []


def test_the_cluster_knows_nothing_of_django() -> None:
    assert offenders(below("cluster"), lambda module: top(module) in FRAMEWORKS | {"datacenter"}) == []


def test_the_site_is_a_client_of_the_control_socket() -> None:
    site = [path for path in below("datacenter") if name_of(path) not in SITE_EXCEPTIONS]
    visible = SITE_MAY_SEE | {f"cluster.control.{path.stem}" for path in ROOT.glob("cluster/control/*_requests.py")}
    assert offenders(site, lambda module: top(module) == "cluster" and module not in visible) == []


def test_one_file_of_the_site_talks_to_the_daemon() -> None:
    others = [path for path in below("datacenter") if name_of(path) not in {"datacenter/gateway.py", *SITE_EXCEPTIONS}]
    assert offenders(others, lambda module: module == "cluster.control.client") == []


def test_libraries_written_in_c_are_bound_in_a_file_each() -> None:
    c_library = (
        "cluster/node/interpreter.py", "cluster/node/host/clock.py", "cluster/node/access/crypt_library.py",
        "cluster/hypervisor/containers/namespaces.py", "cluster/storage/replicas/nbd.py",
        "cluster/watchdog/__main__.py", "cluster/storage/confinement.py", "cluster/storage/durable.py",
        "cluster/node/partitions/sockets.py", "cluster/process/descriptors.py",
    )  # fmt: skip
    bound = ("cluster/corosync/library.py", "cluster/hypervisor/library.py")
    for binding, only in (("cffi", bound), ("ctypes", c_library)):
        others = [path for path in below("cluster") if name_of(path) not in only]
        assert offenders(others, lambda module, binding=binding: top(module) == binding) == []


def test_one_room_speaks_fuse() -> None:
    room = "cluster.store.mount."
    outside = [path for path in below("cluster") if not name_of(path).startswith("cluster/store/mount")]
    assert offenders(outside, lambda module: module.startswith(room) and module != f"{room}attributes") == []


def test_the_command_line_imports_neither_django_nor_asyncio() -> None:
    assert offenders(below("cluster/cli"), lambda module: top(module) in FRAMEWORKS | {"asyncio"}) == []


def test_the_command_line_starts_without_django_and_asyncio_coming_along() -> None:
    program = "import sys, cluster.cli.main; print(*sorted({'asyncio', 'django', 'sqlite3'} & set(sys.modules)))"
    ran = subprocess.run(
        [sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True, check=True, timeout=30
    )
    assert ran.stdout.split() == []


def test_only_the_node_package_sees_engine_store_and_workflow_together() -> None:
    seen_by = {
        name_of(path): {module.split(".")[1] for module in imports(path) if module.startswith("cluster.")}
        for path in below("cluster")
        if not name_of(path).startswith("cluster/node/")
    }
    assert sorted(name for name, rooms in seen_by.items() if {"engine", "store", "membership"} <= rooms) == []


def circles(arrows: Mapping[str, set[str]]) -> list[list[str]]:
    """Files that import each other, round and round: each group in which every file leads to every other one."""

    def reached_from(start: str) -> set[str]:
        seen, left = set[str](), [start]
        while left:
            fresh = arrows[left.pop()] - seen
            seen |= fresh
            left += fresh
        return seen

    leading = dict(arrows)  # without the files that lead nowhere, over and over: few are left
    while ends := [name for name, others in leading.items() if not others & leading.keys()]:
        for name in ends:
            del leading[name]
    arrows = {name: others & leading.keys() for name, others in leading.items()}
    reached = {name: reached_from(name) for name in arrows}
    groups = {tuple(sorted(other for other in reached[name] if name in reached[other])) for name in arrows}
    return [list(group) for group in sorted(groups) if group]


def test_no_modules_import_each_other_in_a_cycle() -> None:
    modules = {name_of(path).removesuffix(".py").removesuffix("/__init__").replace("/", "."): path for path in MODULES}
    modules = {name: path for name, path in modules.items() if top(name) != "tests"}

    def file_of(module: str) -> str:
        while module and module not in modules:
            module = module.rpartition(".")[0]
        return module

    arrows = {name: {file_of(one) for one in imports(path)} - {name, ""} for name, path in modules.items()}
    assert circles(arrows) == []


def test_no_packages_of_the_cluster_import_each_other_in_a_cycle() -> None:
    arrows: dict[str, set[str]] = {}
    for path in below("cluster"):
        package = path.relative_to(ROOT).with_suffix("").parts[1]
        used = {module.split(".")[1] for module in imports(path) if module.startswith("cluster.")}
        arrows.setdefault(package, set()).update(used - {package})
    assert circles(arrows) == []


@pytest.mark.parametrize("package", ["datacenter/api", "cluster/node/guests"])
def test_no_subpackages_import_each_other_in_a_cycle(package: str) -> None:
    folders = {name_of(path.parent) for path in below(package)} - {package}

    def used_by(folder: str) -> set[str]:
        return {module.rpartition(".")[0].replace(".", "/") for path in below(folder) for module in imports(path)}

    assert folders and circles({folder: used_by(folder) & folders - {folder} for folder in folders}) == []


def test_only_the_daemon_sees_the_composition_root() -> None:
    root = ("cluster/node/wiring/", "cluster/node/daemon.py")
    others = [path for path in below("cluster") if not name_of(path).startswith(root)]
    assert offenders(others, lambda module: module.startswith(("cluster.node.wiring", "cluster.node.daemon"))) == []


def test_a_circle_is_found() -> None:
    arrows = {"a": {"b"}, "b": {"c"}, "c": {"a", "d"}, "d": {"e"}, "e": set[str]()}
    assert circles(arrows) == [["a", "b", "c"]]


# --- habits -----------------------------------------------------------------------------------------------------------


def test_every_module_says_what_it_is() -> None:
    silent = [name_of(path) for path in MODULES if path.stat().st_size and not ast.get_docstring(parsed(path))]
    assert silent == []


def lengths() -> dict[str, int]:
    return {
        name_of(path): len(path.read_text(encoding="utf-8").splitlines())
        for path in MODULES
        if not name_of(path).startswith(("tests/", "cluster/cli/api_table.py"))  # generated, one line for each endpoint
    }


def test_no_module_is_longer_than_a_reader_can_hold() -> None:
    assert {name: count for name, count in lengths().items() if count > LINES_MAX} == {}


def test_every_room_of_the_core_and_the_site_is_on_the_map() -> None:
    text = (ROOT / "CONTRIBUTING.md").read_text(encoding="utf-8")
    rooms = {"/".join(name_of(path.parent).split("/")[:2]) for path in [*below("cluster"), *below("datacenter")]}
    assert sorted(room for room in rooms if f"{room}/" not in text) == []


def test_no_shell_reads_what_we_run() -> None:
    found = [
        f"{name_of(path)}:{call.lineno}"
        for path in MODULES
        for call in nodes(path, ast.Call)
        for keyword in call.keywords
        if keyword.arg == "shell" and not (isinstance(keyword.value, ast.Constant) and keyword.value.value is False)
    ]
    found += offenders(MODULES, lambda module: module in ("pty", "commands"))
    found += [
        f"{name_of(path)}:{call.lineno}"
        for path in MODULES
        for call in nodes(path, ast.Call)
        if isinstance(call.func, ast.Attribute)
        and ast.unparse(call.func) in ("os.system", "os.popen", "asyncio.create_subprocess_shell")
    ]
    assert found == []


@pytest.mark.parametrize("call", ["asyncio.wait_for(", "asyncio.timeout(", "asyncio.timeout_at("])
def test_time_limits_come_from_the_deadline_module(call: str) -> None:
    """asyncio's own mishandle cancellations on Debian 12's Python."""
    product = [*below("cluster"), *below("datacenter")]
    found = {name_of(path) for path in product if call in path.read_text(encoding="utf-8")}
    assert found == {"cluster/deadline.py"}


OUTSIDE_THE_RUNNER = {
    "cluster/backup/restore_vm/guest/system.py": "runs in the file restore VM",
    "cluster/witness/agent.py": "a single file that runs on a host without Quire",
    "cluster/cli/pct_attach.py": "terminal",
    "cluster/hypervisor/terminal.py": "terminal",
    "cluster/node/shell/sessions.py": "terminal",
    "cluster/corosync/service.py": "a service that outlives the daemon",
    "cluster/corosync/qdevice_service.py": "a service that outlives the daemon",
    "cluster/backup/restore_vm/supervisor.py": "supervises a confined VM",
    "cluster/storage/compression.py": "reads a confined program's errors while it runs",
    "cluster/storage/untrusted.py": "reads a confined program's errors while it runs",
}


def test_programs_are_started_by_the_runner() -> None:
    starts = re.compile(
        r"\b(Popen|create_subprocess_\w+|subprocess_exec|posix_spawnp?)\("
        r"|\bsubprocess(\.| import .*\b)(run|call|check_\w+|get\w*output)\b"
    )
    product = {*below("cluster"), *below("datacenter"), *below("quire"), *below("installer")} - {
        *below("cluster/process")
    }
    found = {name_of(path) for path in product if starts.search(path.read_text(encoding="utf-8"))}
    assert found == OUTSIDE_THE_RUNNER.keys()


OWN_TLS_CONTEXT = {
    "cluster/tls_client.py": "the client context",
    "cluster/control/migration_tls.py": "both ends of a migration, which trust only the cluster's CA",
    "cluster/witness/agent.py": "a server",
}
# Unless they are given a context, these use Python's default one.
NEED_A_CONTEXT = ("HTTPSConnection", "HTTPSHandler", "urlopen", "SMTP_SSL", "starttls")
# These build their own context, unless the files that use them prevent it.
TLS_LIBRARIES = {
    "acme": {"cluster/acme/authority.py", "cluster/acme/worker.py"},
    "requests": {"cluster/acme/authority.py"},
    "ldap3": {f"cluster/node/access/{name}.py" for name in ("ldap", "ldap_reader", "ldap_tls")},
    "redis": {"datacenter/web/redis_rights.py"},
    **{name: set[str]() for name in ("urllib3", "httpx", "aiohttp", "ftplib", "imaplib", "poplib", "xmlrpc")},
}


def has_own_tls_settings(call: ast.Call) -> bool:
    name, given = ast.unparse(call.func).rpartition(".")[2], {each.arg: each.value for each in call.keywords}
    if name in ("SSLContext", "create_default_context", "_create_unverified_context", "get_server_certificate"):
        return True
    if name == "build_opener":
        return "HTTPSHandler(" not in ast.unparse(call)
    if name in NEED_A_CONTEXT:
        return "context" not in given
    return isinstance(given.get("ssl"), ast.Constant) and bool(given["ssl"].value)


def test_outgoing_tls_uses_the_client_context() -> None:
    """The defaults of Python and of libraries differ between Debian 12 and 13."""
    product = [*below("cluster"), *below("datacenter"), *below("quire"), *below("installer")]
    found = {name_of(path) for path in product if any(map(has_own_tls_settings, nodes(path, ast.Call)))}
    assert found == OWN_TLS_CONTEXT.keys()
    used = {(top(module), name_of(path)) for path in product for module in imports(path)}
    assert {(library, name) for library, name in used if name not in TLS_LIBRARIES.get(library, {name})} == set()


@pytest.mark.parametrize(
    "code",
    [
        "ssl.create_default_context()",
        "SSLContext(ssl.PROTOCOL_TLS_CLIENT)",
        "urllib.request.urlopen(url)",
        "urllib.request.build_opener(NoRedirects)",
        "http.client.HTTPSConnection(host, timeout=5)",
        "connection.starttls()",
        "asyncio.open_connection(host, port, ssl=True)",
    ],
)
def test_a_connection_with_its_own_tls_settings_is_found(code: str) -> None:
    assert has_own_tls_settings(ast.parse(code, mode="eval").body)


def default_doubles(module: ast.Module) -> list[str]:
    """The defaults of constructors that are a lambda, a function that does nothing, or named like a test double."""
    named = re.compile(r"(?i:simulated|fake|mock|dummy|unguarded)|^_?(NO|ANY|no)_")
    empty = {
        node.name
        for node in module.body
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and ast.unparse(node.body[-1]) in ("pass", "return")
    }
    defaults = []
    for member in (each for node in ast.walk(module) if isinstance(node, ast.ClassDef) for each in node.body):
        if isinstance(member, ast.AnnAssign):
            defaults.append(member.value)
        elif isinstance(member, ast.FunctionDef) and member.name == "__init__":
            defaults += [*member.args.defaults, *member.args.kw_defaults]
    texts = (ast.unparse(each) for each in defaults if each and not isinstance(each, ast.Constant))
    return [text for text in texts if text.startswith("lambda") or text in empty or named.search(text)]


def test_no_constructor_of_the_daemon_defaults_to_a_test_double() -> None:
    """A forgotten argument would disable a safeguard."""
    found = {name_of(path): doubles for path in below("cluster") if (doubles := default_doubles(parsed(path)))}
    assert found == {  # plain values, not dependencies
        "cluster/guests/machine.py": ["lambda bridge: 0"],
        "cluster/guests/schema/formats.py": ["ANY_TEXT"],
        "cluster/membership/join/plan.py": ["NO_TOKEN"],
    }


@pytest.mark.parametrize("default", ["SIMULATED_VLANS", "SimulatedKernel()", "NO_LIMITS", "lambda: None", "skip"])
@pytest.mark.parametrize("member", ["def __init__(self, *, guard={}): ...", "guard: Guard = {}"])
def test_a_default_test_double_is_found(member: str, default: str) -> None:
    assert default_doubles(ast.parse(f"def skip(): pass\nclass Service:\n {member.format(default)}")) == [default]


def test_store_writes_are_retried_by_one_helper() -> None:
    """The replica raises ESTALE, and the mount passes it to the kernel."""
    retrying = {
        name_of(path)
        for path in [*below("cluster/node"), *below("cluster/membership")]
        for node in ast.walk(parsed(path))
        if isinstance(node, ast.For | ast.While) and re.search(r"\bESTALE\b|\bis_stale\(error", ast.unparse(node))
    }
    assert retrying == set()


def test_nothing_is_unpickled() -> None:
    assert offenders(MODULES, lambda module: top(module) in ("pickle", "marshal", "shelve", "dill")) == []


def test_no_html_is_declared_safe_by_hand() -> None:
    names = {"mark_safe", "SafeString", "SafeText"}
    found = [
        f"{name_of(path)}:{node.lineno}"
        for path in below("datacenter")
        for node in ast.walk(parsed(path))
        if (isinstance(node, ast.Name) and node.id in names) or (isinstance(node, ast.Attribute) and node.attr in names)
    ]
    assert found == []


def test_nothing_is_left_to_be_fixed_later() -> None:
    mark = re.compile(r"\b(?:FIX" + r"ME|TO" + r"DO|XX" + r"X)\b")
    written = [
        path for path in FILES if path.suffix in (".py", ".html", ".css", ".js", ".md", ".toml") or path in MODULES
    ]
    assert [name_of(path) for path in written if mark.search(path.read_text(encoding="utf-8"))] == []


def test_no_file_names_a_place_on_the_machine_it_was_written_on() -> None:
    here = f"{ROOT}/"
    readable = [path for path in FILES if path.suffix not in (".png", ".ico", ".woff2", ".gz")]
    assert [name_of(path) for path in readable if here in path.read_text(encoding="utf-8", errors="replace")] == []


# --- templates: what the content security policy forbids --------------------------------------------------------------

INLINE = {
    "an inline script": re.compile(r"<script(?![^>]*\bsrc=)", re.IGNORECASE),
    "an inline style sheet": re.compile(r"<style\b", re.IGNORECASE),
    "a style attribute": re.compile(r"<[^>]*\sstyle\s*=", re.IGNORECASE),
    "an event handler attribute": re.compile(r"<[^>]*\s(?:on[a-z]+|hx-on[\w:-]*)\s*=", re.IGNORECASE),
    "a script address": re.compile(r"javascript:", re.IGNORECASE),
    "unescaped output": re.compile(r"\|\s*safe(?:seq)?\b|autoescape\s+off"),
}


@pytest.mark.parametrize("what", INLINE)
def test_templates_contain_nothing_the_browser_would_refuse(what: str) -> None:
    pattern = INLINE[what]
    assert [name_of(path) for path in TEMPLATES if pattern.search(path.read_text(encoding="utf-8"))] == []


@pytest.mark.parametrize(
    "text",
    [
        "<script>go()</script>",
        "<style>a{}</style>",
        '<p class="x" style="color:red">',
        '<a onclick="go()">',
        '<a hx-on:click="go()">',
        '<a href="javascript:go()">',
        "{{ name|safe }}",
    ],
)
def test_each_forbidden_thing_would_be_seen(text: str) -> None:
    assert any(pattern.search(text) for pattern in INLINE.values())

"""The permissions that the site and the daemon enforce together, against Proxmox VE's for the same call.

Each call is sent by users who hold exactly one alternative of its rule, and by users who hold every privilege on every
path except the few that the rule cannot do without. No entry propagates, so a check on the wrong path fails too.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from cluster.access import hashes
from cluster.access.privileges import PRIVILEGES
from cluster.node.access import secret_hashes
from datacenter.api import parameters
from tests.peers import CHECKOUT
from tests.peers.api_schema import OURS, SHARED
from tests.peers.permission_rules import ANYONE, CASES, ROOT_ONLY, Case, Grants, Rule, from_check
from tests.security.populated import OWNER, TOKEN_SECRET, Site, populated, stop

SCHEMA = {name: method["permissions"] or {} for name, method in SHARED.items()}
PUBLIC = {name for name, rule in SCHEMA.items() if rule.get("user") == "world"}
TOP_LEVEL = ("/access", "/mapping", "/nodes", "/pool", "/sdn", "/storage", "/vms")


@dataclass(frozen=True)
class Caller:
    """Holds only `grants`, or with `inverted` everything else."""

    grants: Grants
    inverted: bool

    def config(self, name: str) -> Iterator[str]:
        """The lines of `user.cfg` for the user, and for an API token with the same privileges."""
        yield f"user:{name}@pve:1:0::::::\ntoken:{name}@pve!api:0:1::\n"
        subjects, paths = f"{name}@pve,{name}@pve!api", {path for path, _ in self.grants}
        for number, path in enumerate(paths):
            named = {privilege for each, privilege in self.grants if each == path}
            yield f"role:{name}-{number}:{','.join(PRIVILEGES - named if self.inverted else named)}:\n"
            yield f"acl:0:{path}:{subjects}:{name}-{number}:\n"
        if self.inverted:
            yield from (f"acl:1:{path}:{subjects}:Administrator:\n" for path in {"/", *TOP_LEVEL} - paths)

    def __str__(self) -> str:
        return f"{'all but' if self.inverted else 'only'} {sorted(self.grants)}"


def callers(rule: Rule) -> list[Caller]:
    return [Caller(each, False) for each in rule.alternatives] + [Caller(each, True) for each in rule.blockers()]


def expected_rule(case: Case, values: dict[str, str]) -> Rule:
    schema = SCHEMA[case.endpoint]
    rule = (
        ANYONE
        if schema.get("user") == "all"
        else from_check(schema["check"], values)
        if "check" in schema
        else ROOT_ONLY
    )
    assert case.quire != rule & case.code, f"{case.endpoint} does not differ"
    return case.quire or rule & case.code


@pytest.fixture
async def site(tmp_path: Path, settings: Any) -> AsyncIterator[Site]:
    async with populated(tmp_path, settings) as running:
        await running.as_root("POST", f"/access/tfa/{OWNER}", {"type": "recovery"})
        yield running


def stop_effects(site: Site, patch: pytest.MonkeyPatch) -> None:
    """A call that passed its checks ends at its first write or task, so all callers see the same state."""

    daemon = site.daemon
    patch.setattr(daemon.local_store.driver, "propose", stop)
    patch.setattr(daemon.tasks, "start", stop)
    patch.setattr(daemon.system, "power", stop)
    patch.setattr(daemon.backups.archives, "open", stop)


async def mismatches(site: Site, case: Case, values: dict[str, str], users: dict[Caller, str]) -> AsyncIterator[str]:
    endpoint, allows_tokens = OURS[case.endpoint], SHARED[case.endpoint]["allow_token"]
    parameters.read(endpoint.parameters, values)  # an invalid call would not reach the daemon's checks
    for caller, user in users.items():
        expected = {user: not caller.inverted}
        if case.same_for_tokens and not caller.inverted:
            expected[f"{user}!api"] = allows_tokens
        for sender, is_allowed in expected.items():
            response = await site.call(sender, endpoint.method, endpoint.path, values)
            status, text = response.status_code, response.content.decode()
            if (status not in (401, 403) and case.shows in text) != is_allowed:
                yield f"{case.endpoint} {case.values} by {sender} with {caller}: {status} {text[:120]}"
                break


@pytest.mark.slow
async def test_every_endpoint_enforces_proxmox_ves_rule_or_a_listed_difference(site: Site) -> None:
    plain = sorted(SCHEMA.keys() - PUBLIC - {each.endpoint for each in CASES})
    calls = [(case, site.parameters(OURS[case.endpoint]) | case.values) for case in (*CASES, *map(Case, plain))]
    senders = [callers(expected_rule(*call)) for call in calls]
    names = {caller: f"u{number}" for number, caller in enumerate({each for some in senders for each in some})}
    secret = secret_hashes.of_token(TOKEN_SECRET)
    await site.append(hashes.TOKENS, "".join(f"{name}@pve!api {secret}\n" for name in names.values()))

    # An ACL entry on a free ID reserves it against a pool's administrators, so callers with such an entry come last.
    late = {caller for caller in names if any(path == "/vms/900" for path, _ in caller.grants)}
    found = []
    for group in (names.keys() - late, late):
        await site.append("user.cfg", "".join(line for caller in group for line in caller.config(names[caller])))
        with pytest.MonkeyPatch.context() as patch:
            stop_effects(site, patch)
            for call, some in zip(calls, senders, strict=True):
                users = {one: f"{names[one]}@pve" for one in some if one in group}
                found += [each async for each in mismatches(site, *call, users)]
    assert not found, "\n".join(found)


def test_the_same_endpoints_are_public() -> None:
    assert {name for name in SCHEMA if OURS[name].permission.described() == {"user": "world"}} == PUBLIC


def test_every_rule_that_the_schema_only_describes_has_a_case() -> None:
    described = {name for name, rule in SCHEMA.items() if "description" in rule and "check" not in rule}
    assert described - PUBLIC - {each.endpoint for each in CASES} == set()


def test_the_reference_lists_every_difference() -> None:
    page = (CHECKOUT / "docs/reference/permissions.md").read_text()
    differing = [each.endpoint for each in CASES if each.quire or not each.same_for_tokens]
    assert [each for each in differing if f"`{each}`" not in page] == []

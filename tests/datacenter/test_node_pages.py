"""A node's pages: its summary, its sections, its actions and their live updates."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest

from cluster.control import guest_requests, migration_requests
from datacenter.api import internal_call
from datacenter.nodes.sections import SECTIONS
from tests.datacenter.conftest import Visitor, text
from tests.datacenter.fake_daemon import ROOT, FakeDaemon

ACTIONS = "/nodes/alpha/actions"


def set_maintenance(daemon: FakeDaemon, name: str) -> None:
    nodes = tuple(replace(node, maintenance=node.name == name) for node in daemon.cluster.nodes)
    daemon.show(replace(daemon.cluster, nodes=nodes))


def enabled_dialogs(page: str) -> set[str]:
    """The last part of each dialog's URL."""
    buttons = [tag for tag in re.findall(r"<button[^>]*>", page) if " disabled" not in tag]
    return {url.rpartition("/")[2] for tag in buttons for url in re.findall(r'hx-get="([^"?]+)', tag)}


@pytest.mark.parametrize("section", SECTIONS, ids=lambda section: section.name)
async def test_every_section_has_a_page_and_an_api_endpoint(section, visitor: Visitor) -> None:  # noqa: ANN001
    assert internal_call.endpoint("GET", f"/nodes/{{node}}/{section.path}")
    page = text(await visitor.get(f"/nodes/alpha/{section.name}"))
    assert f'href="/nodes/alpha/{section.name}" aria-current="page">{section.label}<' in page


async def test_services_are_listed_and_the_journal_is_text(visitor: Visitor) -> None:
    assert "Corosync Cluster Engine" in text(await visitor.get("/nodes/alpha/services"))
    journal = text(await visitor.get("/nodes/alpha/journal"))
    assert "&lt;b&gt;first&lt;/b&gt;" in journal and "i=1" not in journal


async def test_an_unreachable_node_shows_the_error_in_place_of_the_section(
    visitor: Visitor, daemon: FakeDaemon
) -> None:
    daemon.form(3)
    response = await visitor.get("/nodes/gamma/services")
    assert response.status_code == 200 and "note-warning" in text(response)


@pytest.mark.parametrize(
    "path", ["/nodes/alpha/nothing", "/nodes/nobody/services", f"{ACTIONS}/nothing", "/nodes/nobody/actions/bulk-start"]
)
async def test_unknown_nodes_sections_and_actions_are_not_found(path: str, visitor: Visitor) -> None:
    assert (await visitor.get(path)).status_code == 404


async def test_the_summary_counts_the_guests_of_its_node_only(visitor: Visitor, daemon: FakeDaemon) -> None:
    daemon.form(3)
    daemon.run_guests(7)
    page = text(await visitor.get("/nodes/beta"))
    assert "of 2 running" in page and "2 VMs, 0 containers" in page
    assert 'id="guest-table" data-node="beta"' in page and 'data-chart="cpu"' in page


async def test_the_menu_offers_what_applies_to_the_node(visitor: Visitor, daemon: FakeDaemon) -> None:
    async def offered(name: str) -> set[str]:
        return enabled_dialogs(text(await visitor.htmx(f"/menus/nodes/{name}")))

    alone = await offered("alpha")
    assert {"bulk-start", "bulk-shutdown"} <= alone and not {"enter-maintenance", "bulk-migrate", "leave"} & alone
    daemon.form(3)
    assert {"enter-maintenance", "bulk-migrate", "balancing", "rename", "leave"} <= await offered("alpha")
    set_maintenance(daemon, "beta")
    in_maintenance = await offered("beta")
    assert {"exit-maintenance", "drain", "remove"} <= in_maintenance and "enter-maintenance" not in in_maintenance
    daemon.set_online("gamma", False)
    offline = await offered("gamma")
    assert "remove" in offline and not {"enter-maintenance", "bulk-start"} & offline


async def test_an_auditor_has_no_enabled_actions(visitor: Visitor, daemon: FakeDaemon) -> None:
    daemon.form(3)
    daemon.held = {"Sys.Audit": 1}
    page = text(await visitor.get("/nodes/beta"))
    assert not {"enter-maintenance", "bulk-start", "bulk-shutdown", "bulk-migrate"} & enabled_dialogs(page)
    assert "Requires VM.PowerMgmt." in page


@pytest.mark.parametrize(
    ("action", "form", "expected"),
    [
        ("bulk-start", {"force": "1"}, guest_requests.StartGuests([], True, ROOT)),
        ("bulk-shutdown", {"timeout": "30"}, guest_requests.EndGuests([], 30, False, ROOT)),
        ("bulk-migrate", {"target": "beta"}, migration_requests.MigrateGuests("beta", [], None, ROOT)),
        ("enter-maintenance", {"restart": "1"}, migration_requests.BeginMaintenance(False, True, None, 3600, ROOT)),
        ("exit-maintenance", {"minutes": "2"}, migration_requests.EndMaintenance(False, None, 120, ROOT)),
    ],
)
async def test_an_action_starts_its_task_and_shows_it(
    action: str, form: dict[str, str], expected: object, visitor: Visitor, daemon: FakeDaemon
) -> None:
    daemon.form(3)
    assert ": alpha</h2>" in text(await visitor.htmx(f"{ACTIONS}/{action}"))
    response = await visitor.post(f"{ACTIONS}/{action}", form)
    assert daemon.last(type(expected)) == expected
    assert response["HX-Retarget"] == "#dialog-slot" and "dialog-task" in text(response)


async def test_bad_input_is_reported_at_its_field(visitor: Visitor) -> None:
    response = await visitor.post(f"{ACTIONS}/bulk-shutdown", {"timeout": "soon"})
    assert response.status_code == 422 and 'data-field="timeout"' in text(response)


async def test_bulk_migration_offers_only_nodes_that_accept_guests(visitor: Visitor, daemon: FakeDaemon) -> None:
    daemon.form(4)
    daemon.set_online("gamma", False)
    set_maintenance(daemon, "delta")
    assert re.findall(r'<option value="(\w+)"', text(await visitor.htmx(f"{ACTIONS}/bulk-migrate"))) == ["beta"]

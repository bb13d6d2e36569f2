"""Texts that originate on another node appear in German on a page, and stay plain English in the API."""

from __future__ import annotations

import json
import urllib.parse
from collections.abc import Iterator

import pytest

from demo import connections
from demo.visitor import Visit, eventually
from tests.scenarios.conftest import demo_of

pytestmark = pytest.mark.slow

NO_TASK = urllib.parse.quote("UPID:beta:00000001:00000001:00000001:qmstart:100:root@pam:", safe="")


@pytest.fixture(scope="module")
def cluster() -> Iterator[Visit]:
    with demo_of("loopback", 2) as visiting:
        visiting.form()
        yield visiting


def get(cluster: Visit, path: str, headers: dict[str, str]) -> str:
    return connections.request(cluster["alpha"].url, "GET", path, None, headers, keep=False, timeout_s=30).body.decode()


def german_page(cluster: Visit, path: str) -> str:
    return get(cluster, path, {"Cookie": "=".join(cluster["alpha"].browser_cookie()), "Accept-Language": "de"})


def test_an_error_of_another_node_is_translated(cluster: Visit) -> None:
    assert "upid: Diese Aufgabe gibt es auf diesem Knoten nicht." in german_page(cluster, f"/tasks/{NO_TASK}")


def test_the_events_of_another_node_are_translated(cluster: Visit) -> None:
    page = german_page(cluster, "/datacenter/events?node=beta")
    assert "Dieser Knoten ist jetzt Mitglied des Clusters" in page
    assert "This node is now" not in page


def test_the_host_checks_of_another_node_are_translated(cluster: Visit) -> None:
    """They come through a forwarded API call."""
    findings = eventually("beta has checked its host", lambda: cluster["alpha"].get("/nodes/beta/checks"), 30)
    page = german_page(cluster, "/nodes/beta/checks")
    assert " auf beta" in page
    assert [each["sentence"] for each in findings if each["sentence"] in page] == []


def test_an_api_client_gets_no_templates(cluster: Visit) -> None:
    headers = cluster["alpha"].headers | {"Accept-Language": "de"}
    refusal = json.loads(get(cluster, f"/api2/json/nodes/beta/tasks/{NO_TASK}/status", headers))
    assert refusal == {
        "data": None,
        "message": "Parameter verification failed.\n",
        "errors": {"upid": "There is no such task on this node."},
    }
    assert json.loads(get(cluster, "/api2/json/nodes/beta/checks", headers)).keys() == {"data"}

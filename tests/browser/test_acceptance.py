"""The acceptance test's page, in Chromium over a real daemon."""

import pytest
from playwright.sync_api import expect

from tests.browser.furnished import administrator
from tests.browser.services import Services
from tests.browser.site import authenticate, go

pytestmark = [pytest.mark.browser, pytest.mark.slow]


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    node = Services(tmp_path_factory.mktemp("acceptance"))
    node.start("whole")
    try:
        yield administrator(node)
    finally:
        node.stop("whole")


def test_the_test_starts_from_the_cluster_page_and_ends_with_a_report(api, visitor):
    page = authenticate(visitor(), api.url)
    go(page, f"{api.url}/datacenter/cluster")
    page.get_by_role("link", name="Acceptance test").click()
    page.get_by_role("button", name="Start test").click()
    page.get_by_role("dialog").get_by_role("button", name="Start test").click()
    expect(page.locator("#acceptance-status")).to_contain_text("Passed", timeout=120_000)
    expect(page.locator("#acceptance-results")).to_contain_text("Backup and restore local")
    expect(page.locator("#acceptance-problems")).to_contain_text("simulates its guests")
    with page.expect_download() as download:
        page.get_by_role("link", name="Download report").click()
    assert download.value.path().read_text() == api.get("/cluster/acceptance-test")["report"]

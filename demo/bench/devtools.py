"""A signed-in browser context, and Chromium's performance counters."""

from typing import Any

from playwright.sync_api import Browser, BrowserContext, CDPSession, Page

from demo import browser as chrome
from demo.bench.pair import Pair


def signed_in(browser: Browser, here: Pair) -> BrowserContext:
    context = chrome.visitor_context(browser, viewport={"width": 1440, "height": 900})
    name, value = here.node.browser_cookie()
    context.add_cookies([{"name": name, "value": value, "url": here.node.url, "secure": True}])
    return context


def watching(page: Page, domain: str) -> CDPSession:
    session = page.context.new_cdp_session(page)
    if domain != "Emulation":
        session.send(f"{domain}.enable")
    return session


def metrics(session: CDPSession) -> dict[str, float]:
    told: dict[str, Any] = session.send("Performance.getMetrics")
    return {each["name"]: each["value"] for each in told["metrics"]}

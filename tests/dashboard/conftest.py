"""Headless Chromium fixtures for the dashboard tests."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from typing import Any

import pytest
from playwright.sync_api import Browser, BrowserContext, Page, Request, expect, sync_playwright

from tests.dashboard.client import Dashboard, serve_dashboard
from tests.waiting import TIMEOUT_SECONDS
from tools import chromium

_TIMEOUT_MILLISECONDS = TIMEOUT_SECONDS * 1000


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    """Start one browser for a module's tests.

    Playwright keeps an event loop running in this thread, which would break later asyncio tests.
    """
    expect.set_options(timeout=_TIMEOUT_MILLISECONDS)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=chromium.program(), args=chromium.flags()
        )
        yield browser
        browser.close()


@pytest.fixture(scope="module")
def shared_context(browser: Browser) -> BrowserContext:
    """The context of the tabs with default settings. A new one costs more than most tests."""
    context = browser.new_context()
    context.new_page()  # This blank page keeps the window open between tests.
    return context


class Tab:
    """A browser tab that shows the dashboard and records its requests and script errors."""

    def __init__(self, dashboard: Dashboard, page: Page) -> None:
        self.dashboard = dashboard
        self.page = page
        self.requests: list[str] = []
        self.errors: list[str] = []
        page.on("request", self._record_request)
        page.on("pageerror", lambda error: self.errors.append(str(error)))
        page.on(
            "console",
            lambda message: (
                self.errors.append(message.text)
                if message.type == "error" and "Failed to load resource" not in message.text
                else None
            ),
        )

    def _record_request(self, request: Request) -> None:
        self.requests.append(request.url)

    def card(self, id: str) -> Any:
        """Return the card of an instance."""
        button = self.page.get_by_role("button", name=id, exact=True)
        return self.page.locator("li.card").filter(has=button)

    def slots(self, id: str) -> Any:
        """Return an instance's slot diagram. Its ARIA label describes what occupies the slots."""
        return self.card(id).get_by_role("img")

    def details(self, row: Any) -> Any:
        """Select a row of the call list, and return the pane with its details."""
        row.get_by_role("button").click()
        return self.page.locator("#call-details")

    def dialog(self) -> Any:
        """Return the open instance dialog."""
        return self.page.get_by_role("dialog")

    def open(self, id: str) -> Any:
        """Open the dialog of an instance."""
        self.page.get_by_role("button", name=id, exact=True).click()
        return self.dialog()


OpenTab = Callable[..., Tab]


@pytest.fixture
def open_tab(browser: Browser, shared_context: BrowserContext) -> Iterator[OpenTab]:
    """Yield a function that opens tabs. Fails on a script error or a request to another origin."""
    with ExitStack() as stack:
        stack.callback(shared_context.clear_cookies)
        tabs: list[Tab] = []

        def open_new_tab(
            dashboard: Dashboard | None = None, *, path: str = "", **settings: Any
        ) -> Tab:
            if dashboard is None:
                dashboard = stack.enter_context(serve_dashboard())
            context = shared_context
            if settings:
                context = stack.enter_context(browser.new_context(**settings))
            context.set_default_timeout(_TIMEOUT_MILLISECONDS)
            tab = Tab(dashboard, stack.enter_context(closing(context.new_page())))
            tabs.append(tab)
            tab.page.goto(dashboard.url.removesuffix("/") + path)
            return tab

        yield open_new_tab
        for tab in tabs:
            assert tab.errors == []
            external_requests = [
                url for url in tab.requests if not url.startswith(tab.dashboard.url)
            ]
            assert external_requests == []


@pytest.fixture
def tab(open_tab: OpenTab) -> Tab:
    """Return a tab that has finished loading the default scenario."""
    tab = open_tab()
    expect(tab.page.locator("li.card")).to_have_count(2)
    expect(tab.page.locator("#live")).to_have_text("live")
    return tab

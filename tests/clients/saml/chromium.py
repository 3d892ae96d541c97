"""Chromium, driven through chromedriver's WebDriver API."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import requests
from processes import free_port, running, wait_until
from server import PASSWORD

ARGUMENTS = [
    *("--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--disable-dev-shm-usage", "--lang=en"),
    *("--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"),
    "--no-proxy-server",
]
PAGE = """return {
    url: location.href,
    text: document.body?.innerText ?? '',
    asksForPassword: document.readyState === 'complete' && !!document.querySelector('input[type=password]')
}"""
ENTER = "\ue007"


class Browser:
    def __init__(self, driver_url: str) -> None:
        self.http, self.base = requests.Session(), driver_url
        self.http.trust_env = False
        options = {"binary": shutil.which("chromium"), "args": [*ARGUMENTS, f"--user-data-dir={Path.cwd()}/profile"]}
        session = self.command("/session", capabilities={"alwaysMatch": {"goog:chromeOptions": options}})
        self.base += f"/session/{session['sessionId']}"

    def command(self, path: str, **parameters: Any) -> Any:
        response = self.http.post(self.base + path, json=parameters, timeout=120)
        response.raise_for_status()
        return response.json()["value"]

    def page(self) -> dict[str, Any]:
        try:
            return dict(self.command("/execute/sync", script=PAGE, args=[]))
        except requests.HTTPError as error:
            # A navigation is under way.
            return {"url": "", "text": str(error), "asksForPassword": False}

    def go(self, url: str) -> None:
        self.command("/url", url=url)

    def arrive(self, start: str, text: str = "") -> str:
        """Waits for a page whose URL begins with `start` and that shows `text`. Returns its URL."""

        def has_arrived() -> bool:
            page = self.page()
            return page["url"].startswith(start) and text in page["text"]

        wait_until(has_arrived, lambda: f"expected {text!r} at {start}, but found {self.page()}")
        return str(self.page()["url"])

    def expect_login_page(self, start: str) -> None:
        wait_until(lambda: self.page()["asksForPassword"], lambda: f"no login page: {self.page()}")
        self.arrive(start)

    def sign_in(self, start: str) -> None:
        """Signs alice in at a login page whose URL begins with `start`."""
        self.expect_login_page(start)
        for selector, keys in [("#username", "alice"), ("#password", PASSWORD + ENTER)]:
            (element,) = self.command("/element", using="css selector", value=selector).values()
            self.command(f"/element/{element}/value", text=keys)


@contextmanager
def chromium() -> Iterator[Browser]:
    port = free_port()
    with running(port, "chromedriver", f"--port={port}"):
        browser = Browser(f"http://127.0.0.1:{port}")
        try:
            yield browser
        finally:
            browser.http.delete(browser.base, timeout=60)

"""An HTTP client that talks to one server over one connection, and the admin API on top of it."""

import http.client
import json
import time
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode, urlsplit

TIMEOUT_SECONDS = 300
MAX_IDLE_SECONDS = 4
ADMIN_TOKEN_SECONDS = 30


class ServerError(Exception):
    """The server answered in a way that prevents a run."""


@dataclass(frozen=True)
class Response:
    """An HTTP response, with the URL that was requested."""

    url: str
    status: int
    headers: http.client.HTTPMessage
    text: str


class Client:
    """A keep-alive connection. It refuses URLs outside `base`, so no page or mail can lead it to another host."""

    def __init__(self, base: str) -> None:
        self.base = base.rstrip("/")
        parts = urlsplit(base)
        kind = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
        self.connection = kind(parts.netloc, timeout=TIMEOUT_SECONDS)
        self.last_used = time.monotonic()

    def request(self, method: str, url: str, body: str | None, headers: dict[str, str]) -> Response:
        """Sends one request and follows no redirect."""
        if not url.startswith(f"{self.base}/"):
            raise ServerError(f"{url} is not on {self.base}")
        # A POST cannot be repeated safely, so reconnect before the server closes an idle connection.
        if time.monotonic() - self.last_used > MAX_IDLE_SECONDS:
            self.connection.close()
        parts = urlsplit(url)
        target = f"{parts.path}?{parts.query}" if parts.query else parts.path
        self.connection.request(method, target, None if body is None else body.encode(), headers)
        response = self.connection.getresponse()
        text = response.read().decode()
        self.last_used = time.monotonic()
        return Response(url, response.status, response.headers, text)

    def post_form(self, url: str, fields: dict[str, str], headers: dict[str, str] | None = None) -> Response:
        """Posts URL-encoded fields."""
        content_type = {"Content-Type": "application/x-www-form-urlencoded"}
        return self.request("POST", url, urlencode(fields), content_type | (headers or {}))


class Admin:
    """The admin API, used as an administrator of the master realm."""

    def __init__(self, client: Client, username: str, password: str) -> None:
        self.client = client
        self.grant = {"grant_type": "password", "client_id": "admin-cli", "username": username, "password": password}
        self.token = ""
        self.renew_at = 0.0

    def call(self, method: str, path: str, body: object = None) -> Any:
        """Calls `/admin/realms{path}` and returns the JSON response, if there is one."""
        if time.monotonic() >= self.renew_at:
            self.renew_at = time.monotonic() + ADMIN_TOKEN_SECONDS
            url = f"{self.client.base}/realms/master/protocol/openid-connect/token"
            self.token = checked(self.client.post_form(url, self.grant))["access_token"]
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        content = None if body is None else json.dumps(body)
        return checked(self.client.request(method, f"{self.client.base}/admin/realms{path}", content, headers))


def checked(response: Response) -> Any:
    """Returns the JSON of a successful response."""
    if response.status >= 300:
        raise ServerError(f"{response.url}: {response.status} {response.text[:300]}")
    return json.loads(response.text) if response.text else None

"""A user agent without JavaScript. It talks only to the server, and returns the messages addressed to others."""

import base64
from dataclasses import dataclass
from html.parser import HTMLParser
from http.cookies import SimpleCookie
from urllib.parse import parse_qsl, urljoin, urlsplit

from server import PASSWORD, Server

MAX_STEPS = 12


@dataclass
class Message:
    """A request that the browser would send next: a redirect, or a form that submits itself."""

    method: str
    url: str
    fields: dict[str, str]

    @classmethod
    def redirect(cls, url: str) -> Message:
        return cls("GET", url, dict(parse_qsl(urlsplit(url).query)))

    @property
    def endpoint(self) -> str:
        return self.url.split("?")[0]

    def posted_response(self) -> str:
        return base64.b64decode(self.fields["SAMLResponse"]).decode()


class PageError(Exception):
    """The server showed a page that leads nowhere."""

    def __init__(self, status: int, url: str, text: str) -> None:
        super().__init__(f"{status} at {url}: {' '.join(text.split())[-1500:]}")
        self.status = status


class FormParser(HTMLParser):
    """Reads the first form of a page."""

    def __init__(self, page: str, url: str = "") -> None:
        super().__init__()
        self.url, self.is_in_form = url, False
        self.form: Message | None = None
        self.feed(page)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        values = {name: value or "" for name, value in attrs}
        if tag == "form" and self.form is None:
            self.form, self.is_in_form = Message("POST", urljoin(self.url, values.get("action", "")), {}), True
        elif tag == "input" and self.form and self.is_in_form and "name" in values:
            self.form.fields[values["name"]] = values.get("value", "")

    def handle_endtag(self, tag: str) -> None:
        self.is_in_form &= tag != "form"


class Agent:
    """A browser in which alice enters her password when she is asked for it."""

    def __init__(self, server: Server) -> None:
        self.server = server
        # Keycloak marks its cookies Secure on loopback, where browsers accept them and `requests` does not.
        self.cookies: dict[str, str] = {}
        self.password_prompts = 0

    def open(self, url: str) -> Message:
        return self.send(Message.redirect(url))

    def send(self, message: Message) -> Message:
        """Follows redirects and forms until one leaves the server."""
        for _ in range(MAX_STEPS):
            if not message.url.startswith(self.server.url + "/"):
                return message
            message = self.step(message)
        raise AssertionError(f"still at {message.url} after {MAX_STEPS} requests")

    def step(self, message: Message) -> Message:
        headers = {"Cookie": "; ".join(f"{name}={value}" for name, value in self.cookies.items())}
        form = message.fields if message.method == "POST" else None
        response = self.server.request(message.method, message.url, data=form, headers=headers)
        for line in response.raw.headers.getlist("Set-Cookie"):
            for name, cookie in SimpleCookie(line).items():
                self.cookies[name] = cookie.coded_value
                if cookie["max-age"] == "0":
                    del self.cookies[name]
        if response.is_redirect:
            return Message.redirect(urljoin(message.url, response.headers["Location"]))
        following = FormParser(response.text, message.url).form
        if following is None or not response.ok:
            raise PageError(response.status_code, message.url, response.text)
        if "password" in following.fields:
            self.password_prompts += 1
            following.fields |= {"username": "alice", "password": PASSWORD}
        elif not following.fields.keys() & {"SAMLRequest", "SAMLResponse", "SAMLart"}:
            raise PageError(response.status_code, message.url, response.text)
        return following

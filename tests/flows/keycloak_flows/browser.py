"""A browser without scripts. It reads pages by their form actions and field names, so it works with any theme."""

from html.parser import HTMLParser
from urllib.parse import parse_qs, urljoin, urlsplit

from .client import Client, Response, ServerError
from .representation import REDIRECT_URI

MAX_REDIRECTS = 10


def parameter(url: str, name: str) -> str:
    """Returns a query parameter, or an empty string."""
    return parse_qs(urlsplit(url).query).get(name, [""])[0]


class Page(HTMLParser):
    """The response at which a navigation ended."""

    def __init__(self, response: Response) -> None:
        super().__init__()
        self.response = response
        self.location = response.headers.get("Location", "")
        self.action = ""
        """The target of the first form that names an execution or a required action."""
        self.fields: dict[str, list[str]] = {}
        self.texts: list[str] = []
        self.visible = True
        self.feed(response.text)
        self.execution = parameter(self.action, "execution")

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = {name: value or "" for name, value in attrs}
        self.visible = tag not in ("script", "style", "title", "a")
        if tag == "form" and not self.action and parameter(attributes.get("action", ""), "execution"):
            self.action = urljoin(self.response.url, attributes["action"])
        elif tag in ("input", "button") and "name" in attributes:
            self.fields.setdefault(attributes["name"], []).append(attributes.get("value", ""))

    def handle_data(self, data: str) -> None:
        if self.visible and data.strip():
            self.texts.append(" ".join(data.split()))

    def says(self, message: str) -> bool:
        """Checks for one of Keycloak's English messages."""
        return any(message in text for text in self.texts)


class Browser:
    """A cookie jar for one realm."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.cookies: dict[str, str] = {}

    def open(self, url: str, form: dict[str, str] | None = None) -> Page:
        """Gets a URL or posts a form to it, and follows redirects up to the client's redirect URI."""
        for _ in range(MAX_REDIRECTS):
            headers = {"Accept": "text/html"}
            if self.cookies:
                headers["Cookie"] = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
            if form is None:
                response = self.client.request("GET", url, None, headers)
            else:
                response = self.client.post_form(url, form, headers)
            self.store_cookies(response)
            location = response.headers.get("Location")
            if not location or location.startswith(REDIRECT_URI):
                return Page(response)
            url, form = urljoin(url, location), None
        raise ServerError(f"more than {MAX_REDIRECTS} redirects, the last to {url}")

    def store_cookies(self, response: Response) -> None:
        """Applies the `Set-Cookie` headers."""
        for header in response.headers.get_all("Set-Cookie", []):
            pair, *attributes = (part.strip() for part in header.split(";"))
            name, _, value = pair.partition("=")
            if value and "max-age=0" not in map(str.lower, attributes):
                self.cookies[name] = value
            else:
                self.cookies.pop(name, None)

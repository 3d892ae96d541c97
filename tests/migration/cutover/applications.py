"""A user of a keycloak-js application and of Apache with mod_auth_mellon, in Chromium."""

from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler
from io import BytesIO
from pathlib import Path
from urllib.parse import urlsplit
from zipfile import ZipFile

from chromium import Browser, chromium
from processes import apache, write_config
from recorder.client import Admin
from server import ALICE, MAPPERS

from . import TESTS
from .network import free_ports, serve
from .verdicts import Verdicts, expect

REALM = "portal"


@dataclass
class Visitor:
    browser: Browser
    issuer: str
    spa: str
    wiki: str

    def script(self, source: str) -> object:
        return self.browser.command("/execute/sync", script=source, args=[])

    def sign_in_to_both(self) -> None:
        """Leaves the single-page application open, with its tokens in memory."""
        self.browser.go(f"{self.wiki}/private/")
        self.browser.sign_in(self.issuer)
        self.browser.arrive(f"{self.wiki}/private/", ALICE["email"])
        self.open_spa()

    def open_spa(self) -> None:
        self.browser.go(self.spa)
        self.browser.arrive(self.spa, f"alice\n\n{ALICE['email']}")

    def check(self, verdicts: Verdicts, knows_name_id: bool) -> None:
        browser, sid = self.browser, self.script("return keycloak.sessionId")
        with verdicts.check("Chromium: the open page refreshes its tokens"):
            assert sid
            expect(self.script("return keycloak.updateToken(-1).then(() => keycloak.sessionId, String)"), sid)
        with verdicts.check("Chromium: the reloaded page is signed in"):
            self.open_spa()
            expect(self.script("return keycloak.sessionId"), sid)
        with verdicts.check("Chromium: the SAML application is signed in"):
            page = f"{self.wiki}/private/?switched"
            # Without the NameID of Keycloak's assertion, a logout reaches it only after its next single sign-on.
            browser.go(page if knows_name_id else f"{self.wiki}/mellon/login?ReturnTo={page}")
            browser.arrive(f"{self.wiki}/private/", ALICE["email"])
        with verdicts.check("Chromium: one logout ends both"):
            self.open_spa()
            self.script("document.getElementById('out').click()")
            browser.arrive(self.spa, "signed out")
            browser.go(f"{self.wiki}/private/?signed-out")
            browser.expect_login_page(self.issuer)


def serve_spa(server: str, packages: Path) -> str:
    """Serves the page of the clients suite, with its adapter in a global variable. Returns the origin."""
    source = TESTS / "clients/node"
    page = (source / "keycloak_js.html").read_text().replace("SERVER", server).replace("REALM", REALM)
    files = {
        "/": page.replace("const keycloak =", "window.keycloak ="),
        "/silent": (source / "silent.html").read_text(),
        "/packages/keycloak-js/lib/keycloak.js": (packages / "node_modules/keycloak-js/lib/keycloak.js").read_text(),
        "/packages/keycloak-js/lib/deprecations.js": (
            packages / "node_modules/keycloak-js/lib/deprecations.js"
        ).read_text(),
    }

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            path = urlsplit(self.path).path
            self.send_response(200 if path in files else 404)
            self.send_header("Content-Type", "text/javascript" if path.endswith(".js") else "text/html")
            self.end_headers()
            self.wfile.write(files.get(path, "").encode())

        def log_message(self, format: str, *args: object) -> None:
            pass

    return f"http://localhost:{serve(Handler)}"


def create_realm(admin: Admin, server: str, spa: str, wiki: str) -> None:
    """Creates the realm, and unpacks the SAML client's installation archive."""
    # Chromium cannot reach the hostname of the other realms.
    admin.create("", {"realm": REALM, "enabled": True, "attributes": {"frontendUrl": server}})
    admin.create(f"/{REALM}/roles", {"name": "reader"})
    alice = admin.create(f"/{REALM}/users", ALICE)
    admin.send("POST", f"/{REALM}/users/{alice}/role-mappings/realm", [admin.get(f"/{REALM}/roles/reader")])
    public = {"clientId": "spa", "publicClient": True, "redirectUris": [f"{spa}/*"], "webOrigins": [spa]}
    admin.create(f"/{REALM}/clients", public)
    mellon = {
        "clientId": "mellon",
        "protocol": "saml",
        "redirectUris": [f"{wiki}/*"],
        "frontchannelLogout": True,
        "protocolMappers": MAPPERS,
        "attributes": {
            "saml.authnstatement": "true",
            "saml.force.post.binding": "true",
            "saml_assertion_consumer_url_post": f"{wiki}/mellon/postResponse",
            "saml_single_logout_service_url_redirect": f"{wiki}/mellon/logout",
            "saml_name_id_format": "username",
            "saml_force_name_id_format": "true",
        },
    }
    client = f"/admin/realms/{REALM}/clients/{admin.create(f'/{REALM}/clients', mellon)}"
    with closing(HTTPConnection("127.0.0.1", admin.port)) as connection:
        connection.request("GET", f"{client}/installation/providers/mod-auth-mellon", headers=admin.headers)
        ZipFile(BytesIO(connection.getresponse().read())).extractall()
    # Keycloak writes a PKCS #1 key under the label of PKCS #8, which mod_auth_mellon cannot load.
    key = Path("mellon/client-private-key.pem")
    key.write_text(key.read_text().replace("PRIVATE KEY", "RSA PRIVATE KEY"))


@contextmanager
def visitor(admin: Admin, public_port: int, packages: Path) -> Iterator[Visitor]:
    """Starts both applications and the browser."""
    server, port = f"http://localhost:{public_port}", free_ports()
    spa, wiki = serve_spa(server, packages), f"http://127.0.0.1:{port}"
    create_realm(admin, server, spa, wiki)
    with apache(port, write_config("mellon.conf", files=Path.cwd() / "mellon"), ["mail"]), chromium() as browser:
        yield Visitor(browser, f"{server}/realms/{REALM}", spa, wiki)

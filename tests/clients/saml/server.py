"""The server under test and its admin REST API. It may be Keyraft or Keycloak."""

import itertools
import json
import os
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

import requests
from requests.adapters import HTTPAdapter

Json = dict[str, Any]

PASSWORD = "alice likes long walks"
ALICE: Json = {
    "username": "alice",
    "enabled": True,
    "email": "alice@example.com",
    "emailVerified": True,
    "firstName": "Alice",
    # Characters that XML escapes, that canonicalization does not, and that take several bytes.
    "lastName": "O'Neil-Żółć",
    "credentials": [{"type": "password", "value": PASSWORD}],
    "realmRoles": ["reader", "R&D <lab>"],
}
# The names are those of the X.500 attribute profile, which every service provider knows.
OIDS = {"email": "urn:oid:0.9.2342.19200300.100.1.3", "firstName": "urn:oid:2.5.4.42", "lastName": "urn:oid:2.5.4.4"}
MAPPERS = [
    {
        "name": field,
        "protocol": "saml",
        "protocolMapper": "saml-user-property-mapper",
        "config": {"user.attribute": field, "attribute.name": oid, "attribute.nameformat": "URI Reference"},
    }
    for field, oid in OIDS.items()
]


def expect(actual: object, expected: object) -> None:
    assert actual == expected, f"{actual!r} instead of {expected!r}"


class RoundRobin(HTTPAdapter):
    """Sends each request for a cluster's public URL to the next node."""

    def __init__(self, url: str, nodes: list[str]) -> None:
        super().__init__()
        self.url, self.nodes = url, itertools.cycle(nodes)

    def send(self, request: requests.PreparedRequest, *args: Any, **options: Any) -> requests.Response:
        forwarded = request.copy()
        forwarded.url = str(request.url).replace(self.url, next(self.nodes), 1)
        forwarded.headers["Host"] = urlsplit(self.url).netloc
        response = super().send(forwarded, *args, **options)
        response.url = str(request.url)
        return response


class Server:
    """A server that an environment variable names: a URL, or the JSON of `SamlProgram::server`."""

    def __init__(self, variable: str = "SERVER") -> None:
        value = os.environ[variable]
        settings: Json = json.loads(value) if value.startswith("{") else {"url": value}
        self.url: str = settings["url"].rstrip("/")
        self.credentials = {"username": settings.get("admin", "admin"), "password": settings.get("password", "admin")}
        self.is_keyraft: bool = settings.get("is_keyraft", False)
        self.balancer = RoundRobin(self.url, settings.get("nodes") or [self.url])
        self.token, self.token_expiry = "", 0.0

    def request(self, method: str, url: str, **options: Any) -> requests.Response:
        """Sends one request, without cookies or redirects."""
        session = requests.Session()
        session.trust_env = False
        session.mount(self.url + "/", self.balancer)
        return session.request(method, url, allow_redirects=False, timeout=60, **options)

    def admin(self, method: str, path: str, body: object = None, **options: Any) -> requests.Response:
        if time.monotonic() > self.token_expiry:
            form = {"grant_type": "password", "client_id": "admin-cli", **self.credentials}
            tokens = self.request("POST", f"{self.url}/realms/master/protocol/openid-connect/token", data=form)
            self.token, self.token_expiry = tokens.json()["access_token"], time.monotonic() + 20
        headers = {"Authorization": f"Bearer {self.token}", **options.pop("headers", {})}
        response = self.request(method, f"{self.url}/admin/realms{path}", json=body, headers=headers, **options)
        assert response.ok, f"{method} {path}: {response.status_code} {response.text}"
        return response

    @contextmanager
    def imported(self, representation: Json) -> Iterator[Realm]:
        """Creates a realm, and deletes it afterwards."""
        self.admin("POST", "", representation)
        realm = Realm(self, representation["realm"])
        try:
            yield realm
        finally:
            realm.admin("DELETE", "")

    @contextmanager
    def realm(self, **settings: object) -> Iterator[Realm]:
        """Creates a realm with the user alice, unless the settings name other users."""
        representation = {
            "realm": f"interop-{uuid.uuid4().hex[:8]}",
            "enabled": True,
            "sslRequired": "none",
            "passwordPolicy": "hashAlgorithm(pbkdf2-sha256) and hashIterations(1000)",
            "roles": {"realm": [{"name": name} for name in ALICE["realmRoles"]]},
            "users": [ALICE],
        }
        with self.imported(representation | settings) as realm:
            yield realm


@dataclass
class Realm:
    server: Server
    name: str

    @property
    def issuer(self) -> str:
        return f"{self.server.url}/realms/{self.name}"

    @property
    def saml_url(self) -> str:
        return f"{self.issuer}/protocol/saml"

    def admin(self, method: str, path: str, body: object = None, **options: Any) -> requests.Response:
        return self.server.admin(method, f"/{self.name}{path}", body, **options)

    def create(self, collection: str, representation: Json) -> str:
        """Returns the path of the new resource."""
        location = self.admin("POST", collection, representation).headers["Location"]
        return f"{collection}/{location.rsplit('/', 1)[1]}"

    def document(self, path: str) -> str:
        response = self.server.request("GET", self.issuer + path)
        assert response.ok, f"{path}: {response.status_code} {response.text}"
        return response.content.decode()

    def descriptor(self) -> str:
        return self.document("/protocol/saml/descriptor")

    def certificate(self) -> str:
        """Returns the certificate of the active signing key, in base64."""
        keys = self.admin("GET", "/keys").json()
        return str(next(key["certificate"] for key in keys["keys"] if key["kid"] == keys["active"]["RS256"]))

    def saml_client(self, entity_id: str, attributes: dict[str, str], **settings: object) -> str:
        client = {"clientId": entity_id, "protocol": "saml", "protocolMappers": MAPPERS, "attributes": attributes}
        return self.create("/clients", client | settings)

    def client_from_metadata(self, metadata: str, attributes: dict[str, str]) -> str:
        """Creates the client that the converter derives from a service provider's metadata."""
        headers = {"Content-Type": "application/xml"}
        client = self.admin("POST", "/client-description-converter", data=metadata.encode(), headers=headers).json()
        client["attributes"] |= attributes
        return self.create("/clients", client | {"protocolMappers": MAPPERS, "frontchannelLogout": True})

    def update_client(self, path: str, attributes: dict[str, str], **settings: object) -> None:
        client = self.admin("GET", path).json()
        self.admin("PUT", path, client | settings | {"attributes": client["attributes"] | attributes})

    def provider_from_metadata(self, alias: str, metadata: str, config: dict[str, str]) -> None:
        """Creates an identity provider from its metadata, with mappers for the attributes of `OIDS`."""
        upload = {"providerId": (None, "saml"), "file": ("metadata.xml", metadata.encode(), "application/xml")}
        imported = self.admin("POST", "/identity-provider/import-config", files=upload).json()
        expect(imported["validateSignature"], "true")
        provider = {"alias": alias, "providerId": "saml", "trustEmail": True, "config": imported | config}
        path = self.create("/identity-provider/instances", provider)
        for field, oid in OIDS.items():
            mapper = {
                "name": field,
                "identityProviderAlias": alias,
                "identityProviderMapper": "saml-user-attribute-idp-mapper",
                "config": {
                    "syncMode": "INHERIT",
                    "attribute.name": oid,
                    "attribute.name.format": "ATTRIBUTE_FORMAT_URI",
                    "user.attribute": field,
                },
            }
            self.create(f"{path}/mappers", mapper)

    def update_provider(self, alias: str, config: dict[str, str]) -> None:
        path = f"/identity-provider/instances/{alias}"
        provider = self.admin("GET", path).json()
        self.admin("PUT", path, provider | {"config": provider["config"] | config})

    def user(self) -> Json:
        """Returns the realm's only user."""
        (user,) = self.admin("GET", "/users").json()
        return dict(user)

    def session_count(self) -> int:
        return len(self.admin("GET", f"/users/{self.user()['id']}/sessions").json())

    def expect_brokered_alice(self) -> None:
        """Checks that alice was imported with her attributes, and has a session."""
        user = self.user()
        expect({field: user.get(field) for field in OIDS}, {field: ALICE[field] for field in OIDS})
        expect(self.session_count(), 1)

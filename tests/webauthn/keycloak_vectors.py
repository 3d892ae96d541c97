"""Writes crates/crypto/testdata/webauthn-keycloak.json: credentials as a running Keycloak stores them.

Each key is registered and used through Keycloak's pages, in a realm that is removed afterwards. Its `credentialData`
is then imported for another user, who signs in with it. The outcomes of attestation under each policy are printed.

    python tests/webauthn/keycloak_vectors.py URL REALM    # the administrator is admin, password admin
"""

import html
import json
import re
import sys
import uuid
from collections.abc import Sequence
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import requests
from authenticator import AAGUID, AT, UP, UV, Certificate, Credential, Key
from fido2.utils import sha256, websafe_encode
from fido2.webauthn import AttestationObject

OUTPUT = Path(__file__).parents[2] / "crates/crypto/testdata/webauthn-keycloak.json"
ALGORITHMS = ["ES256", "ES384", "ES512", "RS256", "RS384", "RS512", "Ed25519", "RS1"]
CALLBACK = "http://localhost/callback"


class Realm:
    """A realm whose browser flow asks for a registered key after the password."""

    def __init__(self, origin: str, name: str) -> None:
        self.origin, self.name, self.rp_id = origin, name, urlsplit(origin).hostname or ""
        client = {"clientId": "app", "publicClient": True, "redirectUris": [CALLBACK]}
        self.admin("POST", "", {"realm": name, "enabled": True, "clients": [client]})
        path = f"/{name}/authentication/flows/browser/executions"
        step = next(it for it in self.admin("GET", path) if it.get("providerId") == "webauthn-authenticator")
        self.admin("PUT", path, step | {"requirement": "ALTERNATIVE"})

    def admin(self, method: str, path: str, body: object = None) -> Any:
        """Calls the admin API below /admin/realms."""
        grant = {"grant_type": "password", "client_id": "admin-cli", "username": "admin", "password": "admin"}
        token = requests.post(f"{self.origin}/realms/master/protocol/openid-connect/token", grant, timeout=60).json()
        headers = {"Authorization": f"Bearer {token['access_token']}"}
        answer = requests.request(method, f"{self.origin}/admin/realms{path}", json=body, headers=headers, timeout=60)
        answer.raise_for_status()
        return answer.json() if answer.content else None

    def set_policy(self, conveyance: str, aaguids: list[str]) -> None:
        """Sets the policy for second factors."""
        policy = {
            "RpEntityName": "keycloak",
            "SignatureAlgorithms": ALGORITHMS,
            "AttestationConveyancePreference": conveyance,
            "AcceptableAaguids": aaguids,
        }
        self.admin("PUT", f"/{self.name}", {f"webAuthnPolicy{name}": value for name, value in policy.items()})

    def add_user(self, credential_data: str | None = None) -> tuple[str, str]:
        """Creates a user who has this credential or must register one. Returns the username and the API path."""
        name = uuid.uuid4().hex
        user: dict[str, Any] = {"username": name, "email": f"{name}@example.com", "firstName": "A", "lastName": "B"}
        user |= {"enabled": True, "credentials": [{"type": "password", "value": "secret"}]}
        if credential_data:
            user["credentials"].append({"type": "webauthn", "secretData": "{}", "credentialData": credential_data})
        else:
            user["requiredActions"] = ["webauthn-register"]
        imported = self.admin("POST", f"/{self.name}/partialImport", {"ifResourceExists": "FAIL", "users": [user]})
        return name, f"/{self.name}/users/{imported['results'][0]['id']}"


class Login:
    """A sign-in that has passed the password."""

    def __init__(self, realm: Realm, username: str) -> None:
        self.realm, self.session = realm, requests.Session()
        query = {"client_id": "app", "response_type": "code", "redirect_uri": CALLBACK}
        self.page = self.session.get(f"{realm.origin}/realms/{realm.name}/protocol/openid-connect/auth", params=query)
        self.submit({"username": username, "password": "secret"})

    def find(self, pattern: str) -> str:
        """Returns the first group of a pattern in the page."""
        found = re.search(pattern, self.page.text)
        if not found:
            raise LookupError(f"no {pattern} in a page with status {self.page.status_code}")
        return html.unescape(found[1])

    def submit(self, fields: dict[str, str]) -> bool:
        """Submits the page's form, and returns whether the sign-in is complete."""
        method, url = "POST", self.find(r'<form[^>]* action="([^"]+)"')
        while url.startswith(self.realm.origin):
            # Browsers send Secure cookies to a loopback address over HTTP; requests does not.
            for cookie in self.session.cookies:
                cookie.secure = False
            self.page = self.session.request(method, url, data=fields, allow_redirects=False)
            method, url, fields = "GET", self.page.headers.get("Location", ""), {}
        return url.startswith(CALLBACK) and "code=" in url

    def client_data(self, kind: str) -> bytes:
        """Returns the client data for the page's challenge."""
        challenge = self.find(r"""challenge\s*:\s*["']([\w-]+)""")
        return json.dumps({"type": kind, "challenge": challenge, "origin": self.realm.origin}).encode()

    def register(self, credential: Credential, fmt: str, chain: Sequence[Certificate] = ()) -> dict[str, str] | None:
        """Registers a credential, and returns the response if Keycloak accepted it."""
        client, data = self.client_data("webauthn.create"), credential.data(self.realm.rp_id, UP | UV | AT, 1)
        attestation = AttestationObject.create(fmt, data, credential.statement(fmt, chain, data, sha256(client)))
        response = {"clientDataJSON": websafe_encode(client), "attestationObject": websafe_encode(attestation)}
        more = {"publicKeyCredentialId": websafe_encode(credential.id), "authenticatorLabel": "Key"}
        return response if self.submit(response | more | {"transports": "usb"}) else None

    def authenticate(self, credential: Credential) -> dict[str, str]:
        """Signs in with a credential, and returns the response."""
        client, data = self.client_data("webauthn.get"), credential.data(self.realm.rp_id, UP | UV, 5)
        parts = {"clientDataJSON": client, "authenticatorData": data}
        parts["signature"] = credential.key.sign(data + sha256(client))
        response = {name: websafe_encode(part) for name, part in parts.items()}
        if not self.submit(response | {"credentialId": websafe_encode(credential.id)}):
            raise ValueError(f"Keycloak refused the assertion with status {self.page.status_code}")
        return response


def record(realm: Realm, algorithm: str) -> dict[str, Any]:
    """Registers a key, signs in with it, and signs in with its imported copy."""
    credential, (username, path) = Credential(Key(algorithm)), realm.add_user()

    def stored() -> str:
        listed = realm.admin("GET", f"{path}/credentials")
        return str(next(it["credentialData"] for it in listed if it["type"] == "webauthn"))

    registration = Login(realm, username).register(credential, "packed" if algorithm == "ES384" else "none")
    registered = stored()
    assertion = Login(realm, username).authenticate(credential)
    Login(realm, realm.add_user(registered)[0]).authenticate(credential)
    vector = {"name": algorithm, "origin": realm.origin, "rpId": realm.rp_id, "registration": registration}
    return vector | {"registered": registered, "assertion": assertion, "used": stored()}


def print_attestation_outcomes(realm: Realm) -> None:
    """Prints whether Keycloak accepts each kind of attestation. Its truststore lacks the CA."""
    chain = [Certificate(issuer=Certificate("CN=Root", is_ca=True))]
    for conveyance, aaguids in [("not specified", []), ("direct", []), ("direct", [str(uuid.UUID(bytes=AAGUID))])]:
        realm.set_policy(conveyance, aaguids)
        for kind, fmt, x5c in [("none", "none", []), ("self", "packed", []), ("unknown CA", "packed", chain)]:
            accepted = Login(realm, realm.add_user()[0]).register(Credential(), fmt, x5c)
            print(f"{conveyance}, {len(aaguids)} AAGUIDs, {kind}: {'accepted' if accepted else 'refused'}")


def main() -> None:
    """Writes one vector on each line."""
    realm = Realm(sys.argv[1], sys.argv[2])
    try:
        realm.set_policy("not specified", [])
        OUTPUT.write_text("[\n" + ",\n".join(json.dumps(record(realm, name)) for name in ALGORITHMS) + "\n]\n")
        print_attestation_outcomes(realm)
    finally:
        realm.admin("DELETE", f"/{realm.name}")


if __name__ == "__main__":
    main()

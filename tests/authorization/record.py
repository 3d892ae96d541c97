"""Records Keycloak's decisions on generated policy sets. See README.md."""

import argparse
import base64
import gzip
import json
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from generate import REQUESTERS, Json, generate

HERE = Path(__file__).parent
UMA_GRANT = "urn:ietf:params:oauth:grant-type:uma-ticket"


def claims_of(token: str) -> Json:
    """Returns the payload of a JWT."""
    return dict(json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "==")))


def summary(permissions: list[Json]) -> list[str]:
    """Returns permissions as sorted `id#scope,scope`, with a `+` after those that have claims."""
    return sorted(
        f"{each.get('rsid', '')}#{','.join(sorted(each.get('scopes', [])))}{'+' if each.get('claims') else ''}"
        for each in permissions
    )


class Keycloak:
    """One realm of a Keycloak whose administrator is admin/admin."""

    def __init__(self, host: str, realm: str) -> None:
        """Remembers the server's `host:port` and the realm's name."""
        self.host = host
        self.realm = realm
        self.admin_token = ("", 0.0)

    def send(self, method: str, path: str, token: str, body: object = None, form: Json | None = None) -> Any:
        """Returns the JSON of the response, which may be an OAuth error."""
        headers = {"Content-Type": "application/x-www-form-urlencoded" if form else "application/json"}
        if token:
            headers["Authorization"] = f"Bearer {token}"
        text = urlencode(form, doseq=True) if form else None if body is None else json.dumps(body)
        with closing(HTTPConnection(self.host, timeout=600)) as connection:
            connection.request(method, path, text, headers)
            response = connection.getresponse()
            content = response.read()
        if response.status >= 400 and not form:
            raise RuntimeError(f"{method} {path} {text}: {response.status} {content!r}")
        return json.loads(content) if content else response.getheader("Location", "").rpartition("/")[2]

    def token(self, form: Json, bearer: str = "", realm: str = "") -> Any:
        """Posts to the token endpoint."""
        return self.send("POST", f"/realms/{realm or self.realm}/protocol/openid-connect/token", bearer, form=form)

    def admin(self, method: str, path: str, body: object = None) -> Any:
        """Calls the admin API."""
        if time.monotonic() > self.admin_token[1]:
            form = {"grant_type": "password", "client_id": "admin-cli", "username": "admin", "password": "admin"}
            self.admin_token = (self.token(form, realm="master")["access_token"], time.monotonic() + 40)
        return self.send(method, f"/admin/realms{path}", self.admin_token[0], body)

    def sign_in(self, user: str, client: str, scope: str) -> str:
        """Returns an access token."""
        form = {"client_id": client, "client_secret": "secret", "scope": scope, "grant_type": "client_credentials"}
        if not user.startswith("service-account-"):
            form |= {"grant_type": "password", "username": user, "password": "password"}
        return str(self.token({key: value for key, value in form.items() if value})["access_token"])

    def protection(self, path: str, token: str, body: object) -> Any:
        """Posts to the protection API."""
        return self.send("POST", f"/realms/{self.realm}/authz/protection/{path}", token, body)


def decide(keycloak: Keycloak, audience: str, tokens: dict[str, str], request: Json) -> None:
    """Sends a request and adds the `answer` to it, and the `previous` permissions if it upgrades an RPT."""
    bearer = tokens[request["by"]]
    form: Json = {"grant_type": UMA_GRANT, "audience": audience}
    if request.pop("upgrades", False) and (rpt := keycloak.token(form, bearer).get("access_token")):
        form["rpt"] = rpt
        request["previous"] = summary(claims_of(rpt)["authorization"]["permissions"])
    form |= {key: request[key] for key in ("permission", "scope") if key in request}
    if "limit" in request:
        form["response_permissions_limit"] = request["limit"]
    if "claims" in request:
        form["claim_token"] = base64.urlsafe_b64encode(json.dumps(request["claims"]).encode()).decode().rstrip("=")
        form["claim_token_format"] = "urn:ietf:params:oauth:token-type:jwt"
    if "ticket" in request:
        form["ticket"] = keycloak.protection("permission", tokens["server"], request["ticket"])["ticket"]
    answer = keycloak.token(form | {"response_mode": "permissions", "submit_request": "false"}, bearer)
    request["answer"] = summary(answer) if isinstance(answer, list) else [answer["error"]]


def record(keycloak: Keycloak, tokens: dict[str, str], seed: int) -> Json:
    """Loads the policy set of a seed into a new client, and returns it with Keycloak's answers."""
    case, name, clients = generate(seed), f"server-{seed}", f"/{keycloak.realm}/clients"
    client = {"clientId": name, "secret": "secret", "serviceAccountsEnabled": True}
    uuid = keycloak.admin("POST", clients, client | {"authorizationServicesEnabled": True})
    keycloak.admin("POST", f"{clients}/{uuid}/authz/resource-server/import", case["settings"])
    tokens["server"] = keycloak.sign_in(f"service-account-{name}", name, "")
    for ticket in case["tickets"]:
        keycloak.protection("permission/ticket", tokens["server"], ticket)
    for request in case["requests"]:
        decide(keycloak, name, tokens, request)
    return case


def describe(keycloak: Keycloak, name: str, token: str) -> Json:
    """Returns a requester's claims, stored roles and groups."""
    claims = claims_of(token)
    user = f"/{keycloak.realm}/users/{claims['sub']}"
    web = keycloak.admin("GET", f"/{keycloak.realm}/clients?clientId=web")[0]["id"]
    roles = [role["name"] for role in keycloak.admin("GET", f"{user}/role-mappings/realm/composite")]
    roles += [f"web/{role['name']}" for role in keycloak.admin("GET", f"{user}/role-mappings/clients/{web}/composite")]
    varying = ("exp", "iat", "jti", "iss", "sub", "sid", "clientHost", "clientAddress")
    return {
        "scope": REQUESTERS[name][2],
        "claims": {key: value for key, value in claims.items() if key not in varying},
        "roles": sorted(roles),
        "groups": [group["path"] for group in keycloak.admin("GET", f"{user}/groups")],
    }


def main() -> None:
    """Creates the realm, records the sets and deletes the realm."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--host", default="127.0.0.1:8080")
    parser.add_argument("--realm", default="recorded-policy-sets")
    parser.add_argument("--sets", type=int, default=1000)
    options = parser.parse_args()
    keycloak = Keycloak(options.host, options.realm)
    keycloak.admin("POST", "", json.loads((HERE / "realm.json").read_text()) | {"realm": options.realm})
    try:
        tokens = {name: keycloak.sign_in(*login) for name, login in REQUESTERS.items() if name != "server"}
        with gzip.GzipFile(HERE / "sets.jsonl.gz", "wb", mtime=0) as sets, ThreadPoolExecutor(2) as pool:
            for case in pool.map(lambda seed: record(keycloak, dict(tokens), seed), range(options.sets)):
                sets.write(json.dumps(case, separators=(",", ":")).encode() + b"\n")
        tokens["server"] = keycloak.sign_in("service-account-server-0", "server-0", "")
        lines = [f'  "{name}": {json.dumps(describe(keycloak, name, token))}' for name, token in tokens.items()]
        (HERE / "requesters.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")
    finally:
        keycloak.admin("DELETE", f"/{options.realm}")


if __name__ == "__main__":
    main()

"""Signs users in with curl and a client certificate: see ../x509.rs.

It writes a PKI to the folder in its argument, and is then given a server that trusts it. It reports the cases that fail.
"""

import base64
import html
import json
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import requests
from cryptography.hazmat.primitives.serialization import Encoding
from x509_cases import BY_NAME, ISSUER, SERIAL, SUBJECT, Case, Staff
from x509_pki import Holder, Pki, crl

DIRECT, FORM = "direct-grant-auth-x509-username", "auth-x509-client-username-form"
CALLBACK = "https://shop.example/callback"
REFUSED = "Your certificate was not accepted"


class Run:
    """A realm with one client and flow for each configuration."""

    def __init__(self, staff: Staff, told: dict[str, Any]) -> None:
        self.staff, self.told = staff, told
        self.realm: dict[str, Any] = {"clients": [], "authenticationFlows": [], "authenticatorConfig": []}
        self.failures: list[str] = []
        self.cookies = staff.pki.folder / "cookies"

    def expect(self, name: str, found: Any, is_right: bool) -> None:
        """Records a failure."""
        if not is_right:
            self.failures.append(f"{name}: {found}")

    def admin(self, method: str, path: str, body: Any = None) -> Any:
        """Calls the admin API below `/admin/realms`."""
        with requests.Session() as http:
            http.trust_env = False
            http.headers["Authorization"] = "Bearer " + self.told["token"]
            response = http.request(method, f"{self.told['url']}/admin/realms{path}", json=body)
        response.raise_for_status()
        return response.json() if response.content else None

    def add(self, name: str, config: dict[str, str], steps: list[str], requirement: str = "REQUIRED") -> None:
        """Adds a client whose flow has these steps."""
        keys = {f"x509-cert-auth{'-' if 'abort' in key else '.'}{key}": value for key, value in config.items()}
        executions = [
            {"authenticator": step, "requirement": requirement, "priority": place, "authenticatorFlow": False}
            | ({"authenticatorConfig": name} if "x509" in step else {})
            for place, step in enumerate(steps)
        ]
        flow = {"id": f"x509-{name}", "alias": name, "providerId": "basic-flow", "topLevel": True}
        client = {"clientId": name, "publicClient": True, "directAccessGrantsEnabled": True, "redirectUris": [CALLBACK]}
        binding = {"direct_grant" if DIRECT in steps else "browser": flow["id"]}
        self.realm["authenticatorConfig"].append({"alias": name, "config": keys})
        self.realm["authenticationFlows"].append(flow | {"authenticationExecutions": executions})
        self.realm["clients"].append(client | {"authenticationFlowBindingOverrides": binding})

    def create(self, cases: list[Case]) -> None:
        """Creates the realm."""
        for number, case in enumerate(cases):
            self.add(f"case-{number}", case.config, [DIRECT])
        username, password = "direct-grant-validate-username", "direct-grant-validate-password"
        checked = BY_NAME | {"crl-checking-enabled": "true", "crl-relative-path": "crl.pem"}
        self.add("direct", checked, [DIRECT])
        self.add("then-name", BY_NAME, [DIRECT, username])
        self.add("second", BY_NAME, [username, password, DIRECT])
        forms, bypass = [FORM, "auth-username-password-form"], {"confirmation-page-disallowed": "true"}
        self.add("confirm", checked, forms, "ALTERNATIVE")
        self.add("bypass", checked | bypass, forms, "ALTERNATIVE")
        self.add("factor", BY_NAME | bypass, forms[::-1])
        users = [
            {"username": name, "email": f"{name}@example.com", "firstName": name, "lastName": "Test"}
            | {"enabled": name != "eve", "credentials": [{"type": "password", "value": "walks"}]}
            | {"attributes": self.staff.attributes() if name == "ada" else {"issuer": [ISSUER]}}
            for name in ("ada", "bob", "eve")
        ]
        settings = {"realm": "x509", "enabled": True, "eventsEnabled": True, "users": users}
        self.admin("POST", "", self.realm | settings | {"bruteForceProtected": True, "failureFactor": 1})

    def curl(self, holder: Holder | None, url: str, *form: str) -> str:
        """Returns the body of a response, followed by the URL that it redirects to."""
        command = ["curl", "-s", "--noproxy", "*", "--cacert", self.told["trusted"], "-w", "%{redirect_url}", url]
        command += ["-b", str(self.cookies), "-c", str(self.cookies), *(["--cert", str(holder.file)] if holder else [])]
        command += [argument for field in form for argument in ("-d", field)]
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout

    def grant(self, client: str, holder: Holder | None, *form: str) -> str:
        """Returns the username in the token of a direct grant, or the error description."""
        url = f"{self.told['https']}/realms/x509/protocol/openid-connect/token"
        body = json.loads(self.curl(holder, url, "grant_type=password", f"client_id={client}", *form) or "{}")
        if "access_token" not in body:
            return f"refused: {body.get('error_description')}"
        return str(json.loads(base64.urlsafe_b64decode(body["access_token"].split(".")[1] + "=="))["preferred_username"])

    def expect_grant(self, name: str, found: str, expected: str) -> None:
        """Compares the result of a direct grant with a username or a part of an error description."""
        is_refused = found.startswith("refused") and expected in found
        self.expect(name, found, found == expected if expected in ("ada", "bob") else is_refused)

    def open(self, client: str, holder: Holder | None, query: str = "") -> str:
        """Begins a login in a new browser."""
        self.cookies.unlink(missing_ok=True)
        query += f"&client_id={client}&response_type=code&redirect_uri={CALLBACK}"
        return self.curl(holder, f"{self.told['https']}/realms/x509/protocol/openid-connect/auth?scope=openid{query}")

    def submit(self, page: str, holder: Holder | None, *form: str) -> str:
        """Posts the first form of a page."""
        action = re.search(r'action="([^"]+)"', page)
        url = html.unescape(action[1]) if action else ""
        return self.curl(holder, self.told["https"] + url if url.startswith("/") else url, *form)

    def direct_grants(self) -> None:
        """Combines the certificate with other steps."""
        ada, bob = self.staff.ada, self.staff.bob
        for client, holder, name, expected in [
            ("direct", None, "ada", "certificate is missing"),
            ("direct", self.staff.forged, "ada", "refused"),
            ("then-name", ada, "ada", "ada"),
            ("then-name", ada, "bob", "Invalid user credentials"),
            ("second", bob, "bob", "bob"),
            ("second", bob, "ada", "Invalid user credentials"),
        ]:
            found = self.grant(client, holder, f"username={name}", "password=walks")
            self.expect_grant(f"{client} as {name}", found, expected)

    def browser(self) -> None:
        """Confirms, ignores and bypasses the page, and uses the certificate as a second factor."""
        ada, bob, code, login = self.staff.ada, self.staff.bob, "&code=", "kc-form-login"
        password = ("username=ada", "password=walks")
        ignored = self.submit(self.open("confirm", ada), ada, "cancel=")
        for name, found, expected in [
            ("password after ignoring", self.submit(ignored, ada, *password), code),
            ("page", self.open("confirm", ada), SUBJECT),
            ("confirmed", self.submit(self.open("confirm", ada), ada, "login="), code),
            ("confirmed as another", self.submit(self.open("confirm", ada), bob, "login="), REFUSED),
            ("no certificate", self.open("confirm", None), login),
            ("revoked", self.open("bypass", bob), REFUSED),
            ("bypassed", self.open("bypass", ada), code),
            ("silent", self.open("bypass", ada, "&prompt=none"), code),
            ("silent with a page", self.open("confirm", ada, "&prompt=none"), "error=login_required"),
            ("second factor", self.submit(self.open("factor", ada), ada, *password), code),
            ("factor of another", self.submit(self.open("factor", bob), bob, *password), "kc-error-message"),
            ("factor is missing", self.submit(self.open("factor", None), None, *password), "kc-error-message"),
        ]:
            self.expect(name, found, expected in html.unescape(found) and (expected == code or code not in found))
        unproven = self.submit(self.open("confirm", ada), None, "login=")
        self.expect("confirmed without the certificate", unproven, code not in unproven)

    def changes(self) -> None:
        """Checks the cache, a changed file, a lockout and the events."""
        pki, ada, bob = self.staff.pki, self.staff.ada, self.staff.bob
        self.expect("requests for one CRL", pki.requests, pki.requests.count("/ca.crl") == 1)
        (pki.folder / "conf/crl.pem").write_bytes(b"truncated")
        self.expect_grant("malformed file", self.grant("direct", ada), "Unable to load")
        (pki.folder / "conf/crl.pem").write_bytes(crl(pki.ca, [SERIAL, 1]).public_bytes(Encoding.PEM))
        self.expect_grant("changed file", self.grant("direct", ada), "has been revoked")
        self.expect_grant("before the lockout", self.grant("direct", bob), "bob")
        self.grant("second", bob, "username=bob", "password=wrong")
        self.expect_grant("lockout", self.grant("direct", bob), "Invalid user credentials")
        wanted = {("confirm", None, SUBJECT), ("case-0", None, SUBJECT), ("direct", "user_temporarily_disabled", "CN=bob")}
        wanted |= {("bypass", "invalid_user_credentials", "CN=bob")}
        for _ in range(100):
            events = self.admin("GET", "/x509/events?max=500")
            subject = "x509_cert_subject_distinguished_name"
            wanted -= {(one.get("clientId"), one.get("error"), one.get("details", {}).get(subject)) for one in events}
            if not wanted:
                break
            time.sleep(0.1)
        self.expect("missing events", wanted, not wanted)


def main() -> None:
    """Runs every case."""
    staff = Staff(Pki(Path(sys.argv[1])))
    cases = staff.identities() + staff.purposes() + staff.crls() + staff.responses()
    print("{}", flush=True)
    run = Run(staff, json.loads(sys.stdin.readline()))
    run.create(cases)
    for number, case in enumerate(cases):
        run.expect_grant(f"{case.name} of {case.holder.file.stem}", run.grant(f"case-{number}", case.holder), case.expected)
    run.direct_grants()
    run.browser()
    run.changes()
    print(json.dumps(run.failures), flush=True)


if __name__ == "__main__":
    main()

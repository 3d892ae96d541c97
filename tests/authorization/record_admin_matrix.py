"""Records the role matrix of fine-grained admin permissions from a Keycloak whose administrator is admin/admin.

Usage: record_admin_matrix.py v1|v2 URL [REALM]
"""

import json
import re
import sys
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

from admin_matrix_cases import (
    CLIENTS,
    GROUPS,
    ROLES,
    Grant,
    Json,
    Step,
    calls,
    cases,
    realm,
)

SERVER = "/clients/{{server}}/authz/resource-server"
POLICIES = {True: "is-admin", False: "is-not-admin"}


def send(url: str, method: str, headers: dict[str, str], data: bytes | None) -> tuple[int, Any]:
    """Returns the status and the JSON body of an answer."""
    try:
        with urllib.request.urlopen(urllib.request.Request(url, data, headers, method=method)) as answer:
            return answer.status, json.loads(answer.read() or "null")
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


class Caller:
    """A caller of the admin API that renews its token for each case."""

    def __init__(self, url: str, home: str, form: dict[str, str]) -> None:
        self.url, self.home, self.form, self.token = url, home, form, ""

    def sign_in(self) -> None:
        """Gets a token."""
        endpoint = f"{self.url}/realms/{self.home}/protocol/openid-connect/token"
        tokens = send(endpoint, "POST", {}, urllib.parse.urlencode(self.form).encode())[1]
        self.token = tokens["access_token"]
        if "refresh_token" in tokens:
            self.form = {"client_id": "admin-cli", "grant_type": "refresh_token", "refresh_token": tokens["refresh_token"]}

    def call(self, method: str, path: str, body: Any) -> tuple[int, Any]:
        """Calls a path below `/admin/realms`."""
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        return send(f"{self.url}/admin/realms{path}", method, headers, data)


def summary(status: int, body: Any) -> str:
    """The status, followed by a count or by the sorted names in a list."""
    if status == 200 and isinstance(body, list):
        names = sorted(item.get("username") or item.get("clientId") or item["name"] for item in body)
        return f"200 [{' '.join(names)}]"
    count = body.get("count") if isinstance(body, dict) else body
    return f"200 {count}" if status == 200 and isinstance(count, int) else str(status)


def preparation(version: str) -> list[Step]:
    """Switches version 1 on for every entity, and creates the two policies."""
    steps: list[Step] = []
    if version == "v1":
        paths = {"all": "/users-management-permissions"}
        for folder, names in [("groups", GROUPS), ("clients", CLIENTS), ("roles-by-id", list(ROLES))]:
            paths |= {name: f"/{folder}/matrix-{name}/management/permissions" for name in names}
        steps += [("PUT", path, {"enabled": True}, {name: "/scopePermissions"}) for name, path in paths.items()]
    client = "realm-management" if version == "v1" else "admin-permissions"
    steps.append(("GET", f"/clients?clientId={client}", None, {"server": "/0/id"}))
    for grants, name in POLICIES.items():
        policy = {"name": name, "users": ["matrix-admin"], "logic": "POSITIVE" if grants else "NEGATIVE"}
        steps.append(("POST", f"{SERVER}/policy/user", policy, {}))
    return steps


def steps_of(version: str, grants: list[Grant]) -> tuple[list[Step], list[Step]]:
    """The steps that put permissions in force, and those that undo them."""
    before: list[Step] = []
    after: list[Step] = []
    for index, (kind, entity, scopes, is_granted) in enumerate(grants):
        policies = [POLICIES[is_granted]]
        if version == "v2":
            body = {"name": f"p{index}", "resourceType": kind, "scopes": scopes.split(), "policies": policies}
            body |= {"resources": [f"matrix-{entity}"]} if entity else {}
            before.append(("POST", f"{SERVER}/permission/scope", body, {f"p{index}": "/id"}))
            after.append(("DELETE", f"{SERVER}/permission/{{{{p{index}}}}}", None, {}))
            continue
        for scope in scopes.split():
            variable = f"{entity or 'all'}.{scope}"
            path = f"{SERVER}/permission/scope/{{{{{variable}}}}}"
            before.append(("GET", path, None, {"name": "/name"}))
            before.append(("PUT", path, {"name": "{{name}}", "policies": policies}, {}))
            after.append(("GET", path, None, {"name": "/name"}))
            after.append(("PUT", path, {"name": "{{name}}", "policies": []}, {}))
    return before, after


def run(admin: Caller, name: str, steps: list[Step], variables: dict[str, str]) -> None:
    """Runs steps. A variable that takes an object stands for its fields, as `variable.field`."""

    def fill(match: re.Match[str]) -> str:
        return variables[match[1]]

    for step in steps:
        method, path, body, keep = json.loads(re.sub(r"\{\{([\w.-]+)\}\}", fill, json.dumps(step)))
        status, answer = admin.call(method, f"/{name}{path}", body)
        if status >= 300:
            sys.exit(f"{method} {path}: {status} {answer}")
        for variable, pointer in keep.items():
            value = answer
            for key in pointer.split("/")[1:]:
                value = value[int(key) if key.isdigit() else key]
            variables |= {f"{variable}.{k}": v for k, v in value.items()} if isinstance(value, dict) else {variable: value}


def record(version: str, url: str, name: str) -> list[Json]:
    """Returns the set-up, followed by each case with the answers that differ from those of the first."""
    login = {"client_id": "admin-cli", "grant_type": "password", "username": "admin", "password": "admin"}
    admin = Caller(url, "master", login)
    helper = Caller(url, name, {"client_id": "helper", "client_secret": "secret", "grant_type": "client_credentials"})
    named = {
        area: {f"{m} {p}{' ' + b[0]['name'] if isinstance(b, list) else ''}".replace("matrix-", ""): (m, p, b) for m, p, b in of}
        for area, of in calls().items()
    }
    lines: list[Json] = [{"realm": realm(version), "preparation": preparation(version), "calls": named}]
    admin.sign_in()
    status, answer = admin.call("POST", "", {"realm": name, **realm(version)})
    if status != 201:
        sys.exit(f"creating {name}: {status} {answer}")
    variables: dict[str, str] = {}
    try:
        admin.sign_in()
        run(admin, name, preparation(version), variables)
        for areas, grants in cases(version):
            admin.sign_in()
            helper.sign_in()
            before, after = steps_of(version, grants)
            run(admin, name, before, variables)
            asked = {label: call for area in areas.split() for label, call in named[area].items()}
            answers = {label: summary(*helper.call(m, f"/{name}{p}", b)) for label, (m, p, b) in asked.items()}
            run(admin, name, after, variables)
            usual = lines[1]["answers"] if len(lines) > 1 else {}
            title = ", ".join(f"{'grant' if g else 'deny'} {s} on {e or k}" for k, e, s, g in grants) or "nothing"
            answers = {label: answer for label, answer in answers.items() if usual.get(label) != answer}
            lines.append({"name": title, "areas": areas.split(), "answers": answers, "before": before, "after": after})
    finally:
        admin.sign_in()
        admin.call("DELETE", f"/{name}", None)
    return lines


def main() -> None:
    """Writes `admin_matrix/VERSION.jsonl`."""
    version, url, name = [*sys.argv[1:], "admin-matrix"][:3]
    text = "".join(json.dumps(line, separators=(",", ":")) + "\n" for line in record(version, url, name))
    (Path(__file__).parent / "admin_matrix" / f"{version}.jsonl").write_text(text)


if __name__ == "__main__":
    main()

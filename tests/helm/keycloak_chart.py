"""Runs the image for Keycloak's users under codecentric's chart `keycloakx`, which gives its pods no volume and starts them in order."""

import base64
import json
import os
import pathlib
import secrets
import tempfile
import time
from collections.abc import Callable

from cluster import Failed, get, helm, kubectl, soon, status
from people import Crowd, Service, Session

RELEASE = "keycloakx"
DATABASE = "keycloakx-db"
PEOPLE = 5


class ServiceAtAuth(Service):
    """The chart serves below `/auth`."""

    def ask(self, method: str, path: str, *more: object, **options: object) -> tuple:
        return super().ask(method, path if path.startswith("/auth/") else f"/auth{path}", *more, **options)


def values(password: str) -> dict:
    """Returns the values of the chart's example for PostgreSQL, with the image and Keyraft's variables."""
    repository, _, tag = os.environ["KEYRAFT_TEST_KEYCLOAK_IMAGE"].rpartition(":")
    variables = {
        "KEYCLOAK_ADMIN": "admin",
        "KEYCLOAK_ADMIN_PASSWORD": password,
        "JAVA_OPTS_APPEND": f"-XX:MaxRAMPercentage=50.0 -Djgroups.dns.query={RELEASE}-headless",
        "KC_DB_TLS_MODE": "disabled",
        "KC_SHUTDOWN_DELAY": "5s",
        "KEYRAFT_MASTER_KEY": base64.b64encode(secrets.token_bytes(32)).decode(),
        "KEYRAFT_CLUSTER_AUTO": "true",
    }
    return {
        "image": {"repository": repository, "tag": tag},
        "command": ["/opt/keycloak/bin/kc.sh", "--verbose", "start", "--http-port=8080", "--hostname-strict=false"],
        "extraEnv": "".join(f"- {json.dumps({'name': name, 'value': value})}\n" for name, value in variables.items()),
        "database": {"vendor": "postgres", "hostname": DATABASE, "port": 5432, "database": "keyraft", "username": "keyraft", "password": "postgres"},
        "proxy": {"mode": "xforwarded"},
        # Without a request, a pod gets almost no CPU on a busy machine.
        "resources": {"requests": {"cpu": "200m"}},
        # The default needs a machine for each pod.
        "affinity": "",
    }


def wait_for(replicas: int) -> int:
    """Waits until that many pods are ready and members of one cluster, and returns its epoch."""
    kubectl("rollout", "status", f"statefulset/{RELEASE}", "--timeout=8m")

    def formed() -> dict | None:
        found = status(f"{RELEASE}-0")
        is_ready = get("statefulset", RELEASE)["status"].get("readyReplicas") == replicas
        return found if is_ready and [node["healthy"] for node in found["nodes"]] == [True] * replicas else None

    return soon(f"{replicas} healthy members", formed, 360)["epoch"]


def update_under_load(service: Service, replicas: int) -> list[Session]:
    """Replaces every pod while people sign in and refresh. No request may fail."""
    epoch = wait_for(replicas)
    with Crowd(service, PEOPLE, size=2) as crowd:
        kubectl("rollout", "restart", f"statefulset/{RELEASE}")
        time.sleep(3)
        is_same_epoch = wait_for(replicas) == epoch
    print(f"     {replicas} replicas: {crowd.good} refreshes and {len(crowd.sessions)} logins, {len(crowd.bad)} failures")
    if crowd.bad or not crowd.sessions or not is_same_epoch:
        raise Failed("; ".join(crowd.bad[:5]) or "nobody signed in, or the cluster formed again")
    return [crowd.sessions[0], crowd.sessions[-1]]


def use(arguments: list[str], password: str) -> None:
    helm("install", *arguments, "--set=replicas=2")
    wait_for(2)
    spec = get("service", f"{RELEASE}-http")["spec"]
    service = ServiceAtAuth(spec["clusterIP"], 80)
    service.found_shop(password, PEOPLE)
    sessions = update_under_load(service, 2)
    helm("upgrade", *arguments, "--set=replicas=3")
    sessions += update_under_load(service, 3)

    for names, options in (((1, 2), ["--force", "--grace-period=0"]), ((0, 1, 2), [])):
        began = time.monotonic()
        kubectl("delete", "pods", *(f"{RELEASE}-{number}" for number in names), *options)
        time.sleep(5)
        wait_for(3)
        if not all(session.is_alive(60) for session in sessions):
            raise Failed(f"users were signed out by the loss of the pods {names}")
        print(f"     all are ready {time.monotonic() - began:.0f} s after the loss of the pods {names}")


def run_replicas(chart: str, database: pathlib.Path, certify: Callable[[str], None]) -> None:
    """Installs the chart with a database of its own, uses it, and removes both."""
    objects = database.read_text().replace("postgres", DATABASE).replace("IMAGE", os.environ["KEYRAFT_TEST_POSTGRES"])
    password = secrets.token_urlsafe(18)
    with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
        json.dump(values(password), file)
        file.flush()
        try:
            certify(DATABASE)
            kubectl("apply", "--filename=-", text=objects)
            kubectl("rollout", "status", f"statefulset/{DATABASE}", "--timeout=3m")
            use([RELEASE, chart, f"--values={file.name}"], password)
        finally:
            helm("uninstall", RELEASE, "--ignore-not-found", "--wait")
            kubectl("delete", "--filename=-", "--ignore-not-found", text=objects)
            kubectl("delete", f"secret/{DATABASE}-tls", f"pvc/data-{DATABASE}-0", "--ignore-not-found")

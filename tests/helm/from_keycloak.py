"""Moves the recorded Keycloak into a second release with the chart's Job."""

import gzip
import json
import pathlib
import tempfile
from collections.abc import Callable

from cluster import Failed, get, helm, kubectl
from people import Service

RECORDING = pathlib.Path(__file__).resolve().parents[1] / "fixtures" / "keycloak" / "final"
RELEASE = "keyraft-moved"
CLIENT_SECRET = "a-client-secret-that-is-long-enough-for-hs256"
VALUES = {
    "export.secret.secretName": "keycloak-export",
    "database.url": "postgres://postgres/keycloak?sslrootcert=/run/secrets/keycloak/ca.crt",
    "database.username": "keyraft",
    "database.password.existingSecret": "keyraft",
    "database.password.key": "db-password",
    "database.tlsSecret": "postgres-tls",
}


def unpacked(file: pathlib.Path) -> str:
    return gzip.decompress(file.read_bytes()).decode()


def psql(database: str, script: str) -> None:
    url = f"postgres://keyraft:postgres@localhost/{database}"
    command = ("/usr/lib/postgresql/15/bin/psql", "--quiet", "--set=ON_ERROR_STOP=1", url)
    kubectl("exec", "--stdin", "postgres-0", "--", *command, text=script)


def restore() -> None:
    """Creates Keycloak's database and export, and an empty database for the release."""
    psql("keyraft", "CREATE DATABASE keycloak; CREATE DATABASE moved;")
    psql("keycloak", unpacked(RECORDING / "dump.sql.gz"))
    with tempfile.TemporaryDirectory() as folder:
        for file in (RECORDING / "export").iterdir():
            pathlib.Path(folder, file.stem).write_text(unpacked(file))
        kubectl("create", "secret", "generic", "keycloak-export", f"--from-file={folder}")


def present(endpoint: str, session: str, status: int) -> None:
    """Sends Keycloak's refresh token of a session to an endpoint of the release."""
    held = json.loads(unpacked(RECORDING / "manifest.json.gz"))["sessions"][session]
    form = {"client_id": held["client"], "client_secret": CLIENT_SECRET, "grant_type": "refresh_token"}
    form["refresh_token"] = held["tokens"]["refresh_token"]
    spec = get("service", RELEASE)["spec"]
    path = f"/realms/{held['realm']}/protocol/openid-connect/{endpoint}"
    Service(spec["clusterIP"], spec["ports"][0]["port"]).ask("POST", path, form, {"Host": "sso.example.test"}, (status,))


def rehearse_and_finish(upgrade: Callable[..., None]) -> None:
    upgrade(revision=1)
    present("logout", "password", 204)
    present("token", "password", 400)

    # With `replace`, only the chart stands between a later revision and the realms.
    final = {"revision": 2, "final": "true", "replace": "true"}
    upgrade(**final)
    report = kubectl("logs", f"job/{RELEASE}-from-keycloak-2")
    if "The final run has finished" not in report:
        raise Failed(report)
    for session in ("password", "browser", "offline"):
        present("token", session, 200)

    present("logout", "password", 204)
    upgrade(**final)
    helm("rollback", RELEASE, "2", "--wait")
    present("token", "password", 400)


def move(chart: pathlib.Path, values: list[str]) -> None:
    """Installs the release, migrates into it, and removes everything again."""

    def upgrade(**more: object) -> None:
        own = "--set=replicas=1,persistence.enabled=false,hostname.url=https://sso.example.test,database.name=moved"
        migration = (f"--set=keycloakMigration.{name}={value}" for name, value in (VALUES | more).items())
        helm("upgrade", "--install", RELEASE, str(chart), *values, own, *migration, "--wait", "--timeout=6m")

    try:
        restore()
        rehearse_and_finish(upgrade)
    finally:
        helm("uninstall", RELEASE, "--ignore-not-found", "--wait")
        kubectl("delete", "jobs,pods", f"--selector=app.kubernetes.io/instance={RELEASE}", "--ignore-not-found")
        kubectl("delete", "secret", "keycloak-export", "--ignore-not-found")
        psql("keyraft", "DROP DATABASE IF EXISTS keycloak WITH (FORCE); DROP DATABASE IF EXISTS moved WITH (FORCE);")

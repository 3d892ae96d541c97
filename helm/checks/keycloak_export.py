"""Checks the init container that makes the export for the migration from Keycloak."""

import pathlib
import re
import subprocess
import tempfile
from collections.abc import Callable, Iterator

from .chart import FOLDER, Chart
from .from_keycloak import JobRelease, Values

PASSWORD = "a b'c$d"
# Stands in for `kc.sh`, which writes to its installation.
KC_SH = """#!/bin/sh -e
touch "$(dirname "$0")/built"
echo "$KC_DB_PASSWORD" "$@"
"""


def pod(keycloak: Values | None = None, **changes: object) -> Values:
    """The Job's pod with the values of `from-keycloak-image.yaml`, changed."""
    values = Chart.values(FOLDER / "ci" / "from-keycloak-image.yaml")
    values["keycloakMigration"] |= changes
    values["keycloakMigration"]["keycloak"] |= keycloak or {}
    return dict(JobRelease("", Chart.render(values)).pod["spec"])


def variables(container: Values) -> dict[str, str | None]:
    """A container's variables by name."""
    return {each["name"]: each.get("value") for each in container["env"]}


def isolated() -> Iterator[str]:
    """The export runs last and hardened, fills an empty volume, and gets none of Keyraft's secrets."""
    spec = pod({"securityContext": {"runAsUser": 1000}}, initContainers=[{"name": "providers", "image": "busybox:1"}])
    export = spec["initContainers"][-1]
    if [each["name"] for each in spec["initContainers"]] != ["providers", "keycloak-export"]:
        yield "it does not follow the other init containers"
    migrate = spec["containers"][0]["securityContext"]
    if export["securityContext"] != migrate | {"runAsUser": 1000} or "runAsUser" in migrate:
        yield f"its security context is {export['securityContext']}, and the migration's is {migrate}"
    mounted = {each["name"] for each in export["volumeMounts"]}
    if mounted != {"keycloak-tmp", "export", "keycloak", "scripts"} or mounted - {each["name"] for each in spec["volumes"]}:
        yield f"it mounts {sorted(mounted)}"
    if {"name": "export", "emptyDir": {}} not in spec["volumes"]:
        yield "the export outlives the pod"
    if variables(export)["KC_SPI_CONNECTIONS_JPA_QUARKUS_MIGRATION_STRATEGY"] != "validate":
        yield "it may upgrade Keycloak's schema"


def urls() -> Iterator[str]:
    """The export gets a JDBC URL that verifies the database's certificate wherever Keyraft does."""
    system = "sslmode=verify-full&sslfactory=org.postgresql.ssl.DefaultJavaSSLFactory"
    for url, expected in (
        ("postgres://db/kc", f"//db/kc?{system}"),
        ("postgres://db/kc?sslrootcert=system", f"//db/kc?{system}"),
        ("postgresql://db:6432/kc?currentSchema=sso", f"//db:6432/kc?currentSchema=sso&{system}"),
        ("jdbc:postgresql://db/kc?sslrootcert=/ca.crt", "//db/kc?sslrootcert=/ca.crt&sslmode=verify-full"),
        ("postgres://db/kc?sslmode=disable", "//db/kc?sslmode=disable"),
        ("postgres://db/kc?ssl=false", "//db/kc?ssl=false"),
        ("postgres://localhost/kc", "//localhost/kc"),
        ("postgres://localhost.example.com/kc", f"//localhost.example.com/kc?{system}"),
    ):
        found = variables(pod(database={"url": url})["initContainers"][0])["KC_DB_URL"]
        if found != f"jdbc:postgresql:{expected}":
            yield f"{url} becomes {found}"


def overridden() -> Iterator[str]:
    """`keycloak.env` replaces the chart's variables, and an export without `database.url` has the users."""
    env = [{"name": "KC_DB", "value": "mariadb"}, {"name": "KC_DB_PASSWORD", "valueFrom": {}}]
    export = pod({"env": env})["initContainers"][0]
    if [each for each in export["env"] if each["name"] == "KC_DB"] != env[:1] or "KC_DB_PASSWORD" in str(export["command"]):
        yield "the chart's variable remains"
    api = {"url": "https://keycloak", "password": {"existingSecret": "admin"}}
    export = pod({"env": env}, database={}, adminApi=api)["initContainers"][0]
    if export["args"] != ["export", "--dir=/export"]:
        yield f"with the admin API alone, it runs {export['args']}"


def script() -> Iterator[str]:
    """The export's script runs a copy of the official or Bitnami installation, and explains another image."""
    export = pod({"optimized": True})["initContainers"][0]
    ran = f"{PASSWORD} export --dir=/export --optimized --users=skip\n"
    for home, expected in (("opt/keycloak", ran), ("opt/bitnami/keycloak", ran), ("opt/jboss/keycloak", "")):
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            for path in (f"{home}/bin", "tmp", "run/secrets/keycloak"):
                (root / path).mkdir(parents=True)
            (root / "run/secrets/keycloak/KEYCLOAK_DB_PASSWORD").write_text(f"{PASSWORD}\n")
            (root / home / "bin/kc.sh").write_text(KC_SH)
            (root / home / "bin/kc.sh").chmod(0o555)
            command = [re.sub(r"/(opt|tmp|run)/", rf"{root}\g<0>", part) for part in export["command"]]
            done = subprocess.run(command + export["args"], capture_output=True, text=True, check=False, timeout=60)
            if (root / home / "bin/built").exists():
                yield f"{home}: it writes to the image"
        if done.stdout != expected or (not expected and (done.returncode == 0 or "no kc.sh" not in done.stderr)):
            yield f"{home}: {done.stdout}{done.stderr}"


def checks(_: Chart) -> tuple[Callable[[], Iterator[str]], ...]:
    """Returns the checks of this module."""
    return isolated, urls, overridden, script

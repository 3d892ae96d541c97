"""Checks the Job that migrates from Keycloak."""

import pathlib
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from typing import Any

import helm_python  # type: ignore[import-not-found]  # only helm/check installs it

from .chart import FOLDER, Chart, Release
from .files import binary, mount

Values = dict[str, Any]


class JobRelease(Release):
    """A release whose pod is that of the Job."""

    @property
    def pod(self) -> Values:
        """The Job's pod template."""
        return dict(self.one("Job", "-from-keycloak-1")["spec"]["template"])

    @property
    def container(self) -> Values:
        """The container that migrates."""
        return dict(self.pod["spec"]["containers"][0])


def render(changes: Values, base: str = "postgres", revision: int = 1) -> dict[str, str]:
    """Renders a file of values together with the migration of `from-keycloak.yaml`, changed."""
    migration = Chart.values(FOLDER / "ci" / "from-keycloak.yaml")["keycloakMigration"]
    values = Chart.values(FOLDER / "ci" / f"{base}.yaml") | {"keycloakMigration": migration | changes}
    return Chart.render(values, revision=revision)


def once() -> Iterator[str]:
    """The migration from Keycloak runs only in its revision, never in a rollback, and restarts no node."""
    first, later, without = (Release("", texts) for texts in (render({}), render({}, revision=2), render({"revision": 0})))
    if later.of("Job") or without.of("Job") or "No migration from Keycloak ran" not in later.notes:
        yield "another revision has the Job, or does not say that it has none"
    if first.one("Job")["metadata"]["annotations"]["helm.sh/hook"] != "post-install,post-upgrade":
        yield "the Job has other hooks"
    if first.pod != without.pod:
        yield "the nodes' template differs"


def refused() -> Iterator[str]:
    """A migration for a later revision, without its sources, or to SQLite is refused."""
    cases: list[tuple[Values, str, str]] = [
        ({"revision": 2}, "postgres", "Set it to 1"),
        ({"export": {}}, "postgres", "keycloakMigration.export"),
        ({"keycloak": {"image": "keycloak:26.7.3"}}, "postgres", "either"),
        ({"export": {}, "database": {}, "keycloak": {"image": "keycloak:26.7.3"}}, "postgres", "keycloak.env"),
        ({"database": {}, "adminApi": {}}, "postgres", "database.url or adminApi.url"),
        ({"adminApi": {"url": "https://keycloak"}}, "postgres", "adminApi.password"),
        ({}, "sqlite", "SQLite"),
    ]
    for changes, base, reason in cases:
        try:
            render(changes, base)
        except helm_python.HelmRenderError as error:
            if reason not in str(error):
                yield f"{changes} is refused for another reason: {error}"
        else:
            yield f"{changes} is accepted with {base}"


def confined() -> Iterator[str]:
    """The Job's NetworkPolicy selects it, admits nothing, and lets it reach both databases."""
    release = JobRelease("", render({"egress": [{"ports": [{"port": 6432}]}]}, "everything-extra"))
    policy = release.one("NetworkPolicy", "-from-keycloak")["spec"]
    if policy["podSelector"]["matchLabels"] != release.pod["metadata"]["labels"]:
        yield "it selects another pod"
    if "ingress" in policy or policy["policyTypes"] != ["Ingress", "Egress"]:
        yield "it admits traffic"
    if {port["port"] for rule in policy["egress"] for port in rule["ports"]} != {53, 26257, 6432}:
        yield f"its egress is {policy['egress']}"
    if "podAntiAffinity" in release.pod["spec"]["affinity"]:
        yield "the Job avoids the machines of the nodes"


def volumes() -> Iterator[str]:
    """The export and `realmImport` come from any volume."""
    values = Chart.values(FOLDER / "ci" / "from-keycloak.yaml")
    for kind, name, claim in ((Release, "realms", "realms"), (JobRelease, "export", "keycloak-export")):
        found = kind("", Chart.render(values)).pod["spec"]["volumes"]
        if {"name": name, "persistentVolumeClaim": {"claimName": claim}} not in found:
            yield f"the claim {claim} is not mounted"


def accepted() -> Iterator[str]:
    """`keyraft migrate run` accepts the Job's arguments, settings and secrets, and goes on to read the export."""
    for base in ("postgres", "https", "cert-manager", "everything-extra"):
        release = JobRelease(base, render({}, base))
        arguments = release.container["args"]
        if arguments[-4:] != ["--realm=master", "--realm=shop: #1", "--events", "--final"]:
            yield f"{base}: {arguments}"
        with tempfile.TemporaryDirectory() as folder:
            variables = mount(release, pathlib.Path(folder))
            # A malformed export ends the run before it connects to anything.
            pathlib.Path(folder, "export", "malformed-realm.json").write_text("{")
            command = [binary(), *(argument.replace("=/", f"={folder}/") for argument in arguments)]
            done = subprocess.run(command, env=variables, capture_output=True, text=True, check=False, timeout=60)
        if "malformed-realm.json" not in done.stderr:
            yield f"{base}: {done.stderr.strip()}"


def newer() -> Iterator[str]:
    """The Job reads the database of a newer Keycloak only if asked to."""
    for is_asked in (False, True):
        if ("--newer-keycloak" in JobRelease("", render({"newerKeycloak": is_asked})).container["args"]) != is_asked:
            yield f"newerKeycloak={is_asked} has the opposite effect"


def checks(_: Chart) -> tuple[Callable[[], Iterator[str]], ...]:
    """Returns the checks of this module."""
    return once, refused, confined, volumes, accepted, newer

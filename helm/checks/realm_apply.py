"""Checks the Job that applies realms."""

import json
import pathlib
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from typing import Any

import helm_python  # type: ignore[import-not-found]  # only helm/check installs it

from .chart import FOLDER, Chart, Release
from .files import binary

Values = dict[str, Any]


def render(changes: Values, base: str = "realms", **more: object) -> Release:
    """Renders a file of values together with the `realmApply` of `realms.yaml`, changed."""
    apply = Chart.values(FOLDER / "ci" / "realms.yaml")["realmApply"] | changes
    return Release(base, Chart.render(Chart.values(FOLDER / "ci" / f"{base}.yaml") | {"realmApply": apply}, **more))


def job(release: Release) -> Values:
    """Returns the Job that applies realms."""
    return next(each for each in release.of("Job") if "-apply-" in each["metadata"]["name"])


def container(release: Release) -> Values:
    """Returns the container of that Job."""
    return dict(job(release)["spec"]["template"]["spec"]["containers"][0])


def named() -> Iterator[str]:
    """The realm Job is a hook whose name changes with its pod or realms and nothing else, and it restarts no node."""
    first = render({})
    if job(first)["metadata"]["annotations"]["helm.sh/hook"] != "post-install,post-upgrade":
        yield "the Job has other hooks"
    if "helm.sh/hook" in first.one("ConfigMap", "-apply")["metadata"]["annotations"]:
        yield "Argo CD does not compare the realms"
    if render({}, revision=2).objects != first.objects:
        yield "another revision has other objects"
    cases: list[Values] = [{"prune": False}, {"realms": {"shop": {}}}, {"from": []}, {"env": []}]
    for changes in cases:
        other = render(changes)
        if job(other)["metadata"]["name"] == job(first)["metadata"]["name"]:
            yield f"{changes} changes an existing Job"
        if other.one("ConfigMap", "-apply") == first.one("ConfigMap", "-apply"):
            yield f"{changes} changes only a hook"
    without = render({"realms": {"shop": None}, "from": []})
    if without.of("Job") or without.pod != first.pod:
        yield "a release without realms has the Job, or other nodes"
    if len(job(render({}, name="a" * 53))["metadata"]["name"]) > 63:
        yield "the Job's name is too long for a label"


def signed_in() -> Iterator[str]:
    """The realm Job signs in as the given client or user, else as the bootstrap administrator, and never mixes them."""
    secret = {"existingSecret": "deployer"}
    cases: list[tuple[Values, str, str]] = [
        ({"clientId": "deployer", "password": secret}, "--client-id=deployer", "deployer/password"),
        ({"username": "ops", "password": secret}, "--username=ops", "deployer/password"),
        ({}, "--username=admin", "keyraft/admin-password"),
    ]
    for login, argument, source in cases:
        found = container(render({"login": login}, "sqlite"))
        if argument not in found["args"] or "{name}/{key}".format(**found["env"][0]["valueFrom"]["secretKeyRef"]) != source:
            yield f"{login}: {found['args']}, {found['env'][0]}"
    for login, base in (({}, "cockroachdb-certificate"), ({"clientId": "deployer"}, "sqlite"), ({"username": "ops"}, "sqlite")):
        try:
            render({"login": login}, base)
        except helm_python.HelmRenderError as error:
            if "realmApply.login.password" not in str(error):
                yield f"{login} is refused for another reason: {error}"
        else:
            yield f"{login} is accepted with {base}"


def confined() -> Iterator[str]:
    """The NetworkPolicies let the realm Job reach the nodes, and admit it only where they restrict clients."""
    for base, port in (("realms", 8080), ("https", 8443)):
        release = render({}, base)
        own = release.one("NetworkPolicy", "-apply")["spec"]
        nodes = release.one("NetworkPolicy")["spec"]
        if own["podSelector"]["matchLabels"] != job(release)["spec"]["template"]["metadata"]["labels"] or "ingress" in own:
            yield f"{base}: it selects another pod, or admits traffic"
        if own["egress"][1:] != [{"ports": [{"port": port}], "to": [{"podSelector": nodes["podSelector"]}]}]:
            yield f"{base}: its egress is {own['egress']}"
        clients = nodes["ingress"][0].get("from", [])
        if clients[1:] != ([{"podSelector": own["podSelector"]}] if base == "realms" else []) or (base == "https" and clients):
            yield f"{base}: the nodes admit {clients}"


def accepted() -> Iterator[str]:
    """`keyraft apply` accepts the Job's arguments and reads its realms, which cannot read its credentials."""
    stealing = {"shop": {"clients": [{"clientId": "web", "secret": "${KEYRAFT_APPLY_SECRET}"}]}}
    cases: list[tuple[Values, str, str]] = [
        ({}, "realms", "no response from"),
        ({"login": {}, "literally": True, "realms": stealing}, "https", "no response from"),
        ({"realms": stealing}, "realms", "KEYRAFT_APPLY_SECRET"),
    ]
    for changes, base, outcome in cases:
        release = render({"waitSeconds": 1} | changes, base)
        variables = {each["name"]: each.get("value", "a secret") for each in container(release)["env"] if each["name"] != "SSL_CERT_FILE"}
        with tempfile.TemporaryDirectory() as folder:
            for name, text in release.one("ConfigMap", "-apply")["data"].items():
                pathlib.Path(folder, name).write_text(text)
            # Nothing can listen on port 0, so the run ends at its first request.
            replaced = {"--file": folder, "--server": "http://localhost:0", "--connect-to": "localhost"}
            options = (argument.partition("=") for argument in container(release)["args"])
            command = [binary(), *(name + sign + replaced.get(name, value) for name, sign, value in options)]
            done = subprocess.run(command, env=variables | {"WEB_SECRET": "web"}, capture_output=True, text=True, check=False, timeout=60)
        if done.returncode != 1 or outcome not in done.stderr:
            yield f"{base}, {changes}: {done.stderr.strip()}"
    files = render({}).one("ConfigMap", "-apply")["data"]
    if sorted(files) != ["values.partners.yaml", "values.shop.json", "values.staff.json"]:
        yield f"the files are {sorted(files)}"
    if json.loads(files["values.shop.json"])["realm"] != "shop" or ": 2592000," not in files["values.shop.json"]:
        yield f"the realm lacks its name, or has a number in another form: {files['values.shop.json']}"


def checks(_: Chart) -> tuple[Callable[[], Iterator[str]], ...]:
    """Returns the checks of this module."""
    return named, signed_in, confined, accepted

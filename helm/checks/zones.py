"""Checks how a pod learns its zone."""

import pathlib
import re
import subprocess
import tempfile
from collections.abc import Callable, Iterator

from .chart import Chart, Release
from .files import binary, mount
from .scaling import Values, render

ZONE_LABEL = "metadata.labels['topology.kubernetes.io/zone']"
SITE_VARIABLE = "KC_SPI_CACHE_EMBEDDED__DEFAULT__SITE_NAME"
# The longest name that Kubernetes allows a machine.
MACHINE = "m" * 253


def placement(release: Release, label: str) -> tuple[str, str]:
    """Returns the server's `cluster.zone` and `cluster.machine` in a pod with that zone label.

    Raises `ValueError` if the server refuses the pod's settings.
    """
    fields = {"metadata.name": "id-keyraft-0", "spec.nodeName": MACHINE, ZONE_LABEL: label}
    with tempfile.TemporaryDirectory() as folder:
        variables = mount(release, pathlib.Path(folder))
        for variable in release.container["env"]:
            if "valueFrom" in variable:
                variables[variable["name"]] = fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]

        shown = subprocess.run([binary(), "config", "show"], env=variables, capture_output=True, text=True, check=False)
    if shown.returncode != 0:
        raise ValueError(shown.stderr.strip())

    # An unset value is shown as a dash, which does not match.
    values = dict(re.findall(r"^cluster\.(zone|machine) +(\w\S*)", shown.stdout, re.MULTILINE))
    return values.get("zone", ""), values.get("machine", "")


def zone_sources() -> Iterator[str]:
    """The server gets the pod's zone label and machine as `cluster.zoneFrom` says, and the user's own values win."""
    cases: list[tuple[Values, str, tuple[str, str]]] = [
        ({}, "eu-1a", ("eu-1a", MACHINE)),
        ({}, "", ("", MACHINE)),
        ({"cluster": {"zoneFrom": "machine"}}, "eu-1a", ("", MACHINE)),
        ({"cluster": {"zoneFrom": "none"}}, "eu-1a", ("", "")),
        ({"settings": {"cluster": {"zone": "own", "machine": "rack"}}}, "eu-1a", ("own", "rack")),
        ({"extraEnv": [{"name": "KEYRAFT_CLUSTER_ZONE", "value": "own"}]}, "eu-1a", ("own", MACHINE)),
        ({"extraEnv": [{"name": SITE_VARIABLE, "value": "own"}]}, "eu-1a", ("own", MACHINE)),
    ]
    for changes, label, expected in cases:
        release = render(changes)
        try:
            found = placement(release, label)
        except ValueError as error:
            yield f"{changes}: {error}"
            continue
        if found != expected:
            yield f"{changes} with the label {label!r}: zone and machine are {found}"

        names = [variable["name"] for variable in release.container["env"]]
        if len(names) != len(set(names)):
            yield f"{changes}: a variable occurs twice in {names}"


def earlier_image() -> Iterator[str]:
    """Pods get no `KEYRAFT_*` variable that would stop the image of release 0.3.0."""
    names = {variable["name"] for variable in render({}).container["env"]}
    for name in sorted(names - {"KEYRAFT_CONFIG_FILE", "KEYRAFT_CLUSTER_ADVERTISE"}):
        if name.startswith("KEYRAFT_"):
            yield name


def checks(_: Chart) -> tuple[Callable[[], Iterator[str]], ...]:
    """Returns the checks of this module."""
    return zone_sources, earlier_image

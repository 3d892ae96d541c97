"""Checks the number of replicas and the autoscaler."""

from collections.abc import Callable, Iterator
from typing import Any

import helm_python  # type: ignore[import-not-found]  # only helm/check installs it

from .chart import FOLDER, Chart, Release

Values = dict[str, Any]

AUTOSCALED: Values = {"autoscaling": {"enabled": True}}
NO_CPU_REQUEST: Values = {"resources": {"requests": {"cpu": None}}}
MEMORY_METRIC = {"type": "Resource", "resource": {"name": "memory", "target": {"type": "AverageValue", "averageValue": "1Gi"}}}


def render(changes: Values, base: str = "cockroachdb") -> Release:
    """Renders a file of values with some of its top-level values replaced."""
    return Release(base, Chart.render(Chart.values(FOLDER / "ci" / f"{base}.yaml") | changes))


def refusal(changes: Values, base: str = "cockroachdb") -> str:
    """Returns the message with which the templates refuse these values, or an empty string if they accept them."""
    try:
        render(changes, base)
    except helm_python.HelmRenderError as error:
        return str(error)
    return ""


def delay(duration: str) -> Values:
    """Returns values with that shutdown delay."""
    return {"shutdown": {"delay": duration}}


def replica_counts() -> Iterator[str]:
    """The StatefulSet and the replicas file have `replicas` or the autoscaler's minimum, and neither restarts a pod."""
    three = render({})
    cases: list[tuple[Values, int]] = [
        ({"replicas": 4}, 4),
        ({"replicas": 31}, 31),
        (AUTOSCALED | {"replicas": 1}, 3),
        ({"autoscaling": {"enabled": True, "minReplicas": 6}, "replicas": 9}, 6),
    ]
    for changes, count in cases:
        release = render(changes)
        if release.one("StatefulSet")["spec"].get("replicas") != count:
            yield f"{changes}: the StatefulSet does not have {count} replicas"
        if release.one("ConfigMap", "-replicas")["data"]["replicas"] != str(count):
            yield f"{changes}: the replicas file does not say {count}"

        # The pod template includes `cluster.expect`.
        if release.pod != three.pod:
            yield f"{changes}: the pod template differs from that of three replicas"
        if release.one("PodDisruptionBudget")["spec"]["maxUnavailable"] != 1:
            yield f"{changes}: a drain may evict several voters"
        if "One node is no cluster" in release.notes:
            yield f"{changes}: the notes warn of a single node"


def autoscaler() -> Iterator[str]:
    """The autoscaler is optional, scales the StatefulSet by the server's CPU, and takes other metrics and behavior."""
    if render({}).of("HorizontalPodAutoscaler"):
        yield "it exists by default"

    release = render({}, "autoscaling")
    spec = release.one("HorizontalPodAutoscaler")["spec"]
    if spec["scaleTargetRef"]["name"] != release.one("StatefulSet")["metadata"]["name"]:
        yield f"it scales {spec['scaleTargetRef']}"
    if (spec["minReplicas"], spec["maxReplicas"]) != (4, 12):
        yield f"its range is {spec['minReplicas']} to {spec['maxReplicas']}"
    if [metric["containerResource"]["container"] for metric in spec["metrics"]] != [release.container["name"]]:
        yield f"it measures {spec['metrics']}"
    if [(policy["type"], policy["value"]) for policy in spec["behavior"]["scaleDown"]["policies"]] != [("Pods", 1)]:
        yield "it does not remove one pod at a time"

    policies = [{"type": "Percent", "value": 50, "periodSeconds": 60}]
    own = {"enabled": True, "metrics": [MEMORY_METRIC], "behavior": {"scaleDown": {"policies": policies}}}
    spec = render({"autoscaling": own}).one("HorizontalPodAutoscaler")["spec"]
    if spec["metrics"] != [MEMORY_METRIC] or spec["behavior"]["scaleDown"]["policies"] != policies:
        yield f"the user's metrics or policies do not replace the defaults: {spec}"


def unsafe_values() -> Iterator[str]:
    """Values with which scaling would fail or lose the quorum are refused with the reason."""
    cases: list[tuple[Values, str]] = [
        ({"replicas": 2}, "replicas cannot be 2"),
        (AUTOSCALED | {"replicas": 1, "database": {"kind": "sqlite"}}, "SQLite"),
        (AUTOSCALED | NO_CPU_REQUEST, "resources.requests.cpu"),
        ({"autoscaling": {"enabled": True, "minReplicas": 10}}, "autoscaling.maxReplicas"),
        (AUTOSCALED | delay("4s"), "at least 5s"),
        ({"replicas": 6} | delay("4999ms"), "at least 5s"),
        ({"replicas": 6} | delay("0m"), "at least 5s"),
        ({"replicas": 6, "settings": {"http": {"shutdown_delay": 1}}}, "at least 5s"),
    ]
    for changes, reason in cases:
        message = refusal(changes)
        if reason not in message:
            yield f"{changes}: {message or 'accepted'}"


def safe_values() -> Iterator[str]:
    """The refusals spare values that are safe, and those that the chart 0.3.0 accepted."""
    cases: list[Values] = [
        {"replicas": 5} | delay("0s"),
        {"replicas": 6} | delay("5s"),
        {"replicas": 6} | delay("5000ms"),
        {"replicas": 6} | delay("1m"),
        NO_CPU_REQUEST,
        NO_CPU_REQUEST | {"autoscaling": {"enabled": True, "metrics": [MEMORY_METRIC]}},
        AUTOSCALED | {"resources": {"requests": None, "limits": {"cpu": 2}}},
        # `helm upgrade --reuse-values` from the chart 0.3.0 lacks the values that were added since.
        {"autoscaling": None, "cluster": {"zoneFrom": None}},
    ]
    for changes in cases:
        if message := refusal(changes):
            yield f"{changes}: {message}"


def checks(_: Chart) -> tuple[Callable[[], Iterator[str]], ...]:
    """Returns the checks of this module."""
    return replica_counts, autoscaler, unsafe_values, safe_values

"""Inspects the voters and zones of a release with many pods."""

import collections
import functools
import time

from cluster import Failed, get, helm, kubectl, pods, soon, status
from people import Refused, Service, Session

HTTP_PORT = 8080


@functools.cache
def force_conflicts() -> list[str]:
    """Returns the flags with which Helm takes the number of replicas back from `kubectl scale` or an autoscaler."""
    is_helm_3 = helm("version", "--short").startswith("v3")
    return [] if is_helm_3 else ["--force-conflicts"]


def wanted_replicas() -> int:
    return get("statefulset", "keyraft")["spec"]["replicas"]


def pod_ids() -> set[str]:
    return {pod["metadata"]["uid"] for pod in pods()}


def voters() -> list[dict]:
    return [member for member in status()["nodes"] if member["role"] != "learner"]


def voters_beyond(count: int) -> list[str]:
    """Returns the names of the voters that scaling down to `count` pods stops."""
    names = [voter["name"] for voter in voters()]
    return [name for name in names if int(name.removeprefix("keyraft-")) >= count]


def check_zones() -> None:
    """Fails unless each node's zone is its pod's zone label or machine, and the status says that any zone can be lost."""
    expected = {}
    for pod in pods():
        label = pod["metadata"]["labels"].get("topology.kubernetes.io/zone")
        expected[pod["metadata"]["name"]] = label or f"machine/{pod['spec']['nodeName']}"

    found = {member["name"]: member["zone"] for member in status()["nodes"]}
    if found != expected:
        raise Failed(f"the zones are {found}, not {expected}")

    soon("five voters that can lose a zone", lambda: len(voters()) == 5 and status()["canLoseZone"])
    print(f"     {status()['summary']}")


def lead_from(name: str) -> None:
    """Makes a voter the leader."""
    if status()["leader"] != name:
        kubectl("exec", "keyraft-0", "--", "keyraft", "cluster", "transfer", "--to", name)
    soon(f"{name} leads", lambda: status()["leader"] == name)


def prepare_worst_crash() -> str:
    """Returns the machine with the most voters, apart from the database's, and moves the leadership there."""
    machines = {pod["metadata"]["name"]: pod["spec"]["nodeName"] for pod in pods()}
    database_machine = get("pod", "postgres-0")["spec"]["nodeName"]
    candidates = [voter["name"] for voter in voters() if machines[voter["name"]] != database_machine]
    machine, votes = collections.Counter(machines[name] for name in candidates).most_common(1)[0]

    lead_from(next(name for name in candidates if machines[name] == machine))
    print(f"     {machine} has {list(machines.values()).count(machine)} pods, {votes} voters and the leader")
    return machine


def prepare_worst_scale_down() -> None:
    """Moves the leadership and most votes to pods that scaling down to three stops. Otherwise no vote would have to move."""
    if len(voters_beyond(3)) < 3:
        # Pods hand over their votes when they stop, and return as learners.
        kubectl("delete", "pod", "keyraft-1", "keyraft-2")
        soon("all members are healthy again", lambda: all(member["healthy"] for member in status()["nodes"]), 240)

    leaving = voters_beyond(3)
    if len(leaving) < 3:
        raise Failed(f"only the voters {leaving} would stop, which leaves a quorum anyway")
    lead_from(leaving[0])
    print(f"     the voters {', '.join(leaving)} will stop, and {leaving[0]} leads")


def pods_outside(machine: str) -> list[Service]:
    """Returns a direct way to each pod on the other machines. The Service sends requests to a crashed machine for up to a minute."""
    return [Service(pod["status"]["podIP"], HTTP_PORT) for pod in pods() if pod["spec"]["nodeName"] != machine]


def check_serving(survivors: list[Service], session: Session) -> None:
    """Fails unless each pod soon accepts the session's access token and a new login."""
    began = time.monotonic()

    def serves(pod: Service) -> bool:
        try:
            session.read_userinfo(pod)
            Session(pod, session.name)
        except Refused as refusal:
            # The answer during an election is 503. Any other refusal means that a token or login was lost.
            if ": 503 " not in str(refusal):
                raise
            return False
        return True

    for pod in survivors:
        soon(f"{pod.place[0]} serves", functools.partial(serves, pod), 15)
    print(f"     {len(survivors)} pods each accepted an earlier access token and a login within {time.monotonic() - began:.1f} s")

"""Manages the realms of a second release with the chart's Job."""

import base64
import contextlib
import json
import pathlib
import secrets
import tempfile
from collections.abc import Iterator

from cluster import Failed, get, helm, kubectl, soon
from people import Service

RELEASE = "keyraft-realms"
JOBS = f"--selector=app.kubernetes.io/instance={RELEASE},app.kubernetes.io/component=apply"
OWN = f"--set=replicas=1,database.kind=sqlite,persistence.enabled=false,masterKey.existingSecret={RELEASE}"
ADMIN = f"--set=bootstrapAdmin.password.existingSecret={RELEASE}"
DEPLOYER = {
    "clients": [{"clientId": "deployer", "secret": "${DEPLOYER_SECRET}", "serviceAccountsEnabled": True}],
    "users": [{"username": "service-account-deployer", "enabled": True, "serviceAccountClientId": "deployer", "realmRoles": ["admin"]}],
}


def shop(lifespan: int, *clients: str) -> dict:
    """Returns a realm whose clients get tokens with that lifespan."""
    client = {"secret": "${SHOP_SECRET}", "serviceAccountsEnabled": True}
    return {"enabled": True, "accessTokenLifespan": lifespan, "clients": [client | {"clientId": name} for name in clients]}


def has_failed(job: str) -> bool:
    return any(each["type"] == "Failed" for each in get("job", job)["status"].get("conditions", []))


class Release:
    """One node on SQLite, with secrets of its own and a realm in a ConfigMap."""

    def __init__(self, chart: pathlib.Path, values: list[str], folder: str):
        self.file = pathlib.Path(folder, "values.json")
        self.arguments = [RELEASE, str(chart), *values, OWN, ADMIN, f"--values={self.file}"]
        self.secrets = {name: secrets.token_urlsafe(18) for name in ("admin-password", "SHOP_SECRET", "DEPLOYER_SECRET")}

    def configure(self, realms: dict, **more: object) -> None:
        env = [{"name": name, "valueFrom": {"secretKeyRef": {"name": RELEASE, "key": name}}} for name in self.secrets if name.isupper()]
        self.file.write_text(json.dumps({"realmApply": {"realms": realms, "from": [{"configMap": "staff"}], "env": env, **more}}))

    def staff(self, lifespan: int) -> None:
        data = {"staff.json": json.dumps({"realm": "staff", **shop(lifespan, "till")})}
        kubectl("apply", "--filename=-", text=json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "staff"}, "data": data}))

    def upgrade(self, timeout: str = "6m") -> str:
        """Installs or upgrades without `--wait`, and returns the output of the command that the notes give for the log."""
        notes = helm("upgrade", "--install", *self.arguments, f"--timeout={timeout}")
        return kubectl("logs", next(word for word in notes.split() if word.startswith("job/")))

    def sync(self) -> set[str]:
        """Applies the rendered chart, and returns the names of its Jobs once they have succeeded."""
        kubectl("apply", "--filename=-", text=helm("template", *self.arguments, "--skip-tests"))
        kubectl("wait", "jobs", JOBS, "--for=condition=Complete", "--timeout=5m")
        return {job["metadata"]["name"] for job in get("jobs", JOBS)["items"]}

    def expect(self, realm: str, client: str, lifespan: int | None) -> None:
        """Fails unless the client gets a token with that lifespan or, for `None`, is refused."""
        spec = get("service", RELEASE)["spec"]
        form = {"grant_type": "client_credentials", "client_id": client, "client_secret": self.secrets["SHOP_SECRET"]}
        path = f"/realms/{realm}/protocol/openid-connect/token"
        _, text = Service(spec["clusterIP"], spec["ports"][0]["port"]).ask("POST", path, form, wants=(200 if lifespan else 401,))
        if json.loads(text).get("expires_in") != lifespan:
            raise Failed(f"the token of {client} in {realm} does not last {lifespan} s")


@contextlib.contextmanager
def release(chart: pathlib.Path, values: list[str]) -> Iterator[Release]:
    """Creates what the release needs, and removes everything again."""
    with tempfile.TemporaryDirectory() as folder:
        made = Release(chart, values, folder)
        given = made.secrets | {"master-key": base64.b64encode(secrets.token_bytes(32)).decode()}
        try:
            kubectl("create", "secret", "generic", RELEASE, *(f"--from-literal={name}={text}" for name, text in given.items()))
            made.staff(111)
            yield made
        finally:
            helm("uninstall", RELEASE, "--ignore-not-found", "--wait")
            kinds = "all,configmaps,serviceaccounts,networkpolicies,poddisruptionbudgets"
            kubectl("delete", kinds, f"--selector=app.kubernetes.io/instance={RELEASE}")
            kubectl("delete", f"secret/{RELEASE}", "configmap/staff", "--ignore-not-found")


def by_helm(chart: pathlib.Path, values: list[str]) -> None:
    with release(chart, values) as it:
        it.configure({"shop": shop(100, "till", "kiosk"), "master": DEPLOYER})
        it.upgrade()
        it.expect("shop", "kiosk", 100)
        it.expect("staff", "till", 111)
        node = get("pod", f"{RELEASE}-0")["metadata"]["uid"]

        login = {"clientId": "deployer", "password": {"existingSecret": RELEASE, "key": "DEPLOYER_SECRET"}}
        it.configure({"shop": shop(200, "till")}, login=login, prune=True)
        it.upgrade()
        it.expect("shop", "till", 200)
        it.expect("shop", "kiosk", None)
        if "Nothing to change" not in (log := it.upgrade()):
            raise Failed(log)
        it.staff(222)
        it.upgrade()
        it.expect("staff", "till", 222)

        it.staff(333)
        it.configure({"shop": shop(300, "till") | {"browserFlow": "no-such-flow"}})
        try:
            # Helm 4.0 reports a failed hook only at its timeout.
            it.upgrade("45s")
        except Failed as error:
            job = get("configmap", f"{RELEASE}-apply")["metadata"]["annotations"]["keyraft.org/job"]
            if job not in str(error) or not has_failed(job) or "no-such-flow" not in kubectl("logs", f"job/{job}"):
                raise
        else:
            raise Failed("an upgrade with a broken realm succeeded")
        it.expect("shop", "till", 200)
        it.expect("staff", "till", 222)

        it.configure({"shop": shop(300, "till")})
        it.upgrade()
        it.expect("shop", "till", 300)
        if get("pod", f"{RELEASE}-0")["metadata"]["uid"] != node:
            raise Failed("a change to a realm restarted the node")


def by_kubectl(chart: pathlib.Path, values: list[str]) -> None:
    with release(chart, values) as it:
        it.configure({"shop": shop(100, "till")})
        first = it.sync()
        it.expect("shop", "till", 100)
        if it.sync() != first:
            raise Failed("the same values gave another Job")
        it.configure({"shop": shop(200, "till")}, prune=True)
        it.sync()
        it.expect("shop", "till", 200)

        # The Job of the earlier values has already run, so the manual says to delete it.
        it.configure({"shop": shop(100, "till")})
        kubectl("delete", "jobs", JOBS)
        soon("no Job", lambda: not get("jobs", JOBS)["items"])
        it.sync()
        it.expect("shop", "till", 100)

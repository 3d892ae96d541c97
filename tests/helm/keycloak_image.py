"""Starts the image of the target `keycloak` as test tools and Compose files start Keycloak's.

The commands, variables and wait conditions are those of Testcontainers for Python 4.15, .NET 4, Java (dasniko 4), Go (stillya) and
Node (testcontainers-keycloak 0.4), of Aspire and of Quarkus 3.33. The tools need a Docker engine, so a pod stands in for their container.
"""

import contextlib
import dataclasses
import http.client
import json
import os
import pathlib
import re
import ssl
import tempfile
import urllib.parse
from collections.abc import Callable, Iterator

from cluster import Failed, get, kubectl, run, soon

POD = "keycloak"
HOME = "/opt/keycloak"
KCADM = f"{HOME}/bin/kcadm.sh"
SIGN_IN = "--server http://localhost:8080 --realm master --user {0} --password {0}"
ADMIN = {"KC_BOOTSTRAP_ADMIN_USERNAME": "admin", "KC_BOOTSTRAP_ADMIN_PASSWORD": "admin"}
OLD_ADMIN = {"KEYCLOAK_ADMIN": "admin", "KEYCLOAK_ADMIN_PASSWORD": "admin"}
HEALTH = {"KC_HEALTH_ENABLED": "true"}
ALICE = {"username": "alice", "enabled": True, "credentials": [{"type": "password", "value": "alice"}]}
NAMES = {"firstName": "Alice", "lastName": "Liddell", "email": "alice@example.com"}
IMPORT = {f"{HOME}/data/import/realm.json": json.dumps({"realm": "shop", "enabled": True, "users": [ALICE | NAMES]})}
TLS_FILES = {"KC_HTTPS_CERTIFICATE_FILE": f"{HOME}/conf/tls.crt", "KC_HTTPS_CERTIFICATE_KEY_FILE": f"{HOME}/conf/tls.key"}


@dataclasses.dataclass
class Container:
    """A running container of the image."""

    address: str

    def log(self) -> str:
        return kubectl("logs", POD)

    def wait_for_log(self, pattern: str) -> None:
        soon(f"a line with {pattern}", lambda: re.search(pattern, self.log()), 60)

    def wait_for_url(self, url: str) -> None:
        soon(f"200 from {url}", lambda: self.request(url)[0] == 200, 60)

    def request(self, url: str, form: dict[str, str] | None = None) -> tuple[int, str]:
        """Sends a request from outside, as to a published port of `localhost`, and follows redirects."""
        parts = urllib.parse.urlsplit(url)
        if parts.scheme == "https":
            context = ssl.create_default_context()
            context.check_hostname = False
            context.load_verify_locations(cadata=kubectl("exec", POD, "--", "cat", f"{HOME}/conf/tls.crt"))
            connection: http.client.HTTPConnection = http.client.HTTPSConnection(self.address, parts.port, timeout=15, context=context)
        else:
            connection = http.client.HTTPConnection(self.address, parts.port, timeout=15)
        headers = {"Host": parts.netloc, "Content-Type": "application/x-www-form-urlencoded"}
        with contextlib.closing(connection):
            try:
                connection.request("POST" if form else "GET", parts.path, form and urllib.parse.urlencode(form), headers)
                response = connection.getresponse()
            except OSError as error:
                raise Failed(f"{url}: {error}") from error
            if location := response.getheader("Location"):
                return self.request(urllib.parse.urljoin(url, location))
            return response.status, response.read().decode()

    def sign_in(self, realm: str, name: str, base: str = "http://localhost:8080", **client: str) -> None:
        """Fails unless the user, whose password is their name, gets a token."""
        form = {"grant_type": "password", "client_id": "admin-cli", "username": name, "password": name} | client
        status, text = self.request(f"{base}/realms/{realm}/protocol/openid-connect/token", form)
        if status != 200:
            raise Failed(f"{name} in {realm}: {status} {text}")

    def kcadm(self, line: str) -> str:
        return kubectl("exec", POD, "--", KCADM, *line.split(" "))

    def shell(self, script: str) -> str:
        return kubectl("exec", POD, "--", "/bin/sh", "-ec", script)


@contextlib.contextmanager
def started(
    command: str, env: dict[str, str], files: dict[str, str] | None = None, user: tuple[int, int] | None = None, has_volume: bool = False
) -> Iterator[Container]:
    """Runs the image's entry point with that command, and removes the container again."""
    mounts = [{"name": "files", "mountPath": path, "subPath": str(index)} for index, path in enumerate(files or {})]
    container = {
        "name": POD,
        "image": os.environ["KEYRAFT_TEST_KEYCLOAK_IMAGE"],
        "imagePullPolicy": "IfNotPresent",
        "args": command.split(" "),
        "env": [{"name": name, "value": value} for name, value in env.items()],
        "securityContext": {"runAsUser": user[0], "runAsGroup": user[1]} if user else {},
        "volumeMounts": [{"name": "data", "mountPath": f"{HOME}/data"}, *mounts] if has_volume else mounts,
    }
    volumes = [{"name": "files", "configMap": {"name": POD}}, {"name": "data", "emptyDir": {}}]
    spec = {"containers": [container], "volumes": volumes, "enableServiceLinks": False, "automountServiceAccountToken": False}
    objects = [{"kind": "ConfigMap", "data": dict(enumerate((files or {}).values()))}, {"kind": "Pod", "spec": spec}]
    items = [each | {"apiVersion": "v1", "metadata": {"name": POD}} for each in objects]
    try:
        kubectl("create", "--filename=-", text=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        yield Container(soon("an address", lambda: get("pod", POD)["status"]["podIP"]))
    except Failed as error:
        raise Failed(f"{error}\n{kubectl('logs', POD, '--tail=15')}") from error
    finally:
        kubectl("delete", f"pod/{POD}", f"configmap/{POD}", "--ignore-not-found")


def certificate() -> dict[str, str]:
    """Returns a new self-signed certificate and its key, by their paths in the container."""
    with tempfile.TemporaryDirectory() as folder:
        new = ("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=localhost")
        run(*new, "-keyout", f"{folder}/tls.key", "-out", f"{folder}/tls.crt")
        return {f"{HOME}/conf/{file.name}": file.read_text() for file in pathlib.Path(folder).iterdir()}


def python() -> None:
    with started("start-dev --import-realm", dict.fromkeys(ADMIN | OLD_ADMIN, "test") | HEALTH, IMPORT) as it:
        it.wait_for_url("http://localhost:9000/health/ready")
        it.wait_for_log(r"started in \d+\.\d+s")
        it.wait_for_log("Created temporary admin user")
        it.kcadm(f"update realms/master -s sslRequired=none --no-config {SIGN_IN.format('test')}")
        it.sign_in("master", "test")
        it.sign_in("shop", "alice")


def dotnet() -> None:
    with started("start-dev", ADMIN | OLD_ADMIN | HEALTH) as it:
        it.wait_for_log(r"Created temporary admin user with username \S+")
        it.wait_for_url("http://localhost:9000/health/ready")
        it.sign_in("master", "admin")


def java() -> None:
    env = {
        "JAVA_OPTS_KC_HEAP": "-XX:InitialRAMPercentage=1 -XX:MaxRAMPercentage=5",
        "KC_HTTPS_CLIENT_AUTH": "none",
        "KC_HTTPS_MANAGEMENT_CLIENT_AUTH": "none",
        "KC_METRICS_ENABLED": "false",
        "KC_SPI_THEME__CACHE_THEMES": "true",
        "KC_SPI_THEME__CACHE_TEMPLATES": "true",
        "KC_SPI_THEME__STATIC_MAX_AGE": "2592000",
    } | ADMIN | HEALTH
    with started("start-dev --import-realm", env) as it:
        it.wait_for_url("http://localhost:9000/health/ready")
        it.wait_for_log(r"Listening on: http://0\.0\.0\.0:8080\. Management interface listening on http://0\.0\.0\.0:9000\.")
        it.sign_in("master", "admin")
    with started("--verbose start-dev --import-realm", env | TLS_FILES | {"KC_HTTP_RELATIVE_PATH": "/auth"}, IMPORT | certificate()) as it:
        it.wait_for_url("https://localhost:9000/auth/health/ready")
        it.sign_in("shop", "alice", "https://localhost:8443/auth")


def go() -> None:
    with started("start-dev --import-realm", ADMIN | OLD_ADMIN, IMPORT) as it:
        it.wait_for_url("http://localhost:8080/")
        it.wait_for_log("Running the server")
        it.sign_in("shop", "alice")
    options = f"--http-relative-path=/auth --https-certificate-file={HOME}/conf/tls.crt --https-certificate-key-file={HOME}/conf/tls.key"
    with started(f"start-dev {options}", ADMIN | OLD_ADMIN | {"KEYCLOAK_CONTEXT_PATH": "/auth", "KEYCLOAK_TLS": "true"}, certificate()) as it:
        it.wait_for_url("https://localhost:8443/auth")
        it.wait_for_log("Running the server")
        it.sign_in("master", "admin", "https://localhost:8443/auth")


def node() -> None:
    with started("start-dev", OLD_ADMIN) as it:
        it.wait_for_log("Listening on:")
        it.kcadm(f"config credentials {SIGN_IN.format('admin')}")
        it.kcadm("create realms -s realm=shop -s enabled=true")
        it.kcadm("create users -r shop -s username=alice -s firstName=A -s lastName=L -s email=alice@example.com -s enabled=true")
        it.kcadm("set-password -r shop --username alice --new-password alice")
        client = '-s clientId=web -s secret=web-secret -s enabled=true -s redirectUris=["http://localhost/*"] -s webOrigins=[]'
        it.kcadm(f"create clients -r shop {client} -s directAccessGrantsEnabled=true")

        def read(line: str):
            """The module parses standard output and standard error together."""
            return json.loads(kubectl("exec", POD, "--", "bash", "-c", f"{KCADM} get {line} 2>&1"))

        [user] = read("users -r shop -q username=alice")
        [found] = read("clients -r shop --fields id -q clientId=web")
        secret = read(f"clients/{found['id']}/client-secret -r shop")["value"]
        name = read(f"users/{user['id']} -r shop")["username"]
        it.sign_in(read("realms/shop")["realm"], name, client_id=read(f"clients/{found['id']} -r shop")["clientId"], client_secret=secret)


def quarkus() -> None:
    """Uses the start command that the manual gives."""
    manual = (pathlib.Path(__file__).resolve().parents[2] / "docs" / "operate" / "containers.md").read_text()
    command = manual.partition("quarkus.keycloak.devservices.start-command=")[2].partition("\n")[0]
    everyone = {"view": ["admin", "user"], "edit": ["admin", "user"]}
    profile = {"attributes": [{"name": name, "permissions": everyone} for name in ("username", *NAMES)]}
    with started(command, ADMIN, {f"{HOME}/upconfig.json": json.dumps(profile)}) as it:
        it.wait_for_log("Keycloak.*started")
        it.kcadm(f"config credentials {SIGN_IN.format('admin')}")
        it.kcadm("update realms/master -s sslRequired=NONE")
        # Its users have no names, which only the profile file permits.
        realm = {"realm": "quarkus", "enabled": True, "requiredActions": [], "users": [ALICE]}
        kubectl("exec", "--stdin", POD, "--", KCADM, "create", "realms", "-f", "-", text=json.dumps(realm))
        it.sign_in("quarkus", "alice")


def aspire() -> None:
    """Also checks that a data volume outlives its container."""
    env = ADMIN | HEALTH | TLS_FILES | {"KC_HTTPS_PORT": "8443"}
    with started("start-dev --import-realm", env, IMPORT | certificate(), has_volume=True) as it:
        it.wait_for_url("https://localhost:9000/health/ready")
        it.kcadm(f"create realms -s realm=kept {SIGN_IN.format('admin')}")
        it.shell("kill 1")
        soon("a new container", lambda: get("pod", POD)["status"]["containerStatuses"][0]["restartCount"])
        it.wait_for_url("https://localhost:9000/health/ready")
        it.kcadm(f"get realms/kept {SIGN_IN.format('admin')}")
        it.sign_in("shop", "alice", "https://localhost:8443")


def compose() -> None:
    """Runs a health check and a set-up script as the image's user, with another group, and as OpenShift's."""
    health = r"""exec 3<>/dev/tcp/localhost/9000
        echo -e 'GET /health/ready HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' >&3
        timeout 5 cat <&3 | head -n 1 | grep '200 OK'"""
    script = f"""{HOME}/bin/kc.sh build
        keyraft health
        {KCADM} config credentials {SIGN_IN.format("admin")}
        {KCADM} get realms --fields realm | sed -n 's/.*: "\\(.*\\)"/\\1/p' | xargs /usr/bin/env bash -c 'test "$0" = master'
        find {HOME}/data -name keyraft.db | grep .
        for package in bash coreutils findutils grep sed libc6 libtinfo6; do test -s /usr/share/doc/$package/copyright; done
        test -s /usr/share/common-licenses/GPL-3
        echo "$(id -u):$(id -g)" """
    for user in (None, (1000, 1000), (1000680000, 0)):
        with started("start-dev", ADMIN | HEALTH, user=user) as it:
            soon("a healthy container", lambda it=it: it.shell(health), 60)
            if (found := it.shell(script).split()[-1]) != "{}:{}".format(*user or (1000, 0)):
                raise Failed(f"it runs as {found}")


TOOLS: tuple[Callable[[], None], ...] = (python, dotnet, java, go, node, quarkus, aspire, compose)


def start_with_each_tool() -> None:
    failures = []
    for tool in TOOLS:
        try:
            tool()
        except Failed as error:
            failures.append(f"{tool.__name__}: {error}")
    if failures:
        raise Failed("\n".join(failures))

"""Runs Keyraft's nodes and `keyraft migrate`."""

import json
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from recorder.client import HOSTNAME, Json, send
from recorder.storage import Postgres

from .network import LoadBalancer, free_ports, wait_until

SETTINGS = {
    "KC_HOSTNAME": HOSTNAME,
    "KC_HTTP_ENABLED": "true",
    "KC_HTTP_HOST": "127.0.0.1",
    "KC_BOOTSTRAP_ADMIN_USERNAME": "bootstrap",
    "KC_BOOTSTRAP_ADMIN_PASSWORD": "until-master-has-moved-4Xq9",
    "KEYRAFT_MASTER_KEY": "Zml4dHVyZSBtYXN0ZXIga2V5LCBub3QgYSBzZWNyZXQ=",
    "KEYRAFT_OUTBOUND_ALLOWED_NETWORKS": "127.0.0.1/32",
    # A user's last name looks like a placeholder for this.
    "SHOP_SECRET": "operator-only",
}
# A busy machine must not be taken for a dead node.
TIMEOUTS = {"HEARTBEAT": "250ms", "ELECTION_MIN": "1500ms", "ELECTION_MAX": "3s", "LOST": "4s", "CONNECT": "2s"}


class Keyraft:
    """Three nodes on PostgreSQL or, without a database, one on SQLite. `port` reaches each in turn."""

    def __init__(self, binary: Path, database: Postgres | None = None) -> None:
        self.binary, self.database = binary, database
        # Each node's next two ports are its management and cluster ports.
        self.ports = [free_ports(3) for _ in range(3 if database else 1)]
        self.port = LoadBalancer(self.ports).port

    def environment(self, port: int) -> dict[str, str]:
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("KC_", "KEYRAFT_"))}
        own = {"KEYRAFT_DATA_DIR": f"data-{port}", "KC_HTTP_PORT": str(port), "KC_HTTP_MANAGEMENT_PORT": str(port + 1)}
        if self.database:
            cluster = TIMEOUTS | {
                "EXPECT": str(len(self.ports)),
                "NODE_NAME": f"keyraft-{self.ports.index(port)}",
                "LISTEN": "127.0.0.1",
                "PORT": str(port + 2),
                "ADVERTISE": f"127.0.0.1:{port + 2}",
                "NODES": ",".join(f"127.0.0.1:{peer + 2}" for peer in self.ports),
            }
            own |= {f"KEYRAFT_CLUSTER_{name}": value for name, value in cluster.items()}
            own["KEYRAFT_DB_URL"] = self.database.url
        return inherited | SETTINGS | own

    @contextmanager
    def running(self) -> Iterator[None]:
        """Starts the nodes, and kills them afterwards."""
        nodes: list[subprocess.Popen[bytes]] = []

        def are_ready() -> bool:
            assert all(node.poll() is None for node in nodes), "a node has ended"
            return all(send(port + 1, "GET", "/health/ready", {}).status == 200 for port in self.ports)

        try:
            for place, port in enumerate(self.ports):
                with Path(f"keyraft-{place}.log").open("ab") as log:
                    command = [str(self.binary), "start"]
                    nodes.append(subprocess.Popen(command, env=self.environment(port), stdout=log, stderr=log))
            wait_until("the nodes are ready", are_ready)
            yield
        finally:
            for node in nodes:
                node.kill()
                node.wait()

    def statuses(self, realm: str) -> set[int]:
        """Returns the statuses of a realm's discovery document on all nodes."""
        path = f"/realms/{realm}/.well-known/openid-configuration"
        return {send(port, "GET", path, {}).status for port in self.ports}

    def wait_until_open(self, *realms: str) -> None:
        wait_until(f"{realms} are open", lambda: all(self.statuses(realm) == {200} for realm in realms))

    def start_migrate(self, *arguments: str, **settings: str) -> subprocess.Popen[str]:
        environment, pipe = self.environment(self.ports[0]) | settings, subprocess.PIPE
        if self.database:
            # Like a Kubernetes Job, it shares only the database with the nodes.
            environment["KEYRAFT_DATA_DIR"] = "data-job"
        command = [str(self.binary), "migrate", *arguments]
        return subprocess.Popen(command, env=environment, stdout=pipe, stderr=pipe, text=True)

    def migrate(self, *arguments: str, **settings: str) -> Json:
        """Runs a command that must succeed, and returns its report."""
        process = self.start_migrate(*arguments, "--format=json", **settings)
        report, progress = process.communicate()
        with Path("migrate.log").open("a") as log:
            log.write(report + progress)
        assert process.returncode == 0, f"exit code {process.returncode}: {progress}{report}"
        return dict(json.loads(report))

    def refusal(self, *arguments: str, **settings: str) -> str:
        """Runs a command that must fail, and returns its message."""
        process = self.start_migrate(*arguments, **settings)
        report, message = process.communicate()
        assert process.returncode in (1, 2), f"exit code {process.returncode}: {message}{report}"
        return message

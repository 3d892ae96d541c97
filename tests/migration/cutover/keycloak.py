"""Runs a real Keycloak on PostgreSQL."""

import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import unquote, urlsplit

from recorder.client import ADMIN_PASSWORD, HOSTNAME, send
from recorder.storage import Postgres

from . import TESTS
from .network import free_ports, wait_until

TOOLS = Path(os.environ.get("CARGO_TARGET_DIR", TESTS.parent / "target")).resolve() / "test-tools"
CONNECTIONS = "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND application_name LIKE '%JDBC%'"


class Keycloak:
    """A release from Maven Central, which is fetched and built once into the target folder."""

    def __init__(self, version: str, database: Postgres, persistent_sessions: bool = True) -> None:
        self.port, self.database = free_ports(), database
        self.url = f"http://127.0.0.1:{self.port}"
        folder = TOOLS / ("keycloak" if persistent_sessions else "keycloak-volatile")
        self.home = folder / f"keycloak-{version}"
        url = urlsplit(database.url)
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("KC_")} | {
            "KC_DB": "postgres",
            "KC_DB_URL": f"jdbc:postgresql://{url.hostname}:{url.port or 5432}{url.path}",
            "KC_DB_USERNAME": unquote(url.username or "postgres"),
            "KC_DB_PASSWORD": unquote(url.password or ""),
            "KC_BOOTSTRAP_ADMIN_USERNAME": "admin",
            "KC_BOOTSTRAP_ADMIN_PASSWORD": ADMIN_PASSWORD,
        }
        if not persistent_sessions:
            self.environment["KC_FEATURES_DISABLED"] = "persistent-user-sessions"
        if not (self.home / "built").exists():
            folder.mkdir(parents=True, exist_ok=True)
            unpack = ["mvn", "-q", "-B", "dependency:unpack", "-DoutputDirectory=.", "-Dproject.basedir=."]
            artifact = [f"-Dartifact=org.keycloak:keycloak-quarkus-dist:{version}:zip", "-Dmdep.overWriteReleases"]
            # Certificates are not valid yet on the date of a recording.
            subprocess.run(unpack + artifact, cwd=folder, env=os.environ | {"DATEFUDGE": "0"}, check=True)
            self.run("build")
            (self.home / "built").touch()

    def command(self, *arguments: str) -> list[str]:
        return ["sh", str(self.home / "bin/kc.sh"), *arguments]

    def run(self, *arguments: str) -> None:
        done = subprocess.run(self.command(*arguments), env=self.environment, capture_output=True, check=False)
        assert done.returncode == 0, (done.stdout + done.stderr).decode()

    def export(self, name: str, users: str) -> Path:
        """Exports every realm into a new folder."""
        folder = Path(name).resolve()
        self.run("export", "--optimized", f"--dir={folder}", f"--users={users}")
        return folder

    @contextmanager
    def running(self) -> Iterator[None]:
        listen = ["--http-enabled=true", "--http-host=127.0.0.1", f"--http-port={self.port}"]
        command = self.command("start", "--optimized", "--cache=local", f"--hostname={HOSTNAME}", *listen)
        log = Path("keycloak.log")
        with (
            log.open("ab") as file,
            subprocess.Popen(command, env=self.environment, stdout=file, stderr=file, process_group=0) as java,
        ):

            def answers() -> bool:
                assert java.poll() is None, log.read_text()
                return send(self.port, "GET", "/realms/master", {}).status == 200

            try:
                wait_until("Keycloak answers", answers, seconds=900)
                yield
            finally:
                # The script of 26.4 neither passes a signal on nor waits for the server.
                with suppress(ProcessLookupError):
                    os.killpg(java.pid, signal.SIGTERM)
        wait_until("Keycloak has disconnected", lambda: not self.database.column(CONNECTIONS))

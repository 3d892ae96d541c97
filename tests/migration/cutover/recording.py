"""Writes and reads `tests/fixtures/keycloak`."""

import gzip
import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from recorder.client import Json
from recorder.listeners import Listeners
from recorder.storage import Postgres

from . import TESTS
from .checks import Checks
from .database import new_database
from .keycloak import Keycloak
from .network import LogoutReceiver, free_ports
from .scenario import Scenario
from .verdicts import Verdicts

FOLDER = TESTS / "fixtures/keycloak"
# Keycloak's times have 32 bits, and end in January 2038.
TWELVE_YEARS = 12 * 365 * 24 * 3600
LOGOUT_URL = "http://app.invalid/logout"


@dataclass
class Source:
    """A Keycloak's database and export, and the manifest of what its users hold."""

    database: Postgres
    export: Path
    held: Json

    @property
    def arguments(self) -> list[str]:
        return ["run", f"--export={self.export}", f"--keycloak-db={self.database.url}", "--events"]


def record(verdicts: Verdicts, version: str) -> None:
    """Records both stages, and then confirms the checks with the restarted Keycloak."""
    with new_database() as database, Listeners(free_ports(2)) as mail:
        keycloak, receiver = Keycloak(version, database), LogoutReceiver()
        # A replay must not call whatever has these ports by then.
        addresses = {
            receiver.url: LOGOUT_URL,
            keycloak.url: "https://upstream.invalid",
            '"host" : "127.0.0.1"': '"host" : "mail.invalid"',
            "\t127.0.0.1\thost\n": "\tmail.invalid\thost\n",
        }
        with keycloak.running():
            scenario = Scenario(keycloak.port, mail, receiver.url, TWELVE_YEARS)
            held = scenario.before_rehearsal()
            write("rehearsal", Source(database, keycloak.export("rehearsal", "realm_file"), held), addresses)
            held = scenario.after_rehearsal()
        write("final", Source(database, keycloak.export("final", "realm_file"), held), addresses)
        with keycloak.running():
            Checks(keycloak.port, held, receiver).run(verdicts, "Keycloak")


def write(stage: str, source: Source, replacements: dict[str, str]) -> None:
    files = {f"export/{file.name}": file.read_text() for file in source.export.iterdir()}
    files |= {"dump.sql": source.database.dump().decode(), "manifest.json": json.dumps(source.held, indent=1)}
    (FOLDER / stage / "export").mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        for old, new in replacements.items():
            text = text.replace(old, new)
        (FOLDER / stage / f"{name}.gz").write_bytes(gzip.compress(text.encode(), mtime=0))


@contextmanager
def restored(stage: str, receiver: LogoutReceiver) -> Iterator[Source]:
    """Restores a stage. Its export loses the users, as with `--users skip`, so that they must come from the database."""

    def read(file: Path) -> bytes:
        return gzip.decompress(file.read_bytes()).replace(LOGOUT_URL.encode(), receiver.url.encode())

    export = Path(stage).resolve()
    export.mkdir()
    for file in (FOLDER / stage / "export").iterdir():
        realm = json.loads(read(file))
        del realm["users"]
        (export / file.stem).write_text(json.dumps(realm))
    with new_database(read(FOLDER / stage / "dump.sql.gz")) as database:
        yield Source(database, export, json.loads(read(FOLDER / stage / "manifest.json.gz")))

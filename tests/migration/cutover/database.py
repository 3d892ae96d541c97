"""Databases on the PostgreSQL that `KEYRAFT_TEST_PG_URL` names."""

import os
import subprocess
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import urlsplit

from recorder.storage import Postgres

PSQL = ["psql", "--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--set", "ON_ERROR_STOP=1"]


@contextmanager
def new_database(dump: bytes = b"") -> Iterator[Postgres]:
    """Creates a database from a dump, and drops it afterwards."""
    server, name = Postgres(os.environ["KEYRAFT_TEST_PG_URL"]), f"migration_{uuid.uuid4().hex}"
    server.execute(f"CREATE DATABASE {name}")
    try:
        url = urlsplit(server.url)._replace(path=name).geturl()
        command = [*PSQL, "--single-transaction", "--file", "-", url]
        subprocess.run(command, input=dump, stdout=subprocess.DEVNULL, check=True)
        yield Postgres(url)
    finally:
        server.execute(f"DROP DATABASE {name} WITH (FORCE)")


@contextmanager
def locked(database: Postgres, table: str) -> Iterator[None]:
    """Makes every reader of a table wait."""
    with subprocess.Popen([*PSQL, database.url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        assert psql.stdin and psql.stdout
        print(f"BEGIN; LOCK TABLE {table}; SELECT 'locked';", file=psql.stdin, flush=True)
        assert psql.stdout.readline() == "locked\n"
        yield


def has_waiting_reader(database: Postgres) -> bool:
    query = "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
    return bool(database.column(query))

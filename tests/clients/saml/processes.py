"""Servers that run from the test's folder, listen on 127.0.0.1, and end with the test."""

import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from string import Template

TIMEOUT = 60
APACHE_MODULES = "/usr/lib/apache2/modules"

# The harness ends a program that hangs. Its servers must end with it.
signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def wait_until(condition: Callable[[], object], describe: Callable[[], str]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, describe()
        time.sleep(0.1)


def write_config(name: str, **values: object) -> Path:
    """Copies a file of `config/` into the test's folder, and replaces `@folder` and the other placeholders."""

    class Placeholders(Template):
        delimiter = "@"

    template = Placeholders((Path(__file__).parent / "config" / name).read_text())
    path = Path.cwd() / name
    path.write_text(template.substitute(values, folder=Path.cwd()))
    return path


@contextmanager
def running(port: int, *command: str, **environment: str) -> Iterator[None]:
    """Runs a server, which writes to this program's output, and waits until it listens."""
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, env=os.environ | environment)

    def listens() -> bool:
        assert process.poll() is None, f"{command[0]} has ended"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    try:
        wait_until(listens, lambda: f"{command[0]} does not listen")
        yield
    finally:
        process.terminate()
        process.wait()


@contextmanager
def apache(port: int, module_config: Path, variables: list[str]) -> Iterator[None]:
    """Serves a public page at `/`, and at `/private/` one that shows the variables that a module sets."""
    Path("site/private").mkdir(parents=True)
    Path("site/index.html").write_text("<p>public page")
    Path("site/private/index.html").write_text(" | ".join(f'<!--#echo var="{name}" -->' for name in variables))
    config = write_config("apache.conf", port=port, modules=APACHE_MODULES, module_config=module_config)
    # Apache's workers run as another user.
    for path in [Path.cwd(), *Path("site").rglob("*"), Path("site")]:
        path.chmod(0o755)
    with running(port, "/usr/sbin/apache2", "-D", "FOREGROUND", "-f", str(config)):
        yield


def landing_page() -> str:
    """Serves an empty page until the program ends, and returns its URL."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}/"

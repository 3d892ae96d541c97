"""The load balancer and the application that receives logout tokens, both on loopback."""

import itertools
import queue
import random
import select
import socket
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from http.server import BaseHTTPRequestHandler
from socketserver import BaseRequestHandler, ThreadingTCPServer
from urllib.parse import parse_qs

# Below the ephemeral ports and those of the Rust harness. Concurrent tests start at different offsets.
PORTS = itertools.count(random.randrange(10_000, 18_000))


def free_ports(count: int = 1) -> int:
    """Returns the first of `count` consecutive free ports."""
    while True:
        ports = list(itertools.islice(PORTS, count))
        with suppress(OSError):
            for port in ports:
                socket.create_server(("127.0.0.1", port)).close()
            return ports[0]


def wait_until(what: str, is_true: Callable[[], object], seconds: int = 120) -> None:
    """Polls a condition. A refused connection counts as false."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        with suppress(ConnectionError):
            if is_true():
                return
        time.sleep(0.1)
    raise TimeoutError(f"gave up waiting until {what}")


def serve(handler: type[BaseRequestHandler]) -> int:
    """Serves until the program ends, and returns the port."""
    server = ThreadingTCPServer(("127.0.0.1", 0), handler)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server.server_address[1]


class LoadBalancer:
    """Passes each connection to the next of its servers. The test's client opens one for each request."""

    def __init__(self, ports: list[int]) -> None:
        self.switch_to(ports)
        balancer = self

        class Relay(BaseRequestHandler):
            def handle(self) -> None:
                with suppress(OSError), socket.create_connection(("127.0.0.1", next(balancer.ports))) as server:
                    other = {self.request: server, server: self.request}
                    while True:
                        ready = select.select(list(other), [], [])[0][0]
                        if not (data := ready.recv(65536)):
                            return
                        other[ready].sendall(data)

        self.port = serve(Relay)

    def switch_to(self, ports: list[int]) -> None:
        self.ports = itertools.cycle(ports)


class LogoutReceiver:
    """Collects back-channel logout tokens."""

    def __init__(self) -> None:
        tokens: queue.Queue[str] = queue.Queue()

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                form = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
                self.send_response(200)
                self.end_headers()
                tokens.put(form["logout_token"][0])

            def log_message(self, format: str, *args: object) -> None:
                pass

        self.tokens = tokens
        self.url = f"http://127.0.0.1:{serve(Handler)}/logout"

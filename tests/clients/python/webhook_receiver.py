"""A webhook receiver on loopback that verifies each request with PyPI's `standardwebhooks`.

Each path is one endpoint. PUT sets its `secret` and `behavior`, POST delivers a message, and GET lists the deliveries.
"""

import json
import sys
import time
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from standardwebhooks import Webhook, WebhookVerificationError

SETTINGS: dict[str, dict[str, str]] = {}
RECEIVED: defaultdict[str, list[dict[str, Any]]] = defaultdict(list)
STATUSES = {"accept": 204, "redirect": 307, "gone": 410, "fail": 500, "hang": 504}


class Handler(BaseHTTPRequestHandler):
    """Serves all endpoints."""

    def body(self) -> bytes:
        """Reads the request's body."""
        return self.rfile.read(int(self.headers["Content-Length"]))

    def respond(self, status: int, body: bytes = b"") -> None:
        """Sends a response. A redirect leads to the endpoint `redirected`."""
        self.send_response(status)
        self.send_header("Location", "/redirected")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_PUT(self) -> None:
        SETTINGS[self.path] = json.loads(self.body())
        self.respond(204)

    def do_GET(self) -> None:
        self.respond(200, json.dumps(RECEIVED[self.path]).encode())

    def do_POST(self) -> None:
        body, settings = self.body(), SETTINGS.get(self.path)
        payload, status = None, 401
        if settings:
            try:
                payload = Webhook(settings["secret"]).verify(body, dict(self.headers.items()))
                status = STATUSES[settings["behavior"]]
            except WebhookVerificationError:
                pass
        signatures = len(self.headers["webhook-signature"].split())
        delivery = {"id": self.headers["webhook-id"], "status": status, "signatures": signatures, "payload": payload}
        RECEIVED[self.path].append(delivery)
        if status == STATUSES["hang"]:
            time.sleep(60)
        self.respond(status)


class Server(ThreadingHTTPServer):
    """A server that accepts a whole batch of connections at once."""

    request_queue_size = 128


if __name__ == "__main__":
    Server(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()

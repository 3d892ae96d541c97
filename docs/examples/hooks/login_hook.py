"""A login hook that denies suspended users, and registrations from outside one email domain.

Usage: HOOK_SECRET=whsec_... python3 login_hook.py PORT
"""

import json
import os
import sys
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from standardwebhooks import Webhook, WebhookVerificationError

DOMAIN = "example.com"
MAX_BODY = 1024 * 1024
VERIFIER = Webhook(os.environ["HOOK_SECRET"])


def decide(call: dict[str, Any]) -> dict[str, Any]:
    """Returns the answer to a verified call."""
    match call["type"]:
        case "hook.test":
            return {}
        case "login.check":
            if "/suspended" in call["data"]["user"]["groups"]:
                return {"allow": False, "message": "Your subscription is suspended.", "reason": "suspended"}
            return {"allow": True}
        case "registration.check":
            if not (call["data"]["user"]["email"] or "").endswith(f"@{DOMAIN}"):
                return {"allow": False, "errors": {"email": f"Use your address at {DOMAIN}."}}
            return {"allow": True}
        case _:
            return {"allow": False}


class Handler(BaseHTTPRequestHandler):
    """Answers the calls that Keyraft has signed."""

    def do_POST(self) -> None:
        """Verifies the raw body, and then decides."""
        try:
            length = min(max(int(self.headers.get("content-length", "0")), 0), MAX_BODY)
            call = VERIFIER.verify(self.rfile.read(length), dict(self.headers.items()))
        except (WebhookVerificationError, ValueError):
            self.send_error(HTTPStatus.UNAUTHORIZED)
            return
        body = json.dumps(decide(call)).encode()
        self.send_response(HTTPStatus.OK)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()

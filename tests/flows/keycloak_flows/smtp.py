"""A mail server on loopback that keeps the last action link sent to each recipient."""

import email
import email.policy
import html
import re
import threading
from socketserver import StreamRequestHandler, ThreadingTCPServer
from typing import Self

ACTION_LINK = re.compile(r"https?://[^\s\"<>]+/login-actions/action-token[^\s\"<>]+")


class MailSink:
    """Accepts every mail on a free port while it is open as a context manager."""

    def __init__(self) -> None:
        self.links: dict[str, str] = {}
        self.arrived = threading.Condition()
        deliver = self.deliver

        class Session(StreamRequestHandler):
            def handle(self) -> None:
                self.wfile.write(b"220 ready\r\n")
                for line in self.rfile:
                    if line.upper().startswith(b"QUIT"):
                        self.wfile.write(b"221 bye\r\n")
                        return
                    if line.upper().startswith(b"DATA"):
                        self.wfile.write(b"354 go on\r\n")
                        content = b""
                        while (part := self.rfile.readline()) not in (b".\r\n", b""):
                            content += part.removeprefix(b".")
                        deliver(content)
                    self.wfile.write(b"250 ok\r\n")

        self.server = ThreadingTCPServer(("127.0.0.1", 0), Session)
        self.server.daemon_threads = True
        self.port = self.server.server_address[1]

    def __enter__(self) -> Self:
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.server.shutdown()
        self.server.server_close()

    def deliver(self, content: bytes) -> None:
        """Stores the action link of a mail."""
        message = email.message_from_bytes(content, policy=email.policy.default)
        body = message.get_body(("plain", "html"))
        if body and (link := ACTION_LINK.search(body.get_content())):
            with self.arrived:
                is_html = body.get_content_subtype() == "html"
                self.links[message["To"].addresses[0].addr_spec] = html.unescape(link[0]) if is_html else link[0]
                self.arrived.notify_all()

    def take(self, recipient: str, wait_seconds: float = 0) -> str | None:
        """Removes and returns the recipient's link."""
        with self.arrived:
            self.arrived.wait_for(lambda: recipient in self.links, wait_seconds)
            return self.links.pop(recipient, None)

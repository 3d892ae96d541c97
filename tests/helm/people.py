"""People who sign in at the service, stay signed in, and notice when something fails.

Requests go straight to the service's address, one connection each, as a proxy that ends TLS would send them; nothing is
tried again unless a test says so.
"""

import html
import http.client
import json
import random
import re
import threading
import time
import urllib.parse

HOST = "id.example.com"
BACK = "https://shop.example.com/back"
REALM = "/realms/shop"
PASSWORD = "correct horse battery staple"


class Refused(Exception):
    """An answer that nobody wanted."""


class Unreachable(OSError):
    """A TCP connection that was not established, so that no server saw the request."""


class Service:
    """The way to the service."""

    def __init__(self, address: str, port: int):
        self.place = (address, port)

    def ask(self, method: str, path: str, body=None, headers=None, wants=(200,)):
        """One request; returns the answer's headers and text."""
        headers = {"Host": HOST, "X-Forwarded-Proto": "https", "X-Forwarded-For": "192.0.2.7", **(headers or {})}
        if isinstance(body, dict) and "json" in headers.get("Content-Type", ""):
            body = json.dumps(body)
        elif isinstance(body, dict):
            body = urllib.parse.urlencode(body)
            headers["Content-Type"] = "application/x-www-form-urlencoded"
        connection = http.client.HTTPConnection(*self.place, timeout=15)
        try:
            connection.connect()
        except OSError as error:
            raise Unreachable(repr(error)) from error
        try:
            connection.request(method, path, body, headers)
            answer = connection.getresponse()
            text = answer.read().decode(errors="replace")
        finally:
            connection.close()
        if answer.status not in wants:
            raise Refused(f"{method} {path.split('?')[0]}: {answer.status} {text[:200]}")
        return answer.headers, text

    def token(self, realm: str = REALM, **form):
        """An answer of the token endpoint."""
        return json.loads(self.ask("POST", f"{realm}/protocol/openid-connect/token", form)[1])

    def found_shop(self, password: str, people: int):
        """Makes a realm with an application and people, as an administrator does."""
        admin = self.token("/realms/master", grant_type="password", client_id="admin-cli", username="admin", password=password)
        headers = {"Authorization": f"Bearer {admin['access_token']}", "Content-Type": "application/json"}
        user = {"enabled": True, "email": "", "firstName": "A", "lastName": "Person"}
        realm = {
            "realm": "shop",
            "enabled": True,
            "clients": [{"clientId": "shop", "publicClient": True, "redirectUris": [BACK]}],
            "users": [
                {**user, "username": f"person-{n}", "email": f"{n}@example.com", "credentials": [{"type": "password", "value": PASSWORD}]}
                for n in range(people)
            ],
        }
        # There already, where steps are run alone.
        self.ask("POST", "/admin/realms", realm, headers, wants=(201, 409))


class Session:
    """Somebody who is signed in."""

    def __init__(self, service: Service, name: str):
        """Signs in as a browser does: page, password, code, tokens."""
        self.service, self.name = service, name
        query = {"client_id": "shop", "redirect_uri": BACK, "response_type": "code", "scope": "openid"}
        page, text = service.ask("GET", f"{REALM}/protocol/openid-connect/auth?{urllib.parse.urlencode(query)}")
        cookies = "; ".join(cookie.split(";")[0] for cookie in page.get_all("Set-Cookie", []))
        action = urllib.parse.urlsplit(html.unescape(re.search(r'action="([^"]+)"', text)[1]))
        form = {"username": name, "password": PASSWORD}
        answer, _ = service.ask("POST", f"{action.path}?{action.query}", form, {"Cookie": cookies}, wants=(302,))
        code = urllib.parse.parse_qs(urllib.parse.urlsplit(answer["Location"]).query).get("code")
        if not code:
            raise Refused(f"no code for {name}: {answer['Location']}")
        self.keep(service.token(grant_type="authorization_code", client_id="shop", redirect_uri=BACK, code=code[0]))

    def keep(self, tokens: dict):
        self.refresh_token = tokens["refresh_token"]
        self.access_token = tokens["access_token"]

    def read_userinfo(self, service: Service) -> None:
        """Presents the access token at the UserInfo endpoint, which also checks its session."""
        service.ask("GET", f"{REALM}/protocol/openid-connect/userinfo", headers={"Authorization": f"Bearer {self.access_token}"})

    def refresh(self):
        """Swaps the refresh token for new ones, as an application does all day."""
        self.keep(self.service.token(grant_type="refresh_token", client_id="shop", refresh_token=self.refresh_token))

    def is_alive(self, patience: float) -> bool:
        """Whether the session is there. Silence and 503 are no answer: they are asked again."""
        end = time.monotonic() + patience
        while True:
            try:
                self.refresh()
                return True
            except Refused as refusal:
                if ": 503 " not in str(refusal) or time.monotonic() > end:
                    print(f"     {self.name}: {refusal}")
                    return False
            except (OSError, http.client.HTTPException) as error:
                if time.monotonic() > end:
                    print(f"     {self.name}: {error!r}")
                    return False
            time.sleep(0.5)


class Crowd:
    """People who sign in and refresh without a pause, and what went wrong for them."""

    def __init__(self, service: Service, people: int, size: int = 4):
        self.service, self.people = service, people
        self.good, self.bad, self.sessions = 0, [], []
        self.over = threading.Event()
        self.threads = [threading.Thread(target=self.live, daemon=True) for _ in range(size)]

    def live(self):
        while not self.over.is_set():
            try:
                session = Session(self.service, f"person-{random.randrange(self.people)}")
                for _ in range(10):
                    session.refresh()
                    self.good += 1
                    time.sleep(0.05)
                self.sessions.append(session)
            except Exception as error:
                self.bad.append(f"{time.strftime('%H:%M:%S')} {error!r}")
                time.sleep(0.2)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        for thread in self.threads:
            thread.join()

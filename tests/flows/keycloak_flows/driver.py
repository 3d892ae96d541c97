"""Drives one run through a flow over HTTP. A strategy decides what the user does on each page."""

import base64
import json
import secrets
from typing import Literal, Protocol
from urllib.parse import urlencode

from . import users, webauthn
from .browser import Browser, Page, parameter
from .client import Response, ServerError
from .realm import BoundTree, Realm
from .recording import Outcome, Request
from .representation import REDIRECT_URI
from .templates import SECOND_FACTORS
from .tree import MAIL_STEPS

MAX_PAGES = 12
MAX_ERROR_LENGTH = 60
ENTRY_POINTS = {
    "browser": "auth",
    "reset": "forgot-credentials",
    "registration": "registrations",
    SECOND_FACTORS: "auth",
}
ANSWERABLE = ("up", "user", "pw", "otp", "choose", "form")
WEBAUTHN_TYPES = {"webauthn": "webauthn", "passwordless": "webauthn-passwordless"}

Move = Literal["right", "wrong", "switch", "unanswerable", "give up"]


def answerable(binding: str, user: str) -> tuple[str, ...]:
    """Returns the authenticators whose pages a user answers."""
    if binding != SECOND_FACTORS:
        return ANSWERABLE
    held = users.of_binding(binding).get(user, [])
    return (*ANSWERABLE, "cotp", "recovery", *(name for name, kind in WEBAUTHN_TYPES.items() if kind in held))


class Strategy(Protocol):
    """The user's decisions."""

    def move(self, number: int, name: str, steps: list[str], can_switch: bool) -> Move:
        """Decides what to do on the page of an execution, after `steps`."""

    def select(self, number: int, offered: list[int]) -> int | None:
        """Chooses among the executions that "try another way" lists."""

    def mail_wait_seconds(self, number: int) -> float:
        """Returns how long to wait for the mail of an execution."""


class Login:
    """One pass through the browser, reset or registration flow."""

    def __init__(self, realm: Realm, tree: BoundTree, request: Request, strategy: Strategy, browser: Browser) -> None:
        self.realm, self.tree, self.request, self.strategy, self.browser = realm, tree, request, strategy, browser
        self.username = f"new-{secrets.token_hex(6)}" if request["user"] == "new" else request["user"]
        self.email = users.email_address(realm.name, self.username)
        self.steps: list[str] = []
        self.actions: list[str] = []

    def run(self) -> Outcome:
        """Answers pages until the run ends."""
        self.realm.mail.take(self.email)
        current: Page | Outcome = self.browser.open(self.start_url())
        while isinstance(current, Page):
            current = self.advance(current)
        if self.username == "nopw" and self.realm.binding == "reset" and "UPDATE_PASSWORD" in self.actions:
            self.realm.remove_password(self.username)
        return current

    def start_url(self) -> str:
        """Builds the authorization request."""
        query = {"client_id": self.tree.client_id, "response_type": "code", "redirect_uri": REDIRECT_URI}
        query["scope"] = scope(self.request)
        if self.request.get("essential"):
            acr = {"essential": True, "values": [str(self.request["level"])]}
            query["claims"] = json.dumps({"id_token": {"acr": acr}})
        elif "level" in self.request:
            query["acr_values"] = str(self.request["level"])
        if self.request.get("login"):
            query["prompt"] = "login"
        return f"{self.realm.endpoints}/{ENTRY_POINTS[self.realm.binding]}?{urlencode(query)}"

    def ended(self, end: str) -> Outcome:
        """Returns the outcome so far with its end."""
        return {"steps": self.steps, "actions": self.actions, "end": end}

    def advance(self, page: Page) -> Page | Outcome:
        """Handles one page."""
        if code := parameter(page.location, "code"):
            grant = {"grant_type": "authorization_code", "code": code, "redirect_uri": REDIRECT_URI}
            return token_request(self.realm, self.tree, grant, self.steps, self.actions)
        if "/required-action" in page.action:
            return self.required_action(page)
        if page.says("Your account has been updated"):
            return self.ended("updated")
        sent_mail = page.says("You should receive an email shortly")
        # Keycloak's layout can put "try another way" on an error page too. The run still ends there.
        is_error = page.response.status >= 400 and list(page.fields) == ["tryAnotherWay"]
        number = None if is_error else self.tree.numbers.get(page.execution)
        if (sent_mail or number is not None) and len(self.steps) >= MAX_PAGES:
            return self.ended("stopped")
        if sent_mail:
            return self.follow_link()
        if number is not None:
            return self.execution_page(page, number)
        if page.response.status < 300:
            raise ServerError(f"unknown page at {page.response.url}: {page.texts}")
        return failure(page.response, self.steps, self.actions)

    def required_action(self, page: Page) -> Page | Outcome:
        """Stops at a required action, except that a reset sets the same password again."""
        repeated = page.execution in self.actions
        self.actions.append(page.execution)
        if self.realm.binding != "reset" or page.execution != "UPDATE_PASSWORD" or repeated:
            return self.ended("action")
        return self.browser.open(page.action, {"password-new": users.PASSWORD, "password-confirm": users.PASSWORD})

    def follow_link(self) -> Page | Outcome:
        """Opens the reset link. The page does not name the mail step, so a tree has at most one."""
        (number,) = (number for number, name in enumerate(self.tree.names) if name in MAIL_STEPS)
        link = self.realm.mail.take(self.email, self.strategy.mail_wait_seconds(number))
        if link is None:
            return self.unanswerable(number)
        self.steps.append(f"{number} link")
        if self.request.get("elsewhere"):
            self.browser = Browser(self.browser.client)
        return self.browser.open(link)

    def execution_page(self, page: Page, number: int) -> Page | Outcome:
        """Does what the strategy decides."""
        name = self.tree.names[number]
        if name == "spnego":
            # A browser without a Kerberos ticket submits this page by script, and the user never sees it.
            return self.browser.open(page.action, {})
        move = self.strategy.move(number, name, self.steps, "tryAnotherWay" in page.fields)
        if move == "give up":
            return self.ended("stopped")
        if move == "switch":
            return self.switch(page, number)
        if move == "unanswerable" or name not in answerable(self.realm.binding, self.username):
            return self.unanswerable(number)
        self.steps.append(f"{number} {move}")
        if name in WEBAUTHN_TYPES:
            user_id = users.user_id(self.realm.name, self.username)
            return self.browser.open(page.action, webauthn.assertion(page.action, page.response.text, user_id))
        return self.browser.open(page.action, self.answer(name, move == "right"))

    def unanswerable(self, number: int) -> Outcome:
        """Ends the run on the page of an execution."""
        self.steps.append(f"{number} unanswerable")
        return self.ended("stopped")

    def switch(self, page: Page, number: int) -> Page | Outcome:
        """Uses "try another way"."""
        selector = self.browser.open(page.action, {"tryAnotherWay": "on"})
        ids = selector.fields.get("authenticationExecution")
        if not ids:
            raise ServerError(f"status {selector.response.status} after try another way on execution {number}")
        offered = [self.tree.numbers[execution_id] for execution_id in ids]
        chosen = self.strategy.select(number, offered)
        if chosen is None:
            return self.unanswerable(number)
        self.steps.append(f"{number} switch {chosen} of {','.join(map(str, offered))}")
        return self.browser.open(selector.action, {"authenticationExecution": ids[offered.index(chosen)]})

    def answer(self, name: str, right: bool) -> dict[str, str]:
        """Fills in the form of an authenticator."""
        password = users.PASSWORD if right else users.WRONG_PASSWORD
        match name:
            case "up":
                return {"username": self.username, "password": password}
            case "pw":
                return {"password": password}
            case "otp" | "cotp":
                return {"otp": users.otp(right)}
            case "recovery":
                return {"recoveryCodeInput": users.RECOVERY_CODE if right else users.RECOVERY_CODE[::-1]}
            case "form":
                passwords = {"password": users.PASSWORD, "password-confirm": password}
                return users.profile(self.realm.name, self.username) | passwords
            case _:
                return {"username": self.username if right else "unknown"}


def scope(request: Request) -> str:
    """Returns the `scope` parameter."""
    return "openid phone" if request.get("scope") else "openid"


def direct_grant(realm: Realm, tree: BoundTree, request: Request) -> Outcome:
    """Requests tokens with the password grant."""
    grant = {"grant_type": "password", "username": request["user"], "scope": scope(request)}
    if request["password"] != "absent":
        grant["password"] = users.PASSWORD if request["password"] == "right" else users.WRONG_PASSWORD
    if request["otp"] != "absent":
        grant["otp"] = users.otp(request["otp"] == "right")
    return token_request(realm, tree, grant, [], [])


def token_request(
    realm: Realm, tree: BoundTree, grant: dict[str, str], steps: list[str], actions: list[str]
) -> Outcome:
    """Calls the token endpoint and reads `acr` from the access token."""
    response = realm.admin.client.post_form(f"{realm.endpoints}/token", grant | {"client_id": tree.client_id})
    if response.status != 200:
        return failure(response, steps, actions)
    payload = json.loads(response.text)["access_token"].split(".")[1]
    claims = json.loads(base64.urlsafe_b64decode(payload + "=="))
    return {"steps": steps, "actions": actions, "end": "tokens", "acr": claims["acr"]}


def failure(response: Response, steps: list[str], actions: list[str]) -> Outcome:
    """Describes an error page, an error redirect or an error in JSON."""
    page = Page(response)
    if "json" in response.headers.get("Content-Type", ""):
        body = json.loads(response.text)
        error = body.get("error_description") or body.get("error", "")
    elif page.says("Access denied"):
        return {"steps": steps, "actions": actions, "end": "denied"}
    else:
        error = parameter(page.location, "error") or (page.texts[-1] if page.texts else "")
    error = error[:MAX_ERROR_LENGTH]
    return {"steps": steps, "actions": actions, "end": "refused", "status": response.status, "error": error}

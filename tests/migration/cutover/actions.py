"""What users and applications do, on either server."""

import base64
import json
import time
from urllib.parse import urljoin

from recorder.client import PASSWORD, Browser, Client, Json, Page, Response, otp, send
from recorder.realms import OTP_SECRET

REGISTRATION = "/realms/shop/clients-registrations/default"


def claims(token: str) -> Json:
    return dict(json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "==")))


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


def client_of(port: int, session: Json) -> Client:
    return Client(port, session["realm"], session["client"])


def refresh(port: int, session: Json) -> Response:
    token = session["tokens"]["refresh_token"]
    return client_of(port, session).post("token", grant_type="refresh_token", refresh_token=token)


def sign_in(browser: Browser, page: Response, username: str, **fields: str) -> Response:
    """Answers the login pages. With organizations, the username has a page of its own."""
    if "password" not in Page(page).fields:
        page = browser.submit(page, username=username, **fields)
    return browser.submit(page, username=username, password=PASSWORD, **fields)


def current_otp() -> str:
    return otp(OTP_SECRET, int(time.time()) // 30)


def follow(port: int, link: str, fields: dict[str, str]) -> Response:
    """Opens an emailed link in a new browser, confirms it and fills in its form. Stops at an error page."""
    browser = Browser(port)
    page = browser.open(link)
    if page.status == 200 and (confirm := [url for url in Page(page).links if "action-token" in url]):
        page = browser.open(urljoin(page.url, confirm[0]))
    return browser.submit(page, **fields) if page.status == 200 and Page(page).action else page


def register(port: int, initial_access_token: str, client_id: str) -> Response:
    return send(port, "POST", REGISTRATION, bearer(initial_access_token), {"clientId": client_id})


def stored_token(port: int, session: Json) -> Json:
    """Returns the identity provider's token response."""
    headers = bearer(session["tokens"]["access_token"])
    return dict(send(port, "GET", "/realms/shop/broker/up/token", headers).json())

"""What must be true after a cut-over, for a recorded Keycloak and for a live one. A restarted Keycloak passes too."""

import html
import re
from dataclasses import dataclass
from functools import cached_property
from urllib.parse import parse_qsl, urlsplit

from recorder.client import (
    HOSTNAME,
    PASSWORD,
    Admin,
    Browser,
    Client,
    Json,
    Page,
    Response,
    send,
)

from . import actions, realms, saml, sharing
from .actions import bearer, claims
from .network import LogoutReceiver
from .verdicts import Verdicts, expect

KEPT_CLAIMS = ["iss", "sub", "azp", "typ", "sid", "acr", "auth_time", "preferred_username"]
# Fields of the admin API's users, credentials, federated identities, groups, roles and sessions.
KEPT_FIELDS = [
    *("id", "name", "username", "email", "emailVerified", "firstName", "lastName", "enabled", "createdTimestamp"),
    *("type", "createdDate", "identityProvider", "userId", "start", "ipAddress", "rememberMe", "clients"),
]
EVENT_FIELDS = ["id", "time", "type", "userId", "sessionId", "clientId", "details", "operationType", "resourcePath"]


def pick(entity: Json, names: list[str]) -> Json:
    return {name: entity[name] for name in names if name in entity}


def query(url: str) -> dict[str, str]:
    return dict(parse_qsl(urlsplit(url).query))


def sid(session: Json) -> str:
    return str(claims(session["tokens"]["id_token"])["sid"])


def expect_invalid_grant(response: Response) -> None:
    assert response.status in (400, 401) and '"invalid_grant"' in response.text, (response.status, response.text[:200])


@dataclass
class Checks:
    """Presents everything in a manifest, unmodified, to the server at `port`."""

    port: int
    held: Json
    receiver: LogoutReceiver

    def run(self, verdicts: Verdicts, stage: str) -> None:
        """Runs every check. The later ones spend links and end sessions."""
        held, sessions = self.held, self.held["sessions"]
        for check_one, names in [
            (self.admin_api_lists_the_same, held["admin_answers"]),
            (self.events_are_kept, held["events"]),
            (self.access_token_works, sessions),
            (self.refresh_keeps_the_claims, sessions),
            (self.cookie_signs_in_silently, [name for name in sessions if sessions[name]["cookies"]]),
            (self.ended_session_stays_ended, held["ended"]),
            (self.spent_refresh_token_is_refused, held["spent"]),
            (self.service_token_is_active_unless_revoked, held["service_tokens"]),
            (self.used_link_is_refused, [name for name in held["links"] if name.startswith("used")]),
        ]:
            for name in names:
                with verdicts.check(f"{stage}: {check_one.__name__}: {name}"):
                    check_one(name)
        for check in [
            self.revoked_access_token_is_inactive,
            self.only_current_passwords_work,
            self.otp_is_still_required,
            self.consent_is_not_asked_again,
            self.stored_provider_token_is_kept,
            self.pending_link_works_once,
            self.reset_link_sets_a_password,
            self.invitation_makes_a_member,
            self.invitation_opens_the_registration,
            self.shared_resources_keep_their_ids_and_grants,
            self.only_the_current_registration_token_works,
            self.initial_access_token_keeps_its_count,
            self.open_login_form_starts_again,
            self.saml_login_keeps_the_session_index,
            self.saml_logout_finds_the_session_by_its_index,
            self.saml_logout_request_names_the_old_index,
            self.logout_names_the_old_sid_in_both_channels,
            self.administrator_ends_a_session_by_its_old_id,
            self.brokered_logout_continues_at_the_provider,
            self.offline_token_can_be_revoked,
        ]:
            with verdicts.check(f"{stage}: {check.__name__}"):
                check()

    @cached_property
    def admin(self) -> Admin:
        """Keycloak's administrator, with the password from there."""
        return Admin(self.port)

    @property
    def web(self) -> Client:
        return Client(self.port, "shop", "web")

    def browser(self, holder: Json) -> Browser:
        return Browser(self.port, dict(holder["cookies"]), within=f"{HOSTNAME}/realms/shop/")

    def is_active(self, token: str) -> bool:
        return bool(self.web.post("token/introspect", token=token).json()["active"])

    def userinfo(self, session: Json) -> Response:
        endpoint = actions.client_of(self.port, session).endpoint("userinfo")
        return send(self.port, "GET", endpoint, bearer(session["tokens"]["access_token"]))

    def log_out(self, session: Json) -> Response:
        url = f"{self.web.endpoint('logout')}?id_token_hint={session['tokens']['id_token']}"
        return self.browser(session).open(url)

    def expect_ended(self, session: Json) -> None:
        expect(self.userinfo(session).status, 401)
        expect(self.is_active(session["tokens"]["access_token"]), False)
        expect_invalid_grant(actions.refresh(self.port, session))
        answer = self.browser(session).open(self.web.authorization_url(prompt="none"))
        expect(query(answer.headers["Location"]).get("error"), "login_required")

    def expect_same_claims(self, token: str, old: str, names: list[str]) -> None:
        expect(pick(claims(token), names), pick(claims(old), names))

    def admin_api_lists_the_same(self, path: str) -> None:
        found = [pick(entity, KEPT_FIELDS) for entity in self.admin.get(path)]
        recorded = [pick(entity, KEPT_FIELDS) for entity in self.held["admin_answers"][path]]
        # Keycloak 26.4 has no creation time for the users of a realm's representation. Keyraft gives them one.
        undated = [each.get("id") for each in recorded if "createdTimestamp" not in each]
        for each in found:
            if each.get("id") in undated:
                each.pop("createdTimestamp", None)
        expect([each for each in found if each not in recorded], [each for each in recorded if each not in found])

    def events_are_kept(self, kind: str) -> None:
        found = [pick(event, EVENT_FIELDS) for event in self.admin.get(f"/shop/{kind}?max=1000")]
        recorded = [pick(event, EVENT_FIELDS) for event in self.held["events"][kind]]
        assert recorded
        expect([event for event in recorded if found.count(event) != 1], [])

    def access_token_works(self, name: str) -> None:
        session = self.held["sessions"][name]
        token = session["tokens"]["access_token"]
        if name == "administrator":
            send(self.port, "GET", "/admin/realms/shop/users/count", bearer(token)).ok()
            return
        answer = actions.client_of(self.port, session).post("token/introspect", token=token).json()
        expect(pick(answer, ["active", "sid"]), {"active": True, "sid": sid(session)})
        if name != "lightweight":
            expect(self.userinfo(session).json()["sub"], claims(session["tokens"]["id_token"])["sub"])

    def refresh_keeps_the_claims(self, name: str) -> None:
        """Uses Keycloak's refresh token, and then the one that it was exchanged for."""
        session = self.held["sessions"][name]
        tokens = old = session["tokens"]
        for _ in range(2):
            tokens = actions.refresh(self.port, session | {"tokens": tokens}).json()
            expect(tokens["session_state"], sid(session))
            for kind in ["access_token", "id_token", "refresh_token"]:
                self.expect_same_claims(tokens[kind], old[kind], KEPT_CLAIMS)
            now, before = claims(tokens["access_token"]), claims(old["access_token"])
            expect(set(now["scope"].split()), set(before["scope"].split()))
            expect(*(set(token.get("realm_access", {}).get("roles", [])) for token in (now, before)))
        if session["realm"] == "strict":
            expect_invalid_grant(actions.refresh(self.port, session))

    def cookie_signs_in_silently(self, name: str) -> None:
        """Uses Keycloak's cookies, and then those that the answer left."""
        session = self.held["sessions"][name]
        app, browser = actions.client_of(self.port, session), self.browser(session)
        for _ in range(2):
            answer = browser.open(app.authorization_url(prompt="none"))
            token = app.redeem(answer.code())["id_token"]
            self.expect_same_claims(token, session["tokens"]["id_token"], ["sub", "sid", "auth_time"])
            expect(query(answer.headers["Location"])["session_state"], sid(session))

    def ended_session_stays_ended(self, name: str) -> None:
        self.expect_ended(self.held["ended"][name])

    def spent_refresh_token_is_refused(self, name: str) -> None:
        expect_invalid_grant(actions.refresh(self.port, self.held["spent"][name]))

    def service_token_is_active_unless_revoked(self, name: str) -> None:
        expect(self.is_active(self.held["service_tokens"][name]), name == "valid")

    def used_link_is_refused(self, name: str) -> None:
        expect(actions.follow(self.port, self.held["links"][name], {"firstName": "Replayed"}).status, 400)
        expect(self.admin.get("/shop/users?firstName=Replayed"), [])

    def revoked_access_token_is_inactive(self) -> None:
        expect(self.is_active(self.held["revoked_access_token"]), False)

    def only_current_passwords_work(self) -> None:
        for username, password in self.held["passwords"]["accepted"].items():
            self.web.grant("password", username=username, password=password)
        for username, password in self.held["passwords"]["refused"].items():
            expect_invalid_grant(self.web.post("token", grant_type="password", username=username, password=password))

    def otp_is_still_required(self) -> None:
        browser = Browser(self.port)
        page = actions.sign_in(browser, browser.open(self.web.authorization_url()), "otp")
        browser.submit(page, otp=actions.current_otp()).code()

    def consent_is_not_asked_again(self) -> None:
        browser = Browser(self.port)
        page = browser.open(Client(self.port, "shop", "partner").authorization_url())
        actions.sign_in(browser, page, "consent").code()

    def stored_provider_token_is_kept(self) -> None:
        stored = actions.stored_token(self.port, self.held["sessions"]["brokered"])
        names = ["access_token", "refresh_token", "id_token"]
        expect(pick(stored, names), pick(self.held["stored_token"], names))

    def pending_link_works_once(self) -> None:
        actions.follow(self.port, self.held["links"]["pending"], {"firstName": "Moved"}).ok()
        changed = self.admin.get("/shop/users?firstName=Moved")
        expect([user["username"] for user in changed], [self.held["link_users"]["pending"]])
        self.used_link_is_refused("pending")

    def reset_link_sets_a_password(self) -> None:
        password = "chosen after the move"
        fields = {"password-new": password, "password-confirm": password}
        actions.follow(self.port, self.held["links"]["reset"], fields).ok()
        self.web.grant("password", username=self.held["link_users"]["reset"], password=password)

    def invitation_makes_a_member(self) -> None:
        page = actions.follow(self.port, self.held["links"]["invitation"], {})
        assert page.status < 400, page.text
        members = self.admin.get(f"{self.held['organization']}/members")
        expect([member["username"] for member in members], [self.held["link_users"]["invitation"]])

    def invitation_opens_the_registration(self) -> None:
        page = Browser(self.port).open(self.held["links"]["invitation_to_register"]).ok()
        assert "/login-actions/registration" in Page(page).action, page.text

    def shared_resources_keep_their_ids_and_grants(self) -> None:
        expect(sharing.observe(self.port, self.held["sharing"]), self.held["sharing"]["observed"])

    def only_the_current_registration_token_works(self) -> None:
        for name, status in [("replaced", 401), ("current", 200)]:
            headers = bearer(self.held["registration"][name])
            expect(send(self.port, "GET", f"{actions.REGISTRATION}/registered", headers).status, status)

    def initial_access_token_keeps_its_count(self) -> None:
        token = self.held["registration"]["initial"]
        expect([actions.register(self.port, token, name).status for name in ["second", "third"]], [201, 401])

    def open_login_form_starts_again(self) -> None:
        form = self.held["open_form"]
        browser = self.browser(form)
        page = browser.open(form["action"], {"username": "password", "password": PASSWORD})
        assert "username" in Page(page).fields, page.text
        answer = actions.sign_in(browser, page, "password")
        self.web.redeem(answer.code())
        expect(query(answer.headers["Location"])["state"], "left-open")

    def saml_login_keeps_the_session_index(self) -> None:
        page = self.browser(self.held["sessions"]["saml"]).open(saml.request_url("AuthnRequest"))
        expect(saml.subject(saml.posted(page, "SAMLResponse")), self.held["saml"]["saml"])

    def saml_logout_finds_the_session_by_its_index(self) -> None:
        session = self.held["sessions"]["saml_leaving"]
        page = self.browser(session).open(saml.logout_url(self.held["saml"]["saml_leaving"]))
        statuses = saml.posted(page, "SAMLResponse").findall(".//{*}StatusCode")
        expect([status.get("Value") for status in statuses], [f"{saml.URN}:status:Success"])
        self.expect_ended(session)

    def saml_logout_request_names_the_old_index(self) -> None:
        page = self.log_out(self.held["sessions"]["saml_notified"])
        expect(saml.subject(saml.posted(page, "SAMLRequest")), self.held["saml"]["saml_notified"])

    def expect_logout_token(self, session: Json) -> None:
        self.expect_same_claims(self.receiver.tokens.get(timeout=30), session["tokens"]["id_token"], ["sub", "sid"])

    def logout_names_the_old_sid_in_both_channels(self) -> None:
        session = self.held["sessions"]["leaving"]
        page = self.log_out(session).ok()
        self.expect_logout_token(session)
        frames = re.findall(f'src="({re.escape(realms.FRONT_CHANNEL_URL)}[^"]*)', html.unescape(page.text))
        expect([query(url)["sid"] for url in frames], [sid(session)])
        for name in ["leaving", "back_channel", "front_channel"]:
            self.expect_ended(self.held["sessions"][name])

    def administrator_ends_a_session_by_its_old_id(self) -> None:
        session = self.held["sessions"]["evicted"]
        self.admin.send("DELETE", f"/shop/sessions/{sid(session)}")
        self.expect_logout_token(session)
        self.expect_ended(session)

    def brokered_logout_continues_at_the_provider(self) -> None:
        location = self.log_out(self.held["sessions"]["brokered"]).headers.get("Location", "")
        expect(urlsplit(location).path, "/realms/upstream/protocol/openid-connect/logout")
        expect(query(location).get("id_token_hint"), self.held["stored_token"]["id_token"])

    def offline_token_can_be_revoked(self) -> None:
        session = self.held["sessions"]["offline"]
        self.web.post("revoke", token=session["tokens"]["refresh_token"]).ok()
        self.expect_ended(session)

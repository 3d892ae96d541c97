"""Uses a Keycloak, and lists in a manifest what its users and applications then hold."""

import copy
import html
import time
from urllib.parse import urlencode, urljoin

from recorder.client import (
    ADMIN_PASSWORD,
    HOSTNAME,
    PASSWORD,
    Admin,
    Browser,
    Client,
    Json,
    Page,
    send,
)
from recorder.listeners import Listeners
from recorder.realms import client, otp_credential, user

from . import actions, realms, saml, sharing

OFFLINE = "openid offline_access"


class Scenario:
    """A session's user has the session's name, unless it continues another session."""

    def __init__(self, port: int, mail: Listeners, logout_url: str, lifespan: int) -> None:
        self.port, self.mail, self.admin = port, mail, Admin(port)
        realms.create(self.admin, lifespan, mail.smtp_port, logout_url)
        acme = {"name": "acme", "domains": [{"name": "acme.test"}]}
        self.organization = f"/shop/organizations/{self.admin.create('/shop/organizations', acme)}"
        self.web = Client(port, "shop", "web")
        self.user_paths: dict[str, str] = {}
        self.sessions: Json = {}
        self.held: Json = {"sessions": self.sessions, "ended": {}, "spent": {}, "links": {}, "service_tokens": {}}

    def before_rehearsal(self) -> Json:
        self.direct_sessions()
        self.browser_sessions()
        self.brokered_session()
        self.saml_sessions()
        self.ended_sessions()
        self.rotate("rotation", "rotation_offline", "replayed")
        self.held["service_tokens"] = {"valid": self.service_token(), "revoked": self.revoke(self.service_token())}
        self.held["revoked_access_token"] = self.revoke(self.grant("careful")["tokens"]["access_token"])
        del self.sessions["careful"]
        self.held["links"]["used"] = self.use(self.profile_link("hal"))
        self.pending_links("early")
        self.registration()
        self.held["sharing"] = sharing.create(self.admin)
        self.held["passwords"] = {"accepted": {"password": PASSWORD, "forgetful": PASSWORD}, "refused": {}}
        return self.manifest()

    def after_rehearsal(self) -> Json:
        """Changes what the rehearsal has copied."""
        admin, paths = self.admin, self.user_paths
        admin.create("/shop/clients", client("late"))
        self.login("late", "late")
        self.join("late_sso", "remembered", "late")
        self.log_out("late_logout")
        self.revoke(self.end("late_revocation")["tokens"]["refresh_token"])
        admin.send("PUT", paths[self.end("disabled")["username"]], {"enabled": False})
        admin.send("DELETE", paths[self.end("deleted")["username"]])
        admin.send("PUT", f"{paths['forgetful']}/reset-password", {"type": "password", "value": "a newer password"})
        admin.send("DELETE", f"{paths['forgetful']}/role-mappings/realm", [admin.get("/shop/roles/buyer")])
        admin.send("DELETE", f"{paths['forgetful']}/groups/{admin.get('/shop/groups')[0]['id']}")
        self.held["passwords"] = {
            "accepted": {"password": PASSWORD, "late": PASSWORD, "forgetful": "a newer password"},
            "refused": dict.fromkeys(["forgetful", "disabled", "deleted"], PASSWORD),
        }
        self.rotate("rotation", "late_replayed")
        tokens, links = self.held["service_tokens"], self.held["links"]
        tokens |= {"revoked_late": self.revoke(tokens["valid"]), "valid": self.service_token()}
        links["used_late"] = self.use(links["pending"])
        self.pending_links("late")
        return self.manifest()

    def manifest(self) -> Json:
        browser = Browser(self.port)
        form = Page(browser.open(self.web.authorization_url(state="left-open")))
        users = [self.user_paths[name] for name in ["browser", "otp", "consent", "forgetful", "guest"]]
        parts = ["credentials", "federated-identity", "groups", "role-mappings/realm", "sessions"]
        lists = [f"/{realm}/users" for realm in realms.NAMES] + [f"{path}/{part}" for path in users for part in parts]
        return copy.deepcopy(self.held) | {
            "open_form": {"action": form.action, "cookies": browser.cookies},
            "admin_answers": {path: self.admin.get(path) for path in lists},
            "events": {kind: self.admin.get(f"/shop/{kind}?max=1000") for kind in ["events", "admin-events"]},
            "organization": self.organization,
            "recorded_at": int(time.time()),
        }

    def new_user(self, name: str, *credentials: Json, realm: str = "shop") -> str:
        """Creates a user, and returns the path in the admin API."""
        self.user_paths[name] = f"/{realm}/users/{self.admin.create(f'/{realm}/users', user(name, *credentials))}"
        return self.user_paths[name]

    def keep(self, name: str, app: Client, tokens: Json, cookies: Json, username: str = "") -> Json:
        session = {"realm": app.realm, "client": app.client_id, "username": username or name}
        self.sessions[name] = session | {"tokens": tokens, "cookies": dict(cookies)}
        return dict(self.sessions[name])

    def grant(self, name: str, client_id: str = "web", realm: str = "shop", scope: str = "openid") -> Json:
        """Signs a new user in with the password grant."""
        self.new_user(name, realm=realm)
        app = Client(self.port, realm, client_id)
        return self.keep(name, app, app.sign_in(name, scope=scope), {})

    def login(self, name: str, client_id: str = "web", then: Json | None = None, **fields: str) -> Json:
        """Signs a user in with a new browser. `then` answers the page that follows the password."""
        if name not in self.user_paths:
            self.new_user(name)
        app, browser = Client(self.port, "shop", client_id), Browser(self.port)
        page = actions.sign_in(browser, browser.open(app.authorization_url(nonce=name)), name, **fields)
        code = (browser.submit(page, **then) if then else page).code()
        return self.keep(name, app, app.redeem(code), browser.cookies)

    def join(self, name: str, first: str, client_id: str, scope: str = "openid") -> None:
        """Signs in to another client with the cookie of the session `first`."""
        app, browser = Client(self.port, "shop", client_id), Browser(self.port, dict(self.sessions[first]["cookies"]))
        tokens = app.redeem(browser.open(app.authorization_url(scope=scope)).code())
        self.keep(name, app, tokens, {} if scope == OFFLINE else browser.cookies, first)

    def direct_sessions(self) -> None:
        self.grant("password")
        self.grant("lightweight", "lightweight")
        for name in ["offline", "late_revocation"]:
            self.grant(name, scope=OFFLINE)
        for name in ["rotation", "rotation_unused", "replayed", "late_replayed"]:
            self.grant(name, realm="strict")
        self.grant("rotation_offline", realm="strict", scope=OFFLINE)
        cli = Client(self.port, "master", "admin-cli")
        tokens = cli.grant("password", username="admin", password=ADMIN_PASSWORD, scope="openid")
        self.keep("administrator", cli, tokens, {}, "admin")

    def browser_sessions(self) -> None:
        for name in ["browser", "forgetful"]:
            path = self.new_user(name)
            self.admin.send("POST", f"{path}/role-mappings/realm", [self.admin.get("/shop/roles/buyer")])
            self.admin.send("PUT", f"{path}/groups/{self.admin.get('/shop/groups')[0]['id']}")
        for name in ["browser", "leaving", "late_logout", "disabled", "deleted"]:
            self.login(name)
        self.join("sso", "browser", "blog")
        self.join("back_channel", "leaving", "back-channel")
        self.join("front_channel", "leaving", "front-channel")
        self.login("evicted", "back-channel")
        self.login("remembered", rememberMe="on")
        self.login("pairwise", "pairwise")
        self.login("consent", "partner", then={"accept": "Yes"})
        self.new_user("otp", otp_credential("totp"))
        self.login("otp", then={"otp": actions.current_otp()})

    def brokered_session(self) -> None:
        here, there = (Browser(self.port, within=f"{HOSTNAME}/realms/{name}/") for name in ["shop", "upstream"])
        request = here.open(self.web.authorization_url(kc_idp_hint="up")).headers["Location"]
        answer = actions.sign_in(there, there.open(request), "guest").headers["Location"]
        tokens = self.web.redeem(here.open(answer).code())
        session = self.keep("brokered", self.web, tokens, here.cookies, "guest")
        self.user_paths["guest"] = f"/shop/users/{actions.claims(tokens['id_token'])['sub']}"
        self.held["stored_token"] = actions.stored_token(self.port, session)

    def saml_sessions(self) -> None:
        self.held["saml"] = {}
        for name in ["saml", "saml_leaving", "saml_notified"]:
            browser = Browser(self.port, self.login(name)["cookies"])
            page = browser.open(saml.request_url("AuthnRequest"))
            self.held["saml"][name] = saml.subject(saml.posted(page, "SAMLResponse"))

    def end(self, name: str) -> Json:
        """Lists a session as ended, and returns it."""
        self.held["ended"][name] = self.sessions.pop(name)
        return dict(self.held["ended"][name])

    def log_out(self, name: str) -> None:
        session = self.end(name)
        url = f"{self.web.endpoint('logout')}?id_token_hint={session['tokens']['id_token']}"
        Browser(self.port, dict(session["cookies"])).open(url).ok()

    def ended_sessions(self) -> None:
        self.login("logout")
        self.join("offline_after_logout", "logout", "blog", OFFLINE)
        self.log_out("logout")
        self.login("admin_logout")
        self.admin.send("POST", f"{self.user_paths[self.end('admin_logout')['username']]}/logout")
        self.grant("revocation", scope=OFFLINE)
        self.revoke(self.end("revocation")["tokens"]["refresh_token"])

    def rotate(self, *names: str) -> None:
        """Refreshes sessions. Of the last one only the spent token is kept, because its replay ends the session."""
        # A token's time has whole seconds.
        time.sleep(1)
        for name in names[:-1]:
            session = self.sessions[name]
            app = actions.client_of(self.port, session)
            session["tokens"] = app.grant("refresh_token", refresh_token=session["tokens"]["refresh_token"])
        spent = self.held["spent"][names[-1]] = self.sessions.pop(names[-1])
        actions.refresh(self.port, spent).ok()

    def service_token(self) -> str:
        return self.web.grant("client_credentials")["access_token"]

    def revoke(self, token: str) -> str:
        self.web.post("revoke", token=token).ok()
        return token

    def profile_link(self, username: str) -> str:
        self.admin.send("PUT", f"{self.new_user(username)}/execute-actions-email", ["UPDATE_PROFILE"])
        return self.mail.next_link()

    def use(self, link: str) -> str:
        actions.follow(self.port, link, {"firstName": "Changed"}).ok()
        return link

    def pending_links(self, suffix: str) -> None:
        links = self.held["links"]
        users = self.held["link_users"] = {kind: f"{kind}_{suffix}" for kind in ["pending", "reset", "invitation"]}
        links["pending"] = self.profile_link(users["pending"])

        self.new_user(users["reset"])
        # A password from the link's own second could have been set with it.
        time.sleep(1)
        browser = Browser(self.port)
        page = browser.open(urljoin(HOSTNAME, "/realms/shop/login-actions/reset-credentials?client_id=web"))
        browser.submit(page, username=users["reset"]).ok()
        links["reset"] = self.mail.next_link()

        self.new_user(users["invitation"])
        form = urlencode({"email": f"{users['invitation']}@example.test"})
        self.admin.send("POST", f"{self.organization}/members/invite-user", form)
        # Keycloak escapes these links even in the plain text.
        links["invitation"] = html.unescape(self.mail.next_link())
        self.admin.send("POST", f"{self.organization}/members/invite-user", f"email=newcomer_{suffix}%40example.test")
        links["invitation_to_register"] = html.unescape(self.mail.next_link())

    def registration(self) -> None:
        """An initial access token with one use left, and a client whose registration access token was replaced."""
        initial = self.admin.send("POST", "/shop/clients-initial-access", {"count": 2, "expiration": 0}).json()["token"]
        created = actions.register(self.port, initial, "registered").json()
        replaced = created.pop("registrationAccessToken")
        updated = send(self.port, "PUT", f"{actions.REGISTRATION}/registered", actions.bearer(replaced), created).json()
        current = updated["registrationAccessToken"]
        self.held["registration"] = {"initial": initial, "replaced": replaced, "current": current}

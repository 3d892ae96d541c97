"""LDAP users of Keycloak. Keyraft reads an entry at the first request, so each kind is some user's first."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from itertools import product
from urllib.parse import quote

from recorder.client import Admin, Browser, Client, Json, send
from recorder.realms import client

from . import actions, openldap
from .actions import bearer, claims
from .checks import expect_invalid_grant, pick, query
from .realms import LIFESPANS
from .verdicts import Verdicts, expect

NOT_IMPORTED = "ldap-not-imported"
IMPORTED = "ldap-imported"
REALMS = [NOT_IMPORTED, IMPORTED]
GROUP = "engineers"
KEPT_CLAIMS = ["sub", "preferred_username", "email", "groups"]


class History(Enum):
    """What happens to a user between the sign-in on Keycloak and the first request on Keyraft."""

    UNTOUCHED = "untouched"
    READ_BY_ID = "read"
    SEARCHED = "searched"
    DELETED = "deleted"


@dataclass
class Held:
    """The tokens and cookies of a browser's session, and the offline token of another session."""

    tokens: Json
    cookies: dict[str, str]
    offline_token: str


# Presents one token or cookie, and returns the user's claims. Returns `None` only for the protocol's own refusal.
Use = Callable[[Client, Held], Json | None]


def exchange(app: Client, token: str) -> Json | None:
    response = app.post("token", grant_type="refresh_token", refresh_token=token)
    if response.status != 200:
        expect_invalid_grant(response)
        return None
    expect(response.json()["session_state"], claims(token)["sid"])
    return claims(response.json()["access_token"])


def refresh(app: Client, held: Held) -> Json | None:
    return exchange(app, held.tokens["refresh_token"])


def offline(app: Client, held: Held) -> Json | None:
    return exchange(app, held.offline_token)


def userinfo(app: Client, held: Held) -> Json | None:
    response = send(app.port, "GET", app.endpoint("userinfo"), bearer(held.tokens["access_token"]))
    return None if response.status == 401 else dict(response.json())


def introspection(app: Client, held: Held) -> Json | None:
    answer = app.post("token/introspect", token=held.tokens["access_token"]).json()
    return dict(answer) if answer["active"] else None


def cookie(app: Client, held: Held) -> Json | None:
    answer = Browser(app.port, dict(held.cookies)).open(app.authorization_url(prompt="none"))
    if query(answer.headers.get("Location", "")).get("error") == "login_required":
        return None
    found = claims(app.redeem(answer.code())["access_token"])
    expect(found["sid"], claims(held.tokens["access_token"])["sid"])
    return found


USES: list[Use] = [refresh, offline, userinfo, introspection, cookie]


@dataclass
class DirectoryUser:
    realm: str
    username: str
    history: History
    first_use: Use
    held: Held

    def check(self, admin: Admin) -> None:
        """Presents one token or cookie first, and then all of them, to the administrator's server."""
        app, old = Client(admin.port, self.realm, "web"), claims(self.held.tokens["access_token"])
        if self.history is History.READ_BY_ID:
            expect(admin.get(f"/{self.realm}/users/{quote(old['sub'])}")["username"], self.username)
        elif self.history is History.SEARCHED:
            matches = admin.get(f"/{self.realm}/users?exact=true&username={self.username}")
            expect([match["id"] for match in matches], [old["sub"]])
        expected = None if self.history is History.DELETED else pick(old, KEPT_CLAIMS)
        for place, use in enumerate([self.first_use, *USES], start=1):
            answer = use(app, self.held)
            found = None if answer is None else pick(answer, KEPT_CLAIMS)
            assert found == expected, f"use {place}, {use.__name__}: {found!r} instead of {expected!r}"


class Directory:
    """Two realms on Keycloak with the same directory. Only the one that imports users maps their groups."""

    def __init__(self, admin: Admin, ldap: openldap.OpenLdap, lifespan: int) -> None:
        self.admin, self.ldap = admin, ldap
        ldap.add_group(GROUP)
        for realm in REALMS:
            web = client("web", protocolMappers=[groups_claim()])
            admin.create("", dict.fromkeys(LIFESPANS, lifespan) | {"realm": realm, "enabled": True, "clients": [web]})
            provider_id = admin.create(f"/{realm}/components", provider(ldap.url, imports=realm == IMPORTED))
            if realm == IMPORTED:
                admin.create(f"/{realm}/components", group_mapper(provider_id))

    def sign_in_users(self, prefix: str) -> list[DirectoryUser]:
        """Signs in a new user for each combination of realm, history and first use."""
        users = []
        for realm, history, first_use in product(REALMS, History, USES):
            username = f"{prefix}.{realm}.{history.value}.{first_use.__name__}"
            self.ldap.add_person(username, GROUP)
            users.append(DirectoryUser(realm, username, history, first_use, self.sign_in(realm, username)))
            if history is History.DELETED:
                self.ldap.delete_person(username)
        return users

    def sign_in(self, realm: str, username: str) -> Held:
        app, browser = Client(self.admin.port, realm, "web"), Browser(self.admin.port)
        tokens = app.redeem(actions.sign_in(browser, browser.open(app.authorization_url()), username).code())
        issued = claims(tokens["access_token"])
        # The id of a user who is not imported is `f:PROVIDER:USERNAME`.
        expect(issued["sub"].startswith("f:"), realm == NOT_IMPORTED)
        expect(issued.get("groups"), [GROUP] if realm == IMPORTED else None)
        return Held(tokens, browser.cookies, app.sign_in(username, scope="openid offline_access")["refresh_token"])


def check(verdicts: Verdicts, stage: str, admin: Admin, users: list[DirectoryUser]) -> None:
    for user in users:
        with verdicts.check(f"{stage}: LDAP user {user.username}"):
            user.check(admin)


def component(provider_id: str, provider_type: str, settings: dict[str, str]) -> Json:
    config = {name: [value] for name, value in settings.items()}
    return {"name": provider_id, "providerId": provider_id, "providerType": provider_type, "config": config}


def provider(url: str, imports: bool) -> Json:
    settings = {
        "vendor": "other",
        "editMode": "READ_ONLY",
        "importEnabled": str(imports).lower(),
        "connectionUrl": url,
        "authType": "simple",
        "bindDn": openldap.BIND_DN,
        "bindCredential": openldap.BIND_PASSWORD,
        "usersDn": openldap.PEOPLE,
        "userObjectClasses": "inetOrgPerson, organizationalPerson",
        "usernameLDAPAttribute": "uid",
        "rdnLDAPAttribute": "uid",
        "uuidLDAPAttribute": "entryUUID",
    }
    return component("ldap", "org.keycloak.storage.UserStorageProvider", settings)


def group_mapper(provider_id: str) -> Json:
    """In the mode `READ_ONLY`, Keycloak's database has no membership."""
    settings = {
        "mode": "READ_ONLY",
        "groups.dn": openldap.GROUPS,
        "group.name.ldap.attribute": "cn",
        "group.object.classes": "groupOfNames",
        "membership.ldap.attribute": "member",
        "membership.attribute.type": "DN",
        "preserve.group.inheritance": "false",
        "user.roles.retrieve.strategy": "LOAD_GROUPS_BY_MEMBER_ATTRIBUTE",
    }
    mapper = component("group-ldap-mapper", "org.keycloak.storage.ldap.mappers.LDAPStorageMapper", settings)
    return mapper | {"parentId": provider_id}


def groups_claim() -> Json:
    targets = {f"{target}.token.claim": "true" for target in ["access", "userinfo", "introspection"]}
    return {
        "name": "groups",
        "protocol": "openid-connect",
        "protocolMapper": "oidc-group-membership-mapper",
        "config": targets | {"claim.name": "groups", "full.path": "false"},
    }

"""The realms that are created on Keycloak."""

from recorder.client import CLIENT_SECRET, HOSTNAME, Admin, Json
from recorder.realms import SMTP, client, user

from . import saml

NAMES = ["master", "shop", "strict", "upstream"]
FRONT_CHANNEL_URL = "https://app.example.test/signed-out"
LIFESPANS = [
    "accessTokenLifespan",
    "actionTokenGeneratedByAdminLifespan",
    "actionTokenGeneratedByUserLifespan",
    "offlineSessionIdleTimeout",
    "ssoSessionIdleTimeout",
    "ssoSessionMaxLifespan",
]


def create(admin: Admin, lifespan: int, smtp_port: int, logout_url: str) -> None:
    """Creates the realms. Their sessions, tokens and links last `lifespan` seconds."""
    common: Json = dict.fromkeys(LIFESPANS, lifespan) | {"enabled": True}
    admin.send("PUT", "/master", common)
    admin.sign_in()
    broker = client("broker", redirectUris=[f"{HOSTNAME}/realms/shop/*"])
    admin.create("", common | {"realm": "upstream", "clients": [broker], "users": [user("guest")]})
    admin.create("", common | {"realm": "strict", "revokeRefreshToken": True, "clients": [client("web")]})
    shop = {
        "realm": "shop",
        # Cheap, for its many users. The other realms keep Argon2.
        "passwordPolicy": "hashAlgorithm(pbkdf2-sha256) and hashIterations(1000)",
        "rememberMe": True,
        "resetPasswordAllowed": True,
        "organizationsEnabled": True,
        "eventsEnabled": True,
        "adminEventsEnabled": True,
        "adminEventsDetailsEnabled": True,
        # The checks run twice within one period.
        "otpPolicyType": "totp",
        "otpPolicyAlgorithm": "HmacSHA1",
        "otpPolicyDigits": 6,
        "otpPolicyPeriod": 30,
        "otpPolicyLookAheadWindow": 1,
        "otpPolicyCodeReusable": True,
        "smtpServer": SMTP | {"host": "127.0.0.1", "port": str(smtp_port)},
        "roles": {"realm": [{"name": "buyer"}, {"name": "seller"}]},
        "groups": [{"name": "staff", "realmRoles": ["seller"]}],
        "clients": shop_clients(logout_url),
        "identityProviders": [provider(admin.port)],
        # The user profile refuses these names, but a realm's representation may have them.
        "users": [user("mia") | {"lastName": "${SHOP_SECRET}"}, user("ned") | {"lastName": "${x:y} Ltd"}],
    }
    admin.create("", common | shop)


def shop_clients(logout_url: str) -> list[Json]:
    pairwise = {
        "name": "pairwise",
        "protocol": "openid-connect",
        "protocolMapper": "oidc-sha256-pairwise-sub-mapper",
        "config": {"pairwiseSubAlgorithmSalt": "a pinch"},
    }
    back_channel = {"backchannel.logout.url": logout_url, "backchannel.logout.session.required": "true"}
    front_channel = {"frontchannel.logout.url": FRONT_CHANNEL_URL, "frontchannel.logout.session.required": "true"}
    return [
        client("web", serviceAccountsEnabled=True),
        client("blog"),
        client("partner", consentRequired=True),
        client("pairwise", protocolMappers=[pairwise]),
        client("lightweight", {"client.use.lightweight.access.token.enabled": "true"}),
        client("back-channel", back_channel),
        client("front-channel", front_channel, frontchannelLogout=True),
        saml.CLIENT,
    ]


def provider(port: int) -> Json:
    path = "/realms/upstream/protocol/openid-connect"
    config = {
        "clientId": "broker",
        "clientSecret": CLIENT_SECRET,
        "clientAuthMethod": "client_secret_post",
        "authorizationUrl": f"{HOSTNAME}{path}/auth",
        "tokenUrl": f"http://127.0.0.1:{port}{path}/token",
        "logoutUrl": f"{HOSTNAME}{path}/logout",
    }
    return {"alias": "up", "providerId": "oidc", "storeToken": True, "addReadTokenRoleOnCreate": True, "config": config}

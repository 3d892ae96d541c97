"""Translates flow trees into a realm representation, with one client for each tree."""

import uuid
from collections.abc import Mapping

from . import users
from .templates import SECOND_FACTORS
from .tree import Flow, walk

Json = dict[str, object]

REDIRECT_URI = "http://127.0.0.1/callback"
"""Recognized in `Location` headers and never requested."""

REQUIREMENTS = {"R": "REQUIRED", "A": "ALTERNATIVE", "C": "CONDITIONAL", "D": "DISABLED"}
CLIENT_OVERRIDES = {"browser": "browser", "direct-grant": "direct_grant", SECOND_FACTORS: "browser"}
USED_CREDENTIALS = {
    "used-otp": "otp",
    "used-pw": "password",
    "used-webauthn": "webauthn",
    "used-passwordless": "webauthn-passwordless",
    "used-recovery": "recovery-authn-codes",
}

PROVIDERS_WITHOUT_CONFIG = {
    "cookie": "auth-cookie",
    "up": "auth-username-password-form",
    "user": "auth-username-form",
    "pw": "auth-password-form",
    "otp": "auth-otp-form",
    "webauthn": "webauthn-authenticator",
    "passwordless": "webauthn-authenticator-passwordless",
    "recovery": "auth-recovery-authn-code-form",
    "spnego": "auth-spnego",
    "redirector": "identity-provider-redirector",
    "allow": "allow-access-authenticator",
    "deny": "deny-access-authenticator",
    "dg-user": "direct-grant-validate-username",
    "dg-pw": "direct-grant-validate-password",
    "dg-otp": "direct-grant-validate-otp",
    "choose": "reset-credentials-choose-user",
    "reset-pw": "reset-password",
    "reset-otp": "reset-otp",
    "configured": "conditional-user-configured",
}
FORM_ACTIONS = ["registration-user-creation", "registration-password-action"]


def provider(name: str, alias: str) -> tuple[str, dict[str, str]]:
    """Returns the provider id and configuration for a name in the tree whose top-level flow is `alias`."""
    negated = name.startswith("!")
    kind, _, checked_flow = name.removeprefix("!").partition(":")
    negate = str(negated).lower()
    match kind:
        case "mail" | "mail-force":
            return "reset-credential-email", {"force-login": str(kind == "mail-force").lower()}
        case "role":
            return "conditional-user-role", {"condUserRole": "staff", "negate": negate}
        case "attr":
            attribute = {"attribute_name": "tier", "attribute_expected_value": "gold"}
            return "conditional-user-attribute", attribute | {"not": negate}
        case "scope":
            return "conditional-client-scope", {"client_scope": "phone", "negate": negate}
        case "cotp":
            # Keycloak decides on enrolment by every such configuration in the realm, so all trees have the same one.
            return "auth-conditional-otp-form", {"skipOtpRole": "staff"}
        case _ if kind in USED_CREDENTIALS:
            credential = USED_CREDENTIALS[kind]
            return "conditional-credential", {"credentials": credential, "included": str(not negated).lower()}
        case "ran":
            result = "not-executed" if negated else "executed"
            return "conditional-sub-flow-executed", {"flow_to_check": f"{alias}-{checked_flow}", "check_result": result}
        case _ if kind.startswith("loa"):
            max_age = "0" if kind.endswith("-0") else "36000"
            return "conditional-level-of-authentication", {"loa-condition-level": kind[3], "loa-max-age": max_age}
        case _:
            return PROVIDERS_WITHOUT_CONFIG[kind], {}


class Flows:
    """The `authenticationFlows` and `authenticatorConfig` of a realm."""

    def __init__(self) -> None:
        self.flows: list[Json] = []
        self.configs: list[Json] = []

    def add_tree(self, alias: str, tree: Flow) -> str:
        """Adds a top-level flow and returns its id. Sub-flows and configurations are named `{alias}-{number}`."""
        numbers = {execution: number for number, execution in enumerate(walk(tree))}

        def executions(flow: Flow) -> list[Json]:
            result = []
            for execution in flow:
                own_alias = f"{alias}-{numbers[execution]}"
                entry: Json = {"requirement": REQUIREMENTS[execution.requirement]}
                if not execution.name:
                    self.add_flow(own_alias, executions(execution.children))
                    entry |= {"authenticatorFlow": True, "flowAlias": own_alias}
                elif execution.name == "form":
                    actions: list[Json] = [{"requirement": "REQUIRED", "authenticator": name} for name in FORM_ACTIONS]
                    self.add_flow(own_alias, actions, kind="form-flow")
                    entry |= {"authenticatorFlow": True, "flowAlias": own_alias}
                    entry["authenticator"] = "registration-page-form"
                else:
                    entry["authenticator"], config = provider(execution.name, alias)
                    if config:
                        self.configs.append({"alias": own_alias, "config": config})
                        entry["authenticatorConfig"] = own_alias
                result.append(entry)
            return result

        return self.add_flow(alias, executions(tree), top_level=True)

    def add_flow(self, alias: str, executions: list[Json], kind: str = "basic-flow", top_level: bool = False) -> str:
        """Adds one flow and returns its id."""
        flow_id = str(uuid.uuid4())
        ordered = [{"priority": 10 * (index + 1)} | execution for index, execution in enumerate(executions)]
        flow: Json = {"id": flow_id, "alias": alias, "providerId": kind, "topLevel": top_level, "builtIn": False}
        self.flows.append(flow | {"authenticationExecutions": ordered})
        return flow_id


def client(client_id: str, overrides: dict[str, str]) -> Json:
    """Returns a public client."""
    return {
        "clientId": client_id,
        "publicClient": True,
        "standardFlowEnabled": True,
        "directAccessGrantsEnabled": True,
        "redirectUris": [REDIRECT_URI],
        "defaultClientScopes": ["acr"],
        "optionalClientScopes": ["phone"],
        "authenticationFlowBindingOverrides": overrides,
    }


def realm(name: str, binding: str, trees: Mapping[str, Flow], smtp_port: int) -> Json:
    """Returns a realm with a flow and a client for each alias in `trees`. Its hashes and keys are cheap to compute."""
    flows, clients = Flows(), []
    for alias, tree in trees.items():
        flow_id = flows.add_tree(alias, tree)
        clients.append(client(alias, {CLIENT_OVERRIDES[binding]: flow_id} if binding in CLIENT_OVERRIDES else {}))
    acr_mapper = {
        "name": "acr",
        "protocol": "openid-connect",
        "protocolMapper": "oidc-acr-mapper",
        "config": {"access.token.claim": "true", "id.token.claim": "true"},
    }
    keys = {"ecdsa-generated": {}, "hmac-generated": {"algorithm": ["HS512"]}, "aes-generated": {}}
    return {
        "realm": name,
        "enabled": True,
        "registrationAllowed": binding == "registration",
        "resetPasswordAllowed": binding == "reset",
        "passwordPolicy": "hashAlgorithm(pbkdf2-sha256) and hashIterations(1)",
        "otpPolicyType": "totp",
        "otpPolicyAlgorithm": "HmacSHA1",
        "otpPolicyDigits": 6,
        "otpPolicyPeriod": users.OTP_PERIOD_SECONDS,
        "otpPolicyLookAheadWindow": 1,
        "otpPolicyCodeReusable": True,
        "defaultSignatureAlgorithm": "ES256",
        "smtpServer": {"host": "127.0.0.1", "port": str(smtp_port), "from": "server@example.test"},
        "components": {
            "org.keycloak.keys.KeyProvider": [
                {"name": kind, "providerId": kind, "config": {"priority": ["100"], **config}}
                for kind, config in keys.items()
            ]
        },
        "roles": {"realm": [{"name": "staff"}]},
        "users": [users.representation(name, username) for username in users.of_binding(binding)],
        "clientScopes": [
            {"name": "acr", "protocol": "openid-connect", "protocolMappers": [acr_mapper]},
            {"name": "phone", "protocol": "openid-connect"},
        ],
        "clients": clients,
        "authenticationFlows": flows.flows,
        "authenticatorConfig": flows.configs,
    }

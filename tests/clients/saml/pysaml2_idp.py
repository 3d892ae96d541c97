"""pysaml2 as the identity provider of a realm: signatures, encryption, a tampered response and logout."""

import base64
from pathlib import Path
from typing import Any

from agent import Agent, Message, PageError
from keys import KeyPair
from pysaml2_entity import (
    binding_of,
    configure,
    expect_signed_query,
    metadata,
    to_message,
)
from saml2 import BINDING_HTTP_POST as POST
from saml2 import BINDING_HTTP_REDIRECT as REDIRECT
from saml2 import saml, samlp
from saml2.config import IdPConfig
from saml2.server import Server as Saml2Server
from server import ALICE, Realm, Server, expect
from shop import Shop

SITE = "https://idp.example"
ENTITY_ID = f"{SITE}/metadata"
ALIAS = "pysaml2"
CALLBACK = "https://shop.example/callback"
IDENTITY = {"mail": [ALICE["email"]], "givenName": [ALICE["firstName"]], "sn": [ALICE["lastName"]]}
SERVICE = {
    "endpoints": {
        "single_sign_on_service": [(f"{SITE}/sso", REDIRECT), (f"{SITE}/sso", POST)],
        "single_logout_service": [(f"{SITE}/slo", REDIRECT), (f"{SITE}/slo", POST)],
    },
    "want_authn_requests_signed": True,
    "policy": {"default": {"lifetime": {"minutes": 5}, "name_form": saml.NAME_FORMAT_URI}},
}


class IdentityProvider:
    """Registers itself at a realm, and trusts the realm's service provider metadata."""

    def __init__(self, realm: Realm, keys: KeyPair) -> None:
        self.realm, self.keys, self.shop = realm, keys, Shop(realm, CALLBACK)
        own_metadata = metadata(configure(IdPConfig(), ENTITY_ID, keys, {"idp": SERVICE}, None))
        realm.provider_from_metadata(ALIAS, own_metadata, {"entityId": realm.issuer})
        self.name_id = saml.NameID(format=saml.NAMEID_FORMAT_PERSISTENT, text="a-7f3c")
        self.session_index = ""
        self.reconfigure({})

    def reconfigure(self, config: dict[str, str]) -> None:
        self.realm.update_provider(ALIAS, config)
        descriptor = self.realm.document(f"/broker/{ALIAS}/endpoint/descriptor")
        self.idp = Saml2Server(config=configure(IdPConfig(), ENTITY_ID, self.keys, {"idp": SERVICE}, descriptor))

    def parse(self, parser: Any, message: Message) -> Any:
        fields = message.fields
        signature = {"sigalg": fields.get("SigAlg"), "signature": fields.get("Signature")}
        request = parser(fields["SAMLRequest"], binding_of(message), fields.get("RelayState"), **signature)
        return request.message

    def respond(self, agent: Agent, method: str = "POST", **protection: bool) -> Message:
        """Starts a login at the realm, and returns the response that pysaml2 gives the browser."""
        message = agent.open(self.shop.login_url(ALIAS))
        expect((message.method, message.endpoint), (method, f"{SITE}/sso"))
        arguments = self.idp.response_args(self.parse(self.idp.parse_authn_request, message), [POST])
        authn = {"class_ref": saml.AUTHN_PASSWORD}
        response = self.idp.create_authn_response(
            IDENTITY, name_id=self.name_id, authn=authn, **arguments, **protection
        )
        if not protection.get("encrypt_assertion"):
            self.session_index = samlp.response_from_string(str(response)).assertion[0].authn_statement[0].session_index
        relay_state = message.fields["RelayState"]
        http = self.idp.apply_binding(POST, str(response), arguments["destination"], relay_state, response=True)
        return to_message(http)

    def login(self, method: str = "POST", **protection: bool) -> Agent:
        agent = Agent(self.realm.server)
        expect_code(agent.send(self.respond(agent, method, **protection)))
        return agent


def expect_code(message: Message) -> None:
    assert message.endpoint == CALLBACK and "code" in message.fields, message.url


def expect_refused(agent: Agent, message: Message) -> None:
    try:
        raise AssertionError(f"the response led to {agent.send(message).url}")
    except PageError as error:
        expect(error.status, 400)


def check_refusals(idp: IdentityProvider, realm: Realm) -> None:
    agent = Agent(realm.server)
    for protection in ({"sign_response": True}, {"sign_assertion": True}):
        message = idp.respond(agent, "POST", **protection)
        assert ALICE["email"] in message.posted_response(), message.posted_response()
        tampered = message.posted_response().replace(ALICE["email"], "mallory@example.com")
        message.fields["SAMLResponse"] = base64.b64encode(tampered.encode()).decode()
        expect_refused(agent, message)
    expect_refused(agent, idp.respond(agent, sign_response=False, sign_assertion=False))
    expect(realm.admin("GET", "/users").json(), [])


def check_logout_from_the_realm(idp: IdentityProvider, realm: Realm, method: str) -> None:
    agent = Agent(realm.server)
    callback = agent.send(idp.respond(agent, method, sign_response=True))
    realm.expect_brokered_alice()
    message = agent.open(idp.shop.logout_url(callback.url))
    expect((message.method, message.endpoint), (method, f"{SITE}/slo"))
    request = idp.parse(idp.idp.parse_logout_request, message)
    expect((request.name_id.text, request.session_index[0].text), (idp.name_id.text, idp.session_index))
    binding, is_post = binding_of(message), method == "POST"
    response = idp.idp.create_logout_response(request, [POST], sign=is_post)
    destination = f"{realm.issuer}/broker/{ALIAS}/endpoint"
    relay_state = message.fields["RelayState"]
    http = idp.idp.apply_binding(binding, str(response), destination, relay_state, response=True, sign=not is_post)
    expect(agent.send(to_message(http)).url, f"{CALLBACK}?state=bye")
    expect(realm.session_count(), 0)


def check_logout_from_the_provider(idp: IdentityProvider, realm: Realm) -> None:
    agent = idp.login("GET", sign_assertion=True)
    expect(realm.session_count(), 1)
    destination = f"{realm.issuer}/broker/{ALIAS}/endpoint"
    request_id, request = idp.idp.create_logout_request(
        destination, realm.issuer, name_id=idp.name_id, session_indexes=[idp.session_index], sign=False
    )
    message = agent.send(to_message(idp.idp.apply_binding(REDIRECT, str(request), destination, "bye", sign=True)))
    expect((message.method, message.endpoint, message.fields["RelayState"]), ("GET", f"{SITE}/slo", "bye"))
    expect_signed_query(idp.idp, message, realm.issuer, "spsso")
    response = idp.idp.parse_logout_request_response(message.fields["SAMLResponse"], REDIRECT)
    expect((response.status_ok(), response.in_response_to), (True, request_id))
    expect(realm.session_count(), 0)


def main() -> None:
    with Server().realm(users=[]) as realm:
        idp = IdentityProvider(realm, KeyPair(Path.cwd(), "idp"))
        check_refusals(idp, realm)
        check_logout_from_the_realm(idp, realm, "POST")
        idp.reconfigure({f"postBinding{message}": "false" for message in ("AuthnRequest", "Response", "Logout")})
        check_logout_from_the_realm(idp, realm, "GET")
        check_logout_from_the_provider(idp, realm)
        idp.reconfigure({"wantAssertionsSigned": "true", "wantAssertionsEncrypted": "true"})
        agent = Agent(realm.server)
        expect_refused(agent, idp.respond(agent, "GET", sign_assertion=True))
        idp.login("GET", sign_response=True, sign_assertion=True, encrypt_assertion=True)
        realm.expect_brokered_alice()


if __name__ == "__main__":
    main()

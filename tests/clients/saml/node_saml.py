"""node-saml as a service provider. The argument is the path of node_saml.js, next to its packages."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from agent import Agent, FormParser, Message
from keys import OAEP_MGF1P, KeyPair
from server import ALICE, OIDS, Json, Realm, Server, expect

SITE = "https://node.example"


class NodeSaml:
    """Signs its requests, and requires both response and assertion to be signed, which is node-saml's default."""

    def __init__(self, process: subprocess.Popen[str], realm: Realm, keys: KeyPair) -> None:
        self.process = process
        self.options = {
            "issuer": SITE,
            "callbackUrl": f"{SITE}/acs",
            "logoutCallbackUrl": f"{SITE}/slo",
            "entryPoint": realm.saml_url,
            "idpIssuer": realm.issuer,
            "idpCert": realm.certificate(),
            "privateKey": keys.key_file.read_text(),
            "decryptionPvk": keys.key_file.read_text(),
            "signatureAlgorithm": "sha256",
            "digestAlgorithm": "sha256",
            "validateInResponseTo": "always",
        }

    def call(self, method: str, *args: object, **options: object) -> Any:
        assert self.process.stdin and self.process.stdout
        call = {"options": self.options | options, "method": method, "args": args}
        print(json.dumps(call), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline())
        assert "error" not in answer, answer["error"]
        return answer["result"]

    def accept(self, message: Message, **options: object) -> Json | None:
        """Returns the user's profile; `None` after a passive request without a session."""
        expect((message.method, message.url), ("POST", f"{SITE}/acs"))
        profile: Json | None = self.call("validatePostResponseAsync", message.fields, **options)["profile"]
        return profile

    def login(self, agent: Agent, **options: object) -> Json | None:
        message = agent.open(self.call("getAuthorizeUrlAsync", "cart", None, {}, **options))
        expect(message.fields["RelayState"], "cart")
        return self.accept(message, **options)


def expect_alice(profile: Json | None) -> None:
    assert profile, "no user is signed in"
    expect(profile["nameID"], ALICE["email"])
    expect({field: profile[oid] for field, oid in OIDS.items()}, {field: ALICE[field] for field in OIDS})


def check_logins(sp: NodeSaml, agent: Agent, realm: Realm, client: str) -> None:
    expect(sp.login(agent, passive=True), None)
    expect(agent.password_prompts, 0)
    expect_alice(sp.login(agent))
    expect_alice(sp.login(agent, passive=True))

    page = sp.call(
        "getAuthorizeFormAsync", "cart", None, {}, authnRequestBinding="HTTP-POST", skipRequestCompression=True
    )
    form = FormParser(page).form
    assert form, page
    expect_alice(sp.accept(agent.send(form)))

    unsolicited = agent.open(f"{realm.saml_url}/clients/node?RelayState=welcome")
    expect(unsolicited.fields["RelayState"], "welcome")
    expect_alice(sp.accept(unsolicited, validateInResponseTo="never"))

    realm.update_client(client, {"saml.signature.algorithm": "RSA_SHA256_MGF1"})
    message = agent.open(sp.call("getAuthorizeUrlAsync", "", None, {}))
    expect(message.posted_response().count("#sha256-rsa-MGF1"), 2)
    expect_alice(sp.accept(message))

    realm.update_client(client, {"saml.signature.algorithm": "RSA_SHA256", "saml.encrypt": "true"})
    message = agent.open(sp.call("getAuthorizeUrlAsync", "", None, {}))
    assert ALICE["email"] not in message.posted_response(), "the assertion is not encrypted"
    expect_alice(sp.accept(message))
    expect(agent.password_prompts, 1)


def check_logout_from_the_application(sp: NodeSaml, agent: Agent, realm: Realm) -> None:
    message = agent.open(sp.call("getLogoutUrlAsync", sp.login(agent), "bye", {}))
    expect((message.method, message.endpoint, message.fields["RelayState"]), ("GET", f"{SITE}/slo", "bye"))
    assert "Signature" in message.fields, message.url
    expect(sp.call("validateRedirectAsync", message.fields, urlsplit(message.url).query)["loggedOut"], True)
    expect(realm.session_count(), 0)
    expect(sp.login(agent, passive=True), None)


def check_logout_from_another_application(sp: NodeSaml, agent: Agent, realm: Realm) -> None:
    profile, other = sp.login(agent), {"issuer": f"{SITE}/other"}
    assert profile
    message = agent.open(sp.call("getLogoutUrlAsync", sp.login(agent, **other), "", {}, **other))
    expect(message.endpoint, f"{SITE}/slo")
    request = sp.call("validateRedirectAsync", message.fields, urlsplit(message.url).query)["profile"]
    expect((request["nameID"], request["sessionIndex"]), (profile["nameID"], profile["sessionIndex"]))
    message = agent.open(sp.call("getLogoutResponseUrlAsync", request, message.fields.get("RelayState", ""), {}, True))
    expect(message.endpoint, f"{SITE}/other/slo")
    expect(sp.call("validateRedirectAsync", message.fields, urlsplit(message.url).query, **other)["loggedOut"], True)
    expect(realm.session_count(), 0)


def register(realm: Realm, entity_id: str, keys: KeyPair, attributes: dict[str, str]) -> str:
    attributes = attributes | {
        "saml.assertion.signature": "true",
        "saml.signing.certificate": keys.certificate,
        "saml.encryption.certificate": keys.certificate,
        "saml.force.post.binding": "false",
        "saml_assertion_consumer_url_post": f"{SITE}/acs",
        "saml_single_logout_service_url_redirect": f"{entity_id}/slo",
        "saml_name_id_format": "email",
        # node-saml's xml-encryption has the limits of xmlsec1.
        **OAEP_MGF1P,
    }
    return realm.saml_client(entity_id, attributes, redirectUris=[f"{SITE}/acs"], frontchannelLogout=True)


def main() -> None:
    server, keys, pipe = Server(), KeyPair(Path.cwd(), "sp"), subprocess.PIPE
    with server.realm() as realm, subprocess.Popen(["node", sys.argv[1]], stdin=pipe, stdout=pipe, text=True) as node:
        client = register(realm, SITE, keys, {"saml_idp_initiated_sso_url_name": "node"})
        register(realm, f"{SITE}/other", keys, {})
        sp, agent = NodeSaml(node, realm, keys), Agent(server)
        check_logins(sp, agent, realm, client)
        check_logout_from_the_application(sp, agent, realm)
        check_logout_from_another_application(sp, agent, realm)


if __name__ == "__main__":
    main()

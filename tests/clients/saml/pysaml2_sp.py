"""pysaml2 as a service provider: bindings, signatures, encryption, NameID formats and logout."""

import base64
import queue
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any
from xml.dom import minidom

from agent import Agent, PageError
from keys import OAEP_MGF1P, KeyPair, certificate_pem
from pysaml2_entity import (
    binding_of,
    configure,
    expect_signed_query,
    metadata,
    to_message,
)
from saml2 import BINDING_HTTP_ARTIFACT as ARTIFACT
from saml2 import BINDING_HTTP_POST as POST
from saml2 import BINDING_HTTP_REDIRECT as REDIRECT
from saml2 import BINDING_SOAP as SOAP
from saml2 import saml, samlp
from saml2.client import Saml2Client
from saml2.config import SPConfig
from saml2.soap import parse_soap_enveloped_saml_thingy
from server import ALICE, Json, Realm, Server, expect

SITE = "https://sp.example"
ENTITY_ID = f"{SITE}/metadata"
# pysaml2 encodes a query again to verify it. With `/` or `?` here, the result differs from the query that Keycloak signs.
RELAY_STATE = "id=7&note=a+b"
CONSUMERS = {POST: f"{SITE}/acs/post", REDIRECT: f"{SITE}/acs/redirect", ARTIFACT: f"{SITE}/acs/artifact"}
PROFILE = {"mail": [ALICE["email"]], "givenName": [ALICE["firstName"]], "sn": [ALICE["lastName"]]}


class ServiceProvider:
    """Signs its requests, and requires signed assertions."""

    def __init__(self, server: Server, issuer: str, descriptor: str, keys: KeyPair, soap_url: str = "") -> None:
        self.server, self.issuer = server, issuer
        logout = [(f"{SITE}/slo", REDIRECT), *([(soap_url, SOAP)] if soap_url else [])]
        consumers = [(url, binding) for binding, url in CONSUMERS.items()]
        service = {
            "endpoints": {"assertion_consumer_service": consumers, "single_logout_service": logout},
            "authn_requests_signed": True,
            "logout_requests_signed": True,
            "want_assertions_signed": True,
        }
        self.client = Saml2Client(configure(SPConfig(), ENTITY_ID, keys, {"sp": service}, descriptor))
        self.client.send = self.send
        ((_, self.certificate),) = self.client.metadata.certs(issuer, "idpsso", "signing")

    def send(self, url: str, method: str = "GET", **options: Any) -> Any:
        """Carries pysaml2's SOAP requests, so that they too reach every node of a cluster."""
        return self.server.request(method, url, data=options["data"], headers=dict(options["headers"]))

    def register(self, realm: Realm) -> str:
        return realm.client_from_metadata(metadata(self.client.config), OAEP_MGF1P)

    def login(self, agent: Agent, binding: str = REDIRECT, response_binding: str = POST, **options: object) -> Any:
        """Returns the response that pysaml2 has accepted."""
        request_id, http = self.client.prepare_for_authenticate(
            self.issuer, RELAY_STATE, binding, response_binding=response_binding, **options
        )
        message = agent.send(to_message(http))
        expect((message.endpoint, message.fields["RelayState"]), (CONSUMERS[response_binding], RELAY_STATE))
        # In a redirect the query is signed, and with an artifact the ArtifactResponse.
        self.client.want_response_signed = response_binding == POST
        if response_binding == REDIRECT:
            expect_signed_query(self.client, message, self.issuer, "idpsso")
        if response_binding == ARTIFACT:
            encoded, encoding = self.resolve(message.fields["SAMLart"]), ARTIFACT
        else:
            encoded, encoding = message.fields["SAMLResponse"], binding_of(message)
        response = self.client.parse_authn_request_response(encoded, encoding, {request_id: "/"})
        assert response and response.assertion, "pysaml2 did not accept the response"
        return response

    def resolve(self, artifact: str) -> str:
        """Returns the Response of an artifact, in base64 and with its prefixes unchanged."""
        envelope = self.client.artifact2message(artifact, "idpsso", sign=True).content.decode()
        resolved = self.verified(envelope, "ArtifactResponse")
        expect(resolved.status.status_code.value, samlp.STATUS_SUCCESS)
        (parent,) = minidom.parseString(envelope).getElementsByTagNameNS(samlp.NAMESPACE, "ArtifactResponse")
        (response,) = parent.getElementsByTagNameNS(samlp.NAMESPACE, "Response")
        for name, value in parent.attributes.items():
            if name.startswith("xmlns") and not response.hasAttribute(name):
                response.setAttribute(name, value)
        return base64.b64encode(response.toxml().encode()).decode()

    def verified(self, envelope: str, name: str) -> Any:
        """Verifies a message inside its SOAP envelope. pysaml2's own unwrapping renames prefixes, which breaks it."""
        body = parse_soap_enveloped_saml_thingy(envelope, [f"{{{samlp.NAMESPACE}}}{name}"])
        message = samlp.ELEMENT_FROM_STRING[name](body)
        assert message.signature, f"the {name} is not signed"
        with NamedTemporaryFile("w") as certificate:
            print(certificate_pem(self.certificate), file=certificate, flush=True)
            node = {"node_name": f"{samlp.NAMESPACE}:{name}", "node_id": message.id}
            assert self.client.sec.verify_signature(envelope, certificate.name, **node), envelope
        return message

    def logout_request(self, login: Any, sign: bool) -> tuple[str, Any]:
        indexes = [login.session_info()["session_index"]]
        destination = f"{self.issuer}/protocol/saml"
        request_id, request = self.client.create_logout_request(
            destination, self.issuer, name_id=login.name_id, session_indexes=indexes, sign=sign
        )
        return request_id, request


def profile(login: Any) -> Json:
    return {name: login.ava.get(name) for name in PROFILE}


def check_bindings(sp: ServiceProvider, realm: Realm, client: str) -> None:
    agent = Agent(realm.server)
    for binding in (REDIRECT, POST):
        login = sp.login(agent, binding)
        expect(profile(login), PROFILE)
        assert set(ALICE["realmRoles"]) <= set(login.ava["Role"]), login.ava
        assert b"EncryptedAssertion" in login.origxml, "the assertion is not encrypted"
    expect(agent.password_prompts, 1)
    sp.login(agent, force_authn="true")
    expect(agent.password_prompts, 2)
    realm.update_client(client, {"saml.encrypt": "false", "saml.force.post.binding": "false"})
    for response_binding in (POST, REDIRECT, ARTIFACT):
        expect(profile(sp.login(agent, response_binding=response_binding)), PROFILE)
    try:
        sp.login(agent, sign=False)
        raise AssertionError("an unsigned request was accepted")
    except PageError as error:
        expect(error.status, 400)


def check_consumer_index(sp: ServiceProvider, realm: Realm) -> None:
    """A request with only an index is answered at that service of the metadata. Keycloak ignores the index."""
    agent = Agent(realm.server)
    document = minidom.parseString(metadata(sp.client.config))
    services = document.getElementsByTagNameNS("*", "AssertionConsumerService")
    expect(len(services), len(CONSUMERS))
    for service in services:
        binding, index = service.getAttribute("Binding"), service.getAttribute("index")
        _, request = sp.client.create_authn_request(realm.saml_url, sign=False, assertion_consumer_service_index=index)
        request.protocol_binding = request.assertion_consumer_service_url = None
        message = agent.send(to_message(sp.client.apply_binding(REDIRECT, str(request), realm.saml_url, sign=True)))
        expect((message.endpoint, "SAMLart" in message.fields), (CONSUMERS[binding], binding == ARTIFACT))
        expect(message.method, "POST" if binding == POST else "GET")


def check_name_id_formats(sp: ServiceProvider, realm: Realm) -> None:
    agent = Agent(realm.server)

    def name_id(name_format: str) -> str:
        name = sp.login(agent, nameid_format=name_format).name_id
        expect(name.format, name_format)
        return str(name.text)

    expect(name_id(saml.NAMEID_FORMAT_UNSPECIFIED), "alice")
    expect(name_id(saml.NAMEID_FORMAT_EMAILADDRESS), ALICE["email"])
    persistent = name_id(saml.NAMEID_FORMAT_PERSISTENT)
    transient = {name_id(saml.NAMEID_FORMAT_TRANSIENT) for _ in range(2)}
    expect(len(transient | {persistent, "alice"}), 4)
    agent = Agent(realm.server)
    expect(name_id(saml.NAMEID_FORMAT_PERSISTENT), persistent)


def check_logout_by_redirect(sp: ServiceProvider, realm: Realm) -> None:
    agent = Agent(realm.server)
    login = sp.login(agent)
    sessions = realm.session_count()
    request_id, request = sp.logout_request(login, sign=False)
    http = sp.client.apply_binding(REDIRECT, str(request), realm.saml_url, "bye", sign=True)
    message = agent.send(to_message(http))
    expect((message.method, message.endpoint, message.fields["RelayState"]), ("GET", f"{SITE}/slo", "bye"))
    expect_signed_query(sp.client, message, realm.issuer, "idpsso")
    response = sp.client.parse_logout_request_response(message.fields["SAMLResponse"], REDIRECT)
    expect((response.status_ok(), response.in_response_to), (True, request_id))
    expect(realm.session_count(), sessions - 1)
    sp.login(agent)
    expect(agent.password_prompts, 2)


def check_logout_by_soap(sp: ServiceProvider, realm: Realm) -> None:
    login = sp.login(Agent(realm.server))
    sessions = realm.session_count()
    request_id, request = sp.logout_request(login, sign=True)
    envelope = sp.client.send_using_soap(request, realm.saml_url).content.decode()
    response = sp.verified(envelope, "LogoutResponse")
    expect((response.status.status_code.value, response.in_response_to), (samlp.STATUS_SUCCESS, request_id))
    expect(realm.session_count(), sessions - 1)


class SoapEndpoint(HTTPServer):
    """The service provider's endpoint for back-channel logout."""

    sp: ServiceProvider

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), SoapHandler)
        self.url = f"http://127.0.0.1:{self.server_port}/slo"
        self.requests: queue.Queue[Any] = queue.Queue()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class SoapHandler(BaseHTTPRequestHandler):
    server: SoapEndpoint

    def do_POST(self) -> None:
        sp = self.server.sp
        request = sp.verified(self.rfile.read(int(self.headers["Content-Length"])).decode(), "LogoutRequest")
        response = sp.client.create_logout_response(request, [SOAP], sign=True)
        body = sp.client.apply_binding(SOAP, response, response=True, sign=False)["data"].encode()
        self.send_response(200)
        self.send_header("Content-Type", "text/xml")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
        self.server.requests.put(request)


def check_logout_by_administrator(sp: ServiceProvider, realm: Realm, client: str, endpoint: SoapEndpoint) -> None:
    realm.update_client(client, {}, frontchannelLogout=False)
    login = sp.login(Agent(realm.server))
    realm.admin("POST", f"/users/{realm.user()['id']}/logout")
    request = endpoint.requests.get(timeout=60)
    expect(request.session_index[0].text, login.session_info()["session_index"])
    expect((request.name_id.text, request.destination), (login.name_id.text, endpoint.url))
    realm.update_client(client, {}, frontchannelLogout=True)


def main() -> None:
    server, endpoint = Server(), SoapEndpoint()
    with server.realm() as realm:
        sp = ServiceProvider(server, realm.issuer, realm.descriptor(), KeyPair(Path.cwd(), "sp"), endpoint.url)
        endpoint.sp = sp
        client = sp.register(realm)
        check_logout_by_administrator(sp, realm, client, endpoint)
        check_bindings(sp, realm, client)
        if server.is_keyraft:
            check_consumer_index(sp, realm)
        check_name_id_formats(sp, realm)
        check_logout_by_redirect(sp, realm)
        check_logout_by_soap(sp, realm)


if __name__ == "__main__":
    main()

"""xmlsec1 verifies responses, assertions and metadata in each signature algorithm, and decrypts each cipher."""

import subprocess
from pathlib import Path
from xml.etree import ElementTree

from agent import Agent
from keys import OAEP_MGF1P, KeyPair, certificate_pem
from server import ALICE, Realm, Server, expect

PROTOCOL = "urn:oasis:names:tc:SAML:2.0:protocol"
ASSERTION = "urn:oasis:names:tc:SAML:2.0:assertion"
METADATA = "urn:oasis:names:tc:SAML:2.0:metadata"
SIGNATURE = "http://www.w3.org/2000/09/xmldsig#"
ENCRYPTION = "http://www.w3.org/2001/04/xmlenc#"
# xmlsec1 before 1.3 has no RSA-PSS, so node_saml.py tests that.
ALGORITHMS = {
    "RSA_SHA256": "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256",
    "RSA_SHA512": "http://www.w3.org/2001/04/xmldsig-more#rsa-sha512",
}
CIPHERS = [
    "http://www.w3.org/2009/xmlenc11#aes256-gcm",
    "http://www.w3.org/2009/xmlenc11#aes128-gcm",
    f"{ENCRYPTION}aes256-cbc",
    f"{ENCRYPTION}aes128-cbc",
]
TRUSTED = Path("realm.crt")


def xmlsec(document: str, *arguments: str) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(["xmlsec1", *arguments, "-"], input=document.encode(), capture_output=True, check=False)


def verify(document: str, namespace: str, name: str, algorithm: str) -> None:
    """Verifies an element's own signature with the realm's certificate, and checks that a change breaks it."""
    element = next(ElementTree.fromstring(document).iter(f"{{{namespace}}}{name}"))
    signed_info = f"{{{SIGNATURE}}}Signature/{{{SIGNATURE}}}SignedInfo/{{{SIGNATURE}}}"
    expect([method.get("Algorithm") for method in element.findall(f"{signed_info}SignatureMethod")], [algorithm])
    expect(
        [reference.get("URI") for reference in element.findall(f"{signed_info}Reference")], [f"#{element.get('ID')}"]
    )
    arguments = [
        *("--verify", "--enabled-reference-uris", "same-doc", "--enabled-key-data", "raw-x509-cert"),
        *("--pubkey-cert-pem", str(TRUSTED), "--id-attr:ID", f"{namespace}:{name}"),
        *("--node-xpath", f"//*[local-name()='{name}']/*[local-name()='Signature']"),
    ]
    result = xmlsec(document, *arguments)
    assert result.returncode == 0, f"{name}: {result.stderr.decode()}\n{document}"
    assert xmlsec(document.replace("/realms/", "/rooms/"), *arguments).returncode != 0, f"a changed {name} is valid"


def response(agent: Agent, realm: Realm) -> str:
    return agent.open(f"{realm.saml_url}/clients/xmlsec").posted_response()


def check_signatures(agent: Agent, realm: Realm, client: str) -> None:
    for name, algorithm in ALGORITHMS.items():
        realm.update_client(client, {"saml.signature.algorithm": name})
        document = response(agent, realm)
        verify(document, PROTOCOL, "Response", algorithm)
        verify(document, ASSERTION, "Assertion", algorithm)


def check_metadata(realm: Realm) -> None:
    config = {"singleSignOnServiceUrl": "https://idp.example/sso", "signSpMetadata": "true"}
    config |= {"entityId": realm.issuer, "wantAuthnRequestsSigned": "true"}
    realm.create("/identity-provider/instances", {"alias": "upstream", "providerId": "saml", "config": config})
    for name, algorithm in ALGORITHMS.items():
        realm.update_provider("upstream", {"signatureAlgorithm": name})
        verify(realm.document("/broker/upstream/endpoint/descriptor"), METADATA, "EntityDescriptor", algorithm)
        attributes = realm.admin("GET", "").json()["attributes"] | {"saml.signature.algorithm": name}
        realm.admin("PUT", "", {"attributes": attributes})
        verify(realm.descriptor(), METADATA, "EntityDescriptor", algorithm)


def check_encryption(agent: Agent, realm: Realm, client: str) -> None:
    keys, algorithm = KeyPair(Path.cwd(), "sp"), ALGORITHMS["RSA_SHA256"]
    settings = {"saml.encrypt": "true", "saml.encryption.certificate": keys.certificate, **OAEP_MGF1P}
    for cipher in CIPHERS:
        realm.update_client(
            client, settings | {"saml.encryption.algorithm": cipher, "saml.signature.algorithm": "RSA_SHA256"}
        )
        document = response(agent, realm)
        methods = ElementTree.fromstring(document).iter(f"{{{ENCRYPTION}}}EncryptionMethod")
        expect([method.get("Algorithm") for method in methods], [cipher, OAEP_MGF1P["saml.encryption.keyAlgorithm"]])
        assert ALICE["email"] not in document, document
        verify(document, PROTOCOL, "Response", algorithm)
        result = xmlsec(document, "--decrypt", "--privkey-pem", str(keys.key_file))
        assert result.returncode == 0, f"{cipher}: {result.stderr.decode()}\n{document}"
        decrypted = result.stdout.decode()
        assert ALICE["email"] in decrypted, decrypted
        verify(decrypted, ASSERTION, "Assertion", algorithm)


def main() -> None:
    server = Server()
    with server.realm() as realm:
        TRUSTED.write_text(certificate_pem(realm.certificate()))
        attributes = {
            "saml_idp_initiated_sso_url_name": "xmlsec",
            "saml_assertion_consumer_url_post": "https://sp.example/acs",
            "saml.assertion.signature": "true",
        }
        client, agent = realm.saml_client("urn:example:xmlsec", attributes), Agent(server)
        check_signatures(agent, realm, client)
        check_encryption(agent, realm, client)
        check_metadata(realm)


if __name__ == "__main__":
    main()

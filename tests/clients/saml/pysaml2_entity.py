"""Configuration and bindings that pysaml2 needs in both roles."""

from typing import Any

from agent import FormParser, Message
from keys import KeyPair
from saml2 import BINDING_HTTP_POST, BINDING_HTTP_REDIRECT
from saml2.config import Config
from saml2.metadata import entity_descriptor
from saml2.sigver import verify_redirect_signature
from saml2.xmldsig import DIGEST_SHA256, SIG_RSA_SHA256
from server import Json


def configure(config: Config, entity_id: str, keys: KeyPair, service: Json, peer_metadata: str | None) -> Config:
    files = {"key_file": str(keys.key_file), "cert_file": str(keys.certificate_file)}
    algorithms = {"signing_algorithm": SIG_RSA_SHA256, "digest_algorithm": DIGEST_SHA256}
    settings = {
        "entityid": entity_id,
        "service": {role: options | algorithms for role, options in service.items()},
        "encryption_keypairs": [files],
        "allow_unknown_attributes": True,
        "metadata": {"inline": [peer_metadata] if peer_metadata else []},
    }
    return config.load(settings | files)


def metadata(config: Config) -> str:
    return str(entity_descriptor(config))


def to_message(http: Json) -> Message:
    """Converts the HTTP response with which pysaml2 sends a message through the browser."""
    location = dict(http["headers"]).get("Location")
    message = Message.redirect(location) if location else FormParser(http["data"]).form
    assert message, http
    return message


def binding_of(message: Message) -> str:
    return str(BINDING_HTTP_POST if message.method == "POST" else BINDING_HTTP_REDIRECT)


def expect_signed_query(entity: Any, message: Message, sender: str, role: str) -> None:
    """Verifies a redirect with the sender's metadata. pysaml2 leaves this to the application."""
    certificates = entity.metadata.certs(sender, role, "signing")
    backend = entity.sec.sec_backend
    assert any(verify_redirect_signature(message.fields, backend, cert) for _, cert in certificates), message.url

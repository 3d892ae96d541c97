"""A software authenticator made of python-fido2's data classes, with a manufacturer's CA."""

import os
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.serialization import Encoding
from fido2 import cose
from fido2.utils import sha256
from fido2.webauthn import AttestedCredentialData, AuthenticatorData

PrivateKey = ec.EllipticCurvePrivateKey | ed25519.Ed25519PrivateKey | rsa.RSAPrivateKey

UP, UV, BE, BS, AT, ED = 0x01, 0x04, 0x08, 0x10, 0x40, 0x80
# No real model: for one that it knows, Keycloak's admin API adds fields that its import refuses.
AAGUID = bytes.fromhex("0123456789abcdef0123456789abcdef")
SUBJECT = "CN=Key,OU=Authenticator Attestation,O=Example,C=SE"
ALGORITHMS = {
    "ES256": -7, "ES384": -35, "ES512": -36, "RS256": -257, "RS384": -258, "RS512": -259,
    "PS256": -37, "PS384": -38, "PS512": -39, "Ed25519": -8, "RS1": -65535,
}  # fmt: skip
CURVES = {"ES256": ec.SECP256R1(), "ES384": ec.SECP384R1(), "ES512": ec.SECP521R1()}
HASHES = {"1": hashes.SHA1(), "256": hashes.SHA256(), "384": hashes.SHA384(), "512": hashes.SHA512()}


class Key:
    """A key pair for one algorithm."""

    def __init__(self, algorithm: str = "ES256", bits: int = 2048) -> None:
        self.algorithm = algorithm
        self.private: PrivateKey
        if algorithm in CURVES:
            self.private = ec.generate_private_key(CURVES[algorithm])
        elif algorithm == "Ed25519":
            self.private = ed25519.Ed25519PrivateKey.generate()
        else:
            self.private = rsa.generate_private_key(65537, bits)

    def cose(self) -> dict[int, Any]:
        """Returns the public key as a COSE_Key."""
        number = ALGORITHMS[self.algorithm]
        kind = cose.RS256 if isinstance(self.private, rsa.RSAPrivateKey) else cose.CoseKey.for_alg(number)
        return {**kind.from_cryptography_key(self.private.public_key()), 3: number}

    def sign(self, message: bytes) -> bytes:
        """Signs as WebAuthn requires. A PSS salt is as long as the hash (RFC 8230)."""
        if isinstance(self.private, ed25519.Ed25519PrivateKey):
            return self.private.sign(message)
        digest = HASHES[self.algorithm[2:]]
        if isinstance(self.private, ec.EllipticCurvePrivateKey):
            return self.private.sign(message, ec.ECDSA(digest))
        if self.algorithm.startswith("PS"):
            return self.private.sign(message, padding.PSS(padding.MGF1(digest), digest.digest_size), digest)
        return self.private.sign(message, padding.PKCS1v15(), digest)


class Certificate:
    """A certificate with its key. It is self-signed without an issuer. `is_ca=None` omits the basic constraints."""

    def __init__(
        self,
        subject: str = SUBJECT,
        issuer: Certificate | None = None,
        *,
        is_ca: bool | None = False,
        last_year: int = 2050,
        extensions: Sequence[tuple[x509.ExtensionType, bool]] = (),
        algorithm: str = "ES256",
    ) -> None:
        self.key = Key(algorithm)
        self.name = x509.Name.from_rfc4514_string(subject)
        builder = x509.CertificateBuilder(
            issuer_name=(issuer or self).name,
            subject_name=self.name,
            public_key=self.key.private.public_key(),
            serial_number=x509.random_serial_number(),
            not_valid_before=datetime(2020, 1, 1, tzinfo=UTC),
            not_valid_after=datetime(last_year, 1, 1, tzinfo=UTC),
        )
        constraints = [] if is_ca is None else [(x509.BasicConstraints(is_ca, None), True)]
        for extension, critical in [*constraints, *extensions]:
            builder = builder.add_extension(extension, critical)
        self.der = builder.sign((issuer or self).key.private, hashes.SHA256()).public_bytes(Encoding.DER)


def aaguid_extension(aaguid: bytes) -> x509.ExtensionType:
    """Returns the certificate extension that names a model."""
    return x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.45724.1.1.4"), b"\x04\x10" + aaguid)


@dataclass
class Credential:
    """A credential of an authenticator."""

    key: Key = field(default_factory=Key)
    id: bytes = field(default_factory=lambda: b"\xfb\xff\xfe" + os.urandom(17))
    aaguid: bytes = AAGUID

    def attested(self) -> AttestedCredentialData:
        """Returns the attested credential data."""
        return AttestedCredentialData.create(self.aaguid, self.id, self.key.cose())

    def data(self, rp_id: str, flags: int, counter: int) -> AuthenticatorData:
        """Returns authenticator data with the parts that the flags announce."""
        return AuthenticatorData.create(
            sha256(rp_id.encode()),
            AuthenticatorData.FLAG(flags),
            counter,
            self.attested() if flags & AT else b"",
            {"credProtect": 2} if flags & ED else None,
        )

    def statement(self, fmt: str, chain: Sequence[Certificate], data: bytes, client_hash: bytes) -> dict[str, Any]:
        """Returns an attestation statement. Every unknown format gets the contents of `packed`."""
        if fmt == "none":
            return {}
        signer = chain[0].key if chain else self.key
        x5c = {"x5c": [certificate.der for certificate in chain]} if chain else {}
        if fmt == "fido-u2f":
            point = b"\x04" + self.key.cose()[-2] + self.key.cose()[-3]
            return {"sig": signer.sign(b"\x00" + data[:32] + client_hash + self.id + point), **x5c}
        return {"alg": ALGORITHMS[signer.algorithm], "sig": signer.sign(data + client_hash), **x5c}

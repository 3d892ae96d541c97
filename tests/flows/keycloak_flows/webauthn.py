"""A WebAuthn authenticator with one ES256 key. The key is public, so the arithmetic need not run in constant time."""

import base64
import hashlib
import json
import re
import secrets
from urllib.parse import urlsplit

from .client import ServerError

Point = tuple[int, int]

# NIST P-256 (SEC 2, section 2.4.2).
PRIME = 2**256 - 2**224 + 2**192 + 2**96 - 1
ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551
GENERATOR = (
    0x6B17D1F2E12C4247F8BCE6E563A440F277037D812DEB33A0F4A13945D898C296,
    0x4FE342E2FE1A7F9B8EE7EB4A7C0F9E162BCE33576B315ECECBB6406837BF51F5,
)

PRIVATE_KEY = int.from_bytes(hashlib.sha256(b"flow-recorder-key").digest()) % ORDER
CREDENTIAL_ID = bytes(range(16))
USER_PRESENT_AND_VERIFIED = b"\x05"
CHALLENGE = re.compile(r"challenge[^\w-]+([\w-]{16,})")


def add(first: Point, second: Point) -> Point:
    """Adds two points whose sum is not the point at infinity."""
    (x1, y1), (x2, y2) = first, second
    rise, run = (3 * x1 * x1 - 3, 2 * y1) if first == second else (y2 - y1, x2 - x1)
    slope = rise * pow(run, -1, PRIME) % PRIME
    x = (slope * slope - x1 - x2) % PRIME
    return x, (slope * (x1 - x) - y1) % PRIME


def multiple(scalar: int) -> Point:
    """Multiplies the generator by a scalar between 1 and the order."""
    point = GENERATOR
    for bit in f"{scalar:b}"[1:]:
        point = add(point, point)
        if bit == "1":
            point = add(point, GENERATOR)
    return point


def sign(message: bytes) -> bytes:
    """Returns an ECDSA signature in DER."""
    nonce = 1 + secrets.randbelow(ORDER - 1)
    r = multiple(nonce)[0] % ORDER
    s = pow(nonce, -1, ORDER) * (int.from_bytes(hashlib.sha256(message).digest()) + r * PRIVATE_KEY) % ORDER
    integers = (number.to_bytes(number.bit_length() // 8 + 1) for number in (r, s))
    body = b"".join(bytes([2, len(integer)]) + integer for integer in integers)
    return bytes([0x30, len(body)]) + body


def base64url(data: bytes) -> str:
    """Encodes without padding."""
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def credential() -> dict[str, str]:
    """Returns the key as Keycloak stores it. Its counter stays 0, so an assertion changes nothing."""
    x, y = multiple(PRIVATE_KEY)
    cose_key = bytes.fromhex("a5010203262001215820") + x.to_bytes(32) + bytes.fromhex("225820") + y.to_bytes(32)
    data = {
        "aaguid": "00000000-0000-0000-0000-000000000000",
        "credentialId": base64.b64encode(CREDENTIAL_ID).decode(),
        "counter": 0,
        "credentialPublicKey": base64url(cose_key),
        "attestationStatementFormat": "none",
    }
    return {"userLabel": "passkey", "secretData": "{}", "credentialData": json.dumps(data)}


def assertion(url: str, page: str, user_id: str) -> dict[str, str]:
    """Returns the form fields that answer the challenge of a page."""
    challenge = CHALLENGE.search(page)
    if not challenge:
        raise ServerError(f"no WebAuthn challenge at {url}")
    parts = urlsplit(url)
    origin = f"{parts.scheme}://{parts.netloc}"
    client_data = json.dumps({"type": "webauthn.get", "challenge": challenge[1], "origin": origin}).encode()
    authenticator_data = hashlib.sha256(str(parts.hostname).encode()).digest() + USER_PRESENT_AND_VERIFIED + bytes(4)
    fields = {
        "credentialId": CREDENTIAL_ID,
        "clientDataJSON": client_data,
        "authenticatorData": authenticator_data,
        "signature": sign(authenticator_data + hashlib.sha256(client_data).digest()),
        "userHandle": user_id.encode(),
    }
    return {name: base64url(value) for name, value in fields.items()}

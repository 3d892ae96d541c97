"""The users of every generated realm, and their credentials."""

import base64
import hashlib
import hmac
import json
import time
import uuid

from . import webauthn
from .templates import SECOND_FACTORS

PASSWORD = "correct-password"
WRONG_PASSWORD = "wrong-password"
OTP_SECRET = "flow-recorder-secret"
OTP_PERIOD_SECONDS = 30
RECOVERY_CODE = "ABCD1234EFGH"
RECOVERY_HASH = base64.b64encode(hashlib.sha512(RECOVERY_CODE.encode()).digest()).decode()
RECOVERY_CODE_COUNT = 200

CREDENTIAL_TYPES = {
    "plain": ["password"],
    "otp": ["password", "otp"],
    "otp-first": ["otp", "password"],
    "staff": ["password"],
    "staff-otp": ["password", "otp"],
    "passkey": ["password", "webauthn"],
    "passkey-otp": ["password", "webauthn", "otp"],
    "nopw": [],
}

FACTOR_CREDENTIAL_TYPES = {
    "codes": ["password", "recovery-authn-codes"],
    "otp-codes": ["password", "otp", "recovery-authn-codes"],
    "passwordless": ["password", "webauthn-passwordless"],
    "all": ["recovery-authn-codes", "webauthn-passwordless", "webauthn", "otp", "password"],
}

CREDENTIALS = {
    "password": {"value": PASSWORD},
    "otp": {
        "secretData": json.dumps({"value": OTP_SECRET}),
        "credentialData": json.dumps(
            {"subType": "totp", "digits": 6, "counter": 0, "period": OTP_PERIOD_SECONDS, "algorithm": "HmacSHA1"}
        ),
    },
    "webauthn": webauthn.credential(),
    "webauthn-passwordless": webauthn.credential(),
    # Every code of the set is the same, so that a run does not depend on how many were used before it.
    "recovery-authn-codes": {
        "secretData": json.dumps(
            {"codes": [{"number": n + 1, "encodedHashedValue": RECOVERY_HASH} for n in range(RECOVERY_CODE_COUNT)]}
        ),
        "credentialData": json.dumps(
            {"algorithm": "SHA-512", "remainingCodes": RECOVERY_CODE_COUNT, "totalCodes": RECOVERY_CODE_COUNT}
        ),
    },
}


def of_binding(binding: str) -> dict[str, list[str]]:
    """Returns the credential types of each user in the realms of a binding."""
    return CREDENTIAL_TYPES | (FACTOR_CREDENTIAL_TYPES if binding == SECOND_FACTORS else {})


def user_id(realm: str, username: str) -> str:
    """Returns an id that no user of another realm has. It is also the WebAuthn user handle."""
    return str(uuid.uuid5(uuid.NAMESPACE_DNS, email_address(realm, username)))


def email_address(realm: str, username: str) -> str:
    """Returns an address that no user of another realm has, because realms share the mail sink."""
    return f"{username}@{realm}.test"


def profile(realm: str, username: str) -> dict[str, str]:
    """Returns the fields that the default user profile requires."""
    return {"username": username, "email": email_address(realm, username), "firstName": "Test", "lastName": "User"}


def representation(realm: str, username: str) -> dict[str, object]:
    """Returns a user for the realm import."""
    credentials = [{"type": kind, **CREDENTIALS[kind]} for kind in of_binding(SECOND_FACTORS)[username]]
    staff = {"realmRoles": ["staff"], "attributes": {"tier": ["gold"]}} if username.startswith("staff") else {}
    account = {"id": user_id(realm, username), "enabled": True, "emailVerified": True}
    return {**profile(realm, username), **account, "credentials": credentials, **staff}


def otp(right: bool) -> str:
    """Returns the current TOTP (RFC 6238), or a value that no nearby period accepts."""

    def at(offset: int) -> str:
        counter = int(time.time()) // OTP_PERIOD_SECONDS + offset
        digest = hmac.digest(OTP_SECRET.encode(), counter.to_bytes(8), "sha1")
        start = digest[-1] & 0xF
        return f"{(int.from_bytes(digest[start : start + 4]) & 0x7FFFFFFF) % 1_000_000:06}"

    if right:
        return at(0)
    return min({str(digit) * 6 for digit in range(10)} - {at(offset) for offset in range(-2, 3)})

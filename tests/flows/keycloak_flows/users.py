"""The users of every generated realm, and their credentials."""

import hmac
import json
import time

PASSWORD = "correct-password"
WRONG_PASSWORD = "wrong-password"
OTP_SECRET = "flow-recorder-secret"
OTP_PERIOD_SECONDS = 30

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

CREDENTIALS = {
    "password": {"value": PASSWORD},
    "otp": {
        "secretData": json.dumps({"value": OTP_SECRET}),
        "credentialData": json.dumps(
            {"subType": "totp", "digits": 6, "counter": 0, "period": OTP_PERIOD_SECONDS, "algorithm": "HmacSHA1"}
        ),
    },
    # Enough for the server to ask for the passkey. No assertion is ever made with it.
    "webauthn": {
        "userLabel": "passkey",
        "secretData": "{}",
        "credentialData": json.dumps(
            {
                "aaguid": "00000000-0000-0000-0000-000000000000",
                "credentialId": "AAECAwQFBgcICQoLDA0ODw==",
                "counter": 0,
                "credentialPublicKey": "AA",
                "attestationStatementFormat": "none",
            }
        ),
    },
}


def email_address(realm: str, username: str) -> str:
    """Returns an address that no user of another realm has, because realms share the mail sink."""
    return f"{username}@{realm}.test"


def profile(realm: str, username: str) -> dict[str, str]:
    """Returns the fields that the default user profile requires."""
    return {"username": username, "email": email_address(realm, username), "firstName": "Test", "lastName": "User"}


def representation(realm: str, username: str) -> dict[str, object]:
    """Returns a user for the realm import."""
    credentials = [{"type": kind, **CREDENTIALS[kind]} for kind in CREDENTIAL_TYPES[username]]
    staff = {"realmRoles": ["staff"], "attributes": {"tier": ["gold"]}} if username.startswith("staff") else {}
    return {**profile(realm, username), "enabled": True, "emailVerified": True, "credentials": credentials, **staff}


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

"""Writes crates/crypto/testdata/webauthn-fido2.json: responses, each with the verdict of python-fido2.

Each case states the outcome that Keyraft must have. `differs` gives the reason where the two verdicts differ.

    pip install -r tests/webauthn/requirements.txt
    python tests/webauthn/fido2_vectors.py
"""

import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from authenticator import (
    AAGUID,
    ALGORITHMS,
    AT,
    BE,
    BS,
    ED,
    UP,
    UV,
    Certificate,
    Credential,
    Key,
    aaguid_extension,
)
from cryptography import x509
from fido2 import cbor
from fido2.attestation import AttestationResult, AttestationVerifier
from fido2.server import Fido2Server
from fido2.utils import sha256, websafe_encode
from fido2.webauthn import AuthenticatorData, PublicKeyCredentialRpEntity

OUTPUT = Path(__file__).parents[2] / "crates/crypto/testdata/webauthn-fido2.json"
RP_ID, ORIGIN, CHALLENGE = "example.com", "https://id.example.com", websafe_encode(b"0123456789abcdef")
ROOT = Certificate("CN=Root", is_ca=True)
NO_CHECK = "fido2 does not check this"


@dataclass
class Case:
    """A response and the policy that it meets."""

    name: str
    keyraft: str
    differs: str | None = None
    credential: Credential = field(default_factory=Credential)
    client: dict[str, Any] = field(default_factory=dict)
    rp_id: str = RP_ID
    flags: int = UP | UV
    requires_verification: bool = True
    algorithms: Sequence[str] = tuple(ALGORITHMS)
    fmt: str = "none"
    chain: Sequence[Certificate] = ()
    conveyance: str = "none"
    statement: dict[str, Any] = field(default_factory=dict)
    signer: Key | None = None
    trailer: bytes = b""
    counter: int = 7


class Verifier(AttestationVerifier):
    """Trusts ROOT."""

    def ca_lookup(self, attestation_result: AttestationResult, auth_data: AuthenticatorData) -> bytes:
        return ROOT.der


def verdict(call: Callable[[], object]) -> str:
    """Returns `accepted`, or the exception that fido2 raised."""
    try:
        call()
    except Exception as error:  # noqa: BLE001
        return f"{type(error).__name__}: {error}"[:80]
    return "accepted"


def run(case: Case, kind: str) -> dict[str, Any]:
    """Builds the response of a ceremony, `create` or `get`, and asks fido2 about it."""
    credential = case.credential
    client = json.dumps({"type": f"webauthn.{kind}", "challenge": CHALLENGE, "origin": ORIGIN, **case.client}).encode()
    data = bytes(credential.data(case.rp_id, case.flags | (AT if kind == "create" else 0), case.counter)) + case.trailer
    server = Fido2Server(
        PublicKeyCredentialRpEntity(name="Example", id=RP_ID),
        attestation=case.conveyance,
        verify_origin=lambda origin: origin == ORIGIN,
        verify_top_origin=lambda _: False,
        verify_attestation=Verifier(),
        allowed_algorithms=[ALGORITHMS[name] for name in case.algorithms],
    )
    state = {"challenge": CHALLENGE, "user_verification": "required" if case.requires_verification else None}
    vector: dict[str, Any] = {"name": case.name, "requiresVerification": case.requires_verification}
    parts = {"clientDataJSON": client}
    if kind == "create":
        statement = credential.statement(case.fmt, case.chain, data, sha256(client)) | case.statement
        parts["attestationObject"] = cbor.encode({"fmt": case.fmt, "attStmt": statement, "authData": data})
        vector |= {"algorithms": ",".join(case.algorithms), "conveyance": case.conveyance}
    else:
        parts |= {"authenticatorData": data, "signature": (case.signer or credential.key).sign(data + sha256(client))}
        vector["publicKey"] = websafe_encode(cbor.encode(credential.key.cose()))
    encoded = {name: websafe_encode(part) for name, part in parts.items()}
    identifier = websafe_encode(credential.id)
    response = {"id": identifier, "rawId": identifier, "type": "public-key", "response": encoded}
    if kind == "create":
        fido2 = verdict(lambda: server.register_complete(state, response))
    else:
        fido2 = verdict(lambda: server.authenticate_complete(state, [credential.attested()], response))
    return vector | {"keyraft": case.keyraft, "fido2": fido2, "differs": case.differs} | encoded


def common(accepted: str, other_type: str) -> list[Case]:
    """Returns the cases of both ceremonies."""
    return [
        Case("plain", accepted),
        Case("extensions", accepted, flags=UP | UV | ED),
        Case("synchronized", accepted, flags=UP | UV | BE | BS),
        Case("unknown client data", accepted, client={"crossOrigin": False, "other": [1]}),
        Case("verification optional", accepted, flags=UP, requires_verification=False),
        Case("not verified", "UserNotVerified", flags=UP),
        Case("not present", "UserNotPresent", flags=UV),
        Case("backed up but not eligible", "BackupFlagsInvalid", NO_CHECK, flags=UP | UV | BS),
        Case("other type", "TypeMismatch", client={"type": other_type}),
        Case("other host", "OriginNotAllowed", client={"origin": ORIGIN + ".example.org"}),
        Case("other port", "OriginNotAllowed", client={"origin": ORIGIN + ":8443"}),
        Case("other scheme", "OriginNotAllowed", client={"origin": "http://id.example.com"}),
        Case("cross-origin", "CrossOrigin", client={"crossOrigin": True}),
        Case("top origin", "CrossOrigin", client={"topOrigin": "https://example.org"}),
        Case("other RP ID", "RpIdMismatch", rp_id="id.example.com"),
        Case("trailing byte", 'Malformed("trailing bytes")', trailer=b"\x00"),
    ]


def attested(name: str, keyraft: str, *chain: Certificate, differs: str | None = None, **more: Any) -> Case:
    """Returns a case under a policy that requires attestation."""
    return Case(name, keyraft, differs, **{"fmt": "packed", "chain": chain, "conveyance": "direct", **more})


def invalid(rule: str) -> str:
    """Returns Keyraft's error for a statement that breaks a rule."""
    return f'AttestationInvalid("{rule}")'


def registrations() -> list[Case]:
    """Returns the cases of registration."""
    def issued(**options: Any) -> Certificate:
        return Certificate(issuer=ROOT, **options)

    leaf = issued(extensions=[(aaguid_extension(AAGUID), False)])
    middle, not_ca = Certificate("CN=Middle", ROOT, is_ca=True), Certificate("CN=Middle", ROOT)
    forged = Certificate(issuer=Certificate("CN=Root", is_ca=True))
    tls = issued(extensions=[(x509.ExtendedKeyUsage([x509.ExtendedKeyUsageOID.CLIENT_AUTH]), False)])
    other_model = issued(extensions=[(aaguid_extension(bytes(16)), False)])
    critical = issued(extensions=[(aaguid_extension(AAGUID), True)])
    u2f = {"fmt": "fido-u2f", "credential": Credential(aaguid=bytes(16))}
    wrong = {"sig": leaf.key.sign(b"another message")}
    weak = 'KeyUnusable("RSA keys need 2048 to 8192 bits and an exponent of at most 32 bits")'
    untrusted, bad_signature = "AttestationUntrusted", invalid("wrong signature")
    return [
        *common("None", "webauthn.get"),
        Case("algorithm not in the policy", "AlgorithmNotAllowed(-7)", algorithms=["RS256"]),
        Case("short RSA key", weak, NO_CHECK, Credential(Key("RS256", 1024))),
        Case("longest id", "None", credential=Credential(id=bytes(1023))),
        Case("id too long", 'TooLarge("credential id")', NO_CHECK, Credential(id=bytes(1024))),
        Case("tpm, not required", "None", fmt="tpm"),
        Case("unknown CA, not required", "None", fmt="packed", chain=[forged]),
        attested("none", "AttestationRequired", fmt="none"),
        attested("none with a statement", invalid("wrong structure"), fmt="none", statement={"alg": -7}),
        attested("unknown format", "AttestationFormatUnsupported", fmt="other"),
        attested("self", "SelfSigned"),
        attested("self, Ed25519", "SelfSigned", credential=Credential(Key("Ed25519"))),
        attested("self, wrong signature", bad_signature, statement=wrong),
        attested("self, other algorithm", invalid("alg is not that of the credential"), statement={"alg": -257}),
        attested("packed", "Trusted", leaf),
        attested("packed, RSA", "Trusted", issued(algorithm="RS256")),
        attested("packed, intermediate", "Trusted", Certificate(issuer=middle), middle),
        attested("packed, missing intermediate", untrusted, Certificate(issuer=middle)),
        attested("packed, intermediate is no CA", untrusted, Certificate(issuer=not_ca), not_ca, differs=NO_CHECK),
        attested("packed, forged issuer", untrusted, forged),
        attested("packed, expired", untrusted, issued(last_year=2021), differs=NO_CHECK),
        attested("packed, TLS certificate", untrusted, tls, differs=NO_CHECK),
        attested("packed, wrong signature", bad_signature, leaf, statement=wrong),
        attested("packed, CA", invalid("certificate is a CA"), issued(is_ca=True)),
        attested("packed, wrong subject", invalid("certificate has the wrong subject"), issued(subject="CN=Key")),
        attested("packed, other model", invalid("certificate is for another AAGUID"), other_model),
        attested("packed, critical AAGUID", invalid("certificate's AAGUID extension is critical"), critical),
        attested("u2f", "Trusted", leaf, **u2f),
        attested("u2f, wrong signature", bad_signature, leaf, statement=wrong, **u2f),
        attested("u2f, claimed AAGUID", invalid("fido-u2f has no AAGUID"), leaf, differs=NO_CHECK, fmt="fido-u2f"),
    ]


def assertions() -> list[Case]:
    """Returns the cases of authentication."""
    unknown = "fido2 lacks this algorithm"
    reasons = dict.fromkeys(["RS384", "RS512", "PS384", "PS512"], unknown)
    cases = [*common("7", "webauthn.create"), Case("no counter", "0", counter=0)]
    for name in ALGORITHMS:
        credential = Credential(Key(name))
        cases.append(Case(name, "7", reasons.get(name), credential))
        cases.append(Case(f"{name}, other key", "SignatureInvalid", None, credential, signer=Key(name)))
    return cases


def main() -> None:
    """Writes one vector on each line."""
    def lines(cases: list[Case], kind: str) -> str:
        return ",\n".join(json.dumps(run(case, kind)) for case in cases)

    OUTPUT.write_text(
        f'{{"root": "{websafe_encode(ROOT.der)}",\n"registrations": [\n{lines(registrations(), "create")}\n],\n'
        f'"assertions": [\n{lines(assertions(), "get")}\n]}}\n'
    )


if __name__ == "__main__":
    main()

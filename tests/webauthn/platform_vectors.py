"""Writes crates/crypto/testdata/webauthn-platforms.json: `tpm` and `android-key` statements with one fault each.

Each case states the outcome that Keyraft must have. `differs` gives the reason where py_webauthn's verdict differs.

    pip install -r tests/webauthn/requirements.txt
    python tests/webauthn/platform_vectors.py
"""

import hashlib
import json
import ssl
import struct
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from authenticator import (
    AAGUID,
    ALGORITHMS,
    AT,
    UP,
    UV,
    Certificate,
    Credential,
    Key,
    aaguid_extension,
)
from cryptography import x509
from fido2 import cbor
from fido2.utils import sha256, websafe_decode, websafe_encode
from fido2_vectors import CHALLENGE, ORIGIN, ROOT, RP_ID, invalid, verdict
from webauthn import verify_registration_response

OUTPUT = Path(__file__).parents[2] / "crates/crypto/testdata/webauthn-platforms.json"
CLIENT = json.dumps({"type": "webauthn.create", "challenge": CHALLENGE, "origin": ORIGIN}).encode()
CLIENT_HASH = sha256(CLIENT)
TPM_NAME = "2.23.133.2.1=id:494E5443,2.23.133.2.2=Model,2.23.133.2.3=id:00020000"
FORGED, NOT_CA = Certificate("CN=Root", is_ca=True), Certificate("CN=Middle", ROOT)
NO_CHECK, UNTRUSTED = "py_webauthn does not check this", "AttestationUntrusted"
# Fields of an authorization list.
SIGN, SIGN_VERIFY, SIGN_DECRYPT = "a1053103020102", "a1083106020102020103", "a1083106020101020102"
GENERATED, IMPORTED, ALL_APPLICATIONS = "bf853e03020100", "bf853e03020102", "bf8458020500"

Object = dict[str, Any]
Edit = Callable[[bytes], bytes]


def sized(content: bytes) -> bytes:
    """Returns a TPM2B."""
    return struct.pack(">H", len(content)) + content


def put(at: int, new: str) -> Edit:
    """Returns an edit that overwrites bytes with those that `new` has in hex."""
    return lambda old: old[:at] + bytes.fromhex(new) + old[at + len(new) // 2 :]


def public_area(key: Key) -> bytes:
    """Returns a TPMT_PUBLIC whose name is a SHA-256 hash."""
    cose = key.cose()
    if key.algorithm == "RS256":
        return struct.pack(">HHI4HI", 0x01, 0x0B, 0x60472, 0, 0x10, 0x10, 2048, 0) + sized(cose[-1])
    head = struct.pack(">HHI5H", 0x23, 0x0B, 0x40072, 0, 0x10, 0x10, cose[-1] + 2, 0x10)
    return head + sized(cose[-2]) + sized(cose[-3])


def aik(
    name: str = TPM_NAME, usage: str = "2.23.133.8.3", more: Sequence[tuple[Any, bool]] = (), **options: Any
) -> Certificate:
    """Returns a certificate like Windows Hello's."""
    policy = x509.PolicyInformation(x509.ObjectIdentifier("1.3.6.1.4.1.311.21.31"), None)
    extensions = [(x509.CertificatePolicies([policy]), True), *more]
    if name:
        directory = x509.DirectoryName(x509.Name.from_rfc4514_string(name))
        extensions.append((x509.SubjectAlternativeName([directory]), True))
    if usage:
        extensions.append((x509.ExtendedKeyUsage([x509.ObjectIdentifier(usage)]), False))
    return Certificate(**{"subject": "", "issuer": ROOT, "extensions": extensions, **options})


def tpm(
    signer: Certificate | None = None, key: str = "ES256", area: Edit = bytes, info: Edit = bytes, **fields: Any
) -> Object:
    """Returns an attestation object. The edits apply before signing, and `fields` after it."""
    signer, credential = signer or aik(), Credential(Key(key))
    data, public = bytes(credential.data(RP_ID, UP | UV | AT, 0)), area(public_area(credential.key))
    extra = hashlib.new(f"sha{signer.key.algorithm[2:]}", data + CLIENT_HASH).digest()
    name = sized(b"\x00\x0b" + sha256(public))
    certified = info(b"\xffTCG\x80\x17" + sized(b"") + sized(extra) + bytes(25) + name + sized(b""))
    statement = {"ver": "2.0", "alg": ALGORITHMS[signer.key.algorithm], "x5c": [signer.der], "pubArea": public}
    statement |= {"certInfo": certified, "sig": signer.key.sign(certified), **fields}
    return {"fmt": "tpm", "authData": data, "attStmt": {k: v for k, v in statement.items() if v is not None}}


def android(
    hardware: str = SIGN + GENERATED,
    software: str = "",
    edit: Edit = bytes,
    issuer: Certificate = ROOT,
    key: Key | None = None,
    **fields: Any,
) -> Object:
    """Returns an attestation object. `edit` changes the key description, and `key` replaces the credential's."""
    def sequence(content: str) -> str:
        return f"30{len(content) // 2:02x}{content}"

    head = f"0201030a01010201040a01010420{CLIENT_HASH.hex()}0400"
    description = edit(bytes.fromhex(sequence(head + sequence(software) + sequence(hardware))))
    extension = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.11129.2.1.17"), description)
    leaf = Certificate("CN=Key", issuer, is_ca=None, extensions=[(extension, False)] if description else [])
    credential = Credential(key or leaf.key)
    data = bytes(credential.data(RP_ID, UP | UV | AT, 0))
    chain = [leaf, issuer, ROOT] if issuer is NOT_CA else [leaf, issuer]
    statement = credential.statement("android-key", chain, data, CLIENT_HASH) | fields
    return {"fmt": "android-key", "authData": data, "attStmt": statement}


def case(name: str, keyraft: str, attestation: Object, differs: str | None = None) -> Object:
    """Returns a vector with the verdict of py_webauthn."""
    parts = {"clientDataJSON": websafe_encode(CLIENT), "attestationObject": websafe_encode(cbor.encode(attestation))}
    theirs = verdict(
        lambda: verify_registration_response(
            credential={"id": "AQ", "rawId": "AQ", "type": "public-key", "response": parts},
            expected_challenge=websafe_decode(CHALLENGE),
            expected_origin=ORIGIN,
            expected_rp_id=RP_ID,
            supported_pub_key_algs=list(ALGORITHMS.values()),
            pem_root_certs_bytes_by_fmt={attestation["fmt"]: [ssl.DER_cert_to_PEM_cert(ROOT.der).encode()]},
        )
    )
    name = f"{attestation['fmt']}, {name}"
    return {"name": name, "keyraft": keyraft, "py_webauthn": theirs, "differs": differs, **parts}


def tpm_cases() -> list[Object]:
    """Returns a case for each step of WebAuthn §8.3."""
    other_key, bad_area = invalid("pubArea has another key"), invalid("pubArea is malformed")
    no_tpm, no_usage = invalid("certificate names no TPM"), invalid("certificate is not for an attestation key")
    unknown = x509.UnrecognizedExtension(x509.ObjectIdentifier("2.5.29.99"), b"\x05\x00")
    leaf, other_model = aik(), aik(more=[(aaguid_extension(bytes(16)), False)])
    version_2 = leaf.der.replace(b"\xa0\x03\x02\x01\x02", b"\xa0\x03\x02\x01\x01")
    with_scheme = tpm(area=lambda it: it[:12] + b"\x00\x18\x00\x0b" + it[14:])
    return [
        case("ES256", "Trusted", tpm(aik(more=[(aaguid_extension(AAGUID), False)]))),
        case("ES512", "Trusted", tpm(aik(algorithm="ES512"), "ES512")),
        case("RS1", "Trusted", tpm(aik(algorithm="RS1"), "RS256")),
        case("scheme", "Trusted", with_scheme, "py_webauthn does not read a scheme's hash"),
        case("version", invalid("ver is not 2.0"), tpm(ver="1.2")),
        case("no x5c", invalid("x5c is missing"), tpm(x5c=None)),
        case("no sig", invalid("alg or sig is missing"), tpm(sig=None)),
        case("other point", other_key, tpm(area=lambda _: public_area(Key()))),
        case("other curve", other_key, tpm(area=put(14, "0004"))),
        case("other modulus", other_key, tpm(key="RS256", area=put(30, "00000000"))),
        case("other exponent", other_key, tpm(key="RS256", area=put(16, "00000003"))),
        case("other size", bad_area, tpm(key="RS256", area=put(14, "0400")), NO_CHECK),
        case("storage key", bad_area, tpm(area=put(10, "0006")), NO_CHECK),
        case("long pubArea", bad_area, tpm(area=lambda it: it + b"0"), NO_CHECK),
        case("long certInfo", invalid("certInfo is malformed"), tpm(info=lambda it: it + b"0"), NO_CHECK),
        case("signature", invalid("wrong signature"), tpm(x5c=[leaf.der])),
        case("magic", invalid("certInfo was not generated by a TPM"), tpm(info=put(0, "00"))),
        case("quote", invalid("certInfo does not certify a key"), tpm(info=put(4, "8018"))),
        case("extraData", invalid("certInfo is for another registration"), tpm(info=put(10, "00000000"))),
        case("name", invalid("certInfo is for another pubArea"), tpm(info=put(80, "00000000"))),
        case("nameAlg", invalid("certInfo is for another pubArea"), tpm(area=put(2, "0004"))),
        case("X.509 version", invalid("certificate is not of version 3"), tpm(leaf, x5c=[version_2])),
        case("subject", invalid("certificate has a subject"), tpm(aik(subject="CN=Key"))),
        case("no alternative name", no_tpm, tpm(aik(name=""))),
        case("no manufacturer", no_tpm, tpm(aik(name=TPM_NAME.partition(",")[2]))),
        case("no usage", no_usage, tpm(aik(usage=""))),
        case("TLS usage", no_usage, tpm(aik(usage="1.3.6.1.5.5.7.3.1"))),
        case("CA", invalid("certificate is a CA"), tpm(aik(is_ca=True))),
        case("no constraints", invalid("certificate has no basic constraints"), tpm(aik(is_ca=None))),
        case("other model", invalid("certificate is for another AAGUID"), tpm(other_model), NO_CHECK),
        case("forged issuer", UNTRUSTED, tpm(aik(issuer=FORGED))),
        case("altered certificate", UNTRUSTED, tpm(leaf, x5c=[leaf.der.replace(b"Model", b"Other")])),
        case("expired", UNTRUSTED, tpm(aik(last_year=2021))),
        case("unknown critical extension", UNTRUSTED, tpm(aik(more=[(unknown, True)]))),
    ]


def android_cases() -> list[Object]:
    """Returns a case for each step of WebAuthn §8.4."""
    malformed, shared = invalid("key description is missing or malformed"), invalid("key is for all applications")
    origin, purpose = invalid("key was not generated in secure hardware"), invalid("key is not limited to signing")
    return [
        case("plain", "Trusted", android()),
        case("verifies too", "Trusted", android(SIGN_VERIFY + GENERATED), "py_webauthn allows one purpose"),
        case("signature", invalid("wrong signature"), android(sig=Key().sign(b"another message"))),
        case("other key", invalid("certificate has another key"), android(key=Key())),
        case("no description", malformed, android(edit=lambda _: b"")),
        case("short description", malformed, android(edit=lambda it: it[:-1])),
        case("repeated origin", malformed, android(SIGN + IMPORTED + GENERATED)),
        case("challenge", invalid("certificate is for another registration"), android(edit=put(20, "00000000"))),
        case("shared in hardware", shared, android(SIGN + ALL_APPLICATIONS + GENERATED)),
        case("shared in software", shared, android(software=ALL_APPLICATIONS)),
        case("imported", origin, android(SIGN + IMPORTED)),
        case("software key", origin, android("", SIGN + GENERATED)),
        case("no purpose", purpose, android(GENERATED)),
        case("decrypts too", purpose, android(SIGN_DECRYPT + GENERATED)),
        case("forged root", UNTRUSTED, android(issuer=FORGED)),
        case("issuer is no CA", UNTRUSTED, android(issuer=NOT_CA)),
    ]


def main() -> None:
    """Writes one vector on each line."""
    lines = ",\n".join(json.dumps(vector) for vector in tpm_cases() + android_cases())
    OUTPUT.write_text(f'{{"root": "{websafe_encode(ROOT.der)}",\n"registrations": [\n{lines}\n]}}\n')


if __name__ == "__main__":
    main()

"""The certificates of x509_login.py, and the configurations that it tries them with."""

import base64
from datetime import timedelta
from typing import NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import (
    AuthorityInformationAccessOID,
    ExtendedKeyUsageOID,
    NameOID,
)
from x509_pki import DAY, Holder, Pki, crl

# Java quotes a value with two spaces in a row.
SUBJECT = 'EMAILADDRESS=ada@example.com, CN=ada, OU="Zürich  Lab", C=GB'
ISSUER = 'CN=Staff CA, O="Example, Inc.", C=GB'
SERIAL = 0xA1B2
BY_NAME = {"mapping-source-selection": "Subject's Common Name"}


class Case(NamedTuple):
    """A step's configuration, and the username that it signs in or a part of its error description."""

    name: str
    config: dict[str, str]
    holder: Holder
    expected: str


class Staff:
    """Ada's certificate is good, Bob's is revoked, and the responder does not know Eve's."""

    def __init__(self, pki: Pki) -> None:
        self.pki = pki
        self.points = [x509.UniformResourceIdentifier(url) for url in ("ldap:///CN=CA", f"{pki.url}/ca.crl")]
        responder = x509.UniformResourceIdentifier(f"{pki.url}/delegate")
        common = [
            x509.CRLDistributionPoints([x509.DistributionPoint(self.points, None, None, None)]),
            x509.AuthorityInformationAccess([x509.AccessDescription(AuthorityInformationAccessOID.OCSP, responder)]),
        ]
        principal = x509.OtherName(x509.ObjectIdentifier("1.3.6.1.4.1.311.20.2.3"), b"\x0c\x08ada@corp")
        own = [
            x509.SubjectAlternativeName([principal, x509.RFC822Name("ada@alt.example")]),
            x509.KeyUsage(True, *[False] * 8),
            x509.ExtendedKeyUsage([ExtendedKeyUsageOID.CLIENT_AUTH]),
            x509.CertificatePolicies([x509.PolicyInformation(x509.ObjectIdentifier("1.2.3.4"), None)]),
        ]
        name = x509.Name.from_rfc4514_string("E=ada@example.com,CN=ada,OU=Zürich  Lab,C=GB", {"E": NameOID.EMAIL_ADDRESS})
        self.ada = pki.issue("ada", name, pki.ca, common + own, SERIAL)
        self.bob = pki.issue("bob", "CN=bob", pki.ca, common, 0xB0B0)
        self.eve = pki.issue("eve", "CN=eve", pki.ca, [], 0xE0E0)
        self.forged = pki.issue("forged", name, pki.impostor, [], SERIAL)
        pki.set_statuses([self.ada], [self.bob])

    def attributes(self) -> dict[str, list[str]]:
        """Returns Ada's attributes: the value that each identity source yields."""
        certificate = self.ada.certificate
        values = {
            "subject": SUBJECT,
            "canonical": "1.2.840.113549.1.9.1=#160f616461406578616d706c652e636f6d,cn=ada,ou=zu\u0308rich lab,c=gb",
            "issuer": ISSUER,
            "canonicalIssuer": "cn=staff ca,o=example\\, inc.,c=gb",
            "serial": str(SERIAL),
            "hex": "00a1b2",
            "alternative": "ada@alt.example",
            "principal": "ada@corp",
            "thumbprint": certificate.fingerprint(hashes.SHA256()).hex(),
            "usercertificate": base64.b64encode(certificate.public_bytes(Encoding.DER)).decode(),
        }
        return {name: [value] for name, value in values.items()}

    def identities(self) -> list[Case]:
        """Returns the cases of identity sources and user mappings."""

        def by(attribute: str, source: str, flag: str = "", expected: str = "ada") -> Case:
            config = {"mapping-source-selection": source, "mapper-selection": "Custom Attribute Mapper"}
            config |= {"mapper-selection.user-attribute-name": attribute} | ({flag: "true"} if flag else {})
            return Case(f"attribute {attribute} from {source}", config, self.ada, expected)

        subject, issuer = (f"Match {part}DN using regular expression" for part in ("Subject", "Issuer"))
        both, canonical = "Certificate Serial Number and IssuerDN", "canonical-dn-enabled"
        return [
            by("subject", subject),
            by("canonical", subject, canonical),
            by("canonicalIssuer", issuer, canonical),
            by("serial", "Certificate Serial Number"),
            by("hex", "Certificate Serial Number", "serialnumber-hex-enabled"),
            by("serial##issuer", both),
            by("alternative", "Subject's Alternative Name E-mail"),
            by("principal", "Subject's Alternative Name otherName (UPN)"),
            by("thumbprint", "SHA-256 Thumbprint"),
            by("usercertificate", "Full Certificate in PEM format"),
            by("serial##canonicalIssuer", both, expected="Invalid user credentials"),
            by("issuer", issuer, expected="authentication's failed"),
            Case("email", {"mapping-source-selection": "Subject's e-mail"}, self.ada, "ada"),
            Case("pattern", {"regular-expression": "cn=(.*?)(?:,|$)"}, self.ada, "ada"),
            Case("pattern without a match", {"regular-expression": "UID=(.*)"}, self.ada, "Unable to extract"),
            Case("disabled user", BY_NAME, self.eve, "Account disabled"),
        ]

    def purposes(self) -> list[Case]:
        """Returns the cases of key usages and policies."""
        strict = {"timestamp-validation-enabled": "true", "revalidate-certificate-enabled": "true"}
        policies = {"certificate-policy": "1.2.3.4, 1.2.3.5"}
        rows = [
            (strict | {"keyusage": "digitalSignature", "extendedkeyusage": "1.3.6.1.5.5.7.3.2"}, "ada"),
            ({"keyusage": "digitalSignature, keyAgreement"}, "'keyAgreement' is not set"),
            ({"extendedkeyusage": "1.3.6.1.5.5.7.3.4"}, "is missing"),
            (policies, "mode = ALL"),
            (policies | {"certificate-policy-mode": "Any"}, "ada"),
            ({"certificate-policy": "1.2.3.5", "certificate-policy-mode": "Any"}, "mode = ANY"),
        ]
        return [Case(str(config), BY_NAME | config, self.ada, expected) for config, expected in rows]

    def crls(self) -> list[Case]:
        """Publishes the CRLs and returns their cases."""
        pki, revoked = self.pki, [self.bob.certificate.serial_number]

        def scope(points: list[x509.UniformResourceIdentifier]) -> x509.IssuingDistributionPoint:
            return x509.IssuingDistributionPoint(points, None, True, False, None, False, False)

        lists = {
            "/ca.crl": crl(pki.ca, [*range(1 << 20, (1 << 20) + 20_000), *revoked], critical=scope(self.points)),
            "/outdated": crl(pki.ca, revoked, -DAY),
            "/forged": crl(pki.impostor, []),
            "/delta": crl(pki.ca, [], critical=x509.DeltaCRLIndicator(1)),
            "/partition": crl(pki.ca, [], critical=scope([x509.UniformResourceIdentifier(f"{pki.url}/partition")])),
            "/root": crl(pki.root, [pki.ca.certificate.serial_number]),
        }
        pki.documents |= {path: one.public_bytes(Encoding.DER) for path, one in lists.items()}
        (pki.folder / "conf").mkdir(exist_ok=True)
        for path in ("conf/crl.pem", "outside.pem"):
            (pki.folder / path).write_bytes(crl(pki.ca, revoked).public_bytes(Encoding.PEM))

        def at(path: str, holder: Holder, expected: str, abort: str = "true") -> Case:
            config = {"crl-checking-enabled": "true", "crl-relative-path": path.replace("@", pki.url + "/")}
            return Case(f"CRL {path}", BY_NAME | config | {"crl-abort-if-non-updated": abort}, holder, expected)

        points = BY_NAME | {"crl-checking-enabled": "true", "crldp-checking-enabled": "true"}
        return [
            at("crl.pem", self.ada, "ada"),
            at("crl.pem", self.bob, "has been revoked"),
            at("../outside.pem", self.ada, "outside the configuration folder"),
            at("@ca.crl", self.ada, "ada"),
            at("@outdated", self.ada, "outdated"),
            at("@outdated", self.ada, "ada", abort="false"),
            at("@outdated", self.bob, "has been revoked", abort="false"),
            at("@forged", self.bob, "No CRL"),
            at("@delta", self.bob, "No CRL"),
            at("@partition", self.bob, "No CRL"),
            at("crl.pem##@root", self.ada, "subject: CN=Staff CA"),
            at("crl.pem##@missing", self.ada, "Unable to load"),
            at("crl.pem##@forged", self.ada, "no valid signature"),
            at("ldap://localhost/cn=crl", self.ada, "LDAP"),
            Case("distribution point", points, self.ada, "ada"),
            Case("distribution point", points, self.bob, "has been revoked"),
            Case("no distribution point", points, self.eve, "distribution point"),
        ]

    def responses(self) -> list[Case]:
        """Sets the OCSP responders up and returns their cases."""
        pki = self.pki
        pki.responders = {"/ca": pki.ca, "/delegate": pki.delegate, "/impostor": pki.impostor, "/user": self.ada}
        pki.documents |= {
            "/prepared": pki.prepared_response(self.ada, timedelta(minutes=30)),
            "/old": pki.prepared_response(self.ada, timedelta(hours=2)),
            "/replayed": pki.prepared_response(self.ada, timedelta(), b"another nonce"),
        }
        trusted = {"ocsp-responder-certificate": pki.impostor.certificate.public_bytes(Encoding.PEM).decode()}
        lenient = {"ocsp-fail-open": "true"}

        def at(path: str, holder: Holder, expected: str, more: dict[str, str] | None = None) -> Case:
            config = {"ocsp-checking-enabled": "true", "ocsp-responder-uri": pki.url + path if path else ""}
            return Case(f"OCSP {path}", BY_NAME | config | (more or {}), holder, expected)

        return [
            at("", self.ada, "ada"),
            at("", self.bob, "been revoked", lenient),
            at("", self.eve, "names no responder"),
            at("/ca", self.ada, "ada"),
            at("/ca", self.eve, "does not know"),
            at("/impostor", self.ada, "authorized responder"),
            at("/impostor", self.ada, "ada", trusted),
            at("/impostor", self.bob, "malformed", lenient | {"ocsp-responder-certificate": "junk"}),
            at("/user", self.ada, "authorized responder"),
            at("/prepared", self.ada, "ada"),
            at("/prepared", self.bob, "another certificate"),
            at("/old", self.ada, "outdated"),
            at("/replayed", self.ada, "nonce"),
            at("/missing", self.ada, "status 404"),
            at("/missing", self.ada, "ada", lenient),
        ]

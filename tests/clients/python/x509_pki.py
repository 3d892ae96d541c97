"""A CA with an intermediate, its CRLs and an OCSP responder on loopback, for x509_login.py.

`cryptography` issues the certificates and CRLs, and the `openssl ocsp` command answers OCSP requests.
"""

import subprocess
import threading
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
)
from cryptography.x509 import ocsp
from cryptography.x509.oid import ExtendedKeyUsageOID

NOW = datetime.now(UTC)
DAY = timedelta(days=1)
AUTHORITY = x509.BasicConstraints(ca=True, path_length=None)


@dataclass
class Holder:
    """A certificate, its key, and the file with both and the issuer's certificate."""

    certificate: x509.Certificate
    key: Any
    file: Path


class Pki:
    """Writes its files to a folder, and serves `documents` and `responders` by their paths."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.documents: dict[str, bytes] = {}
        self.responders: dict[str, Holder] = {}
        self.requests: list[str] = []
        self.url = self.serve()
        self.root = self.issue("root", "CN=Root", None, [AUTHORITY])
        (folder / "trusted.pem").write_bytes(self.root.certificate.public_bytes(Encoding.PEM))
        self.server = self.issue(
            "server", "CN=localhost", self.root, [x509.SubjectAlternativeName([x509.DNSName("localhost")])]
        )
        (folder / "server.crt").write_bytes(self.server.certificate.public_bytes(Encoding.PEM))
        (folder / "server.key").write_bytes(private_pem(self.server.key))
        self.ca = self.issue("ca", "CN=Staff CA,O=Example\\, Inc.,C=GB", self.root, [AUTHORITY])
        signing = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.OCSP_SIGNING])
        self.delegate = self.issue("delegate", "CN=Responder", self.ca, [signing])
        self.impostor = self.issue("impostor", self.ca.certificate.subject, None, [AUTHORITY, signing])

    def issue(
        self, file: str, subject: str | x509.Name, issuer: Holder | None, extensions: list[Any], serial: int = 0
    ) -> Holder:
        """Issues a certificate, which is self-signed without an issuer. The intermediate CA has an RSA key."""
        key: Any = rsa.generate_private_key(65537, 2048) if file == "ca" else ec.generate_private_key(ec.SECP256R1())
        name = x509.Name.from_rfc4514_string(subject) if isinstance(subject, str) else subject
        builder = x509.CertificateBuilder(
            issuer.certificate.subject if issuer else name,
            name,
            key.public_key(),
            serial or x509.random_serial_number(),
            NOW - DAY,
            NOW + DAY,
        )
        for extension in extensions:
            builder = builder.add_extension(extension, critical=extension == AUTHORITY)
        certificate = builder.sign(issuer.key if issuer else key, hashes.SHA256())
        chain = [certificate, issuer.certificate] if issuer else [certificate]
        path = self.folder / f"{file}.pem"
        path.write_bytes(b"".join(one.public_bytes(Encoding.PEM) for one in chain) + private_pem(key))
        return Holder(certificate, key, path)

    def set_statuses(self, good: list[Holder], revoked: list[Holder]) -> None:
        """Writes the database of `openssl ocsp`."""
        rows = [("V", "", holder) for holder in good] + [("R", "200101000000Z", holder) for holder in revoked]
        lines = [
            f"{state}\t491231000000Z\t{when}\t{holder.certificate.serial_number:X}\tunknown\t/CN={holder.file.stem}\n"
            for state, when, holder in rows
        ]
        (self.folder / "index.txt").write_text("".join(lines))

    def prepared_response(self, holder: Holder, age: timedelta, nonce: bytes = b"") -> bytes:
        """Returns a response of the CA that was valid for an hour from `age` ago."""
        builder = ocsp.OCSPResponseBuilder().add_response(
            holder.certificate,
            self.ca.certificate,
            hashes.SHA1(),
            ocsp.OCSPCertStatus.GOOD,
            NOW - age,
            NOW - age + timedelta(hours=1),
            None,
            None,
        )
        builder = builder.responder_id(ocsp.OCSPResponderEncoding.HASH, self.ca.certificate)
        if nonce:
            builder = builder.add_extension(x509.OCSPNonce(nonce), critical=False)
        return builder.sign(self.ca.key, hashes.SHA256()).public_bytes(Encoding.DER)

    def respond(self, signer: Holder, request: bytes) -> bytes:
        """Answers an OCSP request with `openssl ocsp`."""
        (self.folder / "request.der").write_bytes(request)
        command = "openssl ocsp -index index.txt -CA ca.pem -nmin 5 -reqin request.der -respout response.der"
        arguments = [*command.split(), "-rsigner", str(signer.file)]
        subprocess.run(arguments, cwd=self.folder, check=True, capture_output=True)
        return (self.folder / "response.der").read_bytes()

    def serve(self) -> str:
        """Starts the HTTP server and returns its URL."""
        pki = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                pki.requests.append(self.path)
                request = self.rfile.read(int(self.headers.get("Content-Length", "0")))
                signer = pki.responders.get(self.path)
                body = pki.respond(signer, request) if signer else pki.documents.get(self.path, b"")
                self.send_response(200 if body else 404)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def do_POST(self) -> None:
                self.do_GET()

            def log_message(self, *_arguments: Any) -> None:
                pass

        server = HTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return f"http://127.0.0.1:{server.server_port}"


def private_pem(key: Any) -> bytes:
    """Encodes a private key."""
    return bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))


def crl(
    issuer: Holder, serials: list[int], lifespan: timedelta = DAY, critical: Any = None
) -> x509.CertificateRevocationList:
    """Issues a CRL whose next update is `lifespan` from now, with an optional critical extension."""
    revoked = [x509.RevokedCertificateBuilder(serial, NOW - DAY).build() for serial in serials]
    builder = x509.CertificateRevocationListBuilder(
        issuer.certificate.subject, NOW - 2 * DAY, NOW + lifespan, [], revoked
    )
    if critical:
        builder = builder.add_extension(critical, critical=True)
    return builder.sign(issuer.key, hashes.SHA256())

"""RSA keys with self-signed certificates, and the settings under which xmlsec1 can decrypt."""

import base64
import datetime
import textwrap
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import rsa

# xmlsec1 before 1.3 knows neither the RSA-OAEP of XML Encryption 1.1, which is the default, nor a digest but SHA-1.
OAEP_MGF1P = {
    "saml.encryption.keyAlgorithm": "http://www.w3.org/2001/04/xmlenc#rsa-oaep-mgf1p",
    "saml.encryption.digestMethod": "http://www.w3.org/2000/09/xmldsig#sha1",
}


def certificate_pem(certificate: str) -> str:
    return "\n".join(["-----BEGIN CERTIFICATE-----", *textwrap.wrap(certificate, 64), "-----END CERTIFICATE-----\n"])


class KeyPair:
    """A new key and its certificate, as PEM files in a folder."""

    def __init__(self, folder: Path, name: str) -> None:
        key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
        subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
        now, day = datetime.datetime.now(datetime.UTC), datetime.timedelta(days=1)
        builder = x509.CertificateBuilder(subject, subject, key.public_key(), 1, now - day, now + day)
        der = builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.DER)
        self.certificate = base64.b64encode(der).decode()
        self.key_file, self.certificate_file = folder / f"{name}.key", folder / f"{name}.crt"
        self.key_file.write_bytes(
            key.private_bytes(
                serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
            )
        )
        self.certificate_file.write_text(certificate_pem(self.certificate))

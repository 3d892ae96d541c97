"""An application with jwcrypto that encrypts request objects and decrypts ID tokens and userinfo: see ../script.rs.

It is given an issuer whose realm has an ECDH key, and registers one client for each pair of algorithms.
"""

import base64
import json
import sys
from typing import Any

import requests
from jwcrypto import jwe, jwk, jwt

SUITES = [
    ("RSA-OAEP", "A256GCM", None),
    ("RSA-OAEP-256", "A192CBC-HS384", None),
    ("ECDH-ES", "A256CBC-HS512", "P-256"),
    ("ECDH-ES+A128KW", "A128GCM", "P-256"),
    ("ECDH-ES+A192KW", "A128CBC-HS256", "P-384"),
    ("ECDH-ES+A256KW", "A192GCM", "P-521"),
]

told = json.loads(sys.stdin.readline())
http = requests.Session()
http.trust_env = False
metadata = http.get(told["issuer"] + "/.well-known/openid-configuration").json()
realm_keys = http.get(metadata["jwks_uri"]).json()
verifying = jwk.JWKSet.from_json(json.dumps(realm_keys))


def checked(response: requests.Response) -> requests.Response:
    """Returns a successful response, and ends the program on any other."""
    if not response.ok:
        sys.exit(f"{response.url}: {response.status_code} {response.text}")
    return response


def decrypt(token: str, key: Any, alg: str, enc: str) -> tuple[str | None, str]:
    """Returns the content type and the content of a token that must use these algorithms."""
    encrypted = jwe.JWE(algs=[alg, enc])
    encrypted.deserialize(token, key)
    return encrypted.jose_header.get("cty"), encrypted.payload.decode()


def run(alg: str, enc: str, curve: str | None) -> list[Any]:
    """Registers a client with these algorithms and returns its view of each exchange."""
    key = jwk.JWK.generate(kty="EC", crv=curve) if curve else jwk.JWK.generate(kty="RSA", size=2048)
    registration = {
        "redirect_uris": [told["redirect"]],
        "grant_types": ["authorization_code", "password"],
        "jwks": {"keys": [key.export_public(as_dict=True) | {"kid": "own", "use": "enc", "alg": alg}]},
        "id_token_encrypted_response_alg": alg,
        "id_token_encrypted_response_enc": enc,
        "userinfo_encrypted_response_alg": alg,
        "userinfo_encrypted_response_enc": enc,
    }
    initial = {"Authorization": "Bearer " + told["initial"]}
    client = checked(http.post(metadata["registration_endpoint"], json=registration, headers=initial)).json()
    credentials = (client["client_id"], client["client_secret"])

    login = {"grant_type": "password", "username": "alice", "password": told["password"], "scope": "openid"}
    tokens = checked(http.post(metadata["token_endpoint"], data=login, auth=credentials)).json()
    id_type, signed = decrypt(tokens["id_token"], key, alg, enc)
    claims = json.loads(jwt.JWT(jwt=signed, key=verifying).claims)
    bearer = {"Authorization": "Bearer " + tokens["access_token"]}
    info_type, info = decrypt(checked(http.get(metadata["userinfo_endpoint"], headers=bearer)).text, key, alg, enc)

    target = next(entry for entry in realm_keys["keys"] if entry["use"] == "enc" and entry["kty"] == key["kty"])
    request = {"client_id": client["client_id"], "response_type": "code", "redirect_uri": told["redirect"]}
    parts = [json.dumps(part).encode() for part in ({"alg": "none"}, request)]
    unsigned = b"".join(base64.urlsafe_b64encode(part).rstrip(b"=") + b"." for part in parts)
    sealed = jwe.JWE(unsigned, protected={"alg": alg, "enc": enc, "kid": target["kid"], "cty": "JWT"})
    sealed.add_recipient(jwk.JWK(**target))
    form = {"request": sealed.serialize(compact=True)}
    pushed = checked(http.post(metadata["pushed_authorization_request_endpoint"], data=form, auth=credentials))
    return [id_type, info_type, claims["sub"] == json.loads(info)["sub"], pushed.status_code]


print(json.dumps([run(*suite) for suite in SUITES]), flush=True)

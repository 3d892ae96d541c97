//! An issuer of JWT authorization grants, for the tests of client policies and eligibility.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Result;
use aws_lc_rs::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::Method;
use serde_json::{Value, json};

use crate::support::shop::{Reply, Shop};

pub(crate) const GRANT: &str = "urn:ietf:params:oauth:grant-type:jwt-bearer";
/// The issuer is only a name: its key is stored in the provider's settings.
const ISSUER: &str = "https://partner.test";

/// The identity provider `partner`.
pub(crate) struct Partner(EcdsaKeyPair);

impl Partner {
    /// Adds the provider, links a user to it and lets the client present its grants.
    pub(crate) async fn trust(shop: &Shop<'_>, user_id: &str) -> Result<Self> {
        let key = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING)?;
        let (x, y) = key.public_key().as_ref()[1..].split_at(32);
        let [x, y] = [x, y].map(|part| URL_SAFE_NO_PAD.encode(part));
        let keys =
            json!({ "keys": [{ "kty": "EC", "crv": "P-256", "use": "sig", "kid": "k", "x": x, "y": y }] });
        let config = json!({ "issuer": ISSUER, "publicKeySignatureVerifier": keys.to_string() });
        let provider =
            json!({ "alias": "partner", "providerId": "jwt-authorization-grant", "config": config });
        let link = json!({ "userId": "there", "userName": "there" });
        let attributes = json!({
            "oauth2.jwt.authorization.grant.enabled": "true", "oauth2.jwt.authorization.grant.idp": "partner",
        });
        for (method, path, body) in [
            (Method::POST, "/identity-provider/instances".to_owned(), provider),
            (Method::POST, format!("/users/{user_id}/federated-identity/partner"), link),
            (Method::PUT, format!("/clients/{}", shop.uuid), json!({ "attributes": attributes })),
        ] {
            shop.realm.keyraft().admin(method, &shop.realm.path(&path), Some(body)).await?;
        }
        Ok(Self(key))
    }

    /// Presents a new grant for the linked user, with further claims.
    pub(crate) async fn redeem(&self, shop: &Shop<'_>, claims: Value, scope: &str) -> Result<Reply> {
        let assertion = self.sign(shop, "JWT", claims)?;
        shop.token(&[("grant_type", GRANT), ("assertion", assertion.as_str()), ("scope", scope)]).await
    }

    /// Returns a new grant of a type for the linked user, with further claims.
    pub(crate) fn sign(&self, shop: &Shop<'_>, typ: &str, mut claims: Value) -> Result<String> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?;
        (claims["iss"], claims["sub"], claims["aud"]) =
            (json!(ISSUER), json!("there"), json!(shop.realm.issuer()));
        (claims["jti"], claims["exp"]) = (json!(now.as_nanos().to_string()), json!(now.as_secs() + 60));
        self.sign_as_given(typ, claims)
    }

    /// Signs exactly these claims.
    pub(crate) fn sign_as_given(&self, typ: &str, claims: Value) -> Result<String> {
        let header = json!({ "alg": "ES256", "kid": "k", "typ": typ });
        let input = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = self.0.sign(&SystemRandom::new(), input.as_bytes())?;
        Ok(format!("{input}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }
}

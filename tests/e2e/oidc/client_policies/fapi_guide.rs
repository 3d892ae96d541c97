//! The commands of `docs/guides/fapi.md`, and the keys that a realm publishes for its clients.

use anyhow::{Context as _, Result};
use aws_lc_rs::{
    rand::SystemRandom,
    rsa::KeySize,
    signature::{KeyPair as _, RSA_PSS_2048_8192_SHA256, RSA_PSS_SHA256, RsaKeyPair, RsaPublicKeyComponents},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use super::{
    S256, VERIFIER, assert_page, now, open, outcome,
    tokens::{ASSERTION_TYPE, sign_in_and_consent},
};
use crate::{
    keyraft,
    support::shop::{Reply, parameter, reply},
};

const CALLBACK: (&str, &str) = ("redirect_uri", "https://shop.example/callback");
const REQUEST: [(&str, &str); 5] =
    [("response_type", "code"), CALLBACK, ("scope", "openid"), S256[0], S256[1]];

/// The guide's client, with its key.
struct Application(RsaKeyPair);

impl Application {
    fn modulus(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.0.public_key().modulus().big_endian_without_leading_zero())
    }

    /// Returns the method, the path below the realm and the body of each of the guide's commands.
    fn commands(&self) -> Result<Vec<(Method, String, Value)>> {
        let guide = std::fs::read_to_string(keyraft_harness::folder().join("../docs/guides/fapi.md"))?;
        let parse = |command: &str| -> Option<(Method, String, Value)> {
            let (method, rest) = command.split_once(" \"$URL/admin/realms/bank")?;
            let body = rest.split_once("-d '")?.1.split_once('\'')?.0.replace("MODULUS", &self.modulus());
            Some((
                method.parse().ok()?,
                rest.split_once('"')?.0.to_owned(),
                serde_json::from_str(&body).ok()?,
            ))
        };
        guide
            .split("curl -X ")
            .skip(1)
            .map(|command| parse(command).context("an unreadable command"))
            .collect()
    }

    fn sign(&self, header: &Value, mut claims: Value) -> Result<String> {
        let mut id = [0; 16];
        aws_lc_rs::rand::fill(&mut id)?;
        (claims["jti"], claims["iat"]) = (json!(URL_SAFE_NO_PAD.encode(id)), json!(now()?));
        let input = [header, &claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let mut signature = vec![0; self.0.public_modulus_len()];
        self.0.sign(&RSA_PSS_SHA256, &SystemRandom::new(), input.as_bytes(), &mut signature)?;
        Ok(format!("{input}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }

    async fn post(&self, realm: &Realm<'_>, endpoint: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let url = realm.endpoint(endpoint);
        let claims = json!({ "iss": "shop", "sub": "shop", "aud": realm.issuer(), "exp": now()? + 60 });
        let assertion = self.sign(&json!({ "alg": "PS256", "kid": "shop-1" }), claims)?;
        let jwk = json!({ "kty": "RSA", "e": "AQAB", "n": self.modulus() });
        let header = json!({ "alg": "PS256", "typ": "dpop+jwt", "jwk": jwk });
        let proof = self.sign(&header, json!({ "htm": "POST", "htu": url }))?;
        let authentication = [("client_id", "shop"), ASSERTION_TYPE, ("client_assertion", &assertion)];
        let request = realm.keyraft().http().post(url).header("DPoP", proof);
        reply(request.form(&[form, &authentication].concat())).await
    }
}

/// Returns the realm's published keys for an algorithm.
async fn published(realm: &Realm<'_>, algorithm: &str) -> Result<Vec<Value>> {
    let set = reply(realm.keyraft().http().get(realm.endpoint("certs"))).await?.body;
    Ok(set["keys"].as_array().into_iter().flatten().filter(|key| key["alg"] == algorithm).cloned().collect())
}

#[crate::ci_test]
async fn fapi_guide_leads_to_a_working_realm() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("bank", json!({})).await?;
    let shop = Application(RsaKeyPair::generate(KeySize::Rsa2048)?);
    let alice = realm.person("alice").await?;
    for (method, path, body) in shop.commands()? {
        keyraft.admin(method, &realm.path(&path), Some(body)).await?;
    }
    let key = published(&realm, "PS256").await?.pop().context("no key before the first token")?;

    let start = format!("{}?client_id=shop", realm.endpoint("auth"));
    let pushed = shop.post(&realm, "ext/par/request", &REQUEST).await?;
    let url = format!("{start}&request_uri={}", pushed.text("request_uri")?);
    let code = parameter(&sign_in_and_consent(&realm, &url, &alice).await?.url, "code")?;
    let form = [("grant_type", "authorization_code"), ("code", &code), CALLBACK, ("code_verifier", VERIFIER)];
    let tokens = shop.post(&realm, "token", &form).await?;

    assert_eq!(tokens.text("token_type")?, "DPoP");
    let (input, signature) = tokens.text("id_token")?.rsplit_once('.').context("not a JWT")?;
    let number = |name: &str| URL_SAFE_NO_PAD.decode(key[name].as_str().unwrap_or_default());
    let public = RsaPublicKeyComponents { n: number("n")?, e: number("e")? };
    public.verify(&RSA_PSS_2048_8192_SHA256, input.as_bytes(), &URL_SAFE_NO_PAD.decode(signature)?)?;
    assert_page(&open(&realm, &url).await?, "already been used. Go back to the application and start again.");
    let unpushed = url::Url::parse_with_params(&start, REQUEST)?;
    assert_eq!(open(&realm, unpushed.as_str()).await?, "invalid_request: PAR request_uri not included.");
    for page in ["realms/bank/account/", "admin/bank/console/"] {
        assert_eq!(open(&realm, &format!("{}/{page}", keyraft.url())).await?, "login");
    }
    Ok(())
}

#[tokio::test]
async fn fapi_2_refuses_an_imported_clients_push_without_pkce() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let shop = Application(RsaKeyPair::generate(KeySize::Rsa2048)?);
    let commands = shop.commands()?;
    let mut client = commands[1].2.clone();
    client["clientAuthenticatorType"] = json!("client-jwt");
    let settings = json!({ "clients": [client], "clientPolicies": commands[0].2 });
    let realm = keyraft.realm("fapi-imported", settings).await?;

    assert_eq!(outcome(&shop.post(&realm, "ext/par/request", &REQUEST).await?), "ok");
    let plain = [&REQUEST[..4], &[("code_challenge_method", "plain")]].concat();
    for form in [&REQUEST[..3], plain.as_slice()] {
        assert_eq!(shop.post(&realm, "ext/par/request", form).await?.refusal(), (400, "invalid_request"));
    }
    Ok(())
}

#[crate::ci_test]
async fn signing_keys_are_published_when_a_client_is_imported_or_saved() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let client =
        |id: &str, name: &str, algorithm: &str| json!({ "clientId": id, "attributes": { name: algorithm } });
    let imported = ["a", "b"].map(|id| client(id, "id.token.signed.response.alg", "ES256"));
    let realm = keyraft.realm("published-keys", json!({ "clients": imported })).await?;
    let partial =
        json!({ "clients": (["c", "d"].map(|id| client(id, "access.token.signed.response.alg", "ES384"))) });
    keyraft.admin(Method::POST, &realm.path("/partialImport"), Some(partial)).await?;
    let id = realm.create("/clients", client("e", "authorization.signed.response.alg", "ES512")).await?;
    let changed = client("e", "user.info.response.signature.alg", "EdDSA");
    keyraft.admin(Method::PUT, &realm.path(&format!("/clients/{id}")), Some(changed)).await?;

    for algorithm in ["RS256", "ES256", "ES384", "ES512", "EdDSA"] {
        assert_eq!(published(&realm, algorithm).await?.len(), 1, "{algorithm}");
    }
    Ok(())
}

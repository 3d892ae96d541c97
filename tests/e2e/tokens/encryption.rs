//! Encrypted ID tokens and request objects (JWE): the refusals. The clients suite covers the algorithms.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_crypto::{
    encoding::base64url,
    jose::jwe::{self, ContentEncryption, EncryptedToken, JweRecipient, KeyManagement},
    keys::{Curve, KeyMaterial},
};
use keyraft_harness::Agent;
use serde_json::json;
use url::Url;

use crate::{
    keyraft,
    support::shop::{REDIRECT, Shop, claims, parameter},
};

const ID_TOKEN_ALG: &str = "id.token.encrypted.response.alg";

#[tokio::test]
async fn missing_encryption_key_consumes_no_refresh_token() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("jwe-keys", json!({ "revokeRefreshToken": true })).await?;
    let alice = realm.person("alice").await?;
    let key = KeyMaterial::generate_ecdh(Curve::P256)?;
    let set = json!({ "keys": [key.encryption_jwk("ECDH-ES")?] }).to_string();
    let attributes = json!({ "use.jwks.string": "true", "jwks.string": set });
    let shop = Shop::open_with(&realm, "shop", json!({ "attributes": attributes })).await?;
    let tokens = shop.sign_in(&alice).await?;
    let path = realm.path(&format!("/clients/{}", shop.uuid));
    let refresh_token = tokens.text("refresh_token")?;
    let change = |algorithm: &str| Some(json!({ "attributes": { ID_TOKEN_ALG: algorithm } }));

    for algorithm in ["RSA1_5", "RSA-OAEP"] {
        keyraft.admin(Method::PUT, &path, change(algorithm)).await?;
        let refused = shop.refresh(refresh_token).await?;
        let sent_back = Agent::new(&keyraft).open(&shop.authorize(&[])?).await?;

        assert_eq!(refused.refusal(), (400, "invalid_request"));
        assert!(refused.text("error_description")?.contains(algorithm), "{}", refused.body);
        assert!(parameter(&sent_back.url, "error_description")?.contains(algorithm), "{}", sent_back.url);
    }
    keyraft.admin(Method::PUT, &path, change("ECDH-ES")).await?;
    let renewed = shop.refresh(refresh_token).await?;

    let encrypted = EncryptedToken::parse(renewed.text("id_token")?)?;
    assert_eq!(encrypted.encryption, ContentEncryption::A128CbcHs256);
    let signed = String::from_utf8(encrypted.decrypt([&key]).context("not encrypted to the client's key")?)?;
    assert_eq!(claims(&signed)?["sub"], json!(alice.id));
    Ok(())
}

#[crate::ci_test]
async fn request_object_encryption_follows_client_settings_and_policies() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("jwe-objects", json!({})).await?;
    let with = |name: &str, value: &str| json!({ "attributes": { name: value } });
    let shop = Shop::open_with(&realm, "shop", with("request.object.encryption.enc", "A256GCM")).await?;
    let signer = Shop::open_with(&realm, "signer", with("request.object.signature.alg", "ES256")).await?;
    let configuration = json!({ "verify-nbf": false, "encryption-required": true });
    let executor = json!({ "executor": "secure-request-object", "configuration": configuration });
    let profiles = json!({ "profiles": [{ "name": "strict", "executors": [executor] }] });
    let condition = json!({ "condition": "any-client", "configuration": {} });
    let policies = json!({ "policies": [
        { "name": "all", "enabled": true, "conditions": [condition], "profiles": ["strict"] }] });
    keyraft.admin(Method::PUT, &realm.path("/client-policies/profiles"), Some(profiles)).await?;
    keyraft.admin(Method::PUT, &realm.path("/client-policies/policies"), Some(policies)).await?;
    let set = keyraft.http().get(realm.endpoint("certs")).send().await?.text().await?;
    let keys = jwe::parse_encryption_keys(&set)?;
    // The claim `request` has the name and value of the mark that a pushed, encrypted object gets.
    let object = json!({
        "response_type": "code", "redirect_uri": REDIRECT, "scope": "openid", "aud": realm.issuer(),
        "exp": 4_000_000_000_u64, "request": "encrypted", "client_id": "shop",
    })
    .to_string();
    let encrypt = |encryption: ContentEncryption| -> Result<String> {
        let recipient =
            JweRecipient::select(&keys, KeyManagement::RsaOaep, encryption).context("no realm key")?;
        Ok(recipient.encrypt(None, object.as_bytes())?)
    };
    let encrypted = encrypt(ContentEncryption::A256Gcm)?;
    let plain = format!("{}.{}.", base64url(br#"{"alg":"none"}"#), base64url(object.as_bytes()));

    for (client, request, reason) in [
        (&shop, encrypt(ContentEncryption::A128Gcm)?, "encrypted with different algorithm"),
        (&shop, format!("{encrypted}AA"), "Failed to decrypt"),
        (&shop, format!("{}....", base64url(br#"{"alg":"RSA1_5","enc":"A256GCM"}"#)), "RSA1_5"),
        (&signer, encrypted.clone(), "signed with different algorithm"),
    ] {
        let refused = client.post("ext/par/request", &[("request", request.as_str())]).await?;
        assert_eq!(refused.refusal(), (400, "invalid_request_object"));
        assert!(refused.text("error_description")?.contains(reason), "{}", refused.body);
    }
    for (request, is_accepted) in [(encrypted, true), (plain, false)] {
        let pushed = shop.post("ext/par/request", &[("request", request.as_str())]).await?;
        let parameters = [("client_id", "shop"), ("request_uri", pushed.text("request_uri")?)];
        let url = Url::parse_with_params(&realm.endpoint("auth"), parameters)?;
        let page = Agent::new(&keyraft).open(url.as_str()).await?;
        if is_accepted {
            assert!(page.form()?.has("username"), "{}", page.body);
        } else {
            assert_eq!(parameter(&page.url, "error_description")?, "Request object not encrypted");
        }
    }
    Ok(())
}

//! Keys that come from another server revive nothing that was spent or revoked there.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Result;
use aws_lc_rs::hmac::{HMAC_SHA256, HMAC_SHA512};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::Method;
use keyraft_harness::{Agent, Mailbox, Realm, code_at, code_now};
use serde_json::{Value, json};

use super::site::Site;
use crate::{
    in_process,
    login::flow_engine::{assert_page, submit},
    operations::start_and_stop::client,
    support::{
        forge::mac,
        shop::{SECRET, Shop, reply},
    },
    tokens::{dpop::Holder, eligibility::admin},
};

const KEYS: &str = "org.keycloak.keys.KeyProvider";
const KEY: [u8; 64] = [7; 64];
const GRANT: [(&str, &str); 1] = [("grant_type", "client_credentials")];

fn now() -> Result<u64> {
    Ok(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())
}

/// A key that signs both the links and the access tokens of [`settings`].
fn key() -> Value {
    let config = json!({ "priority": ["900"], "algorithm": ["HS512"], "kid": ["moved"], "secret": [URL_SAFE_NO_PAD.encode(KEY)] });
    json!({ "id": "moved", "name": "moved", "providerId": "hmac-generated", "config": config })
}

fn settings() -> Value {
    json!({
        "defaultSignatureAlgorithm": "HS512", "components": { KEYS: [key()] },
        "clients": [{
            "clientId": "shop", "secret": SECRET, "serviceAccountsEnabled": true, "directAccessGrantsEnabled": true,
            "attributes": { "allow.token.introspection.without.audience.check": "true" },
        }],
        "users": [
            { "id": "hal", "username": "hal", "enabled": true, "email": "hal@example.com", "firstName": "H", "lastName": "L" },
            { "id": "robot", "username": "service-account-shop", "enabled": true, "serviceAccountClientId": "shop" },
        ],
    })
}

fn shop<'a>(realm: &'a Realm<'a>) -> Shop<'a> {
    Shop { realm, client_id: "shop".into(), uuid: String::new() }
}

/// Returns a new service account token and a new link.
async fn issue(realm: &Realm<'_>) -> Result<(String, String)> {
    let token = shop(realm).token(&GRANT).await?.text("access_token")?.to_owned();
    let mailbox = Mailbox::start().await?;
    realm.change(json!({ "smtpServer": mailbox.settings() })).await?;
    admin(realm, Method::PUT, "/users/hal/execute-actions-email", json!(["UPDATE_PROFILE"])).await?;
    Ok((token, mailbox.get(0).await?.link()?))
}

/// Returns whether the token is active, and the status of the link's page.
async fn present(realm: &Realm<'_>, (token, link): &(String, String)) -> Result<(bool, u16)> {
    Ok((shop(realm).is_active(token).await?, Agent::new(realm.keyraft()).open(link).await?.status))
}

#[tokio::test]
async fn a_realm_created_with_keys_refuses_their_revoked_token_and_used_link() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let old = keyraft.realm("moved", settings()).await?;
    let spent = issue(&old).await?;
    let mut agent = Agent::new(&keyraft);
    shop(&old).post("revoke", &[("token", &spent.0)]).await?;
    let page = agent.open(&spent.1).await?;
    let page = agent.open(&page.link("action-token")?).await?;
    assert_page(&submit(&mut agent, &page, &[]).await?, 200, "Your account has been updated.");
    keyraft.admin(Method::DELETE, &old.path(""), None).await?;
    keyraft.advance(Duration::from_secs(1)).await?;

    let realm = keyraft.realm("moved", settings()).await?;

    assert_eq!(present(&realm, &issue(&realm).await?).await?, (true, 200));
    let undo = json!({ "_cutOff": { "at": 0, "route": "File", "revocations": "Missing" } });
    admin(&realm, Method::PUT, "", undo).await?;
    assert_eq!(present(&realm, &spent).await?, (false, 400));
    assert!(!keyraft.read(&realm.path("")).await?.to_string().contains("cutOff"));
    Ok(())
}

#[crate::ci_test]
async fn an_added_key_voids_only_what_it_signed_earlier() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("moved", settings()).await?;
    let mut key = key();
    key["providerType"] = json!(KEYS);
    let of_key = issue(&realm).await?;
    keyraft.advance(Duration::from_secs(1)).await?;
    keyraft.admin(Method::PUT, &realm.path("/components/moved"), Some(key.clone())).await?;
    assert_eq!(present(&realm, &of_key).await?, (true, 200), "saving the same key changes nothing");
    keyraft.admin(Method::DELETE, &realm.path("/components/moved"), None).await?;
    let of_other_key = issue(&realm).await?;
    keyraft.advance(Duration::from_secs(1)).await?;

    realm.create("/components", key).await?;

    assert_eq!(present(&realm, &issue(&realm).await?).await?, (true, 200));
    assert_eq!(present(&realm, &of_other_key).await?, (true, 200));
    assert_eq!(present(&realm, &of_key).await?, (false, 400));
    Ok(())
}

#[crate::ci_test]
async fn both_import_commands_void_earlier_tokens_and_export_no_cut_off() -> Result<()> {
    let site = Site::new()?;
    let before = now()? - 1;
    let mut file = settings();
    (file["realm"], file["enabled"]) = (json!("command"), json!(true));
    let report = site.import(&file)?;
    assert!(report.contains("from before this import are refused"), "{report}");
    assert!(!site.export("command")?.to_string().contains("cutOff"));
    file["realm"] = json!("startup");
    site.write("data/import/startup.json", &file)?;

    let server = site.start(&[]).await?;

    for realm in ["command", "startup"] {
        let issuer = format!("{}/realms/{realm}", server.base);
        for (iat, is_active) in [(before, false), (now()?, true)] {
            let claims = json!({ "iss": issuer, "typ": "Bearer", "azp": "shop", "jti": "id", "iat": iat, "exp": iat + 600 });
            let token = mac(HMAC_SHA512, &KEY, r#"{"alg":"HS512","typ":"JWT"}"#, &claims.to_string());
            let request = client()?.post(format!("{issuer}/protocol/openid-connect/token/introspect"));
            let answer = reply(request.basic_auth("shop", Some(SECRET)).form(&[("token", token)])).await?;
            assert_eq!(answer.body["active"], is_active, "{realm}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn an_imported_export_refuses_only_older_assertions_proofs_and_otps() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mut export = settings();
    (export["keycloakVersion"], export["otpPolicyLookAheadWindow"]) = (json!("26.7.3"), json!(5));
    export["otpPolicyType"] = json!("totp");
    let before = now()? - 1;
    let realm = keyraft.realm("moved", export).await?;
    Shop::open_with(&realm, "signer", json!({ "clientAuthenticatorType": "client-secret-jwt" })).await?;
    let holder = Holder::new(&realm)?;
    let alice = realm.person_with_otp("alice").await?;

    for (iat, otp, is_accepted) in [
        (now()?, code_now(&alice.otp_secret), true),
        (before, code_at(&alice.otp_secret, before - 30), false),
    ] {
        let claims = json!({ "iss": "signer", "sub": "signer", "aud": realm.issuer(), "jti": otp, "iat": iat, "exp": iat + 60 });
        let assertion = [
            GRANT[0],
            ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
            (
                "client_assertion",
                &mac(HMAC_SHA256, SECRET.as_bytes(), r#"{"alg":"HS256"}"#, &claims.to_string()),
            ),
        ];
        let password =
            [("grant_type", "password"), ("username", "alice"), ("password", &alice.password), ("otp", &otp)];
        for answer in [
            holder.token("shop", &holder.proof("POST", "token", &json!({ "iat": iat }))?, &GRANT).await?,
            reply(keyraft.http().post(realm.endpoint("token")).form(&assertion)).await?,
            shop(&realm).token(&password).await?,
        ] {
            assert_eq!(answer.status == 200, is_accepted, "{answer:?}");
        }
    }
    Ok(())
}

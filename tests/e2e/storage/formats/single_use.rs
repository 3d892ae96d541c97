//! Single-use values after the Raft log is lost: those from before are refused, and new ones work.

use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Result, ensure};
use aws_lc_rs::hmac::HMAC_SHA256;
use http::Method;
use keyraft_harness::{Mailbox, Realm, Wait, base32, code_at, ready_if};
use serde_json::json;

use super::{
    fixture::{Disk, Fixture},
    state::follow,
};
use crate::support::{
    forge::{Forge, mac},
    shop::{Reply, SECRET, Shop, reply},
};

/// The clock skew that the server allows for an `iat` in the future.
const SKEW_SECS: u64 = 15;
const ASSERTION_SECRET: &str = "a secret that is long enough for HMAC-SHA256";
const OTP_SECRET: &str = "it is twenty chars..";

pub(super) async fn check(fixture: &Fixture) -> Result<()> {
    if fixture.disk == Disk::Kept {
        return Ok(());
    }
    let mailbox = Mailbox::start().await?;
    let settings =
        json!({ "smtpServer": mailbox.settings(), "otpPolicyType": "totp", "otpPolicyLookAheadWindow": 10 });
    let realm = fixture.keyraft.realm("recovered", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let signer = json!({
        "clientAuthenticatorType": "client-secret-jwt", "secret": ASSERTION_SECRET, "serviceAccountsEnabled": true,
    });
    realm.client("signer", signer).await?;
    let discovery =
        format!("{}/realms/{}/.well-known/openid-configuration", fixture.keyraft.url(), realm.name());
    let discovery = reply(fixture.keyraft.http().get(discovery)).await?;
    let client = Client { realm: &realm, endpoint: discovery.text("token_endpoint")?, key: Forge::new()? };

    // A client whose clock is ahead could have used this `iat` before the server started.
    let before = now()?.min(fixture.started + SKEW_SECS);
    for refused in [client.assertion(Some(before)).await?, client.assertion(None).await?] {
        ensure!(
            refused.text("error_description")? == "Token reuse detected",
            "an old assertion: {refused:?}"
        );
    }
    let refused = client.dpop(before).await?;
    ensure!(refused.refusal() == (400, "invalid_request"), "an old DPoP proof: {refused:?}");

    // Dated ahead, so that the test need not wait for the skew to pass.
    until_accepted(async || client.assertion(Some(now()? + SKEW_SECS - 1)).await).await?;
    until_accepted(async || client.dpop(now()? + SKEW_SECS - 1).await).await?;
    check_new_totp_step(&realm, &shop).await?;

    let user = realm.person("linked").await?;
    let path = realm.path(&format!("/users/{}/execute-actions-email", user.id));
    fixture.keyraft.admin(Method::PUT, &path, Some(json!(["UPDATE_PROFILE"]))).await?;
    ensure!(follow(fixture, &mailbox.get(0).await?.link()?).await?, "a new action link is refused");
    Ok(())
}

/// Uses a credential with steps of one second, so that a step after the loss has begun.
async fn check_new_totp_step(realm: &Realm<'_>, shop: &Shop<'_>) -> Result<()> {
    let data = json!({ "subType": "totp", "digits": 6, "counter": 0, "period": 1, "algorithm": "HmacSHA1" });
    let credentials = json!([
        { "type": "password", "value": "correct horse" },
        { "type": "otp", "secretData": json!({ "value": OTP_SECRET }).to_string(), "credentialData": data.to_string() },
    ]);
    realm.person_with("quick", json!({ "credentials": credentials })).await?;
    until_accepted(async || {
        let otp = code_at(&base32(OTP_SECRET.as_bytes()), (now()? + 9) * 30);
        shop.token(&[
            ("grant_type", "password"),
            ("username", "quick"),
            ("password", "correct horse"),
            ("totp", &otp),
        ])
        .await
    })
    .await
}

fn now() -> Result<u64> {
    Ok(UNIX_EPOCH.elapsed()?.as_secs())
}

fn new_jti() -> Result<String> {
    Ok(UNIX_EPOCH.elapsed()?.as_nanos().to_string())
}

async fn until_accepted(request: impl AsyncFn() -> Result<Reply>) -> Result<()> {
    Wait::within(Duration::from_mins(1))
        .every(Duration::from_millis(200))
        .until(async || {
            let reply = request().await?;
            ready_if!(reply.status == 200, "a new value is refused: {reply:?}")
        })
        .await
}

/// Sends client credentials grants.
struct Client<'a> {
    realm: &'a Realm<'a>,
    /// The token endpoint's public URL.
    endpoint: &'a str,
    key: Forge,
}

impl Client<'_> {
    async fn assertion(&self, iat: Option<u64>) -> Result<Reply> {
        let mut claims = json!({ "iss": "signer", "sub": "signer", "aud": self.endpoint, "jti": new_jti()?, "exp": now()? + 600 });
        if let Some(iat) = iat {
            claims["iat"] = json!(iat);
        }
        let assertion =
            mac(HMAC_SHA256, ASSERTION_SECRET.as_bytes(), r#"{"alg":"HS256"}"#, &claims.to_string());
        let form = [
            ("grant_type", "client_credentials"),
            ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"),
            ("client_assertion", &assertion),
        ];
        reply(self.post().form(&form)).await
    }

    async fn dpop(&self, iat: u64) -> Result<Reply> {
        let header = json!({ "typ": "dpop+jwt", "alg": "RS256", "jwk": self.key.jwk("mine") });
        let claims = json!({ "jti": new_jti()?, "htm": "POST", "htu": self.endpoint, "iat": iat });
        let request = self.post().header("DPoP", self.key.rs256(&header.to_string(), &claims.to_string())?);
        reply(request.basic_auth("shop", Some(SECRET)).form(&[("grant_type", "client_credentials")])).await
    }

    fn post(&self) -> reqwest::RequestBuilder {
        self.realm.keyraft().http().post(self.realm.endpoint("token"))
    }
}

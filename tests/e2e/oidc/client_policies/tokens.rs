//! Executors that act at the token, revocation, introspection, userinfo and logout endpoints.

use anyhow::Result;
use aws_lc_rs::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use keyraft_harness::{Agent, Answer, Person, Realm};
use serde_json::{Value, json};

use super::{
    CLIENT_CREDENTIALS, REJECTED, S256, SECURE, VERIFIER, any_client, assert_page, authorize, condition,
    enforce, enforce_if, now, outcome, password, public_client, set_policy,
};
use crate::{
    keyraft,
    oidc::{
        device_grant::{begin, poll, television},
        token_exchange::{exchange, service},
    },
    support::shop::{REDIRECT, Reply, Shop, claims, parameter, reply},
    tokens::dpop::Holder,
};

pub(super) async fn sign_in_and_consent(realm: &Realm<'_>, url: &str, user: &Person) -> Result<Answer> {
    let mut agent = Agent::new(realm.keyraft());
    let mut login = agent.open(url).await?.form()?;
    login.fill("username", &user.name);
    login.fill("password", &user.password);
    let mut consent = agent.send(&login).await?.form()?;
    consent.fields.retain(|(name, _)| name != "cancel");
    agent.send(&consent).await
}

#[crate::ci_test]
async fn client_policy_reject_request_applies_at_every_endpoint_and_emits_events() -> Result<()> {
    let keyraft = keyraft().await?;
    let kinds = [
        "LOGIN_ERROR",
        "CLIENT_LOGIN_ERROR",
        "CODE_TO_TOKEN_ERROR",
        "REFRESH_TOKEN_ERROR",
        "TOKEN_EXCHANGE_ERROR",
        "REVOKE_GRANT_ERROR",
        "INTROSPECT_TOKEN_ERROR",
        "USER_INFO_REQUEST_ERROR",
        "LOGOUT_ERROR",
        "PUSHED_AUTHORIZATION_REQUEST_ERROR",
        "OAUTH2_DEVICE_AUTH_ERROR",
        "OAUTH2_DEVICE_CODE_TO_TOKEN_ERROR",
    ];
    let realm =
        keyraft.realm("policy-reject", json!({ "eventsEnabled": true, "enabledEventTypes": kinds })).await?;
    let shop = service(&realm, "shop", &[]).await?;
    let device = television(&realm, "600").await?;
    let alice = realm.person("alice").await?;
    let tokens = password(&shop, &alice, "openid").await?;
    let access = tokens.text("access_token")?;
    let refresh = tokens.text("refresh_token")?;
    let (device_code, user_code) = begin(&device, &[("scope", "openid")]).await?;
    let page =
        sign_in_and_consent(&realm, &format!("{}/device?user_code={user_code}", realm.issuer()), &alice)
            .await?;
    assert!(page.url.path().ends_with("/device/status"), "{page:?}");
    let code = shop.code(&mut Agent::new(&keyraft), &alice).await?;
    enforce(&realm, "reject-request", json!({})).await?;

    let replies = [
        shop.token(&CLIENT_CREDENTIALS).await?,
        password(&shop, &alice, "openid").await?,
        shop.redeem(&code).await?,
        shop.refresh(refresh).await?,
        exchange(&shop, access, &[]).await?,
        shop.post("revoke", &[("token", access)]).await?,
        shop.post("token/introspect", &[("token", access)]).await?,
        shop.post("logout", &[("refresh_token", refresh)]).await?,
        shop.post("ext/par/request", &[("response_type", "code"), ("redirect_uri", REDIRECT)]).await?,
        device.post("auth/device", &[("scope", "openid")]).await?,
    ];
    assert_eq!(replies.each_ref().map(outcome), [REJECTED; 10]);
    assert_eq!(outcome(&poll(&device, &device_code, &[]).await?), "400 invalid_grant: Request not allowed");
    assert_eq!(shop.userinfo(access).await?.status, 400);
    assert_page(&authorize(&shop, &[]).await?, "Request not allowed");

    for kind in kinds {
        let event = &keyraft.read(&realm.path(&format!("/events?type={kind}"))).await?[0];
        let details = ["reason", "client_policy_error", "client_policy_error_detail"]
            .map(|name| event["details"][name].clone());
        assert_eq!(
            details,
            ["client_policy_error", "invalid_request", "Request not allowed"],
            "{kind}: {event}"
        );
        assert_eq!(event["error"], "invalid_request", "{kind}");
    }
    Ok(())
}

#[crate::ci_test]
async fn client_policy_executors_restrict_grants_and_client_authentication() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-grants", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let off = Shop::open_with(&realm, "off", json!({ "directAccessGrantsEnabled": false })).await?;
    let tokens = password(&shop, &alice, "openid").await?;
    let refresh = tokens.text("refresh_token")?;

    enforce(&realm, "reject-ropc-grant", json!({})).await?;
    let prohibited = "400 invalid_grant: resource owner password credentials grant is prohibited.";
    assert_eq!(outcome(&password(&shop, &alice, "openid").await?), prohibited);
    assert_eq!(password(&off, &alice, "openid").await?.refusal(), (400, "unauthorized_client"));

    for (executor, configuration, description) in [
        (
            "secure-client-authenticator",
            json!({ "allowed-client-authenticators": ["client-jwt"] }),
            "Configured client authentication method not allowed for client",
        ),
        (
            "secure-signature-algorithm-signed-jwt",
            json!({ "require-client-assertion": true }),
            "client assertion is required.",
        ),
    ] {
        enforce(&realm, executor, configuration).await?;
        for refused in [
            shop.token(&CLIENT_CREDENTIALS).await?,
            password(&shop, &alice, "openid").await?,
            shop.refresh(refresh).await?,
            shop.post("revoke", &[("token", refresh)]).await?,
            shop.post("token/introspect", &[("token", refresh)]).await?,
            shop.post("logout", &[("refresh_token", refresh)]).await?,
        ] {
            assert_eq!(outcome(&refused), format!("400 invalid_request: {description}"));
        }
    }
    enforce(&realm, "holder-of-key-enforcer", json!({})).await?;
    assert!(outcome(&password(&shop, &alice, "openid").await?).contains("Client Certification missing"));
    enforce(
        &realm,
        "secure-client-authenticator",
        json!({ "allowed-client-authenticators": ["client-secret"] }),
    )
    .await?;
    assert_eq!(outcome(&shop.refresh(refresh).await?), "ok");
    Ok(())
}

#[crate::ci_test]
async fn client_policy_executors_change_the_issued_tokens() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-tokens", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    enforce(&realm, "suppress-refresh-token-rotation", json!({})).await?;
    let tokens = password(&shop, &alice, "openid").await?;
    let refresh = tokens.text("refresh_token")?;
    for _ in 0..2 {
        let renewed = shop.refresh(refresh).await?;
        assert_eq!(claims(renewed.text("access_token")?)?["preferred_username"], "alice");
        assert_eq!(
            (renewed.body.get("refresh_token"), &renewed.body["refresh_expires_in"]),
            (None, &json!(0))
        );
    }

    enforce(&realm, "use-lightweight-access-token", json!({})).await?;
    for tokens in [
        shop.refresh(refresh).await?,
        password(&shop, &alice, "openid").await?,
        shop.sign_in(&alice).await?,
        shop.token(&CLIENT_CREDENTIALS).await?,
    ] {
        assert_eq!(claims(tokens.text("access_token")?)?.get("preferred_username"), None);
    }
    Ok(())
}

#[crate::ci_test]
async fn client_policy_executors_check_the_subject_token_of_an_exchange() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-exchange", json!({})).await?;
    let back = service(&realm, "back", &[]).await?;
    let alice = realm.person("alice").await?;
    let audience = json!({
        "name": "back", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper",
        "config": { "included.client.audience": "back", "access.token.claim": "true" },
    });
    let settings = json!({
        "defaultClientScopes": ["basic", "profile"], "optionalClientScopes": ["phone"], "protocolMappers": [audience],
    });
    let front = Shop::open_with(&realm, "front", settings).await?;
    let tokens = password(&front, &alice, "phone").await?;
    let subject = tokens.text("access_token")?;

    enforce(&realm, "downscope-assertion-grant-enforcer", json!({})).await?;
    assert_eq!(
        exchange(&back, subject, &[("scope", "phone address")]).await?.refusal(),
        (400, "invalid_scope")
    );
    assert!(exchange(&back, subject, &[("scope", "phone")]).await?.text("scope")?.contains("phone"));
    let padded = format!("address{}", " profile".repeat(600));
    let ignored = exchange(&back, subject, &[("scope", &padded)]).await?;
    assert!(!ignored.text("scope")?.contains("address"), "a scope that is too long for the policy to see");
    // `email` is a default scope of the exchanging client, but the subject token lacks it.
    let exchanged = claims(exchange(&back, subject, &[]).await?.text("access_token")?)?;
    assert_eq!((&exchanged["scope"], exchanged.get("email")), (&json!("profile"), None));
    assert_eq!(exchanged["sub"], json!(alice.id));

    for (name, allowed, expected) in [
        ("azp", "", "ok"),
        ("azp", "fr.*", "ok"),
        ("exp", "\\d+", "ok"),
        ("azp", "fr", "400 invalid_request: Value for claim 'azp' not allowed"),
        (
            "email_verified",
            "",
            "400 invalid_request: Required claim 'email_verified' is missing from the token",
        ),
    ] {
        enforce(&realm, "jwt-claim-enforcer", json!({ "claim-name": name, "allowed-value": allowed }))
            .await?;
        assert_eq!(outcome(&exchange(&back, subject, &[]).await?), expected);
    }
    Ok(())
}

#[tokio::test]
async fn client_policy_dpop_enforcer_requires_proofs() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-dpop", json!({})).await?;
    crate::tokens::derived_restrictions::resource_server(&realm, "api").await?;
    let kiosk = public_client(&realm).await?;
    let alice = realm.person("alice").await?;
    let holder = Holder::new(&realm)?;
    let other = Holder::new(&realm)?;
    enforce(&realm, "dpop-bind-enforcer", json!({ "allow-only-refresh-token-binding": true })).await?;

    assert_eq!(outcome(&kiosk.sign_in(&alice).await?), "400 invalid_grant: DPoP proof is missing");
    let code = kiosk.code(&mut Agent::new(&keyraft), &alice).await?;
    let form = [("grant_type", "authorization_code"), ("code", &code), ("redirect_uri", REDIRECT)];
    let tokens = holder.post("kiosk", "token", &form).await?;
    let access = tokens.text("access_token")?;
    let refresh = tokens.text("refresh_token")?;
    assert_eq!((tokens.text("token_type")?, claims(access)?.get("cnf")), ("Bearer", None));
    assert!(claims(refresh)?["cnf"]["jkt"].is_string());
    if keyraft.is_own() {
        let rpt = crate::tokens::derived_restrictions::rpt(&realm, access, "api").await?;
        assert_eq!((rpt.status, rpt.body.get("refresh_token")), (200, None), "it would work with any key");
    }

    let missing = "400 invalid_dpop_proof: DPoP proof is missing";
    assert_eq!(outcome(&kiosk.refresh(refresh).await?), missing);
    // Keycloak fails to encode this error code in a challenge.
    assert_eq!(kiosk.userinfo(access).await?.status, if keyraft.is_own() { 400 } else { 500 });
    assert_eq!(outcome(&kiosk.post("revoke", &[("token", refresh)]).await?), missing);
    assert_eq!(other.post("kiosk", "revoke", &[("token", refresh)]).await?.refusal(), (400, "invalid_token"));
    assert_eq!(outcome(&holder.post("kiosk", "revoke", &[("token", refresh)]).await?), "ok");
    Ok(())
}

#[crate::ci_test]
async fn client_policy_secure_logout_refuses_front_channel_logout() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-logout", json!({})).await?;
    let settings =
        json!({ "frontchannelLogout": true, "attributes": { "frontchannel.logout.url": REDIRECT } });
    let shop = Shop::open_with(&realm, "shop", settings).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
    enforce(&realm, "secure-logout", json!({})).await?;

    let page = agent
        .open(&format!("{}?id_token_hint={}", realm.endpoint("logout"), tokens.text("id_token")?))
        .await?;

    assert!(page.status == 400 && page.body.contains("Front-channel logout is not allowed"), "{page:?}");
    if keyraft.is_own() {
        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    }
    Ok(())
}

/// The client `bank`, which authenticates with ES256 assertions and proves possession of the same key.
struct Bank<'a> {
    realm: &'a Realm<'a>,
    key: EcdsaKeyPair,
}

impl<'a> Bank<'a> {
    async fn open(realm: &'a Realm<'a>) -> Result<Self> {
        let bank = Self { realm, key: EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING)? };
        let attributes = json!({
            "use.jwks.string": "true", "jwks.string": json!({ "keys": [bank.jwk()] }).to_string(),
            "token.endpoint.auth.signing.alg": "ES256",
        });
        realm.client("bank", json!({ "redirectUris": [SECURE], "attributes": attributes })).await?;
        Ok(bank)
    }

    fn jwk(&self) -> Value {
        let (x, y) = self.key.public_key().as_ref()[1..].split_at(32);
        let [x, y] = [x, y].map(|part| URL_SAFE_NO_PAD.encode(part));
        json!({ "kty": "EC", "crv": "P-256", "use": "sig", "alg": "ES256", "kid": "bank", "x": x, "y": y })
    }

    fn sign(&self, header: &Value, mut claims: Value) -> Result<String> {
        let mut id = [0; 16];
        aws_lc_rs::rand::fill(&mut id)?;
        (claims["jti"], claims["iat"]) = (json!(URL_SAFE_NO_PAD.encode(id)), json!(now()?));
        let input = [header, &claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = self.key.sign(&SystemRandom::new(), input.as_bytes())?;
        Ok(format!("{input}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }

    async fn post(&self, endpoint: &str, audience: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let url = self.realm.endpoint(endpoint);
        let claims = json!({ "iss": "bank", "sub": "bank", "aud": audience, "exp": now()? + 60 });
        let assertion = self.sign(&json!({ "alg": "ES256", "kid": "bank" }), claims)?;
        let header = json!({ "alg": "ES256", "typ": "dpop+jwt", "jwk": self.jwk() });
        let proof = self.sign(&header, json!({ "htm": "POST", "htu": url }))?;
        let authentication = [("client_id", "bank"), ASSERTION_TYPE, ("client_assertion", &assertion)];
        let request = self.realm.keyraft().http().post(url).header("DPoP", proof);
        reply(request.form(&[form, &authentication].concat())).await
    }
}

pub(super) const ASSERTION_TYPE: (&str, &str) =
    ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer");

#[crate::ci_test]
async fn client_policy_fapi_2_dpop_profile_serves_a_conforming_client() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-fapi", json!({})).await?;
    let alice = realm.person("alice").await?;
    set_policy(&realm, json!({ "conditions": [any_client()], "profiles": ["fapi-2-dpop-security-profile"] }))
        .await?;
    let bank = Bank::open(&realm).await?;
    let issuer = realm.issuer();
    let request =
        [("response_type", "code"), ("redirect_uri", SECURE), ("scope", "openid"), S256[0], S256[1]];

    let refused = bank.post("ext/par/request", &realm.endpoint("token"), &request).await?;
    assert_eq!(outcome(&refused), "401 invalid_client: invalid audience in client assertion");
    let pushed = bank.post("ext/par/request", &issuer, &request).await?;
    let url =
        format!("{}?client_id=bank&request_uri={}", realm.endpoint("auth"), pushed.text("request_uri")?);
    let code = parameter(&sign_in_and_consent(&realm, &url, &alice).await?.url, "code")?;
    let form = [
        ("grant_type", "authorization_code"),
        ("code", &code),
        ("redirect_uri", SECURE),
        ("code_verifier", VERIFIER),
    ];
    assert_eq!(bank.post("token", &issuer, &form).await?.text("token_type")?, "DPoP");
    Ok(())
}

#[crate::ci_test]
async fn client_policy_signed_jwt_executor_refuses_an_hmac_assertion() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy-hmac", json!({})).await?;
    let secret = "a secret that is long enough for an HMAC key";
    Shop::open_with(
        &realm,
        "shop",
        json!({ "clientAuthenticatorType": "client-secret-jwt", "secret": secret }),
    )
    .await?;
    let confidential = [condition("client-access-type", json!({ "type": ["confidential"] }))];
    enforce_if(&realm, &confidential, "secure-signature-algorithm-signed-jwt", json!({})).await?;
    let now = now()?;
    let claims = json!({ "iss": "shop", "sub": "shop", "aud": realm.issuer(), "jti": "1", "iat": now, "exp": now + 60 });
    let assertion = crate::support::forge::mac(
        aws_lc_rs::hmac::HMAC_SHA256,
        secret.as_bytes(),
        r#"{"alg":"HS256"}"#,
        &claims.to_string(),
    );

    let form = [CLIENT_CREDENTIALS[0], ASSERTION_TYPE, ("client_assertion", &assertion)];
    let refused = reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?;

    assert_eq!(outcome(&refused), "400 invalid_request: not allowed signature algorithm.");
    Ok(())
}

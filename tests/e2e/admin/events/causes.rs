//! What events and pages say about a refusal and its client.

use anyhow::Result;
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::Method;
use keyraft_harness::Agent;
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::{
        flow_builders::{flow, step},
        shop::Shop,
    },
};

/// A JWT whose signature no key verifies.
fn badly_signed(claims: &Value) -> String {
    let parts = [&json!({ "alg": "RS256" }), claims, &json!("signature")];
    parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".")
}

#[crate::ci_test]
async fn refused_client_authentication_has_an_event_with_its_cause_at_every_endpoint() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let clients = json!([
        { "clientId": "keyless", "clientAuthenticatorType": "client-jwt" },
        { "clientId": "outdated", "secret": "right", "attributes": { "client.secret.expiration.time": "1" } },
    ]);
    let realm = keyraft.realm("event-causes", json!({ "clients": clients })).await?;
    let assert_logged = |parts: [&str; 3]| {
        let log = keyraft.whole_log();
        let event = log.lines().rfind(|line| line.contains("_ERROR")).unwrap_or_default();
        assert!(parts.iter().all(|part| event.contains(part)), "{parts:?}: {event}");
    };
    let [own, foreign] =
        ["keyless", "other"].map(|iss| badly_signed(&json!({ "iss": iss, "sub": "keyless" })));
    let jwt = ("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer");
    let named = ("client_id", "outdated");

    for (endpoint, grant, kind) in [
        ("token", "client_credentials", "CLIENT_LOGIN_ERROR"),
        ("token", "urn:ietf:params:oauth:grant-type:uma-ticket", "PERMISSION_TOKEN_ERROR"),
        ("token/introspect", "", "INTROSPECT_TOKEN_ERROR"),
        ("revoke", "", "REVOKE_GRANT_ERROR"),
        ("logout", "", "LOGOUT_ERROR"),
        ("auth/device", "", "OAUTH2_DEVICE_AUTH_ERROR"),
        ("ext/ciba/auth", "", "LOGIN_ERROR"),
        ("ext/par/request", "", "PUSHED_AUTHORIZATION_REQUEST_ERROR"),
    ] {
        for (mut form, client, cause) in [
            (vec![jwt, ("client_assertion", own.as_str())], "keyless", "Unable to load public key"),
            (vec![jwt, ("client_assertion", foreign.as_str())], "keyless", "neither its subject nor"),
            (vec![named, jwt, ("client_assertion", "text")], "outdated", "not a JWT"),
            (vec![named, ("client_secret", "right")], "outdated", "secret has expired"),
            (vec![("client_id", "missing")], "missing", "client_not_found"),
        ] {
            form.extend([("grant_type", grant), ("refresh_token", "any")]);
            let answer = keyraft.http().post(realm.endpoint(endpoint)).form(&form).send().await?;
            assert!(answer.status().is_client_error(), "{endpoint}: {answer:?}");
            assert_logged([kind, client, cause]);
        }
    }
    let install = format!("{}/clients-registrations/install/outdated", realm.issuer());
    keyraft.http().get(install).basic_auth("outdated", Some("wrong")).send().await?;
    assert_logged(["CLIENT_INFO_ERROR", "outdated", "invalid_client_credentials"]);
    Ok(())
}

#[tokio::test]
async fn authorization_pages_name_the_cause_and_link_the_clients_terms() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("page-causes", json!({})).await?;
    let links =
        json!({ "policyUri": "https://shop.example/privacy", "tosUri": "https://shop.example/terms" });
    let shop = Shop::open_with(&realm, "shop", json!({ "attributes": links })).await?;
    let strict = json!({ "attributes": { "request.object.signature.alg": "PS256" } });
    let strict = Shop::open_with(&realm, "strict", strict).await?;
    let object = badly_signed(&json!({}));
    let undirected = format!("{}?client_id=shop&response_type=code&scope=openid", realm.endpoint("auth"));

    for (url, text) in [
        (shop.authorize(&[])?, "href=\"https://shop.example/privacy\""),
        (shop.authorize(&[])?, "href=\"https://shop.example/terms\""),
        (shop.authorize(&[("request", &object)])?, "Failed to verify signature"),
        (strict.authorize(&[("request", &object)])?, "signed with different algorithm"),
        (undirected, "Missing parameters: redirect_uri"),
    ] {
        let page = Agent::new(&keyraft).open(&url).await?;
        assert!(page.body.contains(text), "{text}: {page:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn only_the_consent_page_loads_the_clients_logo_and_only_by_https() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let realm = keyraft.realm("page-logo", json!({})).await?;
    let alice = realm.person("alice").await?;

    for (scheme, images) in [("https", "data: https://cdn.example;"), ("http", "data:;")] {
        let logo = format!("{scheme}://cdn.example/logo.png");
        let settings = json!({ "consentRequired": true, "attributes": { "logoUri": logo } });
        let url = Shop::open_with(&realm, scheme, settings).await?.authorize(&[])?;
        let mut browser = Agent::new(&keyraft);
        let mut form = browser.open(&url).await?.form()?;
        form.fill("username", &alice.name);
        form.fill("password", &alice.password);
        let consent = browser.send(&form).await?;
        assert_eq!(consent.status, 200, "{consent:?}");
        let cookies: Vec<_> =
            browser.cookies().iter().map(|(name, value)| format!("{name}={value}")).collect();
        let again =
            keyraft.http().get(consent.url.clone()).header("cookie", cookies.join("; ")).send().await?;
        let login = keyraft.http().get(&url).send().await?;

        let image = format!(r#"<img src="{logo}" alt="" referrerpolicy="no-referrer">"#);
        assert_eq!(consent.body.contains(&image), scheme == "https", "{consent:?}");
        for (page, images) in [(login, "data:;"), (again, images)] {
            let policy = page.headers()["content-security-policy"].to_str()?;
            assert!(policy.contains(&format!("img-src 'self' {images}")), "{policy}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn required_otp_that_cannot_be_set_up_is_reported_as_a_missing_credential() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(());
    }
    let steps = vec![step("auth-username-password-form", "REQUIRED"), step("auth-otp-form", "REQUIRED")];
    let settings = json!({ "authenticationFlows": [flow("otp", true, steps)], "browserFlow": "otp" });
    let realm = keyraft.realm("missing-otp", settings).await?;
    let off = json!({ "alias": "CONFIGURE_TOTP", "providerId": "CONFIGURE_TOTP", "enabled": false });
    keyraft
        .admin(Method::PUT, &realm.path("/authentication/required-actions/CONFIGURE_TOTP"), Some(off))
        .await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let page = Agent::new(&keyraft).sign_in_to(&shop.authorize(&[])?, &alice).await?;

    assert!(
        page.status == 400 && page.body.contains("credential that your account does not have"),
        "{page:?}"
    );
    super::last(&keyraft, "credential_setup_required").map(drop)
}

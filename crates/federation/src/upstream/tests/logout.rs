//! Logout URLs and logout tokens.

use super::*;

const EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";

fn claims(changes: &Value) -> Value {
    with(id_claims(&json!({"nonce": null, "sid": "s-1", "jti": "j-1", "events": {EVENT: {}}})), changes)
}

async fn verify(config: &Value, key: &SigningKey, changes: &Value) -> Result<LogoutToken, UpstreamError> {
    Mock::oidc(config).client().verify_logout_token(&sign(key, &claims(changes))).await
}

#[test]
fn logout_url_carries_what_the_settings_allow() {
    let url = |config: Value| {
        let request = LogoutRequest { state: "st", id_token: Some("idt"), redirect_uri: Some("back") };
        let config = with(json!({"logoutUrl": "https://op.test/out?a=b"}), &config);
        logout_url(&Mock::oidc(&config).provider, request)
    };

    assert_eq!(
        url(json!({})).unwrap(),
        "https://op.test/out?a=b&state=st&id_token_hint=idt&post_logout_redirect_uri=back"
    );
    assert_eq!(
        url(json!({"sendIdTokenOnLogout": "false", "sendClientIdOnLogout": "true"})).unwrap(),
        "https://op.test/out?a=b&state=st&client_id=shop&post_logout_redirect_uri=back"
    );
    assert_eq!([url(json!({"logoutUrl": null})), url(json!({"logoutUrl": "javascript:x"}))], [None, None]);
}

#[test]
fn logout_url_names_the_client_if_the_id_token_is_missing() {
    let request = LogoutRequest { state: "st", id_token: None, redirect_uri: Some("back") };
    let mock = Mock::oidc(&json!({"logoutUrl": "https://op.test/out"}));

    assert_eq!(
        logout_url(&mock.provider, request).unwrap(),
        "https://op.test/out?state=st&client_id=shop&post_logout_redirect_uri=back"
    );
}

#[tokio::test]
async fn logout_token_names_a_subject_or_a_session_and_expires() {
    let whole = LogoutToken {
        subject: Some("u-1".into()),
        session_id: Some("s-1".into()),
        id: "j-1".into(),
        expires: NOW + 60,
        revokes_offline: false,
    };
    for (changes, expected) in [
        (json!({}), whole.clone()),
        (json!({"sub": null}), LogoutToken { subject: None, ..whole.clone() }),
        (
            json!({"sid": null, "exp": null}),
            LogoutToken { session_id: None, expires: NOW + 600, ..whole.clone() },
        ),
        (
            json!({"events": {EVENT: {}, "revoke_offline_access": true}}),
            LogoutToken { revokes_offline: true, ..whole.clone() },
        ),
    ] {
        assert_eq!(verify(&json!({}), &KEY, &changes).await, Ok(expected));
    }
}

#[tokio::test]
async fn logout_token_with_a_bad_claim_is_refused() {
    for (changes, reason) in [
        (json!({"iss": "https://evil.test"}), "another issuer"),
        (json!({"aud": "other"}), "another audience"),
        (json!({"exp": NOW}), "expired"),
        (json!({"events": null}), "no logout event"),
        (json!({"events": {EVENT: true}}), "no logout event"),
        (json!({"nonce": "n"}), "has a nonce"),
        (json!({"sub": null, "sid": null}), "neither sub nor sid"),
        (json!({"sid": 7}), "invalid sid"),
        (json!({"sub": ""}), "invalid sub"),
        (json!({"jti": null}), "no jti"),
        (json!({"iat": null}), "no iat"),
        (json!({"iat": NOW - 600}), "recently"),
        (json!({"iat": NOW + 61}), "recently"),
    ] {
        assert_refused(verify(&json!({}), &KEY, &changes).await, "Invalid", reason);
    }
}

#[tokio::test]
async fn logout_token_needs_a_signature_and_an_issuer_whatever_the_settings() {
    let none = json!({});
    let lax = json!({"validateSignature": "false"});

    assert!(verify(&lax, &KEY, &none).await.is_ok());
    assert_refused(verify(&lax, &other_key(), &none).await, "Invalid", "no key fits");
    let keyless = with(lax, &json!({"useJwksUrl": "false"}));
    assert_refused(verify(&keyless, &KEY, &none).await, "Misconfigured", "is not set");
    assert_refused(verify(&json!({"issuer": null}), &KEY, &none).await, "Misconfigured", "issuer");
    let github = Mock::of("github", &none);
    assert_refused(github.client().verify_logout_token("a.b.c").await, "Misconfigured", "OpenID");
}

//! Each check of an ID token, with the exact error that it causes.

use keyraft_crypto::encoding::base64url;

use super::*;

const SECOND_ISSUER: &str = "https://second.test";

/// Signs the usual claims with changes, under a header with changes.
fn token(header: &Value, changes: &Value) -> String {
    let header = with(json!({"alg": "RS256", "kid": KEY.kid()}), header);
    let parts = [header, id_claims(changes)].map(|part| base64url(part.to_string().as_bytes()));
    let signed = parts.join(".");
    format!("{signed}.{}", base64url(&KEY.sign(signed.as_bytes()).unwrap()))
}

/// Redeems a code for this ID token, and returns the reason why it is refused.
async fn refusal(id_token: &str, response: &[(&str, &str)]) -> Option<String> {
    let mock = Mock::oidc(&json!({"issuer": format!("{ISSUER},{SECOND_ISSUER}")}));
    match mock.issues(id_token).redeem_with(&[], response).await.err()? {
        UpstreamError::Invalid(reason) => Some(reason),
        other => Some(format!("{other:?}")),
    }
}

#[tokio::test]
async fn each_check_of_a_claim_has_its_own_error() {
    for (changes, expected) in [
        // The checks of the library.
        (json!({"aud": "other"}), "the ID token has another audience"),
        (json!({"aud": []}), "the ID token has another audience"),
        (json!({"exp": NOW}), "the ID token has expired"),
        (json!({"nonce": null}), "the ID token has no nonce"),
        (json!({"nonce": "another"}), "WrongNonce"),
        // The checks of this crate.
        (json!({"iss": "https://third.test"}), "the ID token has another issuer"),
        (json!({"azp": "other"}), "the ID token was issued to another client (azp)"),
        (json!({"exp": "2999-01-01T00:00:00Z"}), "the ID token has expired"),
        (json!({"nbf": NOW + 1}), "the ID token is not valid yet"),
    ] {
        assert_eq!(refusal(&token(&json!({}), &changes), &[]).await.as_deref(), Some(expected), "{changes}");
    }
}

#[tokio::test]
async fn each_check_of_the_header_and_the_signature_has_its_own_error() {
    let symmetric = "the ID token: Disallowed signature algorithm: symmetric signatures are disallowed for public clients";

    for (header, expected) in [
        // The checks of the library.
        (json!({"alg": "none"}), "the ID token is not signed"),
        (json!({"alg": "HS256"}), symmetric),
        (json!({"crit": ["x"]}), "the ID token has a header that is not supported"),
        // The checks of `keyraft-crypto`, which the library calls.
        (json!({"kid": "unknown"}), "the ID token: Crypto error: no key fits the token"),
        (json!({"b64": false}), "the ID token: Crypto error: token demands a critical extension"),
    ] {
        assert_eq!(refusal(&token(&header, &json!({})), &[]).await.as_deref(), Some(expected), "{header}");
    }
}

#[tokio::test]
async fn required_claims_must_have_their_types() {
    for changes in [
        json!({"iss": null}),
        json!({"iss": 1}),
        json!({"sub": null}),
        json!({"aud": ["shop", 1]}),
        json!({"exp": null}),
        json!({"exp": "soon"}),
        json!({"iat": null}),
        json!({"nonce": 1}),
    ] {
        let reason = refusal(&token(&json!({}), &changes), &[]).await.unwrap_or_default();
        assert!(
            reason.starts_with("the ID token is malformed: Failed to parse payload"),
            "{changes}: {reason}"
        );
    }
}

#[tokio::test]
async fn issuer_must_be_that_of_the_authorization_response() {
    let id_token = token(&json!({}), &json!({"iss": SECOND_ISSUER}));
    let mix_up = "the ID token has another issuer than the authorization response";

    assert_eq!(refusal(&id_token, &[]).await, None);
    assert_eq!(refusal(&id_token, &[("iss", SECOND_ISSUER)]).await, None);
    assert_eq!(refusal(&id_token, &[("iss", ISSUER)]).await.as_deref(), Some(mix_up));
}

#[tokio::test]
async fn forged_token_is_not_reported_as_expired_or_replayed() {
    let good = token(&json!({}), &json!({}));
    let (_, signature) = good.rsplit_once('.').unwrap();
    let stale = token(&json!({}), &json!({"exp": NOW, "nonce": "another"}));
    let (signed, _) = stale.rsplit_once('.').unwrap();

    let reason = refusal(&format!("{signed}.{signature}"), &[]).await;

    assert_eq!(reason.as_deref(), Some("the ID token: Crypto error: signature is invalid"));
}

#[tokio::test]
async fn tokens_at_the_edge_of_each_check_are_accepted() {
    for (header, changes) in [
        (json!({"typ": "at+jwt", "kid": null}), json!({})),
        (json!({}), json!({"aud": ["api", "shop"]})),
        (json!({}), json!({"azp": "shop", "exp": NOW + 1, "nbf": NOW})),
        (json!({}), json!({"iat": "2999-01-01T00:00:00Z"})),
    ] {
        assert_eq!(refusal(&token(&header, &changes), &[]).await, None, "{header} {changes}");
    }
}

//! Unusual but unambiguous answers, which Keycloak accepts too.

use keyraft_crypto::encoding::base64url;

use super::*;

#[tokio::test]
async fn id_token_may_have_a_content_type() {
    for content_type in ["JWT", "json"] {
        let header = HeaderFields { extra: &[("cty", json!(content_type))], ..HeaderFields::default() };
        let token = jose::sign(&KEY, header, &id_claims(&json!({}))).unwrap();
        Mock::oidc(&json!({})).issues(&token).redeem().await.unwrap();
    }
}

#[tokio::test]
async fn times_may_be_strings_of_digits_and_still_count() {
    let mock = Mock::oidc(&json!({"passMaxAge": "true"}));
    let redeem = async |exp: i64, nbf: i64| {
        let [exp, nbf, now] = [exp, nbf, NOW].map(|time| time.to_string());
        let claims = id_claims(&json!({"exp": exp, "nbf": nbf, "iat": now, "auth_time": now}));
        mock.issues(&sign(&KEY, &claims)).redeem_with(&[("max_age", "60")], &[]).await
    };

    redeem(NOW + 1, NOW).await.unwrap();
    assert_refused(redeem(NOW, NOW).await, "Invalid", "expired");
    assert_refused(redeem(NOW + 9, NOW + 1).await, "Invalid", "not valid yet");
}

#[tokio::test]
async fn field_may_be_repeated_only_with_the_same_value() {
    let claims = id_claims(&json!({})).to_string().replace('{', r#"{"sub":"u-1","#);
    let signed = format!("{}.{}", base64url(br#"{"alg":"RS256"}"#), base64url(claims.as_bytes()));
    let mock = Mock::oidc(&json!({"userInfoUrl": USER_INFO}));
    mock.issues(&format!("{signed}.{}", base64url(&KEY.sign(signed.as_bytes()).unwrap())));

    for (body, is_accepted) in
        [(r#"{"sub":"u-1","sub":"u-1"}"#, true), (r#"{"sub":"u-2","sub":"u-1"}"#, false)]
    {
        mock.answer(USER_INFO, 200, ("content-type", "application/json"), body);
        assert_eq!(mock.redeem().await.is_ok(), is_accepted, "{body}");
    }
}

#[tokio::test]
async fn empty_error_is_none() {
    let mock = Mock::oidc(&json!({}));
    let body = json!({"access_token": "at", "id_token": sign(&KEY, &id_claims(&json!({}))), "error": ""});

    mock.json(TOKEN, &body).redeem().await.unwrap();
    assert_refused(mock.status(TOKEN, 400, &body).redeem().await, "Invalid", "status 400");
}

#[tokio::test]
async fn key_set_may_have_256_keys() {
    let other = other_key();
    for (before, is_read) in [(255, true), (256, false)] {
        let keys: Vec<_> = std::iter::repeat_n(&other, before).chain([&*KEY]).collect();
        assert_eq!(Mock::oidc(&json!({})).json(JWKS, &key_set(&keys)).redeem().await.is_ok(), is_read);
    }
}

#[tokio::test]
async fn session_id_may_have_1024_bytes() {
    for (sid, is_accepted) in [("s".repeat(1024), true), ("s".repeat(1025), false), ("s\0".to_owned(), false)]
    {
        let token = sign(&KEY, &id_claims(&json!({"sid": sid})));
        let user = Mock::oidc(&json!({})).issues(&token).redeem().await;
        assert_eq!(user.ok().map(|user| user.session_id), is_accepted.then_some(Some(sid)));
    }
}

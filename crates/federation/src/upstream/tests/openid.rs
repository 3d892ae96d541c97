//! ID tokens, access tokens and userinfo responses.

use keyraft_crypto::encoding::base64url;
use keyraft_crypto::jose::jwe::{ContentEncryption, JweRecipient, KeyManagement, parse_encryption_keys};

use super::*;

async fn redeem_claims(config: &Value, changes: &Value) -> Result<BrokeredIdentity, UpstreamError> {
    Mock::oidc(config).issues(&sign(&KEY, &id_claims(changes))).redeem().await
}

#[tokio::test]
async fn id_token_identifies_the_user() {
    let claims = json!({
        "preferred_username": "Alice", "name": "Alice B. Cooper", "email": "a@op.test", "email_verified": "true",
        "sid": "s-1", "aud": ["api", "shop"], "azp": "shop",
    });
    let mock = Mock::oidc(&json!({"issuer": format!("https://old.test, {ISSUER}")}));
    let id_token = sign(&KEY, &id_claims(&claims));
    mock.json(TOKEN, &json!({"access_token": "at", "id_token": id_token, "expires_in": "300", "own": 1}));

    let user = mock.redeem_with(&[], &[("iss", ISSUER)]).await.unwrap();

    assert_eq!(
        json!([
            user.subject,
            user.username,
            user.first_name,
            user.last_name,
            user.email_verified,
            user.session_id
        ]),
        json!(["u-1", "alice", "Alice B.", "Cooper", true, "s-1"])
    );
    assert_eq!(json!(user.claims.id_token), id_claims(&claims));
    assert_eq!(
        (&user.tokens.0["own"], &user.tokens.0["accessTokenExpiration"]),
        (&json!(1), &json!(NOW + 300))
    );
}

#[tokio::test]
async fn id_token_may_have_nonstandard_claim_types_and_an_issuer_that_is_no_url() {
    let claims = json!({
        "iss": "acme.test", "sub": 7, "amr": "pwd", "acr": 1, "address": "", "locale": {"country": "US"},
        "updated_at": "1700000000", "phone_number_verified": "",
    });

    for config in [json!({"issuer": "acme.test"}), json!({"issuer": null})] {
        let user = redeem_claims(&config, &claims).await.unwrap();
        assert_eq!((user.subject.as_str(), json!(user.claims.id_token)), ("7", id_claims(&claims)));
    }
    assert_refused(redeem_claims(&json!({}), &claims).await, "Invalid", "another issuer");
}

#[tokio::test]
async fn username_falls_back_to_the_email_address_and_the_subject() {
    let exact = json!({"caseSensitiveOriginalUsername": "true"});

    assert_eq!(redeem_claims(&exact, &json!({"email": "A@op.test"})).await.unwrap().username, "A@op.test");
    assert_eq!(redeem_claims(&exact, &json!({"preferred_username": " "})).await.unwrap().username, "u-1");
}

#[tokio::test]
async fn id_token_with_a_bad_claim_is_refused_with_or_without_signature_validation() {
    for config in [json!({}), json!({"validateSignature": "false"})] {
        for (changes, variant, reason) in [
            (json!({"iss": "https://op.test/"}), "Invalid", "another issuer"),
            (json!({"iss": null}), "Invalid", "malformed"),
            (json!({"aud": "other"}), "Invalid", "another audience"),
            (json!({"aud": null}), "Invalid", "another audience"),
            (json!({"aud": ["shop", "other"], "azp": "other"}), "Invalid", "azp"),
            (json!({"exp": NOW}), "Invalid", "expired"),
            (json!({"exp": null}), "Invalid", "malformed"),
            (json!({"nbf": NOW + 1}), "Invalid", "not valid yet"),
            (json!({"nbf": "soon"}), "Invalid", "not valid yet"),
            (json!({"nonce": null}), "Invalid", "no nonce"),
            (json!({"nonce": "another"}), "WrongNonce", ""),
            (json!({"sub": null}), "Invalid", "malformed"),
            (json!({"sub": ""}), "Invalid", "the user's id"),
            (json!({"sub": "x".repeat(256)}), "Invalid", "longer than 255"),
            (json!({"given_name": "a\0"}), "Invalid", "NUL"),
        ] {
            assert_refused(redeem_claims(&config, &changes).await, variant, reason);
        }
    }
}

#[tokio::test]
async fn id_token_with_a_bad_signature_or_form_is_refused() {
    let claims = id_claims(&json!({}));
    let good = sign(&KEY, &claims);
    let (signed, signature) = good.rsplit_once('.').unwrap();
    let (header, payload) = signed.split_once('.').unwrap();
    let changed = base64url(id_claims(&json!({"sub": "admin"})).to_string().as_bytes());
    let added = base64url(id_claims(&json!({"email": "admin@op.test"})).to_string().as_bytes());
    let hmac = |secret: &[u8]| sign(&SigningKey::hmac(secret, KEY.kid(), Algorithm::HS256).unwrap(), &claims);
    let critical = HeaderFields { extra: &[("crit", json!(["x"]))], ..HeaderFields::default() };
    let repeated =
        format!("{header}.{}", base64url(claims.to_string().replace('{', r#"{"x":1,"x":2,"#).as_bytes()));

    for (token, variant, reason) in [
        (format!("{header}.{changed}.{signature}"), "Invalid", "signature is invalid"),
        (format!("{header}.{added}.{signature}"), "Invalid", "signature is invalid"),
        (format!("{signed}."), "Invalid", "signature is invalid"),
        (format!("{}.{payload}.", base64url(br#"{"alg":"none"}"#)), "Invalid", "not signed"),
        (sign(&other_key(), &claims), "Invalid", "no key fits"),
        (hmac(b"s:e c"), "Invalid", "symmetric"),
        (hmac(&KEY.verifying_key().public_key().unwrap().to_spki()), "Invalid", "symmetric"),
        (jose::sign(&KEY, critical, &claims).unwrap(), "Invalid", "header"),
        (
            format!("{repeated}.{}", base64url(&KEY.sign(repeated.as_bytes()).unwrap())),
            "Invalid",
            "malformed",
        ),
        ("a.b.c.d.e".to_owned(), "Invalid", "encrypted (JWE)"),
        ("text".to_owned(), "Invalid", "malformed"),
    ] {
        assert_refused(Mock::oidc(&json!({})).issues(&token).redeem().await, variant, reason);
    }
    let mock = Mock::oidc(&json!({}));
    assert_refused(mock.json(TOKEN, &json!({"access_token": "at"})).redeem().await, "Invalid", "no ID token");
}

#[tokio::test]
async fn encrypted_id_token_and_userinfo_are_decrypted_and_verified() {
    let set = json!({"keys": [ENCRYPTION_KEY.encryption_jwk("ECDH-ES").unwrap()]});
    let keys = parse_encryption_keys(&set.to_string()).unwrap();
    let recipient = JweRecipient::select(&keys, KeyManagement::EcdhEs, ContentEncryption::A128Gcm).unwrap();
    let encrypt = |content: &str| recipient.encrypt(None, content.as_bytes()).unwrap();
    let claims = id_claims(&json!({}));
    let signed = sign(&KEY, &claims);
    let mock = Mock::oidc(&json!({"userInfoUrl": USER_INFO}));
    let info = encrypt(r#"{"sub":"u-1","preferred_username":"bob"}"#);
    mock.answer(USER_INFO, 200, ("content-type", "application/jwt"), info);

    let user = mock.issues(&encrypt(&signed)).redeem().await.unwrap();

    assert_eq!(json!(user.username), json!("bob"));
    assert_eq!(user.tokens.get("id_token"), Some(signed.as_str()));
    assert_refused(mock.issues(&encrypt(&claims.to_string())).redeem().await, "Invalid", "malformed");
    assert_refused(
        mock.issues(&encrypt(&sign(&other_key(), &claims))).redeem().await,
        "Invalid",
        "no key fits",
    );

    let mock = Mock::oidc(&json!({"isAccessTokenJWT": "true", "disableTypeClaimCheck": "true"}));
    for (content, is_accepted) in
        [(signed.clone(), true), (sign(&other_key(), &claims), false), (claims.to_string(), false)]
    {
        let token = encrypt(&content);
        mock.json(TOKEN, &json!({"access_token": token, "id_token": signed}));
        assert_eq!(mock.redeem().await.is_ok(), is_accepted);
        let user = mock.client().identify(ExternalToken::Id(&token), None).await.ok();
        let kept = user.as_ref().and_then(|user| user.tokens.get("id_token"));
        assert_eq!(kept, is_accepted.then_some(signed.as_str()));
    }
}

#[tokio::test]
async fn settings_relax_the_skew_the_nonce_and_the_signature() {
    let skew = json!({"allowedClockSkew": "30"});
    assert!(redeem_claims(&skew, &json!({"exp": NOW - 29, "nbf": NOW + 30})).await.is_ok());
    assert_refused(redeem_claims(&skew, &json!({"exp": NOW - 30})).await, "Invalid", "expired");
    assert!(redeem_claims(&json!({"disableNonce": "true"}), &json!({"nonce": null})).await.is_ok());

    let mock = Mock::oidc(&json!({"validateSignature": null}));
    assert!(mock.issues(&sign(&other_key(), &id_claims(&json!({})))).redeem().await.is_ok());
    assert!(mock.requests(JWKS).is_empty());
}

#[tokio::test]
async fn response_of_another_issuer_is_refused_before_its_code_is_sent() {
    let mock = Mock::oidc(&json!({"issuer": format!("{ISSUER},https://second.test")}));

    let response = [("iss", ISSUER), ("iss", "https://evil.test")];
    assert_refused(mock.redeem_with(&[], &response).await, "Invalid", "another issuer");
    assert!(mock.requests(TOKEN).is_empty());
    let response = [("iss", "https://second.test")];
    assert_refused(mock.redeem_with(&[], &response).await, "Invalid", "than the authorization response");
}

#[tokio::test]
async fn passed_max_age_requires_a_recent_auth_time() {
    let mock = Mock::oidc(&json!({"passMaxAge": "true"}));
    for (auth_time, is_recent) in [(json!(NOW - 70), true), (json!(NOW - 71), false), (Value::Null, false)] {
        mock.issues(&sign(&KEY, &id_claims(&json!({"auth_time": auth_time}))));
        assert_eq!(mock.redeem_with(&[("max_age", "60")], &[]).await.is_ok(), is_recent, "{auth_time}");
    }
    assert!(Mock::oidc(&json!({})).redeem_with(&[("max_age", "60")], &[]).await.is_ok());
}

#[tokio::test]
async fn essential_claim_admits_only_matching_users() {
    let config = json!({"filteredByClaim": "true", "claimFilterName": "team", "claimFilterValue": "red|7"});

    for team in [json!("red"), json!(["blue", "red"]), json!(7)] {
        assert!(redeem_claims(&config, &json!({"team": team})).await.is_ok());
    }
    for team in [json!("blue"), json!([]), Value::Null] {
        assert_refused(redeem_claims(&config, &json!({"team": team})).await, "NotAdmitted", "team");
    }
    for pattern in [json!("("), Value::Null] {
        let config = with(config.clone(), &json!({"claimFilterValue": pattern}));
        assert_refused(
            redeem_claims(&config, &json!({"team": "red"})).await,
            "Misconfigured",
            "claimFilterValue",
        );
    }
}

#[tokio::test]
async fn user_info_replaces_the_profile_and_must_be_about_the_same_subject() {
    let mock = Mock::oidc(&json!({"userInfoUrl": USER_INFO}));

    let user =
        mock.json(USER_INFO, &json!({"sub": "u-1", "preferred_username": "bob"})).redeem().await.unwrap();

    assert_eq!((user.username.as_str(), &user.claims.user_info["sub"]), ("bob", &json!("u-1")));
    assert_eq!(mock.requests(USER_INFO)[0].headers()["authorization"], "Bearer at");
    for (status, body, reason) in [
        (200, json!({"sub": "u-2"}), "another subject"),
        (200, json!({}), "another subject"),
        (200, json!([]), "JSON object"),
        (401, json!({"sub": "u-1"}), "status 401"),
    ] {
        assert_refused(mock.status(USER_INFO, status, &body).redeem().await, "Invalid", reason);
    }
    assert!(Mock::oidc(&json!({"userInfoUrl": USER_INFO, "disableUserInfo": "true"})).redeem().await.is_ok());
}

#[tokio::test]
async fn signed_user_info_is_verified() {
    let mock = Mock::oidc(&json!({"userInfoUrl": USER_INFO}));
    let redeem = async |key: &SigningKey, changes: Value| {
        let token = sign(key, &with(json!({"sub": "u-1", "email": "b@op.test"}), &changes));
        mock.answer(USER_INFO, 200, ("content-type", "application/jwt; charset=utf-8"), token).redeem().await
    };

    assert_eq!(redeem(&KEY, json!({"iss": ISSUER, "aud": "shop"})).await.unwrap().username, "b@op.test");
    assert_refused(redeem(&other_key(), json!({})).await, "Invalid", "no key fits");
    assert_refused(redeem(&KEY, json!({"iss": "https://evil.test"})).await, "Invalid", "another issuer");
    assert_refused(redeem(&KEY, json!({"aud": "other"})).await, "Invalid", "another audience");
}

#[tokio::test]
async fn email_is_verified_only_by_a_statement_about_that_address() {
    let says =
        |email: &str, verified: Value| json!({"sub": "u-1", "email": email, "email_verified": verified});
    let mock = Mock::oidc(&json!({"userInfoUrl": USER_INFO}));

    for (id_token, user_info, expected) in [
        (says("a@x", json!(true)), says("A@x", Value::Null), Some(true)),
        (says("a@x", Value::Null), says("a@x", Value::Null), None),
        (says("a@x", json!(true)), says("victim@x", Value::Null), Some(false)),
        (says("a@x", json!(true)), says("a@x", json!(false)), Some(false)),
        (says("a@x", json!(false)), says("a@x", json!(true)), Some(false)),
        (says("old@x", json!(false)), says("a@x", json!(true)), Some(true)),
    ] {
        mock.issues(&sign(&KEY, &id_claims(&id_token))).json(USER_INFO, &user_info);
        assert_eq!(mock.redeem().await.unwrap().email_verified, expected, "{id_token} {user_info}");
    }
}

#[tokio::test]
async fn jwt_access_token_is_verified_for_the_mappers() {
    let mut keycloak = Mock::oidc(&json!({}));
    "keycloak-oidc".clone_into(&mut keycloak.provider.provider_id);

    for mock in [keycloak, Mock::oidc(&json!({"isAccessTokenJWT": "true"}))] {
        let redeem = async |key: &SigningKey, changes: Value| {
            let access = sign(key, &with(json!({"iss": ISSUER, "aud": "api", "role": "r"}), &changes));
            let id_token = sign(&KEY, &id_claims(&json!({})));
            mock.json(TOKEN, &json!({"access_token": access, "id_token": id_token})).redeem().await
        };
        assert_eq!(redeem(&KEY, json!({})).await.unwrap().claims.access_token["role"], "r");
        assert_refused(redeem(&other_key(), json!({})).await, "Invalid", "the access token: no key");
        assert_refused(redeem(&KEY, json!({"iss": null})).await, "Invalid", "another issuer");
        assert_refused(redeem(&KEY, json!({"exp": NOW})).await, "Invalid", "expired");
    }
}

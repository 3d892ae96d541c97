//! OAuth 2 and social providers.

use std::io::Write as _;

use flate2::{Compression, write::GzEncoder};
use keyraft_crypto::encoding::base64;

use super::*;

const GITHUB_TOKEN: &str = "https://github.com/login/oauth/access_token";

fn summary(user: &BrokeredIdentity) -> Value {
    json!([user.subject, user.username, user.email, user.email_verified, user.first_name, user.last_name])
}

/// Signs in at a provider without ID tokens, and returns the user's [`summary`].
async fn sign_in(mock: &Mock, [authorization, token, profile]: [&str; 3], user: &Value) -> Value {
    let url = mock.authorization_url(&[]).await;
    assert!(
        url.as_str().starts_with(&format!("{authorization}?")) && !url.as_str().contains("nonce"),
        "{url}"
    );
    mock.json(token, &json!({"access_token": "at", "token_type": "bearer"})).json(profile, user);
    summary(&mock.redeem().await.unwrap())
}

/// Makes a provider issue an ID token, and publish the key for it.
fn issue(mock: &Mock, [token, jwks]: [&str; 2], key: &SigningKey, claims: &Value) {
    let response = json!({"access_token": "at", "id_token": sign(key, &id_claims(claims))});
    mock.json(jwks, &key_set(&[&KEY])).json(token, &response);
}

#[tokio::test]
async fn oauth2_provider_reads_the_configured_claims() {
    let urls = ["https://op.test/auth", TOKEN, USER_INFO];
    let config = json!({
        "authorizationUrl": urls[0], "tokenUrl": TOKEN, "userInfoUrl": USER_INFO, "userIDClaim": "data.id",
        "userNameClaim": "data.login", "emailClaim": "data.emails[0]", "fullNameClaim": "data.name",
    });
    let mock = Mock::of("oauth2", &config);
    let user = json!({"data": {"id": 7, "login": "Al", "emails": ["a@x"], "name": "Al Bee"}});

    assert_eq!(sign_in(&mock, urls, &user).await, json!(["7", "al", "a@x", null, "Al", "Bee"]));
    assert_eq!(json!(mock.redeem().await.unwrap().claims.user_info), user);
    assert_refused(mock.json(USER_INFO, &json!({"sub": "7"})).redeem().await, "Invalid", "the user's id");
    let filter = json!({"filteredByClaim": "true", "claimFilterName": "team", "claimFilterValue": "red"});
    let filtered = Mock::of("oauth2", &with(config, &filter));
    filtered.json(TOKEN, &json!({"access_token": "at"})).json(USER_INFO, &user);
    assert_refused(filtered.redeem().await, "NotAdmitted", "team");
}

#[tokio::test]
async fn github_reads_a_form_response_and_a_private_email_address() {
    let mock = Mock::of("github", &json!({}));
    let form_type = ("content-type", "application/x-www-form-urlencoded");
    mock.answer(GITHUB_TOKEN, 200, form_type, "access_token=gho_16C7&scope=user%3Aemail&token_type=bearer");
    mock.json(
        "https://api.github.com/user",
        &json!({"login": "octocat", "id": 1, "name": "Mona", "email": null}),
    );

    for verified in [true, false] {
        let emails = json!([
            {"email": "old@x", "primary": false, "verified": true},
            {"email": "octocat@x", "primary": true, "verified": verified},
        ]);
        let user = mock.json("https://api.github.com/user/emails", &emails).redeem().await.unwrap();
        assert_eq!(summary(&user), json!(["1", "octocat", "octocat@x", verified, "Mona", null]));
    }
    assert_eq!(mock.requests("https://api.github.com/user")[0].headers()["authorization"], "Bearer gho_16C7");
    assert_eq!(mock.authorization_query(&[]).await["scope"], "user:email");
    mock.json("https://api.github.com/user/emails", &json!([]));
    assert_refused(mock.redeem().await, "Invalid", "no primary email");
    mock.answer(GITHUB_TOKEN, 200, form_type, "error=bad_verification_code");
    assert_refused(mock.redeem().await, "Invalid", "bad_verification_code");
}

#[tokio::test]
async fn github_enterprise_uses_its_own_urls() {
    let mock = Mock::of("github", &json!({"baseUrl": "https://g.test/", "apiUrl": "https://g.test/api/v3"}));
    let urls = [
        "https://g.test/login/oauth/authorize",
        "https://g.test/login/oauth/access_token",
        "https://g.test/api/v3/user",
    ];

    let user = sign_in(&mock, urls, &json!({"login": "o", "id": 2, "email": "o@x"})).await;

    assert_eq!(user, json!(["2", "o", "o@x", null, null, null]));
}

#[tokio::test]
async fn google_checks_the_signature_and_the_hosted_domain() {
    let urls = ["https://oauth2.googleapis.com/token", "https://www.googleapis.com/oauth2/v3/certs"];
    let redeem = async |domains: &str, hd: Option<&str>, key: &SigningKey| {
        let mock = Mock::of("google", &json!({"hostedDomain": domains}));
        issue(&mock, urls, key, &json!({"iss": "https://accounts.google.com", "hd": hd}));
        let user = json!({"sub": "u-1", "email": "a@b.test", "email_verified": true, "given_name": "A"});
        mock.json("https://openidconnect.googleapis.com/v1/userinfo", &user).redeem().await
    };

    let user = redeem("a.test, b.test", Some("b.test"), &KEY).await.unwrap();

    assert_eq!(summary(&user), json!(["u-1", "a@b.test", "a@b.test", true, "A", null]));
    assert!(redeem("*", None, &KEY).await.is_ok() && redeem("", None, &KEY).await.is_ok());
    for hd in [None, Some("evil.b.test")] {
        assert_refused(redeem("b.test", hd, &KEY).await, "NotAdmitted", "hosted domain");
    }
    assert_refused(redeem("", None, &other_key()).await, "Invalid", "no key fits");
    let mock = Mock::of("google", &json!({"hostedDomain": "b.test", "offlineAccess": "true"}));
    let query = mock.authorization_query(&[]).await;
    assert_eq!(
        json!([query["hd"], query["access_type"], query["scope"]]),
        json!(["b.test", "offline", "openid profile email"])
    );
}

#[tokio::test]
async fn gitlab_matches_its_profile_with_the_id_token() {
    let mock = Mock::of("gitlab", &json!({"defaultScope": "openid"}));
    let urls = ["https://gitlab.com/oauth/token", "https://gitlab.com/oauth/discovery/keys"];
    issue(&mock, urls, &KEY, &json!({"iss": "https://gitlab.com", "sub": "1"}));
    let user =
        json!({"id": 1, "username": "js", "name": "J S", "email": "j@x", "confirmed_at": "2012-05-23"});

    let found = mock.json("https://gitlab.com/api/v4/user", &user).redeem().await.unwrap();

    assert_eq!(summary(&found), json!(["1", "js", "j@x", true, "J", "S"]));
    assert_eq!(mock.authorization_query(&[]).await["scope"], "read_user openid");
    mock.json("https://gitlab.com/api/v4/user", &json!({"id": 2}));
    assert_refused(mock.redeem().await, "Invalid", "another subject");
}

#[tokio::test]
async fn linkedin_gets_and_returns_no_nonce() {
    let mock = Mock::of("linkedin-openid-connect", &json!({}));
    let urls =
        ["https://www.linkedin.com/oauth/v2/accessToken", "https://www.linkedin.com/oauth/openid/jwks"];
    issue(&mock, urls, &KEY, &json!({"iss": "https://www.linkedin.com/oauth", "nonce": null}));
    let user = json!({"sub": "u-1", "name": "J Doe", "locale": {"country": "US"}, "email": "d@x"});

    let found = mock.json("https://api.linkedin.com/v2/userinfo", &user).redeem().await.unwrap();

    assert_eq!(summary(&found), json!(["u-1", "d@x", "d@x", null, "J", "Doe"]));
    assert_eq!(mock.authorization_query(&[]).await.get("nonce"), None);
}

#[tokio::test]
async fn apple_signs_its_client_secret_and_takes_only_the_name_from_the_browser() {
    let material = KeyMaterial::generate_ec(Curve::P256).unwrap();
    let key = material.signing_key(Algorithm::ES256).unwrap();
    let urls = ["https://appleid.apple.com/auth/token", "https://appleid.apple.com/auth/keys"];
    let posted = r#"{"name": {"firstName": "Jo", "lastName": "Apple"}, "email": "victim@x"}"#;
    let der = base64(material.private_der().unwrap());

    for (line_break, host) in [("\n", "appleid"), ("", "appleid"), (" ", "appleid"), ("\\n", "account")] {
        let p8 = ["-----BEGIN PRIVATE KEY-----", &der[..64], &der[64..], "-----END PRIVATE KEY-----"];
        let config = json!({"clientSecret": p8.join(line_break), "teamId": "TEAM", "keyId": key.kid()});
        let mock = Mock::of("apple", &config);
        let issuer = format!("https://{host}.apple.com");
        let claims = json!({"iss": issuer, "email": "r@relay", "email_verified": "true"});
        issue(&mock, urls, &KEY, &claims);

        let user = mock.redeem_with(&[], &[("user", posted)]).await.unwrap();

        assert_eq!(summary(&user), json!(["u-1", "r@relay", "r@relay", true, "Jo", "Apple"]));
        let for_mappers = json!({"name": {"firstName": "Jo", "lastName": "Apple"}, "email": "r@relay"});
        assert_eq!(json!(user.claims.user_info), for_mappers);
        assert!(mock.redeem_with(&[], &[("user", "{")]).await.is_ok());
        let form = form(mock.requests(urls[0])[0].body());
        let secret =
            jose::verify([key.verifying_key()], &Algorithm::ALL, form["client_secret"].as_str().unwrap());
        assert_eq!(
            json!(secret.unwrap().claims),
            json!({"iss": "TEAM", "sub": "shop", "aud": "https://appleid.apple.com", "iat": NOW, "exp": NOW + 60})
        );
        let url = mock.authorization_url(&[]).await.to_string();
        assert!(
            url.contains("scope=openid%20name%20email") && url.contains("response_mode=form_post"),
            "{url}"
        );
    }
    assert_refused(Mock::of("apple", &json!({})).redeem().await, "Misconfigured", ".p8");
}

#[tokio::test]
async fn microsoft_distrusts_the_mail_attribute_of_a_foreign_tenant() {
    let user = |mail: Option<&str>| json!({"id": "87d3", "mail": mail, "userPrincipalName": "a@c.test", "surname": "V"});
    for (tenant, mail, email, verified) in [
        ("common", None, "a@c.test", None),
        ("common", Some("victim@x"), "victim@x", Some(false)),
        ("c.test", Some("b@x"), "b@x", None),
    ] {
        let mock = Mock::of("microsoft", &json!({"tenantId": (tenant != "common").then_some(tenant)}));
        let at = |name| format!("https://login.microsoftonline.com/{tenant}/oauth2/v2.0/{name}");
        let found = sign_in(
            &mock,
            [&at("authorize"), &at("token"), "https://graph.microsoft.com/v1.0/me/"],
            &user(mail),
        )
        .await;
        assert_eq!(found, json!(["87d3", email, email, verified, null, "V"]));
        let claims = mock.redeem().await.unwrap().claims;
        assert!(leaves_email_open(&mock.provider, &claims));
        assert!(!leaves_email_open(&Mock::of("github", &json!({})).provider, &claims));
    }
    for tenant in ["t/../common", ".."] {
        assert_refused(
            Mock::of("microsoft", &json!({"tenantId": tenant})).redeem().await,
            "Misconfigured",
            "tenantId",
        );
    }
}

#[tokio::test]
async fn facebook_instagram_and_paypal_have_keycloaks_subjects() {
    let facebook = Mock::of("facebook", &json!({"fetchedFields": "birthday, link"}));
    let urls = [
        "https://graph.facebook.com/oauth/authorize",
        "https://graph.facebook.com/oauth/access_token",
        "https://graph.facebook.com/me",
    ];
    let user = json!({"id": "10", "name": "F B", "first_name": "F", "last_name": "B"});
    assert_eq!(sign_in(&facebook, urls, &user).await, json!(["10", "10", null, null, "F", "B"]));
    let query = |mock: &Mock, url| form(mock.requests(url)[0].uri().query().unwrap().as_bytes());
    assert_eq!(query(&facebook, urls[2])["fields"], "id,name,email,first_name,last_name,birthday,link");

    let instagram = Mock::of("instagram", &json!({}));
    let urls = [
        "https://api.instagram.com/oauth/authorize",
        "https://api.instagram.com/oauth/access_token",
        "https://graph.instagram.com/me",
    ];
    let user = json!({"id": "178", "username": "jay"});
    assert_eq!(sign_in(&instagram, urls, &user).await, json!(["graph_178", "jay", null, null, null, null]));
    assert_eq!(query(&instagram, urls[2]), json!({"fields": "id,username", "access_token": "at"}));

    let urls = [
        "https://www.sandbox.paypal.com/signin/authorize",
        "https://api.sandbox.paypal.com/v1/identity/openidconnect/tokenservice",
        "https://api.sandbox.paypal.com/v1/oauth2/token/userinfo",
    ];
    let user =
        json!({"user_id": "https://www.paypal.com/user/mW", "email": "p@x", "email_verified": "false"});
    assert_eq!(
        sign_in(&Mock::of("paypal", &json!({"sandbox": "true"})), urls, &user).await,
        json!(["https://www.paypal.com/user/mW", "p@x", "p@x", false, null, null])
    );
}

#[tokio::test]
async fn bitbucket_reads_the_primary_email_address_if_it_may() {
    let mock = Mock::of("bitbucket", &json!({}));
    let urls = [
        "https://bitbucket.org/site/oauth2/authorize",
        "https://bitbucket.org/site/oauth2/access_token",
        "https://api.bitbucket.org/2.0/user",
    ];
    let emails = "https://api.bitbucket.org/2.0/user/emails";
    let user = json!({"type": "user", "account_id": "557058:c0", "username": "ev", "display_name": "E V"});

    mock.status(emails, 403, &json!({"type": "error"}));
    assert_eq!(sign_in(&mock, urls, &user).await, json!(["557058:c0", "ev", null, null, "E", "V"]));
    mock.json(emails, &json!({"values": [{"email": "e@x", "is_primary": true, "is_confirmed": false}]}));
    assert_eq!(sign_in(&mock, urls, &user).await, json!(["557058:c0", "ev", "e@x", false, "E", "V"]));
    mock.json(urls[2], &with(user, &json!({"type": "team"})));
    assert_refused(mock.redeem().await, "Invalid", "the user's id");
}

#[tokio::test]
async fn stackoverflow_reads_a_compressed_profile_of_bounded_size() {
    const ME: &str = "https://api.stackexchange.com/2.2/me";
    let mock = Mock::of("stackoverflow", &json!({"key": "k&y"}));
    mock.answer(
        "https://stackexchange.com/oauth/access_token",
        200,
        ("content-type", "text/plain"),
        "access_token=at",
    );
    let redeem = async |document: Value| {
        let mut body = GzEncoder::new(Vec::new(), Compression::fast());
        body.write_all(document.to_string().as_bytes()).unwrap();
        mock.answer(ME, 200, ("content-encoding", "gzip"), body.finish().unwrap()).redeem().await
    };
    let link = "https://stackoverflow.com/users/9/ren%c3%a9";

    let user =
        redeem(json!({"items": [{"user_id": 9, "link": link, "display_name": "Ren&#233; O&#x27;B"}]})).await;

    assert_eq!(summary(&user.unwrap()), json!(["9", "rené", null, null, "René", "O'B"]));
    assert!(mock.requests(ME)[0].uri().to_string().ends_with("&access_token=at&key=k%26y"));
    assert_refused(redeem(json!({"items": []})).await, "Invalid", "no profile");
    assert_refused(redeem(json!({"x": " ".repeat(300_000)})).await, "Invalid", "too long");
}

#[tokio::test]
async fn openshift_takes_its_endpoints_from_metadata_that_no_administrator_saw() {
    const METADATA: &str = "https://api.os.test/.well-known/oauth-authorization-server";
    let urls = [
        "https://oauth.os.test/a",
        "https://oauth.os.test/t",
        "https://api.os.test/apis/user.openshift.io/v1/users/~",
    ];
    let cluster = |token: &str| {
        let mock = Mock::of("openshift-v4", &json!({"baseUrl": "https://api.os.test/"}));
        mock.json(METADATA, &json!({"authorization_endpoint": urls[0], "token_endpoint": token}));
        mock
    };
    let mock = cluster(urls[1]);

    let user = json!({"metadata": {"name": "dev", "uid": "5e"}, "fullName": "D V"});
    assert_eq!(sign_in(&mock, urls, &user).await, json!(["5e", "dev", null, null, "D", "V"]));
    let origins: Vec<_> = mock.requests.lock().unwrap().iter().map(|(_, origin)| *origin).collect();
    assert_eq!(origins, [UrlOrigin::Settings, UrlOrigin::Metadata, UrlOrigin::Settings]);
    assert_eq!(sign_in(&mock, urls, &json!({"metadata": {"name": "kube:admin"}})).await[0], "kube:admin");
    assert_refused(mock.json(urls[2], &json!({"metadata": {"name": "dev"}})).redeem().await, "Invalid", "id");
    assert_refused(cluster("http://oauth.os.test/t").redeem().await, "Invalid", "no secure token_endpoint");
}

#[tokio::test]
async fn microsoft_token_of_another_tenant_is_not_exchanged() {
    let mock = Mock::of("microsoft", &json!({"tenantId": "ours"}));
    let at = |name| format!("https://login.microsoftonline.com/ours/oauth2/v2.0/{name}");
    let user = json!({"id": "87d3", "userPrincipalName": "a@c.test"});
    sign_in(&mock, [&at("authorize"), &at("token"), "https://graph.microsoft.com/v1.0/me/"], &user).await;
    let part = |value: Value| keyraft_crypto::encoding::base64url(value.to_string().as_bytes());
    let token =
        |tenant: &str| format!("{}.{}.c2ln", part(json!({"alg": "RS256"})), part(json!({"tid": tenant})));
    for (token, is_accepted) in
        [(token("ours"), true), (token("theirs"), false), ("opaque".to_owned(), false)]
    {
        assert_eq!(
            mock.client().identify(crate::upstream::ExternalToken::Access(&token), None).await.is_ok(),
            is_accepted,
            "{token}"
        );
    }
}

#[tokio::test]
async fn exchanged_tokens_need_a_subject_and_the_hosted_domain() {
    let google = "https://openidconnect.googleapis.com/v1/userinfo";
    for (kind, url, user, is_accepted) in [
        ("google", google, json!({"sub": "1", "hd": "b.test"}), true),
        ("google", google, json!({"sub": "1", "hd": "other.test"}), false),
        ("github", "https://api.github.com/user", json!({"id": 1, "login": "o", "email": "o@x"}), true),
        ("github", "https://api.github.com/user", json!({"id": null, "login": "o", "email": "o@x"}), false),
    ] {
        let mock = Mock::of(kind, &json!({"hostedDomain": "b.test"}));
        let found = mock
            .json(url, &user)
            .client()
            .identify(crate::upstream::ExternalToken::Access("opaque"), None)
            .await;
        assert_eq!(found.is_ok(), is_accepted, "{user}: {found:?}");
    }
}

#[tokio::test]
async fn google_has_two_spellings_of_its_issuer() {
    let mock = Mock::of("google", &json!({"disableUserInfo": "true"}));
    let urls = ["https://oauth2.googleapis.com/token", "https://www.googleapis.com/oauth2/v3/certs"];

    for (issuer, is_own) in [("accounts.google.com", true), ("http://accounts.google.com", false)] {
        issue(&mock, urls, &KEY, &json!({"iss": issuer}));
        assert_eq!(mock.redeem_with(&[], &[("iss", "https://accounts.google.com")]).await.is_ok(), is_own);
        assert_eq!(is_social_issuer(&mock.provider, issuer), is_own);
    }
}

#[tokio::test]
async fn grants_of_google_and_apple_are_reusable_id_tokens_for_the_client_id() {
    for (id, issuer, jwks) in [
        ("google", "https://accounts.google.com", "https://www.googleapis.com/oauth2/v3/certs"),
        ("apple", "https://appleid.apple.com", "https://appleid.apple.com/auth/keys"),
    ] {
        assert!(!AssertionUse::Grant.is_allowed_by(&Mock::of(id, &json!({})).provider));
        let mock = Mock::of(id, &json!({"jwtAuthorizationGrantEnabled": "true"}));
        let rules = AssertionUse::Grant.rules(&mock.provider);

        assert!(AssertionUse::Grant.is_allowed_by(&mock.provider) && rules.is_reusable);
        assert_eq!((assertion_issuer(&mock.provider), rules.audience), (Some(issuer), Some("shop")));
        let token = sign(&KEY, &id_claims(&json!({"iss": issuer})));
        mock.json(jwks, &key_set(&[&KEY])).client().verify_assertion(&token).await.unwrap();
    }
}

#[tokio::test]
async fn apple_id_token_is_exchanged_by_signature_issuer_and_audience() {
    let mock = Mock::of("apple", &json!({"keyraft.appIds": "test.tv, test.ios"}));
    mock.json("https://appleid.apple.com/auth/keys", &key_set(&[&KEY]));
    let usual = id_claims(&json!({"iss": "https://appleid.apple.com", "email": "r@relay"}));
    let posted = r#"{"name": {"firstName": "Jo"}, "email": "victim@x"}"#;
    let exchange = async |key: &SigningKey, changes: Value| {
        let token = sign(key, &with(usual.clone(), &changes));
        mock.client().identify(ExternalToken::Id(&token), Some(posted)).await
    };

    assert!(
        accepts_external_tokens(&mock.provider) && has_issuer(&mock.provider, "https://appleid.apple.com")
    );
    for audience in ["shop", "test.ios"] {
        let user = exchange(&KEY, json!({"aud": audience})).await.unwrap();
        assert_eq!(summary(&user), json!(["u-1", "r@relay", "r@relay", null, "Jo", null]));
    }
    for (changes, reason) in [
        (json!({"aud": "other.ios"}), "keyraft.appIds"),
        (json!({"aud": null}), "keyraft.appIds"),
        (json!({"iss": ISSUER}), "another issuer"),
        (json!({"exp": NOW}), "expired"),
        (json!({"events": "{}"}), "neither an ID token"),
    ] {
        assert_refused(exchange(&KEY, changes).await, "Invalid", reason);
    }
    assert_refused(exchange(&other_key(), json!({})).await, "Invalid", "no key fits");
    assert_refused(mock.client().identify(ExternalToken::Access("c0de"), None).await, "Invalid", "ID tokens");
}

#[tokio::test(start_paused = true)]
async fn gitlab_is_asked_again_briefly_for_a_refused_profile() {
    const PROFILE: &str = "https://gitlab.com/api/v4/user";
    let mock = Mock::of("gitlab", &json!({}));
    let urls = ["https://gitlab.com/oauth/token", "https://gitlab.com/oauth/discovery/keys"];
    issue(&mock, urls, &KEY, &json!({"iss": "https://gitlab.com", "sub": "1"}));

    assert_refused(mock.status(PROFILE, 401, &json!({})).redeem().await, "Invalid", "status 401");
    assert_eq!(mock.requests(PROFILE).len(), 6);
    let (user, ()) = tokio::join!(mock.redeem(), async {
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        mock.json(PROFILE, &json!({"id": 1}));
    });
    assert_eq!((user.unwrap().subject.as_str(), mock.requests(PROFILE).len()), ("1", 8));
}

#[tokio::test]
async fn apple_code_is_redeemed_as_a_listed_app() {
    let p8 = base64(KeyMaterial::generate_ec(Curve::P256).unwrap().private_der().unwrap());
    let config = json!({
        "clientSecret": p8, "teamId": "TEAM", "keyId": "K", "keyraft.appIds": "test.ios", "pkceEnabled": "true",
    });
    let mock = Mock::of("apple", &config);
    let urls = ["https://appleid.apple.com/auth/token", "https://appleid.apple.com/auth/keys"];
    let claims =
        |audience: &str| json!({"iss": "https://appleid.apple.com", "aud": audience, "email": "r@relay"});
    let exchange = async |app: Option<&str>| {
        let code = ExternalToken::AppleCode { code: "c0de", app, redirect_uri: EXCHANGE.redirect_uri };
        mock.client().identify(code, Some(r#"{"name": {"firstName": "Jo"}}"#)).await
    };

    assert_refused(exchange(Some("other.ios")).await, "Invalid", "keyraft.appIds");
    assert!(mock.requests(urls[0]).is_empty());
    for (app, client) in [(None, "shop"), (Some("test.ios"), "test.ios")] {
        issue(&mock, urls, &KEY, &claims(client));
        let user = exchange(app).await.unwrap();
        assert_eq!(summary(&user), json!(["u-1", "r@relay", "r@relay", null, "Jo", null]));
        let sent = form(mock.requests(urls[0]).pop().unwrap().body());
        let secret = jose::decode_unverified(sent["client_secret"].as_str().unwrap()).unwrap().claims;
        assert_eq!(
            json!([sent["code"], sent["client_id"], secret["sub"], sent["code_verifier"]]),
            json!(["c0de", client, client, null])
        );
    }
    issue(&mock, urls, &other_key(), &claims("shop"));
    assert_refused(exchange(None).await, "Invalid", "no key fits");
    mock.status(urls[0], 400, &json!({"error": "invalid_grant"}));
    assert_refused(exchange(None).await, "Invalid", "invalid_grant");
}

//! `oidc-provider`, for Node, as the upstream provider of a realm.

use anyhow::{Result, ensure};
use http::Method;
use keyraft_harness::{Agent, Keyraft};
use serde_json::{Value, json};
use url::Url;

use crate::{CALLBACK, KEYRAFT, openid_client::program, shop};

/// The client authentication methods, which also name a client, a provider and a user, with the algorithm of the ID token
/// and of the userinfo response.
const METHODS: [(&str, &str); 4] = [
    ("client_secret_post", "RS256"),
    ("client_secret_basic", "PS256"),
    ("client_secret_jwt", "ES256"),
    ("private_key_jwt", "RS256"),
];
const SECRET: &str = "a secret with spaces, a colon: and 32 bytes or more";

#[tokio::test]
async fn oidc_provider_signs_users_in_with_each_client_authentication_method() -> Result<()> {
    let Some(mut upstream) = program("oidc_provider.js")? else { return Ok(()) };
    let keyraft = Keyraft::start(KEYRAFT).await?;
    let realm = keyraft.realm("brokered", json!({})).await?;
    shop(&realm).await?;
    let keys: Value = keyraft.http().get(realm.endpoint("certs")).send().await?.json().await?;
    let clients = METHODS.map(|(method, algorithm)| {
        json!({
            "client_id": method, "client_secret": SECRET, "token_endpoint_auth_method": method, "jwks": keys,
            "redirect_uris": [format!("{}/broker/{method}/endpoint", realm.issuer())],
            "id_token_signed_response_alg": algorithm, "userinfo_signed_response_alg": algorithm,
        })
    });
    upstream.say(&json!({ "clients": clients }))?;
    let issuer = upstream.hear_url()?;
    let source =
        json!({ "providerId": "oidc", "fromUrl": format!("{issuer}/.well-known/openid-configuration") });
    let import = realm.path("/identity-provider/import-config");
    let mut config: Value = keyraft.admin(Method::POST, &import, Some(source)).await?.json().await?;

    for (method, _) in METHODS {
        for (key, value) in [
            ("clientId", method),
            ("clientSecret", SECRET),
            ("clientAuthMethod", method),
            ("defaultScope", "email profile"),
            ("loginHint", "true"),
            ("pkceEnabled", "true"),
            ("pkceMethod", "S256"),
        ] {
            config[key] = value.into();
        }
        let provider = json!({ "alias": method, "providerId": "oidc", "trustEmail": true, "config": config });
        realm.create("/identity-provider/instances", provider).await?;
        let request = [
            ("client_id", "shop"),
            ("response_type", "code"),
            ("redirect_uri", CALLBACK),
            ("kc_idp_hint", method),
            ("login_hint", method),
        ];
        let url = Url::parse_with_params(&realm.endpoint("auth"), request)?;

        let back = Agent::new(&keyraft).following_to(&keyraft, &issuer).open(url.as_str()).await?;

        let has_code =
            back.url.as_str().starts_with(CALLBACK) && back.url.query_pairs().any(|pair| pair.0 == "code");
        ensure!(has_code, "{method}: {} {} {}\n{}", back.status, back.url, back.body, keyraft.log());
        let users =
            keyraft.read(&realm.path(&format!("/users?idpAlias={method}&idpUserId={method}"))).await?;
        assert_eq!(
            json!([users[0]["username"], users[0]["email"], users[0]["emailVerified"], users[0]["lastName"]]),
            json!([method, format!("{method}@upstream.example"), true, "Stream"])
        );
    }
    Ok(())
}

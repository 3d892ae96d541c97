//! An identity assertion grant (ID-JAG) gives no more than its issuer granted.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use crate::{
    in_process,
    support::{
        jwt_grant_issuer::{GRANT, Partner},
        shop::{Shop, claims},
    },
};

const ID_JAG: &str = "oauth-id-jag+jwt";

/// Returns the claims of a valid grant with one claim replaced.
fn claims_with(name: &str, value: Value) -> Value {
    let mut claims =
        json!({"client_id": "shop", "iat": jiff::Timestamp::now().as_second(), "scope": "profile address"});
    claims[name] = value;
    claims
}

/// Returns the sorted scope of the token, or the error code.
async fn redeem(shop: &Shop<'_>, assertion: &str, more: Option<(&str, &str)>) -> Result<String> {
    let reply =
        shop.token(&[&[("grant_type", GRANT), ("assertion", assertion)], more.as_slice()].concat()).await?;
    let Ok(token) = reply.text("access_token") else { return Ok(reply.refusal().1.to_owned()) };
    let token = claims(token)?;
    assert!(token["sub"].is_string(), "{token}");
    let mut words: Vec<_> = token["scope"].as_str().unwrap_or_default().split(' ').collect();
    words.sort_unstable();
    Ok(words.join(" "))
}

#[tokio::test]
async fn identity_assertion_is_bound_to_its_client_scope_and_resource() -> Result<()> {
    let keyraft = in_process(&["--features=resource-indicators"]).await?;
    let realm = keyraft.realm("id-jag", json!({})).await?;
    let mapper = json!({"name": "api", "protocol": "openid-connect", "protocolMapper": "oidc-audience-mapper", "config": {"included.client.audience": "api", "access.token.claim": "true"}});
    realm.client("api", json!({"attributes": {"resource_url": "https://api.test"}})).await?;
    let shop = Shop::open_with(&realm, "shop", json!({"protocolMappers": [mapper]})).await?;
    let partner = Partner::trust(&shop, &realm.person("ann").await?.id).await?;
    let api = Some(("resource", "https://api.test"));

    for (typ, claim, value, parameter, expected) in [
        (ID_JAG, "client_id", json!("shop"), None, "address profile"),
        (ID_JAG, "client_id", json!("other"), None, "invalid_grant"),
        ("application/OAuth-ID-JAG+jwt", "client_id", json!("other"), None, "invalid_grant"),
        ("JWT", "client_id", json!("other"), Some(("scope", "phone")), "email phone profile"),
        (ID_JAG, "client_id", Value::Null, None, "invalid_grant"),
        (ID_JAG, "iat", Value::Null, None, "invalid_grant"),
        (ID_JAG, "scope", json!("profile address"), Some(("scope", "profile")), "profile"),
        (ID_JAG, "scope", json!("profile"), Some(("scope", "profile phone")), "invalid_scope"),
        (ID_JAG, "scope", json!("profile unknown"), None, "profile"),
        (ID_JAG, "scope", json!(""), None, ""),
        (ID_JAG, "scope", json!(["profile"]), None, "invalid_grant"),
        (ID_JAG, "scope", Value::Null, Some(("scope", "phone")), "email phone profile"),
        (ID_JAG, "resource", json!("https://api.test"), None, "address profile"),
        (ID_JAG, "resource", json!("https://other.test"), api, "invalid_target"),
        (ID_JAG, "resource", json!(["https://other.test", "https://api.test"]), api, "address profile"),
        (ID_JAG, "resource", json!(["https://other.test", "https://api.test"]), None, "invalid_target"),
    ] {
        let assertion = partner.sign(&shop, typ, claims_with(claim, value.clone()))?;

        assert_eq!(
            redeem(&shop, &assertion, parameter).await?,
            expected,
            "{typ} {claim}={value} {parameter:?}"
        );
    }

    // Only the response to an ID-JAG names its resource, as the realm spells it.
    for (typ, asserted, parameter, expected) in [
        (ID_JAG, json!("https://api.test/"), None, Some("https://api.test")),
        (ID_JAG, Value::Null, api, Some("https://api.test")),
        (ID_JAG, Value::Null, None, None),
        ("JWT", Value::Null, api, None),
    ] {
        let assertion = partner.sign(&shop, typ, claims_with("resource", asserted))?;
        let form = [&[("grant_type", GRANT), ("assertion", &assertion)], parameter.as_slice()].concat();

        let reply = shop.token(&form).await?;

        assert_eq!(reply.status, 200);
        assert_eq!(reply.text("resource").ok(), expected, "{typ} {parameter:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn identity_assertion_is_not_widened_by_exchanging_its_token() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("id-jag-exchange", json!({})).await?;
    let settings = json!({"attributes": {"standard.token.exchange.enabled": "true"}});
    let shop = Shop::open_with(&realm, "shop", settings).await?;
    let partner = Partner::trust(&shop, &realm.person("ann").await?.id).await?;

    for (scope, expected) in [(Value::Null, 200), (json!("email"), 400)] {
        let assertion = partner.sign(&shop, ID_JAG, claims_with("scope", scope))?;
        let tokens = shop.token(&[("grant_type", GRANT), ("assertion", &assertion)]).await?;
        let exchange = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
            ("subject_token_type", "urn:ietf:params:oauth:token-type:access_token"),
            ("subject_token", tokens.text("access_token")?),
            ("scope", "phone"),
        ];

        assert_eq!(shop.token(&exchange).await?.status, expected);
    }
    Ok(())
}

#[crate::ci_test]
async fn identity_assertion_is_redeemed_once_even_if_its_provider_allows_reuse() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("id-jag-reuse", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let partner = Partner::trust(&shop, &realm.person("ann").await?.id).await?;
    let path = realm.path("/identity-provider/instances/partner");
    let mut provider = keyraft.read(&path).await?;
    provider["config"]["jwtAuthorizationGrantAssertionReuseAllowed"] = json!("true");
    keyraft.admin(Method::PUT, &path, Some(provider)).await?;

    for (typ, second) in [("JWT", "email profile"), (ID_JAG, "invalid_grant")] {
        let assertion = partner.sign(&shop, typ, claims_with("scope", Value::Null))?;

        assert_eq!(redeem(&shop, &assertion, None).await?, "email profile");
        assert_eq!(redeem(&shop, &assertion, None).await?, second);
    }
    Ok(())
}

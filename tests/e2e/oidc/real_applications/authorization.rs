//! Redirect URIs, error responses and scraped login forms.

use anyhow::{Context as _, Result};
use keyraft_harness::Agent;
use serde_json::json;
use url::Url;

use crate::{
    keyraft,
    support::shop::{REDIRECT, Shop, parameter},
};

const ROUTE: &str = "http://127.0.0.1:9/app/#/orders?page=2";
const OUT_OF_BAND: &str = "urn:ietf:wg:oauth:2.0:oob";

async fn redeem(shop: &Shop<'_>, code: &str, redirect_uri: &str) -> Result<u16> {
    let form = [("grant_type", "authorization_code"), ("code", code), ("redirect_uri", redirect_uri)];
    Ok(shop.token(&form).await?.status)
}

#[crate::ci_test]
async fn a_redirect_uri_keeps_its_fragment_in_every_response_mode() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("fragments", json!({})).await?;
    let shop =
        Shop::open_with(&realm, "shop", json!({ "redirectUris": ["http://127.0.0.1:9/app/*"] })).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let request = |mode| shop.authorize(&[("redirect_uri", ROUTE), ("response_mode", mode)]);

    let back = agent.sign_in(&request("query")?, &alice).await?;
    assert_eq!(back.fragment(), Some("/orders?page=2"));
    let without_fragment = "http://127.0.0.1:9/app/";
    assert_eq!(redeem(&shop, &parameter(&back, "code")?, without_fragment).await?, 400);

    let back = agent.open(&request("fragment")?).await?.url;
    assert!(back.as_str().starts_with(&format!("{ROUTE}&state=xyz&")), "{back}");
    let (_, code) = back.as_str().split_once("&code=").context("no code")?;
    assert_eq!(redeem(&shop, code, ROUTE).await?, 200);

    assert_eq!(agent.open(&request("form_post")?).await?.form()?.action.as_str(), ROUTE);
    let back = agent.open(&request("query.jwt")?).await?.url;
    assert!(parameter(&back, "response").is_ok() && back.fragment() == Some("/orders?page=2"), "{back}");
    let back = agent.open(&request("fragment.jwt")?).await?.url;
    assert!(back.as_str().starts_with("http://127.0.0.1:9/app/#response="), "{back}");

    let query = [("client_id", "shop"), ("post_logout_redirect_uri", ROUTE), ("state", "s")];
    let logout = Url::parse_with_params(&realm.endpoint("logout"), query)?;
    let back = Agent::new(&keyraft).open(logout.as_str()).await?.url;
    assert_eq!(back.as_str(), "http://127.0.0.1:9/app/?state=s#/orders?page=2");
    Ok(())
}

#[tokio::test]
async fn a_fragment_needs_a_wildcard_and_may_not_forge_the_response() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("fragments", json!({})).await?;
    let patterns =
        json!({ "redirectUris": [REDIRECT, "http://127.0.0.1:9/app/*", "http://127.0.0.1:*/loop"] });
    let shop = Shop::open_with(&realm, "shop", patterns).await?;

    for path in ["/callback#/r", "/app/#code=1", "/app/#/r&state=1", "/other#/app/", "/app/#a#b", "/loop"] {
        let uri = format!("http://127.0.0.1:9{path}");
        let request = shop.authorize(&[("redirect_uri", &uri), ("prompt", "none")])?;
        assert_eq!(Agent::new(&keyraft).open(&request).await?.status, 400, "{uri}");
    }
    Ok(())
}

#[crate::ci_test]
async fn the_out_of_band_page_shows_a_code_that_can_be_redeemed() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("installed", json!({})).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "redirectUris": [OUT_OF_BAND] })).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let request = shop.authorize(&[("redirect_uri", OUT_OF_BAND)])?;

    let page = agent.sign_in_to(&request, &alice).await?;

    assert!(page.url.as_str().starts_with(&realm.endpoint("oauth/oob?")), "{}", page.url);
    let code = parameter(&page.url, "code")?;
    assert!(page.body.contains(&format!(r#"id="code" value="{code}""#)), "{}", page.body);
    assert_eq!(redeem(&shop, &code, OUT_OF_BAND).await?, 200);

    let form = agent.open(&format!("{request}&response_mode=form_post")).await?.form()?;
    assert!(agent.send(&form).await?.body.contains(r#"id="code""#));
    for spoofed in ["code=call.555.now", "error=call.555.now"] {
        let page = agent.open(&realm.endpoint(&format!("oauth/oob?{spoofed}"))).await?;
        assert!(page.status == 400 && !page.body.contains("call.555"), "{}", page.body);
    }
    let other = Shop::open_with(&realm, "other", json!({ "redirectUris": ["*"] })).await?;
    assert_eq!(agent.open(&other.authorize(&[("redirect_uri", OUT_OF_BAND)])?).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn a_missing_response_type_is_reported_in_the_requested_mode() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("modes", json!({})).await?;
    Shop::open(&realm, "shop").await?;
    let request = format!("{}?client_id=shop&redirect_uri={REDIRECT}&response_mode=", realm.endpoint("auth"));

    let form = Agent::new(&keyraft).open(&format!("{request}form_post")).await?.form()?;
    let back = Agent::new(&keyraft).open(&format!("{request}fragment")).await?.url;

    assert!(form.fields.contains(&("error".into(), "invalid_request".into())), "{form:?}");
    assert!(back.as_str().starts_with(&format!("{REDIRECT}#error=invalid_request")), "{back}");
    Ok(())
}

#[crate::ci_test]
async fn error_responses_omit_an_excluded_issuer() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("issuers", json!({})).await?;

    for is_excluded in [false, true] {
        let settings =
            json!({ "attributes": { "exclude.issuer.from.auth.response": is_excluded.to_string() } });
        let shop = Shop::open_with(&realm, &format!("shop-{is_excluded}"), settings).await?;
        // The first fails before the login begins, the second within it.
        for (wrong, error) in [(("scope", "nope"), "invalid_scope"), (("prompt", "none"), "login_required")] {
            let back = Agent::new(&keyraft).open(&shop.authorize(&[wrong])?).await?.url;
            assert_eq!(parameter(&back, "error")?, error);
            assert_eq!(parameter(&back, "iss").is_err(), is_excluded, "{back}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn a_script_signs_in_with_the_form_action_as_it_stands_in_the_html() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("scraped", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;
    let (before, _) = page.body.split_once(r#"" method="post""#).context("no method after the action")?;
    let (_, action) = before.rsplit_once(r#"action=""#).context("no action")?;
    assert!(action.contains("&amp;"), "{action}");

    let fields = vec![("username".into(), alice.name), ("password".into(), alice.password)];
    let back = agent.send(&keyraft_harness::Form { action: action.parse()?, fields }).await?.url;

    assert_eq!(shop.redeem(&parameter(&back, "code")?).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn the_account_page_opens_in_a_realm_with_a_blank_or_an_accent_in_its_name() -> Result<()> {
    let keyraft = keyraft().await?;

    for name in ["two words", "café"] {
        let realm = keyraft.realm(name, json!({})).await?;
        let alice = realm.person("alice").await?;
        let page = Agent::new(&keyraft).sign_in_to(&format!("{}/account/", realm.issuer()), &alice).await?;
        assert!(page.status == 200 && page.body.contains("alice@example.com"), "{name}: {}", page.body);
    }
    Ok(())
}

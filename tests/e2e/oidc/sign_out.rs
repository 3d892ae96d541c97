//! Logout and revocation.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, App, eventually, ready_if};
use serde_json::json;

use crate::{
    keyraft,
    login::page::try_password,
    support::shop::{REDIRECT, Shop, claims, parameter},
};

#[crate::ci_test]
async fn logout_invalidates_all_tokens_of_the_session() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("out", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let wiki = Shop::open(&realm, "wiki").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
    let others = wiki.redeem(&wiki.code(&mut agent, &alice).await?).await?;

    assert!(shop.is_active(tokens.text("access_token")?).await?);

    let out = format!("{}?id_token_hint={}", realm.endpoint("logout"), tokens.text("id_token")?);
    agent.open(&out).await?;

    for (app, tokens) in [(&shop, &tokens), (&wiki, &others)] {
        assert_eq!(app.refresh(tokens.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
        assert!(!app.is_active(tokens.text("access_token")?).await?);
        assert_eq!(app.userinfo(tokens.text("access_token")?).await?.status, 401);
    }
    let silent = agent.open(&shop.authorize(&[("prompt", "none")])?).await?;
    assert_eq!(parameter(&silent.url, "error")?, "login_required");
    Ok(())
}

#[crate::ci_test]
async fn an_application_may_end_the_session_without_a_browser() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("back", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let tokens = shop.sign_in(&alice).await?;

    assert!(shop.is_active(tokens.text("access_token")?).await?);

    let ended = shop.post("logout", &[("refresh_token", tokens.text("refresh_token")?)]).await?;

    assert_eq!(ended.status, 204);
    assert!(!shop.is_active(tokens.text("access_token")?).await?);
    Ok(())
}

#[crate::ci_test]
async fn revocation_invalidates_the_token_and_reveals_nothing() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("revoked", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let tokens = shop.sign_in(&alice).await?;

    let revoked = shop.post("revoke", &[("token", tokens.text("refresh_token")?)]).await?;

    assert_eq!(revoked.status, 200);
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

#[tokio::test]
async fn admin_logout_ends_all_sessions_of_the_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("everywhere", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let desk = shop.sign_in(&alice).await?;
    let phone = shop.sign_in(&alice).await?;

    keyraft.admin(Method::POST, &realm.path(&format!("/users/{}/logout", alice.id)), None).await?;

    for tokens in [desk, phone] {
        assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
        assert!(!shop.is_active(tokens.text("access_token")?).await?);
    }
    Ok(())
}

#[crate::ci_test]
async fn post_logout_redirect_uri_must_be_registered() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("after", json!({})).await?;
    let more = json!({ "attributes": { "post.logout.redirect.uris": "http://127.0.0.1:9/bye" } });
    let shop = Shop::open_with(&realm, "shop", more).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let out = async |agent: &mut Agent, back: &str| {
        let tokens = shop.redeem(&shop.code(agent, &alice).await?).await?;
        let hint = tokens.text("id_token")?;
        let parameters = [("id_token_hint", hint), ("post_logout_redirect_uri", back), ("state", "s1")];
        agent.open(url::Url::parse_with_params(&realm.endpoint("logout"), parameters)?.as_str()).await
    };

    let good = out(&mut agent, "http://127.0.0.1:9/bye").await?;
    let bad = out(&mut agent, "https://evil.example/").await?;

    assert_eq!(good.url.as_str(), "http://127.0.0.1:9/bye?state=s1");
    assert_eq!((bad.status, bad.url.as_str().starts_with(keyraft.url())), (400, true));
    Ok(())
}

#[crate::ci_test]
async fn realm_not_before_invalidates_cookies() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("revoked", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
    let issued = claims(tokens.text("id_token")?)?["iat"].as_i64();

    realm.change(json!({ "notBefore": issued.map(|secs| secs + 1) })).await?;

    let silent = agent.open(&shop.authorize(&[("prompt", "none")])?).await?;
    assert_eq!(parameter(&silent.url, "error")?, "login_required");
    Ok(())
}

#[crate::ci_test]
async fn password_change_logout_uses_each_clients_subject() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("others", json!({})).await?;
    let ear = App::start(&realm, "ear", json!({})).await?;
    let alice = realm.person("alice").await?;
    let client = json!({
        "attributes": { "backchannel.logout.url": format!("{}/backchannel-logout", ear.url) },
        "protocolMappers": [{
            "name": "pairwise", "protocol": "openid-connect", "protocolMapper": "oidc-sha256-pairwise-sub-mapper",
            "config": { "pairwiseSubAlgorithmSalt": "salt" },
        }],
    });
    let shop = Shop::open_with(&realm, "shop", client).await?;
    let mut agent = Agent::new(&keyraft);
    let elsewhere = claims(shop.sign_in(&alice).await?.text("id_token")?)?;

    let page = agent.open(&shop.authorize(&[("kc_action", "UPDATE_PASSWORD")])?).await?;
    let mut form = try_password(&mut agent, &page, "alice", &alice.password).await?.form()?;
    let fields =
        [("password-new", "new walks"), ("password-confirm", "new walks"), ("logout-sessions", "on")];
    form.fields = fields.map(|(name, text)| (name.to_owned(), text.to_owned())).into();
    agent.send(&form).await?;

    eventually(async || ready_if!(!ear.told().is_empty(), "no logout token arrived")).await?;
    assert_eq!(claims(&ear.told()[0])?["sub"], elsewhere["sub"]);
    assert_ne!(elsewhere["sub"], alice.id);
    Ok(())
}

#[crate::ci_test]
async fn client_can_enable_a_logout_confirmation_page() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("confirmed", json!({})).await?;
    let client =
        json!({ "attributes": { "logout.confirmation.enabled": "true", "post.logout.redirect.uris": "+" } });
    let shop = Shop::open_with(&realm, "shop", client).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
    let out = format!("{}?id_token_hint={}", realm.endpoint("logout"), tokens.text("id_token")?);

    let page = agent.open(&format!("{out}&post_logout_redirect_uri={REDIRECT}&state=s")).await?;

    assert_eq!(page.link(REDIRECT)?, format!("{REDIRECT}?state=s"));
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 400);
    Ok(())
}

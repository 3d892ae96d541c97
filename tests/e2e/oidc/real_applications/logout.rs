//! Back-channel logout after an administrator's changes.

use anyhow::Result;
use http::Method;
use keyraft_harness::{App, Person, Realm, eventually, ready_if};
use serde_json::json;

use crate::{
    keyraft,
    support::shop::{Reply, Shop, claims},
};

/// A client whose logout tokens arrive at the returned application.
async fn listening<'a>(realm: &'a Realm<'a>) -> Result<(Shop<'a>, App)> {
    let app = App::start(realm, "listener", json!({})).await?;
    let attributes = json!({
        "backchannel.logout.url": format!("{}/backchannel-logout", app.url),
        "backchannel.logout.session.required": "true",
    });
    Ok((Shop::open_with(realm, "shop", json!({ "attributes": attributes })).await?, app))
}

async fn offline(shop: &Shop<'_>, person: &Person) -> Result<Reply> {
    let name = person.name.as_str();
    let password = person.password.as_str();
    let form =
        [("grant_type", "password"), ("scope", "offline_access"), ("username", name), ("password", password)];
    shop.token(&form).await
}

/// Waits for one logout token for each of the sessions.
async fn assert_notified(app: &App, realm: &Realm<'_>, sessions: &[&Reply]) -> Result<()> {
    eventually(async || {
        let arrived = app.told().len();
        ready_if!(arrived >= sessions.len(), "{arrived} logout tokens arrived")
    })
    .await?;
    let tokens = app.told().iter().map(|token| claims(token)).collect::<Result<Vec<_>>>()?;
    assert_eq!(tokens.len(), sessions.len());
    for session in sessions {
        let sid = session.text("session_state")?;
        assert!(
            tokens.iter().any(|token| token["sid"] == sid && token["iss"] == realm.issuer()),
            "{tokens:?}"
        );
    }
    Ok(())
}

#[tokio::test]
async fn deleting_a_user_sends_back_channel_logouts() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("deleted", json!({})).await?;
    let (shop, app) = listening(&realm).await?;
    let alice = realm.person("alice").await?;
    let bobs = shop.sign_in(&realm.person("bob").await?).await?;
    let online = shop.sign_in(&alice).await?;
    let offline = offline(&shop, &alice).await?;

    keyraft.admin(Method::DELETE, &realm.path(&format!("/users/{}", alice.id)), None).await?;

    assert_notified(&app, &realm, &[&online, &offline]).await?;
    assert_eq!(shop.refresh(bobs.text("refresh_token")?).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn disabling_a_user_ends_only_sessions_with_back_channel_logout() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("disabled", json!({})).await?;
    let (shop, app) = listening(&realm).await?;
    let alice = realm.person("alice").await?;
    let plain = Shop::open(&realm, "plain").await?;
    let ended = shop.sign_in(&alice).await?;
    let kept = plain.sign_in(&alice).await?;
    let user = realm.path(&format!("/users/{}", alice.id));

    keyraft.admin(Method::PUT, &user, Some(json!({ "enabled": false }))).await?;
    assert_notified(&app, &realm, &[&ended]).await?;

    keyraft.admin(Method::PUT, &user, Some(json!({ "enabled": true }))).await?;
    assert_eq!(shop.refresh(ended.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(plain.refresh(kept.text("refresh_token")?).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn logout_all_sends_back_channel_logouts() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("everybody", json!({})).await?;
    let (shop, app) = listening(&realm).await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let sessions = [&shop.sign_in(&alice).await?, &shop.sign_in(&bob).await?, &offline(&shop, &bob).await?];

    keyraft.admin(Method::POST, &realm.path("/logout-all"), None).await?;

    assert_notified(&app, &realm, &sessions).await
}

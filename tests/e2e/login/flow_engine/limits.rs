//! `user-session-limits`.

use anyhow::Result;
use keyraft_harness::{Agent, Person};
use serde_json::json;

use super::{assert_page, has_code, realm_with, sign_in};
use crate::{
    keyraft,
    support::shop::{Reply, Shop},
};

async fn grant(shop: &Shop<'_>, person: &Person) -> Result<Reply> {
    shop.token(&[("grant_type", "password"), ("username", &person.name), ("password", &person.password)])
        .await
}

#[crate::ci_test]
async fn session_limits_deny_a_new_session_per_client_and_per_realm() -> Result<()> {
    let keyraft = keyraft().await?;
    let limit = "R user-session-limits(userRealmLimit=2;userClientLimit=1;behavior=Deny_new_session)";
    let browser = format!("A cookie, A {{ R up, {limit} }}");
    let direct = format!("R dg-user, R dg-pw, {limit}");
    let realm =
        realm_with(&keyraft, &[("browserFlow", &browser), ("directGrantFlow", &direct)], json!({})).await?;
    let a = Shop::open(&realm, "a").await?;
    let b = Shop::open(&realm, "b").await?;
    let c = Shop::open(&realm, "c").await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let mut first = Agent::new(&keyraft);
    a.code(&mut first, &alice).await?;

    assert_page(&sign_in(&realm, &a, &alice, &[]).await?, 403, "too many sessions");
    assert!(has_code(&sign_in(&realm, &b, &alice, &[]).await?));
    assert_page(&sign_in(&realm, &c, &alice, &[]).await?, 403, "too many sessions");
    assert_ne!(grant(&c, &alice).await?.status, 200);
    assert_eq!(grant(&c, &bob).await?.status, 200);
    first.sign_in(&a.authorize(&[("prompt", "login")])?, &alice).await.map(drop)
}

#[crate::ci_test]
async fn session_limits_end_the_oldest_session_only_when_the_login_succeeds() -> Result<()> {
    let keyraft = keyraft().await?;
    let limit = "R user-session-limits(userRealmLimit=1;behavior=Terminate_oldest_session)";
    let browser = format!("R user, {limit}, R pw");
    let direct = format!("R dg-user, {limit}, R dg-pw");
    let flows = [("browserFlow", browser.as_str()), ("directGrantFlow", &direct)];
    let realm = realm_with(&keyraft, &flows, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let guesser = Person { password: "wrong".into(), ..alice.clone() };

    let first = shop.sign_in(&alice).await?;
    assert_eq!(grant(&shop, &guesser).await?.status, 400);
    assert!(shop.is_active(first.text("access_token")?).await?, "a wrong password ends no session");
    let second = grant(&shop, &alice).await?;
    assert!(!shop.is_active(first.text("access_token")?).await?);
    let third = shop.sign_in(&alice).await?;
    assert!(!shop.is_active(second.text("access_token")?).await?);
    assert!(shop.is_active(third.text("access_token")?).await?);
    Ok(())
}

#[tokio::test]
async fn concurrent_grants_do_not_exceed_the_limit() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let flow =
        "R direct-grant-validate-username, R user-session-limits(userRealmLimit=1;behavior=Deny_new_session)";
    let realm = realm_with(&keyraft, &[("directGrantFlow", flow)], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let grants = (0..8).map(|_| crate::tokens::eligibility::password_grant(&shop, &alice, "openid"));
    let replies = futures::future::try_join_all(grants).await?;
    assert_eq!(replies.iter().filter(|reply| reply.status == 200).count(), 1);
    let sessions = keyraft.read(&realm.path(&format!("/users/{}/sessions", alice.id))).await?;
    assert_eq!(sessions.as_array().map(Vec::len), Some(1));
    Ok(())
}

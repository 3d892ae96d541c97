//! `delete_credential`, `delete_account` and the parameter of `kc_action`.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Person, Realm};
use serde_json::json;

use super::{enable, events, status, stored, submit};
use crate::{
    keyraft,
    login::{
        page::try_password,
        required_actions::enter,
        step_up::{climbing, give_code},
    },
    support::shop::{Shop, parameter},
};

/// Returns the `kc_action` that deletes the person's credential of this type, if they have one.
async fn deletion(realm: &Realm<'_>, person: &Person, kind: &str) -> Result<Option<String>> {
    let all = stored(realm, person, "/credentials").await?;
    let found = all.as_array().context("a list")?.iter().find(|held| held["type"] == kind);
    Ok(found.and_then(|held| held["id"].as_str()).map(|id| format!("delete_credential:{id}")))
}

#[crate::ci_test]
async fn delete_credential_removes_only_an_own_removable_credential() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak refuses a password only after the confirmation
    }
    let realm = keyraft.realm("removal", json!({ "eventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let bob = realm.person_with_otp("bob").await?;
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;
    let ask = |action: &str| shop.authorize(&[("kc_action", action)]);
    let own = deletion(&realm, &alice, "otp").await?.context("no OTP")?;
    let foreign = deletion(&realm, &bob, "otp").await?.context("no OTP")?;
    let password = deletion(&realm, &alice, "password").await?.context("no password")?;

    for action in ["delete_credential", "delete_credential:unknown", &foreign] {
        assert_eq!(status(&agent.open(&ask(action)?).await?)?, "error", "{action}");
    }
    assert_eq!(agent.open(&ask(&password)?).await?.status, 400);
    assert_eq!(status(&agent.open(&ask("CONFIGURE_TOTP:skip_if_exists")?).await?)?, "success");
    let page = agent.open(&ask(&own)?).await?;
    assert!(page.body.contains("phone"), "{}", page.body);
    assert_eq!(status(&submit(&mut agent, &page, &[("cancel-aia", "true")]).await?)?, "cancelled");
    let page = agent.open(&ask(&own)?).await?;
    let back = submit(&mut agent, &page, &[]).await?;

    assert_eq!([status(&back)?, parameter(&back.url, "kc_action")?], ["success", "delete_credential"]);
    assert_eq!(deletion(&realm, &alice, "otp").await?, None);
    assert_eq!(deletion(&realm, &bob, "otp").await?, Some(foreign));
    for kind in ["REMOVE_CREDENTIAL", "REMOVE_TOTP"] {
        assert_eq!(events(&realm, kind).await?[0]["credential_user_label"], "phone", "{kind}");
    }
    assert!(agent.open(&ask("CONFIGURE_TOTP:skip_if_exists")?).await?.form()?.has("totp"));
    Ok(())
}

#[crate::ci_test]
async fn delete_credential_requires_the_level_that_the_credential_guards() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak checks only the flow of the requesting client
    }
    let realm = climbing(&keyraft, 600).await?;
    let flows = keyraft.read(&realm.path("/authentication/flows")).await?;
    let plain = flows.as_array().context("a list")?.iter().find(|flow| flow["alias"] == "plain");
    let bound =
        json!({ "authenticationFlowBindingOverrides": { "browser": plain.context("no flow")?["id"] } });
    let shop = Shop::open(&realm, "shop").await?;
    let kiosk = Shop::open_with(&realm, "kiosk", bound).await?;
    let alice = realm.person_with_otp("alice").await?;
    let action = deletion(&realm, &alice, "otp").await?.context("no OTP")?;
    let mut thief = Agent::new(&keyraft);
    let mut agent = Agent::new(&keyraft);

    // Skipping an enrolment proves nothing.
    enter(&mut thief, &kiosk, &alice, &[("kc_action", "CONFIGURE_TOTP:skip_if_exists")]).await?;
    assert_eq!(enter(&mut thief, &kiosk, &alice, &[("kc_action", &action)]).await?.status, 403);

    let asked = enter(&mut agent, &shop, &alice, &[("kc_action", &action)]).await?;
    assert!(asked.form()?.has("otp"), "{}", asked.body);
    let page = give_code(&mut agent, &asked, &alice).await?;
    assert_eq!(status(&submit(&mut agent, &page, &[]).await?)?, "success");
    assert_eq!(deletion(&realm, &alice, "otp").await?, None);
    Ok(())
}

#[tokio::test]
async fn delete_account_requires_the_action_the_role_and_a_fresh_login() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak accepts a session of the same second
    }
    let realm = keyraft.realm("farewell", json!({ "eventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let ask = [("kc_action", "delete_account")];
    let mut agent = Agent::new(&keyraft);
    let accounts = keyraft.read(&realm.path("/clients?clientId=account")).await?;
    let account = accounts[0]["id"].as_str().context("no client")?;
    let role = keyraft.read(&realm.path(&format!("/clients/{account}/roles/delete-account"))).await?;
    let mappings = realm.path(&format!("/users/{}/role-mappings/clients/{account}", alice.id));
    let map = async |method| keyraft.admin(method, &mappings, Some(json!([role]))).await;

    assert_eq!(status(&enter(&mut agent, &shop, &alice, &ask).await?)?, "error", "it is disabled by default");
    enable(&realm, "delete_account", json!({})).await?;
    assert_eq!(enter(&mut agent, &shop, &alice, &ask).await?.status, 403);
    map(Method::POST).await?;
    let page = enter(&mut agent, &shop, &alice, &ask).await?;
    assert_eq!(status(&submit(&mut agent, &page, &[("cancel-aia", "true")]).await?)?, "cancelled");
    let page = enter(&mut agent, &shop, &alice, &ask).await?;
    map(Method::DELETE).await?;
    assert_eq!(submit(&mut agent, &page, &[]).await?.status, 403);
    map(Method::POST).await?;

    let elsewhere = shop.sign_in(&alice).await?;
    let again = agent.open(&shop.authorize(&ask)?).await?;
    assert!(again.form()?.has("password"), "{}", again.body);
    let page = try_password(&mut agent, &again, "alice", &alice.password).await?;
    let done = submit(&mut agent, &page, &[]).await?;

    assert!(done.body.contains("Your account is deleted"), "{}", done.body);
    assert_eq!(keyraft.read(&realm.path("/users?username=alice")).await?, json!([]));
    assert_eq!(shop.refresh(elsewhere.text("refresh_token")?).await?.refusal(), (400, "invalid_grant"));
    assert_eq!(events(&realm, "DELETE_ACCOUNT").await?[0]["username"], "alice");
    Ok(())
}

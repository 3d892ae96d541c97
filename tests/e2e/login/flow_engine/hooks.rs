//! The login hook and the registration hook, in every flow that they can be part of.

mod example;
mod realm_wide;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Keyraft, Mailbox, Person, Realm, hooks::MockHook, provider};
use serde_json::{Value, json};

use super::{
    answer_all, assert_page, has_code, realm_with,
    registration::{NEW, register},
    reset, sign_in, submit,
};
use crate::{
    admin::webhooks::call,
    console::Console,
    federation::brokering::Broker,
    keyraft,
    support::shop::{Reply, Shop, parameter},
};

const BROWSER: (&str, &str) = ("browserFlow", "R { A cookie, A redirector, A { R up } }, R hook");
const DIRECT: (&str, &str) = ("directGrantFlow", "R dg-user, R dg-pw, R hook");
const REGISTRATION: (&str, &str) = ("registrationFlow", "R form+registration-hook");

/// A realm with these flows, and its hook, which allows everything.
async fn hooked<'a>(keyraft: &'a Keyraft, flows: &[(&str, &str)]) -> Result<(Realm<'a>, MockHook)> {
    let realm = realm_with(
        keyraft,
        flows,
        json!({"eventsEnabled": true, "registrationAllowed": true, "roles": {"realm": [{"name": "staff"}]}}),
    )
    .await?;
    let mock = MockHook::start().await?;
    mock.register(&realm, "risk", "login").await?;
    mock.answer(200, json!({"allow": true}));
    Ok((realm, mock))
}

pub(super) async fn direct_grant(shop: &Shop<'_>, person: &Person) -> Result<Reply> {
    shop.token(&[("grant_type", "password"), ("username", &person.name), ("password", &person.password)])
        .await
}

pub(super) async fn last_error(realm: &Realm<'_>) -> Result<Value> {
    Ok(realm.keyraft().read(&realm.path("/events?type=LOGIN_ERROR&type=REGISTER_ERROR")).await?[0].take())
}

#[crate::ci_test]
async fn login_hook_decides_a_login_and_each_single_sign_on() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, mock) = hooked(&keyraft, &[BROWSER]).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);

    shop.code(&mut agent, &alice).await?;
    mock.answer(200, json!({"allow": false, "message": "<b>Pay</b> {0} first", "reason": "unpaid"}));
    let denied = agent.open(&shop.authorize(&[])?).await?;

    assert_page(&denied, 403, "{0} first");
    assert!(!denied.body.contains("<b>Pay") && !denied.body.contains("unpaid"));
    let calls = mock.calls();
    assert!(calls.len() == 2 && !json!(calls).to_string().contains(&alice.password), "{calls:?}");
    assert_eq!(calls[0]["data"]["user"]["id"], alice.id);
    assert_eq!(calls[0]["data"]["client"]["clientId"], "shop");
    assert_eq!(calls[0]["data"]["login"]["credentials"], json!(["password"]));
    assert_eq!(calls[1]["data"]["login"]["singleSignOn"], true);
    let event = last_error(&realm).await?;
    assert!(event["error"] == "hook_denied" && event["details"]["hook_reason"] == "unpaid", "{event}");
    let mut console = Console::sign_in(&realm, "master", &keyraft.administrator()).await?;
    let listed = console.open("events/refusals").await?.text();
    assert!(listed.contains("Hook: risk") && listed.contains("The hook's reason: unpaid"), "{listed}");
    let silent = agent.open(&shop.authorize(&[("prompt", "none")])?).await?;
    assert_eq!(parameter(&silent.url, "error")?, "login_required");
    Ok(())
}

#[crate::ci_test]
async fn login_hook_without_a_valid_answer_refuses() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, mock) = hooked(&keyraft, &[BROWSER, DIRECT]).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    assert_eq!(direct_grant(&shop, &alice).await?.status, 200);
    mock.answer(200, json!({"allow": false}));
    assert_eq!(direct_grant(&shop, &alice).await?.refusal(), (400, "invalid_grant"));

    for (status, body) in [
        (500, json!({"allow": true})),
        (200, json!({})),
        (200, json!({"allow": "true"})),
        (200, json!([true, null, null, null])),
    ] {
        mock.answer(status, body);
        assert_eq!(sign_in(&realm, &shop, &alice, &[]).await?.status, 503);
        assert_eq!(direct_grant(&shop, &alice).await?.refusal(), (503, "temporarily_unavailable"));
    }
    let event = last_error(&realm).await?;
    assert!(event["error"] == "hook_failed" && event["details"]["hook"] == "risk", "{event}");
    assert_eq!(event["details"]["grant_type"], "password");
    Ok(())
}

#[crate::ci_test]
async fn hook_in_use_cannot_be_deleted_and_one_of_another_kind_refuses() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, mock) = hooked(&keyraft, &[BROWSER]).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    assert_eq!(call(&realm, Method::DELETE, "/hooks/risk", &Value::Null).await?.status, 400);

    realm.change(json!({"browserFlow": "browser"})).await?;
    keyraft.admin(Method::DELETE, &realm.path("/hooks/risk"), None).await?;
    realm.change(json!({"browserFlow": "browserFlow-top"})).await?;
    mock.register(&realm, "risk", "sms").await?;

    assert_eq!(sign_in(&realm, &shop, &alice, &[]).await?.status, 503);
    assert!(mock.calls().is_empty());
    Ok(())
}

#[crate::ci_test]
async fn login_hook_is_no_credential_and_hears_only_of_admitted_users() -> Result<()> {
    let restricted = json!({"attributes": {"keyraft.access.realm-roles": "staff"}});
    for (tree, client) in [
        ("R user, R hook", json!({})),
        ("R user, R hook, R otp", json!({})),
        ("R up, R { A hook, A otp }", json!({})),
        ("R up, R hook", restricted),
    ] {
        let keyraft = keyraft().await?;
        let (realm, mock) = hooked(&keyraft, &[("browserFlow", tree)]).await?;
        let shop = Shop::open_with(&realm, "shop", client).await?;
        let alice = realm.person("alice").await?;

        assert!(!has_code(&sign_in(&realm, &shop, &alice, &[]).await?), "{tree}");
        assert!(mock.calls().is_empty(), "{tree}");
    }
    Ok(())
}

#[crate::ci_test]
async fn login_hook_is_asked_again_before_a_reset_changes_the_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let (realm, mock) =
        hooked(&keyraft, &[("resetCredentialsFlow", "R choose, R mail, R reset-pw, R hook")]).await?;
    realm.change(json!({"resetPasswordAllowed": true, "smtpServer": mailbox.settings()})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let link = reset::link(&mut agent, &shop.authorize(&[])?, &mailbox).await?;
    assert!(mock.calls().is_empty());
    let page = agent.open(&link).await?;

    mock.answer(200, json!({"allow": false}));
    let new = [("password-new", "another password"), ("password-confirm", "another password")];

    assert_page(&submit(&mut agent, &page, &new).await?, 403, "Access denied");
    assert_eq!(direct_grant(&shop, &alice).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn login_hook_decides_a_first_and_a_later_brokered_login() -> Result<()> {
    let keyraft = keyraft().await?;
    let flows = [
        ("firstBrokerLoginFlow", "R idp-create-user-if-unique, R hook"),
        ("dockerAuthenticationFlow", "R hook"),
    ];
    let (realm, mock) = hooked(&keyraft, &flows).await?;
    let broker =
        Broker::open(&realm, json!({"postBrokerLoginFlowAlias": "dockerAuthenticationFlow-top"})).await?;
    broker.provider.sign_in_as(provider::person("carol"));

    for (denied, users) in [("first-broker-login", 0), ("post-broker-login", 1)] {
        mock.answer_with(move |call| (200, json!({"allow": call["data"]["login"]["flow"] != denied})));
        assert_page(&broker.sign_in(&mut broker.agent(), &[]).await?, 403, "Access denied");
        assert_eq!(keyraft.read(&realm.path("/users/count?username=carol")).await?, users);
    }
    let first = mock.calls().remove(0);
    assert!(first["data"]["user"]["id"].is_null() && first["data"]["user"]["username"] == "carol", "{first}");
    mock.answer(200, json!({"allow": true}));
    assert!(has_code(&broker.sign_in(&mut broker.agent(), &[]).await?));
    Ok(())
}

#[crate::ci_test]
async fn registration_hook_shows_its_errors_as_text_before_the_user_exists() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, mock) = hooked(&keyraft, &[REGISTRATION]).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);

    for (answer, text, error) in [
        (
            json!({"allow": false, "message": "No", "errors": {"email": "<i>Work address"}}),
            "Work address",
            "hook_denied",
        ),
        (
            json!({"allow": false, "errors": {"no-such-field": "<i>Closed today"}}),
            "Closed today",
            "hook_denied",
        ),
        (json!({"allow": false}), "Access denied", "hook_denied"),
        (json!({}), "internal server error", "hook_failed"),
    ] {
        mock.answer(200, answer);
        let page = register(&mut agent, &shop).await?;
        assert_page(&page, 200, text);
        assert!(page.body.contains("newbie@example.com") && !page.body.contains(&format!("<i>{text}")));
        assert_eq!(last_error(&realm).await?["error"], error);
    }
    assert_eq!(keyraft.read(&realm.path("/users/count?username=newbie")).await?, 0);
    let first = mock.calls().remove(0);
    assert!(first["type"] == "registration.check" && !first.to_string().contains(NEW[4].1), "{first}");

    mock.answer(200, json!({"allow": true}));
    assert!(has_code(&register(&mut agent, &shop).await?));
    Ok(())
}

#[tokio::test]
async fn console_warns_exactly_if_single_sign_on_passes_the_login_hook_by() -> Result<()> {
    for (tree, is_skipped) in [("A cookie, A { R up, R hook }", true), (BROWSER.1, false)] {
        let keyraft = keyraft().await?;
        let (realm, mock) = hooked(&keyraft, &[("browserFlow", tree), DIRECT]).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person("alice").await?;
        let mut agent = Agent::new(&keyraft);
        for _ in 0..2 {
            let page = agent.open(&shop.authorize(&[])?).await?;
            assert!(has_code(&answer_all(&mut agent, page, &alice).await?));
        }
        assert_eq!(mock.calls().len() == 1, is_skipped);

        let flows = keyraft.read(&realm.path("/authentication/flows")).await?;
        let flow = flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == "browserFlow-top");
        let id = flow.and_then(|flow| flow["id"].as_str()).context("no flow")?;
        let page = Console::of(&realm).await?.open(&format!("authentication/flows/{id}")).await?;
        assert_eq!(page.0.body.contains("do not ask the hook risk"), is_skipped, "{tree}");
        assert!(page.0.body.contains("each of these: the registration flow."), "{tree}");
    }
    Ok(())
}

//! Sessions, tokens, keys and emailed links end with their sources, and do not come back with them.

mod customers;
mod impersonators;
mod pending_grants;

use std::time::Duration;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{
    Agent, Mailbox, Realm,
    agent_access::{API_KEYS, create_key, main_form, shown_key},
};
use serde_json::{Value, json};

use crate::{
    account::reset_links::reset_link,
    federation::brokering::{ALIAS, Broker},
    in_process,
    login::flow_engine::{has_code, realm_with},
    support::shop::{Shop, parameter},
    tokens::eligibility::{password_grant, put},
};

const OFFLINE: [(&str, &str); 1] = [("scope", "openid offline_access")];

/// Sends a request of the admin API that must succeed.
async fn send(realm: &Realm<'_>, method: Method, path: &str, body: Option<Value>) -> Result<()> {
    realm.keyraft().admin(method, &realm.path(path), body).await.map(drop)
}

async fn allow_keys(shop: &Shop<'_>) -> Result<()> {
    put(shop.realm, &format!("/clients/{}", shop.uuid), json!({ "attributes": { API_KEYS: "true" } })).await
}

/// Returns an offline token from the session that a browser has.
async fn offline_token(shop: &Shop<'_>, agent: &mut Agent) -> Result<String> {
    let back = agent.open(&shop.authorize(&OFFLINE)?).await?;
    Ok(shop.redeem(&parameter(&back.url, "code")?).await?.text("refresh_token")?.to_owned())
}

async fn refreshes(shop: &Shop<'_>, token: &str) -> Result<bool> {
    Ok(shop.refresh(token).await?.status == 200)
}

async fn has_single_sign_on(shop: &Shop<'_>, agent: &mut Agent) -> Result<bool> {
    Ok(has_code(&agent.open(&shop.authorize(&[("prompt", "none")])?).await?))
}

/// What one login has led to.
struct Holdings {
    browser: Agent,
    offline: String,
    key: String,
}

impl Holdings {
    /// Takes an offline token and a key in a browser that is signed in.
    async fn of(shop: &Shop<'_>, mut browser: Agent) -> Result<Self> {
        let offline = offline_token(shop, &mut browser).await?;

        let url = format!("{}/account/api-keys?client={}", shop.realm.issuer(), shop.client_id);
        let mut form = main_form(&browser.open(&url).await?)?;
        form.fill("name", "script");
        let page = browser.send(&form).await?;
        let key = shown_key(&page).with_context(|| format!("no key: {}", page.body))?.to_owned();

        Ok(Self { browser, offline, key })
    }

    /// Whether the browser's session, the offline token and the key work.
    async fn work(&mut self, shop: &Shop<'_>) -> Result<[bool; 3]> {
        Ok([
            has_single_sign_on(shop, &mut self.browser).await?,
            refreshes(shop, &self.offline).await?,
            shop.is_active(&self.key).await?,
        ])
    }
}

#[crate::ci_test]
async fn removed_link_ends_what_came_through_it_and_a_new_link_brings_nothing_back() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("linked", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let shop = &broker.shop;
    allow_keys(shop).await?;
    let alice = broker.linked_person("alice").await?;
    let mut browser = broker.agent();
    broker.sign_in(&mut browser, &[]).await?;
    let mut by_link = Holdings::of(shop, browser).await?;
    let mut browser = Agent::new(&keyraft);
    shop.code(&mut browser, &alice).await?;
    let mut by_password = Holdings::of(shop, browser).await?;

    broker.configure(json!({ "enabled": false })).await?;
    assert_eq!(by_link.work(shop).await?, [true; 3], "an administrator's provider is only disabled");
    broker.configure(json!({})).await?;

    send(&realm, Method::DELETE, &format!("/users/{}/federated-identity/{ALIAS}", alice.id), None).await?;
    broker.link(&alice).await?;

    assert_eq!(by_link.work(shop).await?, [false; 3]);
    assert_eq!(by_password.work(shop).await?, [true; 3]);
    let mut browser = broker.agent();
    broker.sign_in(&mut browser, &[]).await?;
    assert_eq!(Holdings::of(shop, browser).await?.work(shop).await?, [true; 3]);
    Ok(())
}

#[crate::ci_test]
async fn members_only_client_ends_tokens_and_keys_with_every_loss_of_membership() -> Result<()> {
    const FLOW: &str =
        "A cookie, A { C { R configured, A organization(requiresUserMembership=true) } }, A { R up }";
    for way in ["removal", "deletion"] {
        let keyraft = in_process(&[]).await?;
        let realm =
            realm_with(&keyraft, &[("browserFlow", FLOW)], json!({ "organizationsEnabled": true })).await?;
        let acme =
            format!("/organizations/{}", realm.create("/organizations", json!({ "name": "Acme" })).await?);
        let other =
            format!("/organizations/{}", realm.create("/organizations", json!({ "name": "Other" })).await?);
        let shop = Shop::open(&realm, "shop").await?;
        allow_keys(&shop).await?;
        let alice = realm.person("alice").await?;
        send(&realm, Method::POST, &format!("{acme}/members"), Some(json!(alice.id))).await?;
        let mut browser = Agent::new(&keyraft);
        shop.code(&mut browser, &alice).await?;
        let mut held = Holdings::of(&shop, browser).await?;

        put(&realm, &acme, json!({ "name": "Acme", "enabled": false })).await?;
        assert_eq!(held.work(&shop).await?, [false; 3], "{way}");
        put(&realm, &acme, json!({ "name": "Acme", "enabled": true })).await?;
        assert_eq!(held.work(&shop).await?, [true; 3], "{way}: disabling only suspends");

        let path = if way == "removal" { format!("{acme}/members/{}", alice.id) } else { acme };
        send(&realm, Method::DELETE, &path, None).await?;
        assert_eq!(held.work(&shop).await?, [false; 3], "{way}");

        // The new offline token shares its client session with the old one.
        keyraft.advance(Duration::from_secs(1)).await?;
        send(&realm, Method::POST, &format!("{other}/members"), Some(json!(alice.id))).await?;
        let new = offline_token(&shop, &mut held.browser).await?;
        assert_eq!(held.work(&shop).await?, [true, false, false], "{way}");
        assert!(refreshes(&shop, &new).await?, "{way}");
    }
    Ok(())
}

#[crate::ci_test]
async fn lowered_not_before_is_stored_as_sent_and_brings_nothing_back() -> Result<()> {
    for is_of_client in [true, false] {
        let keyraft = in_process(&[]).await?;
        let realm = keyraft.realm("revoked", json!({})).await?;
        let shop = Shop::open(&realm, "shop").await?;
        allow_keys(&shop).await?;
        let alice = realm.person("alice").await?;
        let key = create_key(&realm, &alice, "shop", &[]).await?;
        let old = password_grant(&shop, &alice, "openid offline_access").await?;
        let path = if is_of_client { format!("/clients/{}", shop.uuid) } else { String::new() };

        keyraft.advance(Duration::from_secs(2)).await?;
        for not_before in [i32::MAX, 0, 0] {
            put(&realm, &path, json!({ "notBefore": not_before })).await?;
        }

        let shown = keyraft.read(&realm.path(&path)).await?;
        assert_eq!([&shown["notBefore"], &shown["_revokedBefore"]], [&json!(0), &Value::Null]);
        assert!(!refreshes(&shop, old.text("refresh_token")?).await?, "{path}");
        assert!(!shop.is_active(old.text("access_token")?).await?, "{path}");
        assert!(!shop.is_active(&key).await?, "{path}");
        assert_eq!(keyraft.read(&realm.path("/agent-access")).await?, json!([]), "no export has the key");

        let new = password_grant(&shop, &alice, "openid").await?;
        assert!(refreshes(&shop, new.text("refresh_token")?).await?, "{path}");
        assert!(shop.is_active(&create_key(&realm, &alice, "shop", &[]).await?).await?, "{path}");
    }
    Ok(())
}

#[tokio::test]
async fn client_that_takes_the_id_of_a_deleted_one_gets_none_of_its_keys() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("deleted", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    allow_keys(&shop).await?;
    let key = create_key(&realm, &realm.person("alice").await?, "shop", &[]).await?;
    let path = format!("/clients/{}", shop.uuid);
    let representation = keyraft.read(&realm.path(&path)).await?;

    send(&realm, Method::DELETE, &path, None).await?;
    assert_eq!(realm.create("/clients", representation).await?, shop.uuid);

    assert!(shop.is_served().await?);
    assert!(!shop.is_active(&key).await?);
    Ok(())
}

#[crate::ci_test]
async fn emailed_link_ends_when_its_user_is_signed_out_everywhere_or_disabled() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({ "smtpServer": mailbox.settings(), "resetPasswordAllowed": true });
    let realm = keyraft.realm("mailed", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let user = format!("/users/{}", realm.person("alice").await?.id);

    for way in ["logout", "logout again", "disable"] {
        let link = reset_link(&keyraft, &shop, &mailbox).await?;
        assert_eq!(Agent::new(&keyraft).open(&link).await?.status, 200, "{way}");

        if way == "disable" {
            put(&realm, &user, json!({ "enabled": false })).await?;
            put(&realm, &user, json!({ "enabled": true })).await?;
        } else {
            send(&realm, Method::POST, &format!("{user}/logout"), None).await?;
        }

        assert!(Agent::new(&keyraft).open(&link).await?.body.contains("Action expired."), "{way}");
    }
    Ok(())
}

#[crate::ci_test]
async fn session_ends_with_the_link_of_an_earlier_login_in_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("twice", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker.add("second", json!({})).await?;
    let alice = broker.linked_person("alice").await?;
    let links = format!("/users/{}/federated-identity", alice.id);
    let link = json!({ "userId": "alice-upstream", "userName": "alice" });
    send(&realm, Method::POST, &format!("{links}/second"), Some(link)).await?;
    let mut browser = broker.agent();
    let tokens = broker.tokens(&broker.sign_in(&mut browser, &[]).await?).await?;
    let again = broker.shop.authorize(&[("kc_idp_hint", "second"), ("prompt", "login")])?;
    assert!(has_code(&browser.open(&again).await?));
    assert!(refreshes(&broker.shop, tokens.text("refresh_token")?).await?);
    allow_keys(&broker.shop).await?;
    let mut holdings = Holdings::of(&broker.shop, browser).await?;

    send(&realm, Method::DELETE, &format!("{links}/{ALIAS}"), None).await?;

    assert_eq!(holdings.work(&broker.shop).await?, [false; 3]);
    assert!(!refreshes(&broker.shop, tokens.text("refresh_token")?).await?);
    Ok(())
}

#[crate::ci_test]
async fn code_of_a_members_only_client_ends_with_the_membership() -> Result<()> {
    const FLOW: &str =
        "A cookie, A { C { R configured, A organization(requiresUserMembership=true) } }, A { R up }";
    for way in ["removal", "deletion"] {
        let keyraft = in_process(&[]).await?;
        let realm =
            realm_with(&keyraft, &[("browserFlow", FLOW)], json!({ "organizationsEnabled": true })).await?;
        let acme =
            format!("/organizations/{}", realm.create("/organizations", json!({ "name": "Acme" })).await?);
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person("alice").await?;
        send(&realm, Method::POST, &format!("{acme}/members"), Some(json!(alice.id))).await?;
        let mut browser = Agent::new(&keyraft);
        let of_login = shop.code(&mut browser, &alice).await?;
        let of_single_sign_on = parameter(&browser.open(&shop.authorize(&[])?).await?.url, "code")?;

        let path = if way == "removal" { format!("{acme}/members/{}", alice.id) } else { acme };
        send(&realm, Method::DELETE, &path, None).await?;

        for code in [of_login, of_single_sign_on] {
            assert_eq!(shop.redeem(&code).await?.text("error")?, "invalid_grant", "{way}");
        }
    }
    Ok(())
}

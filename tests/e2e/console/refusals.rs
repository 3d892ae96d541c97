//! Finding out why a sign-in was refused.

use std::time::Duration;

use anyhow::{Context as _, Result};
use http::{HeaderMap, HeaderValue, header::ACCEPT};
use keyraft_harness::{Agent, Answer, Person, Realm};
use serde_json::json;

use super::{Console, MARKUP, administrator, agent::Screen};
use crate::{in_process, keyraft};

const CALLBACK: &str = "http://127.0.0.1/callback";
const WRONG_URI: &str = "The redirect URI is missing or not registered for the client.";
const UNKNOWN_USER: &str = "No user has this name.";

async fn authorize(realm: &Realm<'_>, redirect_uri: &str) -> Result<Answer> {
    let url =
        format!("{}?client_id=shop&response_type=code&redirect_uri={redirect_uri}", realm.endpoint("auth"));
    let headers = HeaderMap::from_iter([(ACCEPT, HeaderValue::from_static("text/html"))]);
    Agent::new(realm.keyraft()).with_headers(headers).open(&url).await
}

async fn fail_login(realm: &Realm<'_>, name: &str) -> Result<()> {
    let mut agent = Agent::new(realm.keyraft());
    let mut form = agent.open(&format!("{}/account/", realm.issuer())).await?.form()?;
    form.fill("username", name);
    form.fill("password", "a wrong password");
    agent.send(&form).await.map(drop)
}

fn error_id(page: &Answer) -> Result<String> {
    let rest = page.body.split_once("<code dir=\"ltr\">").with_context(|| format!("no id: {}", page.body))?.1;
    Ok(rest.chars().take(9).collect())
}

async fn search(console: &mut Console, text: &str) -> Result<Screen> {
    let text: String = url::form_urlencoded::byte_serialize(text.as_bytes()).collect();
    console.open(&format!("events/refusals?q={text}")).await
}

fn causes(screen: &Screen) -> Vec<String> {
    screen.texts("main .rows p > strong:first-child")
}

/// Follows the link to a fix, and checks that the page has the field that the link names.
async fn assert_leads_to_field(console: &mut Console, screen: &Screen, label: &str) -> Result<()> {
    let href = screen.href(label)?;
    let field = href.split_once('#').context("no fragment")?.1;
    assert!(console.follow(screen, label).await?.has(&format!("#{field}")), "{href}");
    Ok(())
}

#[crate::ci_test]
async fn wrong_redirect_uri_and_missing_pkce_lead_to_their_fields_without_stored_events() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("refusals", json!({"eventsEnabled": false})).await?;
    let settings = json!({"redirectUris": [CALLBACK], "attributes": {"pkce.code.challenge.method": "S256"}});
    let shop = realm.client("shop", settings).await?;
    let mut console = Console::of(&realm).await?;
    assert!(causes(&search(&mut console, "").await?).is_empty());

    let id = error_id(&authorize(&realm, "http://127.0.0.1/other%3Ftoken=hush").await?)?;
    authorize(&realm, CALLBACK).await?;
    fail_login(&realm, "lena").await?;

    let hits = console.open(&format!("find?q={}", id.to_lowercase())).await?;
    let found = console.follow(&hits, WRONG_URI).await?;
    assert_eq!(causes(&found), [WRONG_URI]);
    assert!(found.text().contains("http://127.0.0.1/other?…") && !found.0.body.contains("hush"));
    assert_leads_to_field(&mut console, &found, "Edit the redirect URIs").await?;

    let client = console.open(&format!("clients/{shop}")).await?;
    assert_leads_to_field(&mut console, &client, "Change the PKCE setting").await?;
    let all = console.follow(&client, "All refusals").await?;
    assert_eq!(causes(&all), ["The client requires PKCE, but the application did not use it.", WRONG_URI]);
    Ok(())
}

#[tokio::test]
async fn attempts_are_found_by_username_email_address_and_unknown_name() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("refusals-names", json!({"loginWithEmailAllowed": false})).await?;
    let alice = realm.person_with("alice", json!({"email": "alice@shop.test"})).await?;
    let mut console = Console::of(&realm).await?;
    for name in ["alice", "Alice@shop.test", "Lena", MARKUP] {
        fail_login(&realm, name).await?;
    }

    let wrong = "The password or another credential was not accepted.";
    for text in ["alice", "ALICE@shop.test"] {
        assert_eq!(causes(&search(&mut console, text).await?), [UNKNOWN_USER, wrong], "{text}");
    }
    assert!(console.open(&format!("users/{}", alice.id)).await?.text().contains(wrong));
    for text in ["lena", MARKUP] {
        assert_eq!(causes(&search(&mut console, text).await?), [UNKNOWN_USER], "{text}");
    }
    for text in ["%00".to_owned(), "x".repeat(256)] {
        assert_eq!(console.get(&format!("events/refusals?q={text}")).await?.status(), 400);
    }

    // Without view-users, names are neither shown nor accepted.
    let auditor = administrator(&realm, "auditor", &["view-events"]).await?;
    let mut auditor = Console::as_user(&realm, &auditor).await?;
    let all = search(&mut auditor, "").await?;
    assert!(causes(&all).len() == 4 && !all.text().to_lowercase().contains("alice"), "{}", all.text());
    assert!(causes(&search(&mut auditor, "alice").await?).is_empty());
    assert_eq!(causes(&search(&mut auditor, &alice.id).await?), [wrong]);
    Ok(())
}

#[crate::ci_test]
async fn error_id_is_found_only_with_view_events_in_its_realm() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("refusals-own", json!({})).await?;
    let other = keyraft.realm("refusals-other", json!({})).await?;
    let id = error_id(&authorize(&realm, CALLBACK).await?)?;
    let without_realm = error_id(&authorize(&keyraft.realm_to_be("mistyped"), CALLBACK).await?)?;

    let lesser = administrator(&realm, "lesser", &["view-users", "view-clients"]).await?;
    let mut lesser = Console::as_user(&realm, &lesser).await?;
    assert_eq!(lesser.get("events/refusals").await?.status(), 403);
    for mut console in [lesser, Console::of(&other).await?] {
        for id in [&id, &without_realm] {
            assert!(!console.open(&format!("find?q={id}")).await?.has("#results li"));
        }
    }

    let mut operator = Console::sign_in(&realm, "master", &keyraft.administrator()).await?;
    operator.base = operator.base.replace(realm.name(), "master");
    let hits = operator.open(&format!("find?q={id}")).await?;
    let found =
        operator.follow(&hits, &format!("This error id belongs to the realm {}.", realm.name())).await?;
    assert_eq!(causes(&found), ["No client has this client ID."]);
    let found = search(&mut operator, &without_realm).await?;
    assert_eq!(causes(&found), ["The URL names a realm that does not exist."]);
    Ok(())
}

#[crate::ci_test]
async fn forbidden_account_page_is_logged_and_leads_to_the_roles_of_its_user() -> Result<()> {
    let keyraft = crate::fresh_keyraft().await?;
    let bob = Person {
        id: "b0b".into(),
        name: "bob".into(),
        password: "long walks".into(),
        otp_secret: String::new(),
    };
    let without_roles = json!({
        "id": bob.id, "username": bob.name, "enabled": true, "email": "bob@shop.test", "firstName": "Bob",
        "lastName": "Baker", "credentials": [{"type": "password", "value": bob.password}],
    });
    let realm = keyraft.realm("refusals-account", json!({"users": [without_roles]})).await?;
    let page = Agent::new(&keyraft).sign_in_to(&format!("{}/account/", realm.issuer()), &bob).await?;
    assert_eq!(page.status, 403);

    let id = error_id(&page)?;
    let mut console = Console::of(&realm).await?;
    for text in [id.as_str(), "bob"] {
        let found = search(&mut console, text).await?;
        assert_eq!(causes(&found), ["The user lacks a role that the account pages require."]);
        assert!(found.href("Edit the user's roles")?.ends_with("users/b0b/roles"));
    }
    assert!(keyraft.whole_log().lines().any(|line| line.contains(&id) && line.contains("account role")));
    Ok(())
}

#[crate::ci_test]
async fn stored_refusal_is_listed_once_and_outlives_the_memory() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("refusals-stored", json!({})).await?;
    let root = administrator(&realm, "root", &["realm-admin"]).await?;
    fail_login(&realm, "lena").await?;
    realm.change(json!({"eventsEnabled": true})).await?;
    fail_login(&realm, "Lena").await?;
    let id = error_id(&authorize(&realm, CALLBACK).await?)?;

    let stored = keyraft.read(&realm.path("/events")).await?.to_string();
    assert!(stored.contains("client_not_found") && !stored.contains(&id), "{stored}");
    let mut console = Console::as_user(&realm, &root).await?;
    assert_eq!(causes(&search(&mut console, "lena").await?).len(), 2);
    let events = console.open("events?user=lena&type=LOGIN_ERROR").await?;
    assert!(events.text().contains("only in the newest 5,000 failures"));
    let sentence = format!("The unknown user Lena failed to sign in to account-console. {UNKNOWN_USER}");
    assert_eq!(events.texts("tbody th"), [sentence]);
    assert_eq!(events.texts("optgroup [selected]"), ["Sign-in failed"]);

    keyraft.advance(Duration::from_hours(24)).await?;
    let mut console = Console::as_user(&realm, &root).await?;
    assert_eq!(causes(&search(&mut console, "lena").await?).len(), 1);
    assert!(console.open(&format!("find?q={id}")).await?.href("No client has this client ID.").is_ok());
    Ok(())
}

#[crate::ci_test]
async fn fix_leads_to_a_provider_whose_alias_is_new() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("refusals-alias", json!({})).await?;
    realm.create("/identity-provider/instances", json!({"alias": "new", "providerId": "oidc"})).await?;
    Agent::new(&keyraft).open(&format!("{}/broker/new/endpoint", realm.issuer())).await?;

    let mut console = Console::of(&realm).await?;
    let found = search(&mut console, "").await?;
    let page = console.follow(&found, "Open the identity provider").await?;
    assert!(page.has("[name='config/clientId']"), "{}", page.text());
    Ok(())
}

#[crate::ci_test]
async fn user_without_a_password_is_not_told_to_have_mistyped_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("refusals-no-password", json!({})).await?;
    realm.create("/users", json!({"username": "lena", "enabled": true})).await?;
    fail_login(&realm, "lena").await?;

    let found = search(&mut Console::of(&realm).await?, "lena").await?;

    assert_eq!(causes(&found), ["The sign-in failed, and the user has no password."]);
    Ok(())
}

//! The context that a theme gets for each login page, and the requests that Keycloakify's pages make with it.

mod tour;

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use serde::Deserialize;
use serde_json::{Value, json};

use self::tour::{Call, PASSWORD, Step, Tour, documented_pages, page_ids};
use crate::organizations::invitations::Organization;

/// Values by page and JSON pointer.
type Recording = BTreeMap<String, BTreeMap<String, Value>>;

#[derive(Deserialize)]
struct Difference {
    pages: Recording,
}

#[derive(Deserialize)]
struct Unrecorded {
    setup: Vec<Call>,
    visits: Vec<Vec<Step>>,
}

/// Removes the server's origin and the query from every URL in a value.
fn shorten_urls(value: &mut Value, server: &str) {
    match value {
        Value::String(text) if text.starts_with("http") || text.starts_with('/') => {
            text.truncate(text.find('?').unwrap_or(text.len()));
            *text = text.replace(server, "");
        }
        Value::Array(items) => items.iter_mut().for_each(|item| shorten_urls(item, server)),
        Value::Object(fields) => fields.values_mut().for_each(|field| shorten_urls(field, server)),
        _ => {}
    }
}

#[crate::ci_test]
async fn contexts_have_keycloaks_values_except_for_the_listed_differences() -> Result<()> {
    let tour = Tour::start().await?;
    let mut expected: Recording = tour.fixture("keycloak.json")?;
    let differences: Vec<Difference> = tour.fixture("differences.json")?;
    for (page, fields) in differences.into_iter().flat_map(|difference| difference.pages) {
        expected.get_mut(&page).context(page)?.extend(fields);
    }

    let pages = tour.walk(tour.fixture("visits.json")?).await?;

    assert!(pages.keys().eq(expected.keys()));
    let mut faults = Vec::new();
    for (page, mut context) in pages {
        shorten_urls(&mut context, tour.keyraft.url());
        for (pointer, expected) in &expected[&page] {
            let actual = context.pointer(pointer).unwrap_or(&Value::Null);
            if actual != expected && (expected != "*" || actual.is_null()) {
                faults.push(format!("{page}: {pointer} is {actual}, not {expected}"));
            }
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    Ok(())
}

#[crate::ci_test]
async fn no_context_holds_a_planted_secret() -> Result<()> {
    let tour = Tour::start().await?;
    let Unrecorded { setup, visits } = tour.fixture("unrecorded.json")?;
    tour.set_up(setup).await?;

    let unrecorded = tour.walk(visits).await?;
    let recorded = tour.walk(tour.fixture("visits.json")?).await?;

    for (id, context) in &unrecorded {
        assert_eq!(context["pageId"], *id, "{context}");
    }
    for (page, context) in recorded.iter().chain(&unrecorded) {
        assert!(context.is_object() && !context.to_string().contains("planted"), "{page}: {context:#}");
    }
    Ok(())
}

#[crate::ci_test]
fn every_page_id_is_documented() -> Result<()> {
    let documented = documented_pages()?;
    let mut ids = Vec::new();
    for file in std::fs::read_dir(keyraft_harness::folder().join("../crates/login/src/pages"))? {
        let path = file?.path();
        if path.is_file() {
            ids.extend(page_ids(&std::fs::read_to_string(path)?, '"'));
        }
    }
    assert!(ids.iter().any(|id| id == "login.ftl"));
    ids.retain(|id| !documented.contains(id));
    assert!(ids.is_empty(), "{ids:?}");
    Ok(())
}

#[tokio::test]
async fn context_does_not_tell_a_user_from_an_unknown_username() -> Result<()> {
    let tour = Tour::start().await?;
    for client in ["shop", "steps"] {
        let mut seen = Vec::new();
        for username in ["ann", "nobody"] {
            let mut visitor = tour.login(client).await?;
            visitor.submit(json!({ "username": username, "password": "wrong" })).await?;
            let mut context = visitor.context;
            shorten_urls(&mut context, tour.keyraft.url());
            // The challenge is random, and both names get decoy keys.
            context["challenge"].take();
            context["authenticators"] = context["authenticators"]["authenticators"][0]["label"].clone();
            seen.push(context.to_string().replace(&format!("\"{username}\""), "name"));
        }
        assert_eq!(seen[0], seen[1], "{client}");
    }
    Ok(())
}

#[crate::ci_test]
async fn link_to_the_form_url_asks_for_another_email() -> Result<()> {
    let tour = Tour::start().await?;
    let mut linking = tour.login("shop").await?;
    linking.open("/social/providers/0/loginUrl").await?;
    linking.sign_in("eve").await?;
    linking.submit(json!({ "submitAction": "linkAccount" })).await?;
    linking.open("/url/loginAction").await?;

    // The same link continues the login once the email is confirmed in another browser.
    let mut other = tour.visitor()?;
    other.open(&tour.mailbox.get(1).await?.link()?).await?;
    other.open("/actionUri").await?;
    linking.open("/url/loginAction").await?;
    assert_eq!(linking.context, Value::Null);

    let mut verifying = tour.login("shop").await?;
    verifying.sign_in("cyd").await?;
    assert_eq!(verifying.context["message"], Value::Null);
    verifying.open("/url/loginAction").await?;
    // It is either sent or held back by the cooldown.
    assert!(verifying.context["message"]["type"] == "warning" || tour.mailbox.all().len() == 4);
    Ok(())
}

#[crate::ci_test]
async fn link_to_the_form_url_confirms_no_deletion() -> Result<()> {
    let tour = Tour::start().await?;
    let mut visitor = tour.login("shop&kc_action=delete_account").await?;
    visitor.sign_in("ann").await?;
    let action = visitor.context["url"]["loginAction"].as_str().context("no action")?.to_owned();

    for url in [action.replace("delete_account", "VERIFY_EMAIL"), action] {
        visitor.open(&url).await?;
        assert_eq!(visitor.context["pageId"], "delete-account-confirm.ftl");
    }
    Ok(())
}

#[crate::ci_test]
async fn unticking_every_option_clears_the_attribute() -> Result<()> {
    let tour = Tour::start().await?;
    let mut visitor = tour.login("shop&kc_action=UPDATE_PROFILE").await?;
    visitor.sign_in("ann").await?;
    assert_eq!(visitor.context["profile"]["attributesByName"]["topics"]["values"], json!(["tea"]));

    visitor.submit(json!({ "firstName": "Ann", "lastName": "Lee" })).await?;

    let users = tour.keyraft.read("/admin/realms/tour/users?username=ann").await?;
    assert_eq!(users[0]["attributes"], json!({ "plantedNote": ["planted-user-attribute"] }));
    Ok(())
}

#[crate::ci_test]
async fn invited_user_registers_without_posting_the_disabled_email_field() -> Result<()> {
    let tour = Tour::start().await?;
    let settings = json!({ "loginTheme": "sample", "organizationsEnabled": true, "smtpServer": tour.mailbox.settings() });
    let realm = tour.keyraft.realm("inviting", settings).await?;
    let id = realm
        .create("/organizations", json!({ "name": "acme", "domains": [{ "name": "acme.example" }] }))
        .await?;
    Organization { realm: &realm, id }.invite(&[("email", "new@example.com")]).await?;
    let mut visitor = tour.visitor()?;
    visitor.open(&tour.mailbox.get(0).await?.link()?).await?;
    assert_eq!(visitor.context["profile"]["attributesByName"]["email"]["readOnly"], true);

    visitor
        .submit(json!({ "username": "new", "firstName": "New", "lastName": "Lee", "password": PASSWORD }))
        .await?;

    assert_eq!(tour.keyraft.read(&realm.path("/users")).await?[0]["email"], "new@example.com");
    Ok(())
}

//! The profile page.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Mailbox;
use serde_json::json;

use super::{OUT_OF_DATE, UPDATED, Visitor, assert_page, own_keyraft, set_action};
use crate::{
    account::rest_api::AccountClient,
    login::flow_engine::realm_with,
    support::shop::{Shop, parameter},
};

#[crate::ci_test]
async fn profile_page_saves_only_what_the_user_profile_allows() -> Result<()> {
    let Some(keyraft) = own_keyraft().await? else { return Ok(()) };
    let settings = json!({ "internationalizationEnabled": true, "supportedLocales": ["en", "ar"] });
    let realm = keyraft.realm("editing", settings).await?;
    let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
    profile["attributes"].as_array_mut().context("no attributes")?.extend([
        json!({ "name": "grade", "permissions": { "view": ["user", "admin"], "edit": ["admin"] } }),
        json!({ "name": "salary", "permissions": { "view": ["admin"], "edit": ["admin"] } }),
    ]);
    keyraft.admin(Method::PUT, &realm.path("/users/profile"), Some(profile)).await?;
    let attributes = json!({ "grade": ["junior"], "salary": ["classified"] });
    let alice = realm.person_with("alice", json!({ "attributes": attributes })).await?;
    realm.person("bob").await?;
    let mut visitor = Visitor::sign_in(&realm, &alice).await?;
    let user = realm.path(&format!("/users/{}", alice.id));
    let page = visitor.open("/").await?;
    let before = keyraft.read(&user).await?;
    assert_page(&page, 200, &["junior", "Confirmed", "العربية"], &["classified"]);

    for (field, value, error) in [
        ("firstName", "", "Please specify this field."),
        ("lastName", "<b>", "Value contains invalid character."),
        ("email", "bob@example.com", "Email already exists."),
        ("username", "mallory", "This field is read only."),
        ("locale", "tlh", "Invalid value."),
    ] {
        let refused = visitor.submit(&page, &[(field, value)]).await?;
        assert_page(
            &refused,
            400,
            &[&format!("id=\"input-error-{field}\">{error}"), "<title>Error:"],
            &["<b>"],
        );
    }
    let forged = visitor.submit(&page, &[("firstName", "Eve"), ("stateChecker", "0")]).await?;
    assert_page(&forged, 200, &[OUT_OF_DATE], &[]);
    assert_eq!(keyraft.read(&user).await?, before);

    let changes =
        [("firstName", "Alicia"), ("email", "new@example.com"), ("grade", "chief"), ("salary", "more")];
    assert_page(&visitor.submit(&page, &changes).await?, 200, &[UPDATED, "Alicia", "Not confirmed"], &[]);
    let stored = keyraft.read(&user).await?;
    assert_eq!((&stored["emailVerified"], &stored["attributes"]), (&json!(false), &attributes));

    set_action(&realm, "UPDATE_EMAIL", true).await?;
    let page = visitor.open("/?kc_locale=en").await?;
    assert_page(&page, 200, &["kc_action=UPDATE_EMAIL", "new@example.com"], &["name=\"email\"", UPDATED]);
    let refused = visitor.submit(&page, &[("email", "thief@example.com")]).await?;
    assert_page(&refused, 400, &["This field is read only."], &[]);

    assert_page(&visitor.submit(&page, &[("locale", "ar")]).await?, 200, &["dir=\"rtl\""], &[]);
    let stored = keyraft.read(&user).await?;
    assert_eq!(
        (&stored["email"], &stored["attributes"]["locale"]),
        (&json!("new@example.com"), &json!(["ar"]))
    );
    Ok(())
}

#[tokio::test]
async fn email_address_that_a_level_requires_changes_only_after_the_step_up() -> Result<()> {
    let Some(keyraft) = own_keyraft().await? else { return Ok(()) };
    let mailbox = Mailbox::start().await?;
    let tree = "A cookie, A { C { R loa1, R up }, C { R loa2, R keyraft-email-code } }";
    let settings = json!({ "smtpServer": mailbox.settings() });
    let realm = realm_with(&keyraft, &[("browserFlow", tree)], settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut visitor = Visitor::sign_in(&realm, &alice).await?;
    let page = visitor.open("/").await?;
    let renamed = visitor.submit(&page, &[("firstName", "Alicia"), ("email", "ALICE@example.com")]).await?;
    assert_page(&renamed, 200, &[UPDATED, "Alicia"], &[]);

    for is_stepped_up in [false, true] {
        if is_stepped_up {
            let offer = visitor.agent.open(&shop.authorize(&[("acr_values", "2")])?).await?;
            let prompt = visitor.submit(&offer, &[]).await?;
            let code = mailbox.get(0).await?.code()?;
            parameter(&visitor.submit(&prompt, &[("code", code.as_str())]).await?.url, "code")?;
        }
        let check = async |new: &str, response: &str| {
            let user = keyraft.read(&realm.path(&format!("/users/{}", alice.id))).await?;
            assert_eq!(user["email"], if is_stepped_up { new } else { "alice@example.com" }, "{response}");
            let is_refused =
                response.contains("acrNotFulfilled") || response.contains("requirements not fulfilled");
            assert_eq!(is_refused, !is_stepped_up, "{response}");
            anyhow::Ok(())
        };

        let page = visitor.open("/").await?;
        let saved = visitor.submit(&page, &[("email", "page@example.com")]).await?;
        check("page@example.com", &saved.body).await?;

        let back = visitor.agent.open(&shop.authorize(&[])?).await?;
        let api = AccountClient::with(&shop, &shop.redeem(&parameter(&back.url, "code")?).await?)?;
        let profile = json!({ "email": "api@example.com", "firstName": "Alice", "lastName": "Example" });
        let body = api.ask(Method::POST, "/", Some(profile)).await?.1.to_string();
        check("api@example.com", &body).await?;

        set_action(&realm, "UPDATE_EMAIL", true).await?;
        let page = visitor.agent.open(&shop.authorize(&[("kc_action", "UPDATE_EMAIL")])?).await?;
        let saved = visitor.submit(&page, &[("email", "action@example.com")]).await?;
        check("action@example.com", &saved.body).await?;
        set_action(&realm, "UPDATE_EMAIL", false).await?;
    }
    Ok(())
}

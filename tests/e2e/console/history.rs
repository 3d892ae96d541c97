//! Revisions: the history of an object, revert, and simultaneous saves.

use anyhow::Result;
use http::Method;
use keyraft_console::admin::Phrase;
use keyraft_model::OperationType;
use serde_json::json;

use super::{Console, MARKUP, administrator};
use crate::keyraft;

const SENTENCES: &str = ".timeline > li > div > p:first-child";

#[crate::ci_test]
async fn edit_is_listed_with_its_reason_and_can_be_reverted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-history", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let id = console.submit("roles/new", &[("name", "editor"), ("description", "Old")]).await?.last_segment();
    let page = format!("roles/{id}");
    let api = realm.path(&format!("/roles-by-id/{id}"));
    console.submit(&page, &[("description", MARKUP), ("_reason", MARKUP)]).await?;
    assert_eq!(console.try_submit(&page, &[("name", "offline_access")]).await?.status(), 409);
    let long = "x".repeat(501);
    assert_eq!(console.try_submit(&page, &[("name", "other"), ("_reason", &long)]).await?.status(), 400);

    let history = console.open(&format!("{page}/history")).await?;
    assert_eq!(
        history.texts(SENTENCES),
        ["root changed Description of editor.", "root created role editor."]
    );
    assert_eq!(history.texts(".timeline :is(del, ins)"), ["Old", MARKUP]);
    assert!(history.text().contains(&format!("Reason: {MARKUP}")));
    assert!(history.text().contains("stores no admin events"));

    let revert = console.follow(&history, "Revert…").await?;
    assert_eq!(revert.texts("#changes :is(del, ins)"), [MARKUP, "Old"]);
    assert_eq!(keyraft.read(&api).await?["description"], MARKUP);
    console.post(&revert, &[]).await?.ok()?;
    assert_eq!(keyraft.read(&api).await?["description"], "Old");
    let history = console.open(&format!("{page}/history")).await?;
    assert_eq!(history.texts(SENTENCES)[0], "root reverted Description of editor.");

    let other = console.submit("roles/new", &[("name", "other")]).await?.last_segment();
    let query = revert.0.url.query().unwrap_or_default();
    assert_eq!(console.get(&format!("roles/{other}?{query}")).await?.status(), 404);

    console.submit(&page, &[("attributes", "apiSecret = hunter2")]).await?;
    let history = console.open(&format!("{page}/history")).await?;
    assert!(history.text().contains("changed Attributes") && !history.0.body.contains("hunter2"));
    Ok(())
}

#[crate::ci_test]
async fn history_merges_api_changes_is_paged_and_respects_roles() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-history-api", json!({"adminEventsEnabled": true})).await?;
    let mut console = Console::of(&realm).await?;
    let id = console.submit("roles/new", &[("name", "editor")]).await?.last_segment();
    let page = format!("roles/{id}");
    let api = realm.path(&format!("/roles-by-id/{id}"));
    for _ in 0..26 {
        keyraft.admin(Method::PUT, &api, Some(json!({"name": "editor"}))).await?;
    }
    console.submit(&page, &[("description", "Mine")]).await?;

    let first = console.open(&format!("{page}/history")).await?;
    let second = console.follow(&first, "Older").await?;
    let all = [first.texts(SENTENCES), second.texts(SENTENCES)].concat();
    assert_eq!(all.len(), 28, "{all:#?}");
    assert_eq!(
        (all[0].as_str(), all[27].as_str()),
        ("root changed Description of editor.", "root created role editor.")
    );
    assert!(all[1..27].iter().all(|sentence| sentence.ends_with("changed the role editor.")));

    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-realm"]).await?).await?;
    let seen = viewer.open(&format!("{page}/history")).await?;
    let hidden = "An administrator made a change on a page that your roles do not include.";
    assert_eq!(seen.texts(SENTENCES), ["An administrator changed Description of editor.", hidden]);
    assert!(seen.href("Revert…").is_err() && !seen.text().contains("127.0.0.1"));
    Ok(())
}

#[crate::ci_test]
async fn only_one_of_several_simultaneous_saves_is_stored() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-history-race", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let shown = console.submit("roles/new", &[("name", "editor")]).await?;
    let id = shown.last_segment();
    let values = ["a", "b", "c", "d", "e", "f"];
    let mut reviews = Vec::new();
    for value in values {
        reviews.push((console.clone(), console.post(&shown, &[("description", value)]).await?));
    }

    let saves = reviews.iter_mut().map(|(console, review)| console.post(review, &[]));
    let answers = futures::future::try_join_all(saves).await?;

    let stored = keyraft.read(&realm.path(&format!("/roles-by-id/{id}"))).await?["description"].clone();
    for (value, answer) in values.into_iter().zip(&answers) {
        assert_eq!(answer.status(), if stored == value { 200 } else { 409 }, "{}", answer.text());
        if stored != value {
            assert!(answer.text().contains("root saved a change at"), "{}", answer.text());
            assert_eq!(json!(answer.texts("#changes :is(del, ins)")), json!([stored, value]));
        }
    }
    assert_eq!(console.open(&format!("roles/{id}/history")).await?.texts(SENTENCES).len(), 2);
    Ok(())
}

#[crate::ci_test]
fn every_admin_operation_with_an_event_has_a_sentence() {
    let lines = include_str!("operations-without-an-event.txt").lines();
    let silent: Vec<_> = lines.filter(|line| !line.starts_with('#')).collect();
    let mut unworded = Vec::new();
    for (method, path, _) in keyraft_admin::operations() {
        let name = format!("{method} {path}");
        let path = path.trim_start_matches('~');
        let operations: &[OperationType] = match name.split(' ').next() {
            Some("GET") => continue,
            Some("DELETE") => &[OperationType::Delete, OperationType::Action],
            _ => {
                &[OperationType::Create, OperationType::Update, OperationType::Delete, OperationType::Action]
            }
        };
        let is_worded = operations.iter().any(|operation| Phrase::of_event(*operation, "", path).is_some())
            || name.starts_with("POST")
                && Phrase::of_event(OperationType::Create, "", &format!("{path}/id")).is_some();
        if !is_worded && !silent.iter().any(|ending| name.ends_with(ending)) {
            unworded.push(name);
        }
    }
    assert!(unworded.is_empty(), "add them to history/actions.txt: {unworded:#?}");
}

#[tokio::test]
async fn changes_read_as_sentences_that_name_their_object() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({"adminEventsEnabled": true, "adminEventsDetailsEnabled": true});
    let realm = keyraft.realm("console-sentences", settings).await?;
    let mut console = Console::of(&realm).await?;
    let call = async |method, path: &str, body| keyraft.admin(method, &realm.path(path), body).await;
    let bob = realm.person("bob").await?.id;
    let eve = realm.person("eve").await?.id;
    let group = realm.create("/groups", json!({"name": MARKUP})).await?;
    let role = keyraft.read(&realm.path("/roles/offline_access")).await?;
    console.submit(&format!("users/{bob}/credentials/password"), &[("password", "a new password")]).await?;
    call(Method::POST, "/partialImport", Some(json!({"users": [{"username": "u199"}]}))).await?;
    call(Method::PUT, &format!("/users/{bob}/groups/{group}"), None).await?;
    call(Method::POST, &format!("/users/{bob}/role-mappings/realm"), Some(json!([role]))).await?;
    call(Method::POST, "/authentication/flows/direct%20grant/copy", Some(json!({"newName": "own"}))).await?;
    call(Method::DELETE, &format!("/users/{eve}"), None).await?;

    let listed = console.open("events/admin").await?.texts("tbody th");
    for sentence in [
        "root set the password of the user bob.",
        "imported the user u199.",
        &format!("added the user bob to the group {MARKUP}."),
        "assigned the role offline_access to the user bob.",
        "copied the flow direct grant.",
        "deleted the user eve.",
    ] {
        assert!(listed.iter().any(|row| row.contains(sentence)), "{sentence} {listed:#?}");
    }
    let history = console.open(&format!("users/{bob}/history")).await?.text();
    assert!(history.contains("root set password for the user bob."), "{history}");
    let auditor = administrator(&realm, "auditor", &["view-events"]).await?;
    let seen = Console::as_user(&realm, &auditor).await?.open("events/admin").await?.text();
    assert!(seen.contains("set the password of the user"), "{seen}");
    assert!(["bob", "user eve", "u199", MARKUP].iter().all(|name| !seen.contains(name)), "{seen}");
    Ok(())
}

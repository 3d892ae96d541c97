//! Revisions: the history of an object, revert, and simultaneous saves.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{Console, MARKUP, administrator};
use crate::keyraft;

const SENTENCES: &str = ".timeline > li > div > p:first-child";

#[tokio::test]
async fn edit_is_listed_with_its_reason_and_can_be_reverted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-history", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let id = console.submit("roles/new", &[("name", "editor"), ("description", "Old")]).await?.last_segment();
    let (page, api) = (format!("roles/{id}"), realm.path(&format!("/roles-by-id/{id}")));
    console.submit(&page, &[("description", MARKUP), ("_reason", MARKUP)]).await?;
    assert_eq!(console.try_submit(&page, &[("name", "offline_access")]).await?.status(), 409);
    let long = "x".repeat(501);
    assert_eq!(console.try_submit(&page, &[("name", "other"), ("_reason", &long)]).await?.status(), 400);

    let history = console.open(&format!("{page}/history")).await?;
    assert_eq!(history.texts(SENTENCES), ["root changed Description of editor.", "root created role."]);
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

#[tokio::test]
async fn history_merges_api_changes_is_paged_and_respects_roles() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-history-api", json!({"adminEventsEnabled": true})).await?;
    let mut console = Console::of(&realm).await?;
    let id = console.submit("roles/new", &[("name", "editor")]).await?.last_segment();
    let (page, api) = (format!("roles/{id}"), realm.path(&format!("/roles-by-id/{id}")));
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
        ("root changed Description of editor.", "root created role.")
    );
    assert!(all[1..27].iter().all(|sentence| sentence.ends_with(&format!("updated roles-by-id/{id}."))));

    let mut viewer =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-realm"]).await?).await?;
    let seen = viewer.open(&format!("{page}/history")).await?;
    let hidden = "An administrator made a change on a page that your roles do not include.";
    assert_eq!(seen.texts(SENTENCES), ["An administrator changed Description of editor.", hidden]);
    assert!(seen.href("Revert…").is_err() && !seen.text().contains("127.0.0.1"));
    Ok(())
}

#[tokio::test]
async fn only_one_of_several_simultaneous_saves_is_stored() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-history-race", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let shown = console.submit("roles/new", &[("name", "editor")]).await?;
    let (id, values) = (shown.last_segment(), ["a", "b", "c", "d", "e", "f"]);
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

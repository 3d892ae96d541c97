//! Roles and their composites, and with them the behavior that every form shares.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{Console, MARKUP, administrator};
use crate::keyraft;

#[crate::ci_test]
async fn role_is_created_edited_composed_and_deleted() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-roles", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let id = console
        .submit("roles/new", &[("name", MARKUP), ("attributes", "a = 1\r\na = 2")])
        .await?
        .last_segment();
    let page = format!("roles/{id}");
    let api = realm.path(&format!("/roles-by-id/{id}"));
    assert_eq!(console.try_submit("roles/new", &[("name", MARKUP)]).await?.status(), 409);

    let saved = console.submit(&page, &[("description", "Edits")]).await?;
    assert_eq!(saved.texts("#message"), ["Your changes are saved."]);
    let stored = keyraft.read(&api).await?;
    assert_eq!((&stored["name"], &stored["description"]), (&json!(MARKUP), &json!("Edits")));
    assert_eq!(stored["attributes"], json!({"a": ["1", "2"]}));

    let default = keyraft.read(&realm.path("")).await?["defaultRole"].clone();
    let assigned = [("roles", default["id"].as_str().unwrap_or_default())];
    let list = console.submit(&format!("{page}/composites/assign"), &assigned).await?;
    let name = default["name"].as_str().unwrap_or_default();
    assert!(
        list.texts("tbody tr").contains(&format!("offline_access RealmIncluded in {name}")),
        "{}",
        list.text()
    );
    let question = console.follow(&list, &format!("Remove… {name}")).await?;
    assert_eq!(keyraft.read(&format!("{api}/composites")).await?[0]["id"], default["id"]);
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(keyraft.read(&format!("{api}/composites")).await?, json!([]));

    console.submit(&format!("{page}/delete"), &[]).await?;
    assert_eq!(keyraft.read(&realm.path("/roles?search=markup")).await?, json!([]));
    Ok(())
}

#[tokio::test]
async fn edit_is_previewed_and_never_overwrites_a_concurrent_change() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-edits", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let shown = console.submit("roles/new", &[("name", "editor"), ("description", "Old")]).await?;
    let api = realm.path(&format!("/roles-by-id/{}", shown.last_segment()));

    let review = console.post(&shown, &[("description", "Mine")]).await?.ok()?;
    assert_eq!(review.texts("#changes :is(del, ins)"), ["Old", "Mine"]);
    assert!(review.texts("#api-call")[0].contains(&format!("{api}'")), "{}", review.text());
    assert_eq!(keyraft.read(&api).await?["description"], "Old");

    let theirs = json!({"name": "writer", "description": "Theirs"});
    keyraft.admin(Method::PUT, &api, Some(theirs)).await?;
    let conflict = console.post(&review, &[]).await?;
    assert_eq!(conflict.status(), 409);
    assert_eq!(conflict.texts("#changes :is(del, ins)"), ["Theirs", "Mine"]);
    assert_eq!(keyraft.read(&api).await?["description"], "Theirs");

    console.post(&conflict, &[]).await?.ok()?;
    let stored = keyraft.read(&api).await?;
    assert_eq!((&stored["name"], &stored["description"]), (&json!("writer"), &json!("Mine")));
    Ok(())
}

#[crate::ci_test]
async fn viewer_gets_a_read_only_form_and_no_buttons() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-viewer", json!({})).await?;
    let mut console =
        Console::as_user(&realm, &administrator(&realm, "viewer", &["view-realm"]).await?).await?;
    let list = console.open("roles").await?;
    assert!(list.href("Create role").is_err());
    let role = console.follow(&list, "offline_access").await?;
    assert!(role.has("[name=name][readonly]") && !role.has("#submit"));
    assert_eq!(console.post(&role, &[("description", "Mine")]).await?.status(), 403);
    Ok(())
}

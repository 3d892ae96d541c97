//! Groups: their tree, settings, members, roles and the default groups.

use anyhow::Result;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use super::{Console, MARKUP, administrator};
use crate::keyraft;

/// One string field of each item of a list in the admin API.
pub(super) async fn listed(realm: &Realm<'_>, path: &str, field: &str) -> Result<Vec<String>> {
    let list = realm.keyraft().read(&realm.path(path)).await?;
    let items = list.as_array().into_iter().flatten();
    Ok(items.map(|item| item[field].as_str().unwrap_or_default().to_owned()).collect())
}

/// Uses every form of the groups at `base`, which is their path in the console and in the admin API.
///
/// The tree is empty before and after. `user` is the id of `alice`, who may join its groups.
pub(super) async fn use_every_form(
    realm: &Realm<'_>,
    console: &mut Console,
    base: &str,
    user: &str,
) -> Result<()> {
    let read = async |path: &str| realm.keyraft().read(&realm.path(&format!("/{path}"))).await;
    assert!(console.open(base).await?.has(".empty"));
    let fields = [("name", MARKUP), ("description", "Top"), ("attributes", "a = 1\r\na = 2")];
    let top_id = console.submit(&format!("{base}/new"), &fields).await?.last_segment();
    let top = format!("{base}/{top_id}");
    assert_eq!(console.try_submit(&format!("{base}/new"), &fields).await?.status(), 409);
    let child_id = console.submit(&format!("{top}/children/new"), &[("name", "night")]).await?.last_segment();
    let child = format!("{base}/{child_id}");
    assert_eq!(console.open(&format!("{top}/children")).await?.texts("tbody th"), ["night"]);

    console.submit(&top, &[("name", &format!("x{MARKUP}"))]).await?;
    let stored = read(&top).await?;
    assert_eq!((&stored["description"], &stored["attributes"]), (&json!("Top"), &json!({"a": ["1", "2"]})));
    assert_eq!(read(&child).await?["path"], format!("/x{MARKUP}/night"));

    let into_itself = console.open(&format!("{top}/move")).await?;
    assert!(!into_itself.has("[name=parentId]"), "{}", into_itself.text());
    console.submit(&format!("{child}/move"), &[("parentId", "/")]).await?;
    assert_eq!(read(&child).await?["path"], "/night");
    console.submit(&format!("{child}/move?q=markup"), &[("parentId", &top_id)]).await?;
    assert_eq!(read(&child).await?["parentId"], top_id);

    let add = format!("{child}/members/add?q=ali");
    let members = format!("/{child}/members");
    let list = console.submit(&add, &[("users", user)]).await?;
    assert_eq!(listed(realm, &members, "username").await?, ["alice"]);
    assert!(!console.open(&add).await?.has("[name=users]"));
    let question = console.follow(&list, "Remove… alice").await?;
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(read(&members[1..]).await?, json!([]));
    console.submit(&add, &[("users", user)]).await?;

    let role = read("roles/offline_access").await?;
    console
        .submit(&format!("{top}/roles/assign"), &[("roles", role["id"].as_str().unwrap_or_default())])
        .await?;
    assert_eq!(read(&top).await?["realmRoles"], json!(["offline_access"]));
    assert!(console.open(&format!("{child}/roles")).await?.text().contains("From the group"));
    console.open(&format!("{top}/history")).await?;

    let question = console.open(&format!("{top}/delete")).await?;
    let expected = [
        "1 subgroup is deleted with it.",
        "1 membership ends. The users keep their accounts.",
        "1 role mapping is removed.",
    ];
    assert_eq!(question.texts(".rules li"), expected);
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(read(base).await?, json!([]));
    assert_eq!(console.get(&child).await?.status(), 404);
    Ok(())
}

#[crate::ci_test]
async fn groups_and_default_groups_are_managed() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-groups", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    use_every_form(&realm, &mut console, "groups", &realm.person("alice").await?.id).await?;

    let id = realm.create("/groups", json!({"name": MARKUP})).await?;
    assert!(console.open("groups/defaults").await?.has(".empty"));
    let list = console.submit("groups/defaults/add", &[("groupId", &id)]).await?;
    assert_eq!(listed(&realm, "/default-groups", "name").await?, [MARKUP]);
    assert!(
        console.open(&format!("groups/{id}/delete")).await?.text().contains("no longer join 1 default group")
    );
    let question = console.follow(&list, &format!("Remove… /{MARKUP}")).await?;
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(keyraft.read(&realm.path("/default-groups")).await?, json!([]));
    Ok(())
}

#[tokio::test]
async fn group_tree_expands_collapses_searches_and_pages() -> Result<()> {
    let wide: Value = (0..30).map(|number| json!({"name": format!("w{number:02}")})).collect();
    let deep = (1..12).rev().fold(
        json!({"name": "leaf"}),
        |below, level| json!({"name": format!("d{level}"), "subGroups": [below]}),
    );
    let keyraft = keyraft().await?;
    let groups = json!([deep, {"name": "wide", "subGroups": wide}]);
    let realm = keyraft.realm("console-group-tree", json!({"groups": groups})).await?;
    let mut console = Console::of(&realm).await?;

    let mut tree = console.open("groups").await?;
    assert_eq!(tree.texts("tbody th"), ["d1", "wide"]);
    for link in ["Expand d1", "Expand d2", "Expand wide"] {
        tree = console.follow(&tree, link).await?;
    }
    assert_eq!(tree.texts("tbody th")[..5], ["d1", "d2", "d3", "wide", "w00"]);
    assert_eq!(tree.attributes("tbody th", "data-depth")[..3], ["1", "2", "1"]);
    let next = console.follow(&tree, "Next").await?;
    assert_eq!(next.texts("tbody th")[..2], ["w21 /wide/w21", "w22"]);
    let collapsed = console.follow(&tree, "Collapse d2").await?;
    assert_eq!(collapsed.texts("tbody th")[..4], ["d1", "d2", "wide", "w00"]);

    let found = console.open("groups?q=LEAF").await?.texts("tbody th a");
    assert_eq!((found.len(), found[0].as_str(), found[11].as_str()), (12, "d1", "leaf"));
    assert_eq!(console.open("groups?q=/wide/w07").await?.texts("tbody th"), ["wide", "w07"]);
    assert_eq!(console.open("groups?open=unknown").await?.texts("tbody th"), ["d1", "wide"]);
    Ok(())
}

#[crate::ci_test]
async fn lesser_roles_see_and_change_only_their_part_of_groups() -> Result<()> {
    let keyraft = keyraft().await?;
    let admins =
        json!({"id": "admins", "name": "secret", "clientRoles": {"realm-management": ["realm-admin"]}});
    let realm = keyraft
        .realm("console-group-roles", json!({"groups": [admins, {"id": "staff", "name": "staff"}]}))
        .await?;

    let person = administrator(&realm, "settings", &["query-groups", "manage-realm"]).await?;
    let mut console = Console::as_user(&realm, &person).await?;
    for path in ["groups", "groups?q=sec", "groups/defaults/add"] {
        assert!(!console.open(path).await?.text().contains("secret"), "{path}");
    }
    assert_eq!(console.get("groups/admins").await?.status(), 403);
    assert_eq!(console.get("groups/defaults/admins/remove").await?.status(), 404);
    assert_eq!(console.try_submit("groups/defaults/add", &[("groupId", "admins")]).await?.status(), 403);
    console.submit("groups/defaults/add", &[("groupId", "staff")]).await?;
    assert_eq!(listed(&realm, "/default-groups", "id").await?, ["staff"]);

    let person = administrator(&realm, "helpdesk", &["manage-users"]).await?;
    let mut console = Console::as_user(&realm, &person).await?;
    assert!(console.open("groups/admins/members").await?.href("Add members").is_err());
    assert_eq!(
        console.try_submit("groups/admins/members/add", &[("users", &person.id)]).await?.status(),
        403
    );
    assert!(!console.open("groups/staff/move").await?.has("[name=parentId]"));
    assert_eq!(console.try_submit("groups/admins/delete", &[]).await?.status(), 403);
    assert_eq!(keyraft.read(&realm.path("/groups/admins/members")).await?, json!([]));
    Ok(())
}

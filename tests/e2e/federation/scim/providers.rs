//! The requests that the documentation of Entra ID and Okta describes, against the default user profile.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{ENTERPRISE, Scim, op, realm_with};
use crate::in_process;

#[tokio::test]
async fn entra_creates_moves_and_removes_a_user() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    assert_eq!(scim.get("Users?aadOptscim062020&filter=externalId eq mlind").await?["Resources"], json!([]));
    let sent = json!({
        "externalId": "mlind", "userName": "Mia.Lind@Corp.test", "active": true, "displayName": "Mia L.", "title": null,
        "name": {"formatted": "Lind, Mia", "familyName": "Lind", "givenName": "Mia"},
        "emails": [{"type": "other", "value": "m@home.test"}, {"primary": true, "type": "work", "value": "Mia@Corp.test"}],
        "addresses": null, "manager": null, ENTERPRISE: {"department": "Sales"},
    });
    let id = scim.create("Users", &sent).await?;
    let path = format!("Users/{id}");
    let manager = format!("{ENTERPRISE}:manager");
    let read = scim.get(&path).await?;
    for (name, value) in sent.as_object().into_iter().flatten() {
        assert_eq!(read[name], *value, "{name}");
    }
    for filter in [
        "externalId eq mlind",
        r#"userName eq "MIA.lind@corp.test""#,
        r#"emails[type eq "work"].value eq "Mia@Corp.test""#,
    ] {
        assert_eq!(scim.find("Users", filter).await?, json!([id]), "{filter}");
    }

    let operations = json!([
        op("Replace", r#"emails[type eq "work"].value"#, "berg@corp.test"),
        op("Add", r#"phoneNumbers[type eq "mobile"].value"#, "555 01"),
        op("Add", r#"addresses[type eq "work"].postalCode"#, "0150"),
        op("Replace", r#"addresses[type eq "work"].Formatted"#, "Pier 4"),
        op("Add", "manager", json!([{"$ref": "../Users/ada", "value": "ada"}])),
        {"op": "replace", "value": {"name.familyName": "Berg", format!("{ENTERPRISE}:employeeNumber"): "17"}},
        {"op": "Remove", "path": format!("{ENTERPRISE}:department")},
    ]);
    let moved = scim.patch(&path, operations).await?;
    assert_eq!(moved["phoneNumbers"], json!([{"type": "mobile", "value": "555 01"}]));
    assert_eq!(moved["addresses"], json!([{"type": "work", "postalCode": "0150", "formatted": "Pier 4"}]));
    assert_eq!(scim.find("Users", &format!(r#"ID eq "{id}" and manager eq "ada""#)).await?, json!([id]));
    let moved = scim.patch(&path, json!([op("Replace", &manager, "bob")])).await?;
    assert_eq!(moved[ENTERPRISE], json!({"employeeNumber": "17", "manager": {"value": "bob"}}));

    scim.patch(&path, json!([op("Replace", "userName", "Gone"), op("Replace", "active", "False")])).await?;
    let stored = keyraft.read(&realm.path(&format!("/users/{id}"))).await?;
    let fields = ["username", "email", "lastName", "enabled"].map(|name| &stored[name]);
    assert_eq!(json!(fields), json!(["gone", "berg@corp.test", "Berg", false]));
    assert_eq!(scim.status(Method::DELETE, &path).await?, 204);
    assert_eq!(scim.status(Method::GET, &path).await?, 404);
    Ok(())
}

#[crate::ci_test]
async fn entra_maintains_a_group() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    let id = scim
        .create(
            "Groups",
            &json!({"externalId": "g-1", "displayName": "Crew", "meta": {"resourceType": "Group"}}),
        )
        .await?;
    let path = format!("Groups/{id}");
    let member = |id: &str| json!([{"$ref": null, "value": id}]);
    let operations = json!([
        op("Add", "members", member("ada")),
        op("Add", "members", member("bob")),
        op("Replace", "displayName", "Band")
    ]);
    assert!(scim.patch(&path, operations).await?["members"].is_null());
    assert!(scim.get(&format!("{path}?excludedAttributes=members")).await?["members"].is_null());
    assert_eq!(
        scim.find("Groups", r#"displayName eq "Band" and externalId eq "g-1" and members eq "ada""#).await?,
        json!([id])
    );

    scim.patch(
        &path,
        json!([op("Remove", "members", member("ada")), op("Remove", "members", member("deleted"))]),
    )
    .await?;
    assert_eq!(scim.members(&path).await?, json!(["bob"]));
    scim.patch(&path, json!([{"op": "remove", "path": r#"members[value eq "bob"]"#}])).await?;
    assert_eq!(scim.members(&path).await?, json!([]));
    assert_eq!(scim.status(Method::DELETE, &path).await?, 204);
    Ok(())
}

#[crate::ci_test]
async fn okta_updates_users_and_groups_with_put() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    let sent = json!({
        "userName": "kai@corp.test", "name": {"givenName": "Kai", "familyName": "Moor"}, "title": "Clerk", "locale": "en-US",
        "externalId": "00u1", "groups": [], "password": "placeholder", "active": true,
    });
    let id = scim.create("Users", &sent).await?;
    assert_eq!(scim.send(Method::POST, "Users", &sent).await?.body["scimType"], "uniqueness");
    assert_eq!(keyraft.read(&realm.path(&format!("/users/{id}/credentials"))).await?, json!([]));
    let group_id =
        scim.create("Groups", &json!({"displayName": "Crew", "members": [{"value": "ada"}]})).await?;
    let user = format!("Users/{id}");
    let group = format!("Groups/{group_id}");
    assert_eq!(scim.members(&group).await?, json!(["ada"]));
    scim.put(&group, &json!({"displayName": "Crew", "members": [{"value": id, "display": "kai"}]})).await?;

    let mut read = scim.get(&user).await?;
    (read["name"]["givenName"], read["groups"]) = (json!("Kaia"), json!([]));
    read.as_object_mut().and_then(|fields| fields.shift_remove("title"));
    let updated = scim.put(&user, &read).await?;
    assert_eq!(
        json!([updated["name"]["formatted"], updated["title"], updated["locale"]]),
        json!(["Kaia Moor", null, "en-US"])
    );
    assert_eq!(scim.members(&group).await?, json!([id]));

    let rename = json!({"op": "replace", "value": {"id": group_id, "displayName": "Band"}});
    scim.patch(&group, json!([rename, op("replace", "members", json!([{"value": "bob"}]))])).await?;
    assert_eq!(scim.members(&group).await?, json!(["bob"]));
    scim.put(&group, &json!({"displayName": "Band", "members": []})).await?;
    assert_eq!(scim.members(&group).await?, json!([]));
    assert_eq!(
        scim.patch(&user, json!([{"op": "replace", "value": {"active": false}}])).await?["active"],
        false
    );
    Ok(())
}

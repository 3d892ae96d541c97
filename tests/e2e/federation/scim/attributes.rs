//! The mapping of attributes, their selection, and searches.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{ENTERPRISE, Scim, declare, each, op, realm_with};
use crate::{
    in_process,
    support::shop::{Shop, reply},
};

const SITE: &str = "urn:example:site:1.0:User";

#[tokio::test]
async fn annotations_map_standard_and_custom_attributes() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    let mapped = |name: &str, path: &str| json!({"name": name, "multivalued": name == "doors", "annotations": {"kc.scim.schema.attribute": path}});
    let mut locked = mapped("grade", "title");
    locked["permissions"] = json!({"view": ["admin"], "edit": []});
    let unit = mapped("unit", &format!("{ENTERPRISE}:department"));
    let doors = mapped("doors", &format!("{SITE}:doors"));
    declare(&realm, &[unit, doors, locked, mapped("mobile", r#"phoneNumbers[type eq "mobile"].value"#)])
        .await?;
    let phones = json!([{"type": "work", "value": "1"}, {"type": "mobile", "value": "2"}]);
    scim.put(
        "Users/ada",
        &json!({"phoneNumbers": phones, ENTERPRISE: {"department": "Lab"}, SITE: {"doors": ["a"]}}),
    )
    .await?;
    scim.patch("Users/ada", json!([op("add", &format!("{SITE}:doors"), "b")])).await?;

    let mut stored = keyraft.read(&realm.path("/users/ada")).await?;
    let values = ["unit", "doors", "mobile"].map(|name| &stored["attributes"][name]);
    assert_eq!(json!(values), json!([["Lab"], ["a", "b"], ["2"]]));
    stored["attributes"]["mobile"] = json!(["3"]);
    keyraft.admin(Method::PUT, &realm.path("/users/ada"), Some(stored)).await?;
    assert_eq!(each(&scim.get("Users/ada").await?["phoneNumbers"], "value"), json!(["1", "3"]));
    assert_eq!(scim.find("Users", &format!(r#"{SITE}:doors eq "b""#)).await?, json!(["ada"]));
    assert_eq!(each(&scim.get(&format!("Schemas/{SITE}")).await?["attributes"], "name"), json!(["doors"]));
    let refused = scim.send(Method::POST, "Users", &json!({"userName": "kai", "title": "Boss"})).await?;
    assert_eq!(refused.body["scimType"], "mutability");
    Ok(())
}

#[crate::ci_test]
async fn unmapped_attributes_outlast_other_updates_and_are_hidden_from_their_user() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
    profile["unmanagedAttributePolicy"] = json!("ENABLED");
    keyraft.admin(Method::PUT, &realm.path("/users/profile"), Some(profile)).await?;
    let person = realm.person("kai").await?;
    scim.patch(&format!("Users/{}", person.id), json!([op("add", "externalId", "own")])).await?;

    let tokens = Shop::open(&realm, "shop").await?.sign_in(&person).await?;
    let url = format!("{}/account", realm.issuer());
    let token = tokens.text("access_token")?;
    let account =
        |method| keyraft.http().request(method, &url).bearer_auth(token).header("accept", "application/json");
    let mut own = reply(account(Method::GET)).await?.body;
    assert!(!own.to_string().contains("externalId"), "{own}");
    own["attributes"] = json!({"keyraft.scim.externalId": ["another"]});
    assert_eq!(reply(account(Method::POST).json(&own)).await?.status, 204);
    keyraft
        .admin(Method::PUT, &realm.path(&format!("/users/{}", person.id)), Some(json!({"attributes": {}})))
        .await?;
    assert_eq!(scim.find("Users", r#"externalId eq "own""#).await?, json!([person.id]));
    Ok(())
}

#[crate::ci_test]
async fn attributes_that_administrators_may_not_view_appear_in_no_response_filter_or_event() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let ada = json!({"id": "ada", "username": "ada", "email": "hidden@example.test", "attributes": {"pin": ["hidden-7"]}});
    let realm = realm_with(&keyraft, json!({"users": [ada]})).await?;
    let scim = Scim::manager(&realm).await?;
    let own = json!({"view": ["user"], "edit": ["user"]});
    declare(&realm, &[json!({"name": "pin", "permissions": own})]).await?;
    let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
    assert_eq!(profile["attributes"][1]["name"], "email");
    profile["attributes"][1]["permissions"] = own;
    keyraft.admin(Method::PUT, &realm.path("/users/profile"), Some(profile)).await?;
    realm.change(json!({"adminEventsEnabled": true, "adminEventsDetailsEnabled": true})).await?;

    let user = scim.patch("Users/ada", json!([op("add", "title", "Boss")])).await?;

    let events = keyraft.read(&realm.path("/admin-events?resourceTypes=USER")).await?;
    for shown in [user.to_string(), events.to_string()] {
        assert!(shown.contains("Boss") && !shown.contains("hidden"), "{shown}");
    }
    assert_eq!(scim.find("Users", r#"emails sw "hidden""#).await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn searches_filter_page_and_select_attributes() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    scim.put(
        "Users/bob",
        &json!({"active": false, "title": "it's", "emails": ["b@corp.test"], "groups": ["staff"]}),
    )
    .await?;
    for (filter, expected) in [
        ("", json!(["ada", "bob"])),
        ("active ne false", json!(["ada"])),
        ("not (title pr)", json!(["ada"])),
        (r#"title co "'" and groups[value eq "staff"]"#, json!(["bob"])),
        (r#"unknown pr or userName sw "A""#, json!(["ada"])),
        ("not (unknown pr)", json!([])),
        (r#"meta.lastModified gt "2999-01-01T00:00:00Z""#, json!([])),
    ] {
        assert_eq!(scim.find("Users", filter).await?, expected, "{filter}");
    }
    for filter in ["userName eq", "active gt true", "phoneNumbers pr", &["title pr"; 51].join(" or ")] {
        let refused = scim.send(Method::POST, "Users/.search", &json!({"filter": filter})).await?;
        assert_eq!(refused.body["scimType"], "invalidFilter", "{filter}");
    }

    let search = json!({"startIndex": 2, "count": 2, "attributes": ["emails.value", "groups.display"]});
    let page = scim.send(Method::POST, ".search", &search).await?.body;
    assert_eq!(json!([page["totalResults"], each(&page["Resources"], "id")]), json!([3, ["bob", "staff"]]));
    let shown = ["emails", "groups", "title"].map(|name| &page["Resources"][0][name]);
    assert_eq!(json!(shown), json!([[{"value": "b@corp.test"}], [{"display": "staff"}], null]));
    Ok(())
}

//! The guarantees of writes: atomicity, concurrency, events and the end of sessions.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{Scim, declare, each, op, realm_with};
use crate::{in_process, support::shop::Shop};

#[crate::ci_test]
async fn deactivation_ends_online_and_offline_sessions_for_good() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    let person = realm.person("leaver").await?;
    let shop = Shop::open_with(&realm, "shop", json!({"directAccessGrantsEnabled": true})).await?;
    let mut tokens = Vec::new();
    for scope in ["openid", "offline_access"] {
        let form = [
            ("grant_type", "password"),
            ("username", "leaver"),
            ("password", &person.password),
            ("scope", scope),
        ];
        let first = shop.token(&form).await?;
        tokens.push(shop.refresh(first.text("refresh_token")?).await?.text("refresh_token")?.to_owned());
    }
    // An incomplete profile does not stand in the way.
    declare(&realm, &[json!({"name": "badge", "required": {"roles": ["admin"]}})]).await?;

    for active in [false, true] {
        let user =
            scim.patch(&format!("Users/{}", person.id), json!([op("replace", "active", active)])).await?;
        assert_eq!(user["active"], active);
        for token in &tokens {
            assert_eq!(shop.refresh(token).await?.refusal(), (400, "invalid_grant"));
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn routine_update_does_not_lift_a_permanent_lockout() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let lockout = json!({"bruteForceProtected": true, "permanentLockout": true, "failureFactor": 1});
    let realm = realm_with(&keyraft, lockout).await?;
    let scim = Scim::manager(&realm).await?;
    let person = realm.person("kai").await?;
    let shop = Shop::open_with(&realm, "shop", json!({"directAccessGrantsEnabled": true})).await?;
    shop.token(&[("grant_type", "password"), ("username", "kai"), ("password", "wrong")]).await?;
    let path = format!("Users/{}", person.id);
    assert_eq!(scim.get(&path).await?["active"], false);

    let user = scim.put(&path, &json!({"userName": "kai", "title": "Boss", "active": true})).await?;

    assert_eq!(json!([user["title"], user["active"]]), json!(["Boss", false]));
    let unlock = Some(json!({"enabled": true}));
    keyraft.admin(Method::PUT, &realm.path(&format!("/users/{}", person.id)), unlock).await?;
    for active in [false, true] {
        assert_eq!(scim.patch(&path, json!([op("replace", "active", active)])).await?["active"], active);
    }
    Ok(())
}

#[crate::ci_test]
async fn refused_request_changes_nothing() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    scim.create("Groups", &json!({"displayName": "taken"})).await?;
    let before = scim.get("Users/ada").await?;
    for (wrong, scim_type) in [
        (op("replace", "userName", "bob"), "uniqueness"),
        (op("replace", "emails", "no address"), "invalidSyntax"),
        (op("replace", "nickName", "n".repeat(2049)), "invalidSyntax"),
        (op("replace", "active", "maybe"), "invalidValue"),
        (op("replace", "name", "Ada"), "invalidValue"),
        (op("replace", "emails[", "x"), "invalidPath"),
        (op("replace", r#"emails[value co "x"].type"#, "home"), "noTarget"),
        (op("add", "roles", vec!["role"; 101]), "tooMany"),
        (op("add", "groups", "unknown"), "invalidSyntax"),
    ] {
        let refused = scim
            .try_patch("Users/ada", json!([op("add", "title", "Boss"), op("add", "groups", "staff"), wrong]))
            .await?;
        assert_eq!(refused.body["scimType"], scim_type, "{refused:?}");
    }
    for (wrong, status) in
        [(op("add", "members", "unknown"), 400), (op("replace", "displayName", "taken"), 409)]
    {
        assert_eq!(
            scim.try_patch("Groups/staff", json!([op("add", "members", "ada"), wrong])).await?.status,
            status
        );
    }
    let group = json!({"displayName": "new", "members": [{"value": "unknown"}]});
    assert_eq!(scim.send(Method::POST, "Groups", &group).await?.status, 400);

    assert_eq!(scim.get("Users/ada").await?, before);
    assert_eq!(scim.members("Groups/staff").await?, json!([]));
    assert_eq!(scim.get("Groups").await?["totalResults"], 2);
    Ok(())
}

#[tokio::test]
async fn concurrent_patches_lose_nothing() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    let of_user = (0..5).map(|number| ("Users/ada", op("add", "phoneNumbers", json!([{"value": number}]))));
    let of_group = [("displayName", "crew"), ("externalId", "7"), ("members", "ada"), ("members", "bob")];
    let all = of_user.chain(of_group.map(|(path, value)| ("Groups/staff", op("add", path, value))));
    futures::future::try_join_all(all.map(|(path, operation)| scim.patch(path, json!([operation])))).await?;

    assert_eq!(scim.get("Users/ada").await?["phoneNumbers"].as_array().map(Vec::len), Some(5));
    let group = scim.get("Groups/staff").await?;
    assert_eq!(
        json!([group["displayName"], group["externalId"], each(&group["members"], "value")]),
        json!(["crew", "7", ["ada", "bob"]])
    );
    Ok(())
}

#[crate::ci_test]
async fn writes_cause_the_admin_events_of_the_admin_api() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm_with(&keyraft, json!({})).await?;
    let scim = Scim::manager(&realm).await?;
    realm.change(json!({"adminEventsEnabled": true, "adminEventsDetailsEnabled": true})).await?;
    let id = scim.create("Users", &json!({"userName": "kai", "password": "never recorded"})).await?;
    for _ in 0..2 {
        scim.patch("Groups/staff", json!([op("add", "members", id.as_str())])).await?;
    }

    for (kind, path) in
        [("USER", format!("users/{id}")), ("GROUP_MEMBERSHIP", format!("users/{id}/groups/staff"))]
    {
        let events = keyraft
            .read(&realm.path(&format!("/admin-events?resourceTypes={kind}&authUser={}", scim.account)))
            .await?;
        assert_eq!(each(&events, "resourcePath"), json!([path]));
        assert!(!events.to_string().contains("never recorded"));
    }
    Ok(())
}

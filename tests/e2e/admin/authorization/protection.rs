//! The protection API: resources, tickets and user-managed policies.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::photos::{Photos, column, text};

const RESOURCES: &str = "/authz/protection/resource_set";
const TICKETS: &str = "/authz/protection/permission/ticket";
const POLICIES: &str = "/authz/protection/uma-policy";

#[crate::ci_test]
async fn resources_are_managed_by_their_owner_and_the_resource_server() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let photos = Photos::open(&keyraft, "uma-resources").await?;
    let server = photos.server().await?;
    let ada = photos.user("ada").await?;
    let bea = photos.user("bea").await?;
    let create = format!("POST {RESOURCES}");
    let gallery = json!({ "name": "Gallery", "uris": ["/gallery/*"], "resource_scopes": ["view"] });
    let gallery = server.expect(201, &create, gallery).await?;
    assert_eq!(column(&gallery["resource_scopes"], "name"), json!(["view"]));
    let diary = ada.expect(201, &create, json!({ "name": "Diary", "owner": "bea" })).await?;
    assert_eq!((&gallery["owner"]["name"], &diary["owner"]["name"]), (&json!("photos"), &json!("ada")));
    let id = &diary["_id"];
    let path = format!("{RESOURCES}/{}", text(&diary["_id"])?);
    ada.expect(409, &create, json!({ "name": "Diary" })).await?;
    ada.expect(400, &create, json!({ "name": "Other", "colour": "red" })).await?;

    photos.user("cyd").await?.expect(403, &format!("GET {RESOURCES}"), Value::Null).await?;
    for (method, body) in [("GET", Value::Null), ("PUT", json!({ "name": "Mine" })), ("DELETE", Value::Null)]
    {
        bea.expect(403, &format!("{method} {path}"), body).await?;
    }
    if keyraft.is_own() {
        // Keycloak overwrites the other user's resource.
        bea.expect(409, &create, json!({ "name": "Mine", "_id": id })).await?;
        bea.expect(409, &create, json!({ "name": "Mine", "_id": "Gallery" })).await?;
        let scopes: Vec<_> = (0..1000).map(|number| format!("s{number}")).collect();
        let full = bea.expect(400, &create, json!({ "name": "Mine", "resource_scopes": scopes })).await?;
        assert_eq!(full["error_description"], "Users can add scopes only up to a total of 1000");
    }
    assert_eq!(bea.get(&format!("{RESOURCES}?owner=ada")).await?, json!([]));
    assert_eq!(ada.get(RESOURCES).await?, json!([id]));
    assert_eq!(server.get(&format!("{RESOURCES}?first=1&max=1")).await?, json!([gallery["_id"]]));
    let matching = server.get(&format!("{RESOURCES}?uri=/gallery/7&matchingUri=true&deep=true")).await?;
    assert_eq!(column(&matching, "name"), json!(["Gallery"]));

    server
        .expect(204, &format!("PUT {path}"), json!({ "name": "Notes", "resource_scopes": ["edit"] }))
        .await?;
    let read = ada.get(&path).await?;
    assert_eq!((&read["name"], &read["resource_scopes"]), (&json!("Notes"), &json!([{ "name": "edit" }])));
    ada.expect(204, &format!("DELETE {path}"), Value::Null).await?;
    server.expect(404, &format!("GET {path}"), Value::Null).await?;
    let events =
        keyraft.read(&photos.realm.path("/admin-events?resourceTypes=AUTHORIZATION_RESOURCE")).await?;
    assert_eq!(column(&events, "operationType"), json!(["DELETE", "UPDATE", "CREATE", "CREATE"]));
    assert_eq!(events[0]["resourcePath"], path[1..]);

    let settings = photos.realm.path(&photos.admin_path().await?);
    keyraft.admin(Method::PUT, &settings, Some(json!({ "allowRemoteResourceManagement": false }))).await?;
    assert_eq!(server.expect(400, &create, json!({ "name": "Late" })).await?["error"], "not_supported");
    Ok(())
}

#[tokio::test]
async fn a_ticket_gives_access_from_its_owners_grant_until_its_deletion() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let photos = Photos::open(&keyraft, "uma-tickets").await?;
    let server = photos.server().await?;
    let ada = photos.user("ada").await?;
    let bea = photos.user("bea").await?;
    let diary = ada.register("Diary", &["view", "edit"]).await?;
    let create = format!("POST {TICKETS}");
    let update = format!("PUT {TICKETS}");
    let request = |name: &str| json!({ "resource": diary, "scopeName": "view", "requesterName": name });
    bea.expect(403, &create, request("bea")).await?;
    let of_bea = text(&ada.expect(200, &create, request("bea")).await?["id"])?;
    let of_cyd = text(&server.expect(200, &create, request("cyd")).await?["id"])?;
    ada.expect(400, &create, request("bea")).await?;

    let listed = bea.get(&format!("{TICKETS}?returnNames=true&resourceId={diary}")).await?;
    assert_eq!(column(&listed, "requesterName"), json!(["bea"]));
    assert_eq!(bea.get(&format!("{TICKETS}/count?requester=cyd")).await?, 0);
    assert_eq!(ada.get(&format!("{TICKETS}/count?scopeId=view&granted=false")).await?, 2);
    bea.expect(403, &format!("DELETE {TICKETS}/{of_cyd}"), Value::Null).await?;
    bea.expect(403, &update, json!({ "id": of_bea, "granted": true })).await?;
    assert!(!bea.may(&diary, "view").await?);

    ada.expect(204, &update, json!({ "id": of_bea, "granted": true })).await?;
    assert!(bea.may(&diary, "view").await? && !bea.may(&diary, "edit").await?);
    let permission = text(&ada.get(POLICIES).await?[0]["id"])?;
    ada.expect(409, &format!("DELETE {POLICIES}/{permission}"), Value::Null).await?;
    bea.expect(204, &format!("DELETE {TICKETS}/{of_bea}"), Value::Null).await?;
    ada.expect(204, &update, json!({ "id": of_cyd, "granted": false })).await?;
    assert!(!bea.may(&diary, "view").await?);
    assert_eq!((server.get(TICKETS).await?, ada.get(POLICIES).await?), (json!([]), json!([])));
    Ok(())
}

#[crate::ci_test]
async fn user_managed_policies_are_private_to_the_owner_of_their_resource() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let photos = Photos::open(&keyraft, "uma-policies").await?;
    let ada = photos.user("ada").await?;
    let bea = photos.user("bea").await?;
    let cyd = photos.user("cyd").await?;
    let diary = ada.register("Diary", &["view", "edit"]).await?;
    let create = format!("POST {POLICIES}/{diary}");
    let policy = json!({
        "name": "Readers", "scopes": ["view"], "roles": ["photos/uma_protection"], "users": ["bea", "cyd"],
    });
    bea.expect(400, &create, policy.clone()).await?;
    let created = ada.expect(200, &create, policy.clone()).await?;
    assert_eq!((&created["roles"], &created["scopes"]), (&policy["roles"], &policy["scopes"]));
    ada.expect(409, &create, policy.clone()).await?;
    assert!(bea.may(&diary, "view").await? && !bea.may(&diary, "edit").await?);
    assert!(!cyd.may(&diary, "view").await?);

    let path = format!("{POLICIES}/{}", text(&created["id"])?);
    for (method, body) in [("GET", Value::Null), ("PUT", policy), ("DELETE", Value::Null)] {
        bea.expect(400, &format!("{method} {path}"), body).await?;
    }
    assert_eq!(bea.get(&format!("{POLICIES}?resource={diary}")).await?, json!([]));
    ada.expect(201, &format!("PUT {path}"), json!({ "name": "Readers", "users": ["cyd"] })).await?;
    let found = ada.get(&format!("{POLICIES}?name=read&scope=view")).await?;
    assert_eq!((&found[0]["users"], &found[0]["roles"]), (&json!(["cyd"]), &Value::Null));
    assert!(cyd.may(&diary, "view").await? && !bea.may(&diary, "view").await?);
    ada.expect(204, &format!("DELETE {path}"), Value::Null).await?;
    assert!(!cyd.may(&diary, "view").await?);

    if keyraft.is_own() {
        for refused in [
            json!({ "name": "Script", "condition": "$evaluation.grant()" }),
            json!({ "name": "Typo", "roles": ["none"] }),
            json!({ "name": "Typed", "resourceType": "urn:photos:resources:default" }),
            json!({ "name": "Borrowed", "policies": ["Default Policy"] }),
            json!({ "users": ["bea"] }),
        ] {
            ada.expect(400, &create, refused).await?;
        }
        // Keycloak lets the owner delete an administrator's permission.
        let permissions = photos.realm.path(&format!("{}/permission/resource", photos.admin_path().await?));
        let hold = json!({ "name": "Legal hold", "resources": [diary] });
        let hold: Value = keyraft.admin(Method::POST, &permissions, Some(hold)).await?.json().await?;
        ada.expect(404, &format!("DELETE {POLICIES}/{}", text(&hold["id"])?), Value::Null).await?;
    }
    assert_eq!(ada.get(POLICIES).await?, json!([]));
    Ok(())
}

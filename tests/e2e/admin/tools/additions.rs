//! Requests that Keycloak refuses or answers in part: roles given by name, and `search` together with `q`.

use anyhow::Result;
use http::Method;
use serde_json::json;

use super::{column, read, send, write};
use crate::keyraft;

#[tokio::test]
async fn role_is_mapped_and_unmapped_by_name_alone() -> Result<()> {
    let keyraft = keyraft().await?;
    let contents = json!({
        "users": [{"id": "u", "username": "alice"}], "groups": [{"id": "g", "name": "staff"}],
        "clients": [{"id": "c", "clientId": "shop"}],
        "roles": {
            "realm": [{"id": "of-realm", "name": "clerk"}, {"name": "boss"}],
            "client": {"shop": [{"id": "of-client", "name": "clerk"}]},
        },
    });
    let realm = keyraft.realm("by-name", contents).await?;
    let clerk = json!([{"name": "clerk"}]);

    for (path, body, id) in [
        ("/users/u/role-mappings/realm", &clerk, "of-realm"),
        ("/users/u/role-mappings/clients/c", &clerk, "of-client"),
        ("/groups/g/role-mappings/realm", &json!([{"id": "of-realm"}]), "of-realm"),
        ("/groups/g/role-mappings/clients/c", &clerk, "of-client"),
        ("/roles/boss/composites", &clerk, "of-realm"),
        ("/roles/boss/composites", &json!([{"name": "clerk", "containerId": "c"}]), "of-client"),
    ] {
        write(&realm, Method::POST, path, body.clone()).await?;
        assert_eq!(column(&realm, path, "id").await?, json!([id]), "{path}");
        write(&realm, Method::DELETE, path, body.clone()).await?;
        assert_eq!(read(&realm, path).await?, json!([]), "{path}");
    }
    for (path, wrong) in [
        ("/users/u/role-mappings/realm", json!([{"name": "clerk"}, {"name": "nobody"}])),
        ("/users/u/role-mappings/realm", json!([{"id": "of-realm", "name": "boss"}])),
        ("/users/u/role-mappings/realm", json!([{"id": "of-client"}])),
        ("/users/u/role-mappings/clients/c", json!([{"name": "boss"}])),
        ("/roles/boss/composites", json!([{"name": "clerk", "clientRole": true}])),
    ] {
        assert_eq!(send(&realm, Method::POST, path, &wrong).await?.status, 404, "{wrong}");
        assert_eq!(read(&realm, path).await?, json!([]), "{wrong}");
    }
    Ok(())
}

#[crate::ci_test]
async fn search_and_q_must_both_match() -> Result<()> {
    let keyraft = keyraft().await?;
    let named = |field: &str| {
        [("ann", "red"), ("anna", "blue"), ("bob", "blue")]
            .map(|(name, team)| json!({"id": name, field: name, "attributes": {"team": [team]}}))
    };
    let contents = json!({"users": named("username"), "groups": named("name"), "organizationsEnabled": true});
    let realm = keyraft.realm("search", contents).await?;
    for organization in named("name") {
        realm.create("/organizations", organization).await?;
    }

    for (path, field) in [("/users", "username"), ("/groups", "name"), ("/organizations", "name")] {
        assert_eq!(
            column(&realm, &format!("{path}?search=ann&q=team:blue"), field).await?,
            json!(["anna"]),
            "{path}"
        );
    }
    for query in ["search=ann&q=team:blue", "search=id:ann anna&q=team:blue", "search=ann&q=username:nna"] {
        assert_eq!(column(&realm, &format!("/users?{query}"), "username").await?, json!(["anna"]), "{query}");
        assert_eq!(read(&realm, &format!("/users/count?{query}")).await?, 1, "{query}");
    }
    Ok(())
}

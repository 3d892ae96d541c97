//! Reading an object and writing it back succeeds and changes nothing.

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use super::{read, send, write};
use crate::{
    in_process,
    support::leaves::{NOTHING, differences},
};

/// The paths of all kinds of objects. `{field}` stands for that field of each element of the list before it.
const KINDS: [&str; 32] = [
    "",
    "/events/config",
    "/client-policies/policies",
    "/client-policies/profiles",
    "/hooks/{name}",
    "/webhooks/{id}",
    "/users/profile",
    "/users/{id}",
    "/groups/{id}",
    "/roles/{name}",
    "/components/{id}",
    "/clients/{id}",
    "/clients/api/roles/{name}",
    "/clients/{id}/protocol-mappers/models/{id}",
    "/client-scopes/{id}",
    "/client-scopes/{id}/protocol-mappers/models/{id}",
    "/identity-provider/instances/{alias}",
    "/identity-provider/instances/{alias}/mappers/{id}",
    "/authentication/flows/{id}",
    "/authentication/flows/browser/executions",
    "/authentication/config/java",
    "/authentication/required-actions/{alias}",
    "/authentication/required-actions/UPDATE_PASSWORD/config",
    "/organizations/{id}",
    "/organizations/{id}/groups/{id}",
    "/clients/api/authz/resource-server",
    "/clients/api/authz/resource-server/resource/{_id}",
    "/clients/api/authz/resource-server/scope/{id}",
    "/clients/api/authz/resource-server/policy/{id}",
    "/clients/api/authz/resource-server/policy/{type/id}",
    "/clients/api/authz/resource-server/permission/{id}",
    "/clients/api/authz/resource-server/permission/{type/id}",
];

/// The realm attributes into which an update copies fields, as in Keycloak.
const COPIED: [&str; 3] =
    ["$.attributes.clientSession", "$.attributes.clientOfflineSession", "$.attributes.scimApiEnabled"];

/// The defaults that a read shows and a write then stores, so that an export gains them.
const SHOWN_DEFAULTS: [&str; 6] = [
    "UserProfileProvider",
    "$.enabledEventTypes",
    ".token.claim",
    ".config.addOrganization",
    ".config.issuer",
    "].enabled",
];

async fn paths_of(realm: &Realm<'_>, kind: &str) -> Result<Vec<String>> {
    let mut pending = vec![kind.to_owned()];
    let mut paths = Vec::new();
    while let Some(path) = pending.pop() {
        let Some((list, rest)) = path.split_once("/{") else {
            paths.push(path);
            continue;
        };
        let (fields, rest) = rest.split_once('}').context("no closing brace")?;
        let listed = read(realm, list).await?;
        for element in listed.as_array().context("no list")? {
            // The client of the admin roles is read-only, and a policy of an unknown type has no path with its type.
            let has_no_path = fields == "type/id" && element["type"] == "script-own.js";
            if element["clientId"] != "realm-management" && !has_no_path {
                let key: Vec<_> = fields.split('/').filter_map(|field| element[field].as_str()).collect();
                pending.push(format!("{list}/{}{rest}", key.join("/")));
            }
        }
    }
    ensure!(!paths.is_empty(), "the realm has no {kind}");
    Ok(paths)
}

async fn export(realm: &Realm<'_>) -> Result<Value> {
    let path = realm.path("/partial-export?exportClients=true&exportGroupsAndRoles=true");
    Ok(realm.keyraft().admin(Method::POST, &path, None).await?.json().await?)
}

fn is_added(names: &[&str], path: &str, before: &str) -> bool {
    matches!(before, NOTHING | "[]" | "{}") && names.iter().any(|name| path.contains(name))
}

#[crate::ci_test]
async fn every_kind_of_object_is_written_back_without_a_change() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft
        .realm("my shop", serde_json::from_str(include_str!("../../../fixtures/handwritten-realm.json"))?)
        .await?;
    write(&realm, Method::POST, "/hooks", json!({"name": "crm", "kind": "login", "url": keyraft.url()}))
        .await?;
    let webhook = json!({"name": "crm", "url": keyraft.url(), "types": ["user.register"]});
    write(&realm, Method::POST, "/webhooks", webhook).await?;
    write(&realm, Method::POST, "/organizations/acme/groups", json!({"name": "board"})).await?;
    let exported = export(&realm).await?;
    let mut faults = Vec::new();

    for kind in KINDS {
        for path in paths_of(&realm, kind).await? {
            let before = read(&realm, &path).await?;
            // Executions are read as a list and written one by one.
            for object in before.as_array().map_or(std::slice::from_ref(&before), Vec::as_slice) {
                let reply = send(&realm, Method::PUT, &path, object).await?;
                if reply.status >= 300 {
                    faults.push(format!("{path}: {} {}", reply.status, reply.body));
                }
            }
            let after = read(&realm, &path).await?;
            let changes = differences(&before, &after, &|leaf, was, _| is_added(&COPIED, leaf, was));
            faults.extend(changes.iter().map(|change| format!("{path}: {change}")));
        }
    }

    let after = export(&realm).await?;
    faults.extend(differences(&exported, &after, &|leaf, was, _| {
        is_added(&COPIED, leaf, was)
            || is_added(&SHOWN_DEFAULTS, leaf, was)
            || (was == "{}" && leaf.ends_with("].config"))
    }));
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    Ok(())
}

#[tokio::test]
async fn mappers_keep_their_ids_salts_and_unknown_types() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("kept", json!({})).await?;
    let mappers = ["acme-mapper", "oidc-sha256-pairwise-sub-mapper"]
        .map(|kind| json!({"name": kind, "protocol": "openid-connect", "protocolMapper": kind}));
    let client = json!({"id": "app", "redirectUris": ["https://app.test/*"], "protocolMappers": mappers});
    realm.client("app", client.clone()).await?;
    let list = "/clients/app/protocol-mappers/models";
    let mut before = read(&realm, list).await?;

    write(&realm, Method::PUT, "/clients/app", client).await?;

    assert_eq!(read(&realm, list).await?, before);
    before[0]["protocolMapper"] = json!("other-mapper");
    let path = format!("{list}/{}", before[0]["id"].as_str().context("no id")?);
    assert_eq!(send(&realm, Method::PUT, &path, &before[0]).await?.status, 404);
    Ok(())
}

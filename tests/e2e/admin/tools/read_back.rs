//! A tool reads back what it wrote. Every expectation also holds on Keycloak.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Realm;
use serde_json::{Value, json};

use super::{column, read, send, write};
use crate::keyraft;

const FLOWS: &str = "/authentication/flows";
const PROVIDERS: &str = "/identity-provider/instances";

async fn flow(realm: &Realm<'_>, alias: &str) -> Result<String> {
    realm.create(FLOWS, json!({"alias": alias, "providerId": "basic-flow", "topLevel": true})).await
}

#[crate::ci_test]
async fn new_password_keeps_the_id_and_position_of_the_credential() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("admin-credential", json!({"passwordPolicy": "passwordHistory(3)"})).await?;
    let alice = realm.person_with_otp("alice").await?;
    let user = format!("/users/{}", alice.id);
    let before = column(&realm, &format!("{user}/credentials"), "id").await?;
    let password = |value: &str| json!({"type": "password", "value": value});

    write(&realm, Method::PUT, &format!("{user}/reset-password"), password("second")).await?;
    write(&realm, Method::PUT, &user, json!({"credentials": [password("third")]})).await?;

    let after = read(&realm, &format!("{user}/credentials")).await?;
    let current = after.as_array().into_iter().flatten().filter(|held| held["type"] != "password-history");
    assert_eq!(current.map(|held| held["id"].clone()).collect::<Value>(), before);
    for used in [alice.password.as_str(), "second", "third"] {
        let reused = send(&realm, Method::PUT, &format!("{user}/reset-password"), &password(used)).await?;
        assert_eq!(reused.status, 400, "{used} is in the history");
    }
    Ok(())
}

#[crate::ci_test]
async fn executions_are_ordered_by_priority_and_then_by_age() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("admin-priorities", json!({})).await?;
    let parent = flow(&realm, "own").await?;
    let cookie = "auth-cookie";
    let otp = "auth-otp-form";
    let password = "auth-password-form";
    let spnego = "auth-spnego";
    let mut ids = Vec::new();
    for (provider, priority) in [(cookie, 5), (otp, 5), (password, 5), (spnego, 2)] {
        let execution = json!({"parentFlow": parent, "authenticator": provider, "requirement": "ALTERNATIVE", "priority": priority});
        ids.push(realm.create("/authentication/executions", execution).await?);
    }
    let list = format!("{FLOWS}/own/executions");
    assert_eq!(column(&realm, &list, "priority").await?, json!([2, 5, 5, 5]));

    for (id, change, expected) in [
        (&ids[2], "raise", [spnego, cookie, otp, password]),
        (&ids[0], "lower", [spnego, cookie, otp, password]),
        (&ids[0], "raise", [cookie, otp, password, spnego]),
    ] {
        write(&realm, Method::POST, &format!("/authentication/executions/{id}/{change}-priority"), json!({}))
            .await?;
        assert_eq!(column(&realm, &list, "providerId").await?, json!(expected), "{change}");
    }
    Ok(())
}

#[crate::ci_test]
async fn flows_are_listed_in_the_order_of_their_creation() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("admin-flow-order", json!({})).await?;
    flow(&realm, "zeta").await?;
    write(&realm, Method::POST, &format!("{FLOWS}/browser/copy"), json!({"newName": "mid"})).await?;
    flow(&realm, "alpha").await?;

    let expected = json!([
        "browser",
        "direct grant",
        "registration",
        "reset credentials",
        "clients",
        "first broker login",
        "docker auth",
        "zeta",
        "mid",
        "alpha",
    ]);
    assert_eq!(column(&realm, FLOWS, "alias").await?, expected);
    let export: Value =
        keyraft.admin(Method::POST, &realm.path("/partial-export"), None).await?.json().await?;
    assert!(!export["authenticationFlows"].to_string().contains("\"_"), "the order is not exported");
    Ok(())
}

#[crate::ci_test]
async fn required_action_update_replaces_the_whole_config() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("admin-action-config", json!({})).await?;
    let path = "/authentication/required-actions/UPDATE_PASSWORD";
    let mut action = read(&realm, path).await?;

    for (config, expected) in [
        (json!({"max_auth_age": "60", "team": "blue"}), json!({"max_auth_age": "60", "team": "blue"})),
        (Value::Null, json!({})),
    ] {
        action["config"] = config;
        write(&realm, Method::PUT, path, action.clone()).await?;
        assert_eq!(read(&realm, path).await?["config"], expected);
    }
    Ok(())
}

#[tokio::test]
async fn authenticator_config_without_an_execution_masks_only_secret_and_unknown_keys() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("admin-loose-config", json!({})).await?;
    let config = json!({"site.key": "public", "secret.key": "hidden", "unknown": "hidden"});

    let id = realm.create("/authentication/config", json!({"alias": "loose", "config": config})).await?;

    let expected = json!({"site.key": "public", "secret.key": "**********", "unknown": "**********"});
    assert_eq!(read(&realm, &format!("/authentication/config/{id}")).await?["config"], expected);
    Ok(())
}

#[crate::ci_test]
async fn duplicate_emails_win_over_email_logins_in_one_realm_update() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("admin-emails", json!({"clientSessionIdleTimeout": 600})).await?;
    let fields = ["registrationEmailAsUsername", "loginWithEmailAllowed", "duplicateEmailsAllowed"];

    for (sent, expected) in [
        ([None, Some(true), Some(true)], [false, false, true]),
        ([Some(true), None, None], [true, false, false]),
        ([Some(true), Some(true), Some(true)], [false, false, true]),
        ([None, Some(true), None], [false, true, false]),
    ] {
        realm.change(fields.into_iter().zip(sent).collect()).await?;
        let stored = read(&realm, "").await?;
        assert_eq!(fields.map(|field| stored[field] == true), expected, "{sent:?}");
        assert_eq!(
            stored["clientSessionIdleTimeout"], 600,
            "an update keeps what the realm was created with"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn identity_provider_is_found_by_internal_id_and_keeps_its_false_booleans() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("admin-providers", json!({})).await?;
    let first_login = flow(&realm, "welcome").await?;
    let provider = json!({
        "alias": "hub", "providerId": "github", "trustEmail": false, "firstBrokerLoginFlowAlias": "welcome",
        "config": {"clientId": "c", "hideOnLoginPage": "true"},
    });
    realm.create(PROVIDERS, provider).await?;
    let mut stored = read(&realm, &format!("{PROVIDERS}/hub")).await?;
    let by_id = format!("{PROVIDERS}/{}", stored["internalId"].as_str().context("no internalId")?);
    assert_eq!((&stored["trustEmail"], stored.get("linkOnly")), (&json!(false), None));
    assert_eq!((&stored["hideOnLogin"], &stored["config"]), (&json!(true), &json!({"clientId": "c"})));

    stored["displayName"] = json!("Hub");
    write(&realm, Method::PUT, &by_id, stored.clone()).await?;
    let renamed = json!({"alias": "hello", "providerId": "basic-flow", "topLevel": true});
    write(&realm, Method::PUT, &format!("{FLOWS}/{first_login}"), renamed).await?;

    stored["firstBrokerLoginFlowAlias"] = json!("hello");
    assert_eq!(read(&realm, &by_id).await?, stored);
    keyraft.admin(Method::DELETE, &realm.path(&by_id), None).await?;
    assert_eq!(read(&realm, PROVIDERS).await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn new_realm_has_ids_for_its_identity_providers_and_consistent_email_settings() -> Result<()> {
    let keyraft = keyraft().await?;
    let mapper = json!({"name": "m", "identityProviderAlias": "hub", "identityProviderMapper": "hardcoded-attribute-idp-mapper"});
    let contents = json!({
        "identityProviders": [{"alias": "hub", "providerId": "github"}], "identityProviderMappers": [mapper],
        "loginWithEmailAllowed": true, "duplicateEmailsAllowed": true,
    });
    let realm = keyraft.realm("admin-imported-ids", contents).await?;

    let providers = column(&realm, PROVIDERS, "internalId").await?;
    let mappers = format!("{PROVIDERS}/{}/mappers", providers[0].as_str().context("no internalId")?);
    let ids = column(&realm, &mappers, "id").await?;
    assert_eq!(read(&realm, &format!("{mappers}/{}", ids[0].as_str().context("no id")?)).await?["name"], "m");
    assert_eq!(read(&realm, "").await?["loginWithEmailAllowed"], false);
    Ok(())
}

#[crate::ci_test]
async fn user_search_prefixes_look_up_whole_values() -> Result<()> {
    let keyraft = keyraft().await?;
    let users =
        ["ann", "anna", "bob"].map(|name| json!({"username": name, "email": format!("{name}@example.com")}));
    let realm = keyraft.realm("admin-prefixes", json!({"users": users})).await?;

    for (search, expected) in [
        ("username:ann bob", json!(["ann", "bob"])),
        ("email:anna@example.com", json!(["anna"])),
        ("email:anna", json!([])),
    ] {
        assert_eq!(
            column(&realm, &format!("/users?search={search}"), "username").await?,
            expected,
            "{search}"
        );
    }
    Ok(())
}

//! `keyraft apply` makes a running server match a file.

mod authorization;
mod blocks;
mod connect_to;
mod federation;
mod files;
mod interruptions;
mod login_hook;
mod property;
mod realms;
mod recommended;
mod tool;
mod workflows;

use anyhow::{Context as _, Result};
use keyraft_harness::{Keyraft, Realm};
use serde_json::{Value, json};

use self::tool::Tool;

/// A realm with composite roles, a mapper, groups, a bound flow and a user with a password.
fn file(realm: &Realm<'_>) -> Value {
    let floor = json!({
        "claim.name": "floor", "claim.value": "7", "jsonType.label": "int", "access.token.claim": "true",
    });
    json!({
        "realm": realm.name(), "enabled": true, "sslRequired": "none", "displayName": "Wares", "browserFlow": "ours",
        "roles": {
            "realm": [
                { "name": "buyer", "description": "buys" },
                { "name": "clerk", "composites": { "realm": ["buyer"], "client": { "shop": ["refund"] } } },
            ],
            "client": { "shop": [{ "name": "refund" }] },
        },
        "attributes": { "CreateDefaultClientScopes": "true" },
        "clientScopes": [{ "name": "parcel", "protocol": "openid-connect" }],
        "clients": [{
            "clientId": "shop", "secret": "kept by the shop", "directAccessGrantsEnabled": true,
            "defaultClientScopes": ["roles"], "optionalClientScopes": ["parcel"],
            "protocolMappers": [{
                "name": "floor", "protocol": "openid-connect", "protocolMapper": "oidc-hardcoded-claim-mapper",
                "config": floor,
            }],
        }],
        "groups": [{ "name": "staff", "subGroups": [{ "name": "north", "attributes": { "city": ["Oslo"] } }] }],
        "authenticationFlows": [{
            "alias": "ours", "providerId": "basic-flow", "topLevel": true, "builtIn": false,
            "authenticationExecutions": [
                { "authenticator": "auth-cookie", "requirement": "ALTERNATIVE", "priority": 10 },
                { "authenticatorFlow": true, "flowAlias": "below", "requirement": "ALTERNATIVE", "priority": 20 },
            ],
        }, {
            "alias": "below", "providerId": "basic-flow", "topLevel": false, "builtIn": false,
            "authenticationExecutions": [
                { "authenticator": "auth-username-password-form", "requirement": "REQUIRED", "priority": 10 },
            ],
        }],
        "identityProviders": [{
            "alias": "elsewhere", "providerId": "oidc",
            "config": { "clientId": "shop", "clientSecret": "between us", "tokenUrl": "https://e.example/t",
                        "authorizationUrl": "https://e.example/a" },
        }],
        "users": [{
            "username": "alice", "enabled": true, "email": "alice@example.com", "emailVerified": true,
            "firstName": "Alice", "lastName": "Example", "realmRoles": ["clerk"], "groups": ["/staff/north"],
            "credentials": [{ "type": "password", "value": "alice likes long walks" }],
        }],
    })
}

/// Applies a file. Returns the output and whether the command succeeded.
pub(crate) async fn apply(keyraft: &Keyraft, file: &Value, more: &[&str]) -> Result<(String, bool)> {
    let run = Tool::start(keyraft.url()).await?.apply(file, more).await?;
    for secret in ["kept by the shop", "between us", "long walks", "another secret"] {
        assert!(!run.output.contains(secret), "{}", run.output);
    }
    Ok((run.output, run.succeeded))
}

#[crate::ci_test]
async fn branding_images_in_a_file_are_applied_once() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("applied-brand", json!({})).await?;
    // The digest of `<svg/>`.
    let id = "d4dc56669143034f31aa309635d4113d9ad76a02b1739da22c965ed2049be9e6";
    let mut wanted = json!({"realm": realm.name(), "attributes": {
        "keyraft.branding.logo": id, format!("keyraft.branding.image.{id}"): "data:image/svg+xml;base64,PHN2Zy8+",
    }});
    wanted["loginTheme"] = json!("acme");

    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(good && said.contains("+ branding image") && !said.contains("base64"), "{said}");
    assert!(!said.contains("is not installed"), "only the server knows its themes: {said}");
    assert_eq!(keyraft.read(&realm.path("/branding/images")).await?[0]["id"], id);
    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(good && said.trim() == "Nothing to change.", "{said}");
    wanted["attributes"]["keyraft.branding.accent"] = json!("yellow");
    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(!good && said.contains("six hexadecimal digits"), "{said}");
    Ok(())
}

#[crate::ci_test]
async fn end_date_in_a_file_is_set_once_and_a_passed_one_grants_nothing() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("applied-dates", json!({"roles": {"realm": [{"name": "guest"}]}})).await?;
    let users = [realm.person("alice").await?, realm.person("bob").await?];
    let limited = |name: &str, until: &str| {
        let end = json!({"role": "guest", "until": until}).to_string();
        json!({"username": name, "realmRoles": ["guest"], "attributes": {"keyraft.end-dates": [end]}})
    };
    let listed = [limited("alice", "2099-01-01T00:00:00Z"), limited("bob", "2020-01-01T00:00:00Z")];
    let wanted = json!({"realm": realm.name(), "users": listed});

    let (said, _) = apply(&keyraft, &wanted, &[]).await?;

    assert!(said.contains("one of their end dates has passed"), "{said}");
    let dates = keyraft.read(&realm.path(&format!("/users/{}/end-dates", users[0].id))).await?;
    assert_eq!(dates[0]["until"], "2099-01-01T00:00:00Z");
    let holders = keyraft.read(&realm.path("/roles/guest/users")).await?;
    assert_eq!(crate::admin::user_jobs::column(&holders, "/username"), ["alice"]);
    let (said, _) = apply(&keyraft, &wanted, &[]).await?;
    assert!(!said.contains("alice"), "{said}");

    let mut account = limited("service-account-job", "2099-01-01T00:00:00Z");
    account["serviceAccountClientId"] = "job".into();
    let client = json!({"clientId": "job", "serviceAccountsEnabled": true});
    let (said, _) =
        apply(&keyraft, &json!({"realm": realm.name(), "clients": [client], "users": [account]}), &[])
            .await?;
    assert!(said.contains("service-account-job: end date"), "{said}");
    Ok(())
}

#[crate::ci_test]
async fn secret_rotation_in_a_file_settles_in_one_run() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let expired = json!({ "client.secret.expiration.time": "1" });
    let clients = json!([{ "clientId": "shop", "secret": "first", "attributes": expired }]);
    let realm = keyraft.realm("applied-rotation", json!({ "clients": clients })).await?;
    crate::oidc::client_policies::enforce(&realm, "secret-rotation", json!({})).await?;
    let tool = Tool::start(keyraft.url()).await?;
    let rotated = json!({
        "client.secret.rotated": "first", "client.secret.rotated.creation.time": "1",
        "client.secret.rotated.expiration.time": "4000000000",
    });

    for (secret, attributes) in
        [("first", &json!({})), ("second", &rotated), ("third", &rotated), ("last", &json!({}))]
    {
        let client =
            json!({ "clientId": "shop", "name": "Shop", "secret": secret, "attributes": attributes });
        tool.settle(&json!({ "realm": realm.name(), "clients": [client] }), &[]).await?;
        let stored = keyraft.read(&realm.path("/clients?clientId=shop")).await?;
        assert_eq!(stored[0]["secret"], secret);
        assert_eq!(stored[0]["attributes"]["client.secret.rotated"], attributes["client.secret.rotated"]);
    }
    Ok(())
}

#[crate::ci_test]
async fn scim_tokens_of_an_existing_realm_are_neither_created_nor_pruned() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("applied-tokens", json!({})).await?;
    let kept = realm.create("/scim-tokens", json!({"name": "kept"})).await?;
    let token = json!({"id": "old", "name": "revoked", "digest": "a".repeat(43), "createdAt": 1});
    let wanted = json!({"realm": realm.name(), "attributes": {"keyraft.scim-token.old": token.to_string()}});

    let (said, good) = apply(&keyraft, &wanted, &["--prune"]).await?;

    assert!(good && said.trim() == "Nothing to change.", "{said}");
    let stored = keyraft.read(&realm.path("/scim-tokens")).await?;
    assert!(stored[0]["id"] == kept && stored[1].is_null(), "{stored}");
    Ok(())
}

#[crate::ci_test]
async fn hooks_in_a_file_are_created_changed_and_pruned() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("applied-hooks", json!({})).await?;
    realm.create("/hooks", json!({"name": "stray", "kind": "sms", "url": keyraft.url()})).await?;
    let attributes = json!({"keyraft.hook.risk.kind": "login", "keyraft.hook.risk.url": keyraft.url()});
    let mut wanted = json!({"realm": realm.name(), "attributes": attributes});

    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(good && said.contains("+ hook risk") && !said.contains("whsec_"), "{said}");
    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(good && said.trim() == "Nothing to change.", "{said}");
    wanted["attributes"]["keyraft.hook.risk.timeoutMs"] = json!(500);
    let (said, good) = apply(&keyraft, &wanted, &["--prune"]).await?;
    let stored = keyraft.read(&realm.path("/hooks")).await?;
    assert!(good && stored[0]["timeoutMs"] == 500 && stored[1].is_null(), "{said}\n{stored}");
    Ok(())
}

#[crate::ci_test]
async fn webhooks_in_a_file_are_created_changed_and_pruned() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("applied-webhooks", json!({})).await?;
    let stray = json!({"name": "Stray", "url": "https://crm.example.test", "types": ["*"], "enabled": false});
    realm.create("/webhooks", stray).await?;
    let mut wanted = json!({"realm": realm.name(), "attributes": {
        "keyraft.webhook.crm.name": "CRM", "keyraft.webhook.crm.url": "https://crm.example.test",
        "keyraft.webhook.crm.types": "user.login##user.logout", "keyraft.webhook.crm.enabled": "false",
        "keyraft.webhook.crm.secret": "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
    }});

    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(good && said.contains("+ webhook CRM") && !said.contains("whsec_"), "{said}");
    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(good && said.trim() == "Nothing to change.", "{said}");
    wanted["attributes"]["keyraft.webhook.crm.types"] = json!("admin.*");
    let (said, good) = apply(&keyraft, &wanted, &["--prune"]).await?;
    let stored = keyraft.read(&realm.path("/webhooks")).await?;
    assert!(good && stored[0]["types"] == json!(["admin.*"]) && stored[1].is_null(), "{said}\n{stored}");
    Ok(())
}

#[crate::ci_test]
async fn vault_expressions_in_a_file_replace_stored_secrets_once() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("applied-vault", json!({})).await?;
    for secret in ["whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "${vault.key}"] {
        let wanted = json!({
            "realm": realm.name(), "clients": [{"clientId": "app", "secret": secret}],
            "smtpServer": {"host": "mail.invalid", "from": "a@example.com", "auth": "true", "user": "u", "password": secret},
            "identityProviders": [{"alias": "up", "providerId": "github", "config": {"clientId": "c", "clientSecret": secret}}],
            "attributes": {
                "keyraft.webhook.w.name": "w", "keyraft.webhook.w.url": "https://hook.invalid", "keyraft.webhook.w.types": "*",
                "keyraft.webhook.w.enabled": "false", "keyraft.webhook.w.secret": secret,
            },
        });
        for is_repeated in [false, true] {
            let (said, good) = apply(&keyraft, &wanted, &[]).await?;
            assert!(good && said.contains("Nothing to change.") == is_repeated, "{said}");
        }
    }
    let export =
        keyraft.admin(http::Method::POST, &realm.path("/partial-export?exportClients=true"), None).await?;
    assert_eq!(export.text().await?.matches("${vault.key}").count(), 4);
    Ok(())
}

#[crate::ci_test]
async fn a_file_is_applied_once_and_then_changes_nothing() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm_to_be("wares");
    let mut wanted = file(&realm);

    let (said, good) = apply(&keyraft, &wanted, &["--dry-run"]).await?;
    assert!(good && said.contains("+ client shop") && said.contains("nothing was done"), "{said}");
    assert!(keyraft.read(&realm.path("")).await.is_err(), "a dry run has made the realm");
    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(good && said.contains("+ role clerk: role refund") && said.contains(" 0 deleted."), "{said}");
    let (said, good) = apply(&keyraft, &wanted, &["--prune"]).await?;
    assert!(good && said.trim() == "Nothing to change.", "{said}");

    let form = [
        ("grant_type", "password"),
        ("client_id", "shop"),
        ("client_secret", "kept by the shop"),
        ("username", "alice"),
        ("password", "alice likes long walks"),
    ];
    let token: Value = keyraft.http().post(realm.endpoint("token")).form(&form).send().await?.json().await?;
    let claims =
        token["access_token"].as_str().and_then(|token| token.split('.').nth(1)).context("no token")?;
    let claims = base64::Engine::decode(&base64::prelude::BASE64_URL_SAFE_NO_PAD, claims)?;
    let claims: Value = serde_json::from_slice(&claims)?;
    assert_eq!(claims["floor"], 7);
    assert_eq!(claims["resource_access"]["shop"]["roles"], json!(["refund"]));

    realm.create("/roles", json!({ "name": "odd" })).await?;
    realm.change(json!({ "displayName": "Something else" })).await?;
    wanted["clients"][0]["secret"] = json!("another secret");
    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(good && said.contains("displayName: \"Something else\" -> \"Wares\""), "{said}");
    assert!(said.contains("secret: (secret) -> (secret)") && !said.contains("odd"), "{said}");
    let (said, good) = apply(&keyraft, &wanted, &["--prune"]).await?;
    assert!(good && said.starts_with("- role odd\n"), "{said}");
    assert!(keyraft.read(&realm.path("/roles/odd")).await.is_err());
    Ok(())
}

#[crate::ci_test]
async fn apply_includes_settings_that_make_logins_stricter() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm_to_be("strict");
    let mut wanted = file(&realm);
    let flow = "0b5c1dd0-2d0f-4f46-9a51-6ba16f3c14d4";
    wanted["authenticationFlows"][0]["id"] = json!(flow);
    wanted["clients"][0]["authenticationFlowBindingOverrides"] = json!({ "browser": flow });
    wanted["organizationsEnabled"] = json!(true);
    wanted["organizations"] = json!([{
        "name": "acme", "domains": [{ "name": "acme.example" }], "members": [{ "username": "alice" }],
        "identityProviders": [{ "alias": "elsewhere" }],
    }]);
    wanted["requiredActions"] = json!([{
        "alias": "CONFIGURE_TOTP", "name": "A second factor", "providerId": "CONFIGURE_TOTP", "enabled": true,
        "defaultAction": true, "priority": 10, "config": {},
    }]);
    wanted["components"] = json!({ "org.keycloak.keys.KeyProvider": [{
        "name": "one more", "providerId": "hmac-generated", "subComponents": {},
        "config": { "priority": ["7"], "algorithm": ["HS256"] },
    }] });
    wanted["clientProfiles"] =
        json!({ "profiles": [{ "name": "strict", "description": "", "executors": [] }] });
    wanted["clientPolicies"] =
        json!({ "policies": [{ "name": "all", "enabled": true, "conditions": [], "profiles": ["strict"] }] });

    let (said, good) = apply(&keyraft, &wanted, &["--dry-run"]).await?;
    assert!(good && said.contains("browser flow: the realm's -> ours"), "{said}");
    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(good && said.contains("organization acme: member alice"), "{said}");
    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(good && said.trim() == "Nothing to change.", "{said}");

    let shop = keyraft.read(&realm.path("/clients?clientId=shop")).await?;
    let flows = keyraft.read(&realm.path("/authentication/flows")).await?;
    let ours =
        flows.as_array().into_iter().flatten().find(|flow| flow["alias"] == "ours").context("no flow")?;
    assert_eq!(shop[0]["authenticationFlowBindingOverrides"]["browser"], ours["id"]);
    let action = keyraft.read(&realm.path("/authentication/required-actions/CONFIGURE_TOTP")).await?;
    assert_eq!((&action["name"], &action["defaultAction"]), (&json!("A second factor"), &json!(true)));

    wanted["clients"][0]["authenticationFlowBindingOverrides"] = json!({ "browser": "no such flow" });
    let (said, good) = apply(&keyraft, &wanted, &[]).await?;
    assert!(!good && said.contains("neither in the file nor in the realm"), "{said}");
    Ok(())
}

#[tokio::test]
async fn a_file_without_a_realm_or_a_wrong_login_is_refused() -> Result<()> {
    let keyraft = crate::keyraft().await?;

    let (said, good) = apply(&keyraft, &json!({ "displayName": "nobody" }), &[]).await?;
    assert!(!good && said.contains("names no realm"), "{said}");
    let (said, good) = apply(&keyraft, &json!({ "realm": "wrong" }), &["--username", "nobody"]).await?;
    assert!(!good && said.contains("nobody cannot sign in at the realm master"), "{said}");
    Ok(())
}

#[crate::ci_test]
async fn apply_reports_only_the_scripts_that_the_server_lacks() -> Result<()> {
    let keyraft = crate::tokens::script_providers::Scripts::new().mapper("here.js", "'a'").start().await?;
    let realm = keyraft.realm_to_be("scripted");
    let mappers = ["here", "gone"].map(|name| {
        json!({ "name": name, "protocol": "openid-connect", "protocolMapper": format!("script-{name}.js") })
    });
    let wanted =
        json!({ "realm": realm.name(), "clients": [{ "clientId": "shop", "protocolMappers": mappers }] });

    let (said, good) = apply(&keyraft, &wanted, &[]).await?;

    assert!(good && said.contains("gone.js") && !said.contains("here.js"), "{said}");
    Ok(())
}

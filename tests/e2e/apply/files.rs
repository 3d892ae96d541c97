//! The kinds of files that `apply` takes, and those that it refuses before its first write.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use super::tool::Tool;

const REGISTRATION_POLICY: &str = "org.keycloak.services.clientregistration.policy.ClientRegistrationPolicy";
const MASK: &str = "**********";

#[crate::ci_test]
async fn built_in_clients_and_obsolete_actions_apply_to_new_and_existing_realms() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let tool = Tool::start(keyraft.url()).await?;
    for realm in [keyraft.realm_to_be("aged"), keyraft.realm("aged-too", json!({})).await?] {
        let file = json!({
            "realm": realm.name(), "enabled": true, "keycloakVersion": "19.0.3",
            "clients": [
                { "clientId": "realm-management", "bearerOnly": true, "attributes": { "post.logout.redirect.uris": "+" } },
                { "clientId": "account-console", "publicClient": true, "description": "Ours" },
            ],
            "authenticationFlows": [{
                "alias": "retired", "providerId": "basic-flow", "topLevel": true, "builtIn": true,
                "authenticationExecutions": [{ "authenticator": "no-cookie-redirect", "requirement": "REQUIRED" }],
            }],
            "requiredActions": [{
                "alias": "terms_and_conditions", "providerId": "terms_and_conditions", "name": "Terms", "enabled": true,
                "defaultAction": true, "priority": 20,
            }],
        });

        tool.settle(&file, &[]).await?;

        let console = keyraft.read(&realm.path("/clients?clientId=account-console")).await?;
        assert_eq!(console[0]["description"], "Ours");
        let terms =
            keyraft.read(&realm.path("/authentication/required-actions/TERMS_AND_CONDITIONS")).await?;
        assert_eq!((&terms["enabled"], &terms["defaultAction"]), (&json!(true), &json!(true)));
    }
    Ok(())
}

#[crate::ci_test]
async fn registration_policies_of_one_name_are_matched_by_sub_type() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("sub-types", json!({})).await?;
    let tool = Tool::start(keyraft.url()).await?;
    let policy = |sub_type: &str, allowed: &str| {
        let config = json!({ "allow-default-scopes": [allowed] });
        json!({ "name": "Allowed Client Scopes", "providerId": "allowed-client-templates", "subType": sub_type, "config": config })
    };
    let policies = json!([policy("authenticated", "true"), policy("anonymous", "false")]);
    let path = realm.path(&format!("/components?type={REGISTRATION_POLICY}"));
    let mut expected = keyraft.read(&path).await?;

    let run = tool
        .settle(&json!({ "realm": realm.name(), "components": { REGISTRATION_POLICY: policies } }), &[])
        .await?;

    assert_eq!(run.writes.len(), 1, "{}", run.output);
    let after = keyraft.read(&path).await?;
    for one in expected.as_array_mut().into_iter().flatten() {
        if one["name"] == "Allowed Client Scopes" && one["subType"] == "anonymous" {
            one["config"]["allow-default-scopes"] = json!(["false"]);
        }
        assert!(after.as_array().is_some_and(|all| all.contains(one)), "{one} in {after}");
    }
    Ok(())
}

#[crate::ci_test]
async fn a_partial_file_leaves_everything_else_alone() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let contents = json!({
        "accessTokenLifespan": 77, "oauth2DeviceCodeLifespan": 99, "clientSessionIdleTimeout": 55, "otpPolicyType": "totp",
        "otpPolicyDigits": 8, "otpPolicyAlgorithm": "HmacSHA1", "otpPolicyPeriod": 30,
        "attributes": { "parRequestUriLifespan": "33" }, "groups": [{ "name": "staff", "subGroups": [{ "name": "north" }] }],
        "clients": [{ "clientId": "shop", "fullScopeAllowed": false, "attributes": { "post.logout.redirect.uris": "-" } }],
        "roles": { "client": { "shop": [{ "name": "refund" }] } },
    });
    let realm = keyraft.realm("partial", contents).await?;
    let tool = Tool::start(keyraft.url()).await?;
    let mut settings = keyraft.read(&realm.path("")).await?;
    let client_path = realm.path("/clients?clientId=shop");
    let mut client = keyraft.read(&client_path).await?;
    let file = json!({
        "realm": realm.name(), "displayName": "Shop", "otpPolicyLookAheadWindow": 2,
        "clients": [{ "clientId": "shop", "name": "Shop" }],
        "users": [{ "username": "Ann", "groups": ["staff/north"], "clientRoles": { "shop": ["refund"] }, "realmRoles": ["new"] }],
    });

    tool.settle(&file, &[]).await?;

    (settings["displayName"], settings["otpPolicyLookAheadWindow"], client[0]["name"]) =
        (json!("Shop"), json!(2), json!("Shop"));
    let after = keyraft.read(&realm.path("")).await?;
    for (name, value) in settings.as_object().into_iter().flatten() {
        assert!(
            after[name] == *value || ["attributes", "otpSupportedApplications"].contains(&name.as_str()),
            "{name}"
        );
    }
    assert_eq!(after["attributes"]["parRequestUriLifespan"], "33");
    assert_eq!(keyraft.read(&client_path).await?, client);
    assert_eq!(keyraft.read(&realm.path("/roles/new/users")).await?[0]["username"], "ann");
    Ok(())
}

#[crate::ci_test]
async fn an_invalid_file_is_refused_before_the_first_write() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let contents = json!({ "passwordPolicy": "length(12)", "users": [{ "username": "ann", "email": "ann@shop.example" }] });
    let realm = keyraft.realm("invalid", contents).await?;
    let tool = Tool::start(keyraft.url()).await?;
    let flow = json!({ "alias": "own", "topLevel": true, "authenticationExecutions": [{ "authenticator": "palm-reader", "requirement": "REQUIRED" }] });
    for (field, value, message) in [
        ("users", json!([{ "username": "bob", "groups": ["/none"] }]), "the group /none is neither"),
        (
            "users",
            json!([{ "username": "bob", "clientRoles": { "none": ["x"] } }]),
            "the client none is neither",
        ),
        ("users", json!([{ "username": "bob", "email": "ann@shop.example" }]), "same email address"),
        (
            "users",
            json!([{ "username": "bob", "credentials": [{ "type": "password", "value": "short" }] }]),
            "password policy",
        ),
        ("users", json!([{ "username": "bob" }, { "username": "Bob" }]), "\"bob\""),
        (
            "roles",
            json!({ "realm": [{ "name": "a", "composites": { "realm": ["none"] } }] }),
            "the role none is neither",
        ),
        ("clients", json!([{ "clientId": "app", "redirectUris": ["javascript:alert(1)"] }]), "app"),
        ("browserFlow", json!("none"), "the flow none is neither"),
        ("authenticationFlows", json!([flow]), "no authenticator palm-reader"),
        ("smtpServer", json!({ "host": "mail.example", "from": "nobody" }), "Invalid sender address"),
        (
            "identityProviders",
            json!([{ "alias": "a", "providerId": "oidc", "config": { "tokenUrl": "nowhere" } }]),
            "token_url",
        ),
        (
            "clientPolicies",
            json!({ "policies": [{ "name": "p", "profiles": ["none"] }] }),
            "the profile none",
        ),
    ] {
        let valid = json!({ "realm": keyraft.realm_to_be("valid").name() });
        let invalid = json!({ "realm": realm.name(), "displayName": "Changed", "clientScopes": [{ "name": "new" }], field: value });

        let run = tool.apply(&json!([valid, invalid]), &[]).await?;

        assert!(!run.succeeded && run.output.contains(message), "{message}: {}", run.output);
        assert!(run.writes.is_empty(), "{message}: {:?}", run.writes);
    }
    Ok(())
}

#[crate::ci_test]
async fn a_masked_secret_is_never_written() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let contents = json!({ "clients": [{ "clientId": "old", "secret": "kept" }] });
    let existing = keyraft.realm("masked", contents).await?;
    let tool = Tool::start(keyraft.url()).await?;
    let secret = async |realm: &str, id: &str| -> Result<Value> {
        Ok(keyraft.read(&format!("/admin/realms/{realm}/clients?clientId={id}")).await?[0]["secret"].take())
    };
    let new = keyraft.realm_to_be("masked-too");
    for realm in [existing.name(), new.name()] {
        let clients = ["old", "new"].map(|id| json!({ "clientId": id, "name": "Changed", "secret": MASK }));

        tool.settle(&json!({ "realm": realm, "clients": clients }), &[]).await?;

        assert!(secret(realm, "new").await?.as_str().is_some_and(|secret| secret.len() > 20));
    }
    assert_eq!(secret(existing.name(), "old").await?, "kept");
    Ok(())
}

#[crate::ci_test]
async fn a_folder_with_users_files_and_placeholders_is_applied() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("folder", json!({})).await?;
    let tool = Tool::start(keyraft.url()).await?;
    let name = realm.name();
    let folder = tool.folder.path();
    let profile = json!({ "attributes": [{ "name": "username" }, { "name": "email" }], "unmanagedAttributePolicy": "ADMIN_EDIT" });
    let file = json!({ "realm": name, "displayName": "${SHOP_TITLE}", "userProfile": profile });
    std::fs::write(folder.join(format!("{name}-realm.json")), file.to_string())?;
    let users = json!({ "realm": name, "users": [{ "username": "ann", "attributes": { "floor": "7" } }] });
    std::fs::write(folder.join(format!("{name}-users-0.json")), users.to_string())?;
    let variables = [("KEYRAFT_IMPORT_VARIABLES", "SHOP_TITLE"), ("SHOP_TITLE", "Wares")];

    let run = tool.apply_path(folder, &[], &variables).await?;

    assert!(run.succeeded, "{}", run.output);
    assert_eq!(keyraft.read(&realm.path("")).await?["displayName"], "Wares");
    assert_eq!(keyraft.read(&realm.path("/users")).await?[0]["attributes"]["floor"], json!(["7"]));
    let run = tool.apply_path(folder, &["--import-literally"], &variables).await?;
    assert!(run.output.contains("displayName: \"Wares\" -> \"${SHOP_TITLE}\""), "{}", run.output);
    Ok(())
}

#[crate::ci_test]
async fn placeholders_of_keycloak_config_cli_are_substituted_and_a_default_is_reported() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let realm = keyraft.realm("foreign", json!({})).await?;
    let tool = Tool::start(keyraft.url()).await?;
    let path = tool.folder.path().join("realm.yaml");
    let clients = "- clientId: web\n  secret: $(env:WEB_SECRET)\n- clientId: wiki\n  secret: ${WIKI_SECRET:-dev-secret}\n";
    std::fs::write(&path, format!("realm: {}\nclients:\n{clients}", realm.name()))?;

    let run = tool.apply_path(&path, &[], &[]).await?;
    assert!(!run.succeeded && run.writes.is_empty() && run.output.contains("WEB_SECRET"), "{}", run.output);

    let run = tool.apply_path(&path, &[], &[("WEB_SECRET", "4fT0v9zLk2QmXw7R")]).await?;
    assert!(run.succeeded && run.output.contains("WIKI_SECRET is not set"), "{}", run.output);
    for (client, secret) in [("web", "4fT0v9zLk2QmXw7R"), ("wiki", "dev-secret")] {
        let found = keyraft.read(&realm.path(&format!("/clients?clientId={client}"))).await?;
        assert_eq!(found[0]["secret"], secret);
    }
    Ok(())
}

#[crate::ci_test]
async fn an_export_applies_to_its_own_realm_without_changes_and_to_a_copy() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let contents = json!({ "clients": [{ "clientId": "job", "serviceAccountsEnabled": true }], "users": [{ "username": "ann" }] });
    let realm = keyraft.realm("original", contents).await?;
    let tool = Tool::start(keyraft.url()).await?;
    let path = realm.path("/partial-export?exportClients=true&exportGroupsAndRoles=true");
    let mut export: Value = keyraft.admin(Method::POST, &path, None).await?.json().await?;

    let run = tool.apply(&export, &["--prune"]).await?;
    assert!(run.succeeded && run.writes.is_empty(), "{}", run.output);

    for copy in [keyraft.realm_to_be("copy"), keyraft.realm("second-copy", json!({})).await?] {
        export["realm"] = copy.name().into();
        tool.settle(&export, &["--prune"]).await?;
        assert_eq!(
            keyraft.read(&copy.path("/clients?clientId=job")).await?[0]["serviceAccountsEnabled"],
            true
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn an_administrator_without_manage_realm_creates_confidential_clients_and_users() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let contents = json!({ "users": [{
        "username": "deputy", "enabled": true, "email": "deputy@shop.example", "firstName": "D", "lastName": "Eputy",
        "credentials": [{ "type": "password", "value": "admin" }],
        "clientRoles": { "realm-management": ["view-realm", "manage-clients", "manage-users"] },
    }], "roles": { "realm": [{ "name": "buyer" }] } });
    let realm = keyraft.realm("delegated", contents).await?;
    let tool = Tool::start(keyraft.url()).await?;
    let file = json!({
        "realm": realm.name(), "clients": [{ "clientId": "app", "protocol": "openid-connect" }],
        "users": [{ "username": "ann", "realmRoles": ["buyer"] }],
    });

    tool.settle(&file, &["--login-realm", realm.name(), "--username", "deputy"]).await?;

    let app = &keyraft.read(&realm.path("/clients?clientId=app")).await?[0];
    assert_eq!((&app["publicClient"], &app["directAccessGrantsEnabled"]), (&json!(false), &json!(false)));
    assert_eq!(keyraft.read(&realm.path("/roles/buyer/users")).await?[0]["username"], "ann");
    Ok(())
}

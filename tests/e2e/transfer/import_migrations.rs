//! Import of files that older Keycloak versions wrote. The expected values are those of Keycloak 26.7.

mod built_in;
mod repair;

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, Realm};
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::shop::{REDIRECT, SECRET, Shop, claims, parameter},
};

/// The parts of an old export that decide what a token contains. The client is `shop`.
fn old_export(version: &str) -> Value {
    json!({
        "keycloakVersion": version,
        "clientScopes": [{"name": "profile", "protocol": "openid-connect"}],
        "defaultDefaultClientScopes": ["profile"],
        "clients": [
            {"clientId": "shop", "secret": SECRET, "redirectUris": [REDIRECT], "defaultClientScopes": ["profile"]},
            {"clientId": "api", "bearerOnly": true},
            {
                "clientId": "admin-cli", "publicClient": true, "directAccessGrantsEnabled": true,
                "fullScopeAllowed": false
            },
        ],
    })
}

fn shop<'a>(realm: &'a Realm<'a>) -> Shop<'a> {
    Shop { realm, client_id: "shop".to_owned(), uuid: String::new() }
}

async fn read(realm: &Realm<'_>, path: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(path)).await
}

async fn client(realm: &Realm<'_>, id: &str) -> Result<Value> {
    Ok(read(realm, &format!("/clients?clientId={id}")).await?[0].take())
}

/// The sorted values of one field of a list's elements; with an empty name, the elements themselves.
fn sorted<'a>(list: &'a Value, field: &str) -> Vec<&'a str> {
    let items = list.as_array().into_iter().flatten();
    let mut values: Vec<_> = items.filter_map(|item| item.get(field).unwrap_or(item).as_str()).collect();
    values.sort_unstable();
    values
}

#[crate::ci_test]
async fn migrations_restore_the_claims_that_were_built_into_the_version() -> Result<()> {
    let keyraft = keyraft().await?;
    for (version, expected) in [
        ("4.5.0.Final", &["sub", "auth_time", "acr", "realm_access"][..]),
        ("7.4.3.GA", &["sub", "auth_time", "acr"]),
        ("24.0.5", &["sub", "auth_time"]),
        ("25.0.0", &[]),
    ] {
        let realm = keyraft.realm(&format!("v{version}"), old_export(version)).await?;

        let tokens = shop(&realm).sign_in(&realm.person("ada").await?).await?;

        let token = claims(tokens.text("access_token")?)?;
        let mut found = vec!["sub", "auth_time", "acr", "realm_access"];
        found.retain(|claim| token.get(claim).is_some());
        assert_eq!(found, expected, "{version}");
        assert_eq!(
            sorted(&client(&realm, "api").await?["defaultClientScopes"], ""),
            ["profile"],
            "{version}"
        );
        let admin_cli = client(&realm, "admin-cli").await?;
        assert_eq!(admin_cli["fullScopeAllowed"], true, "{version}");
        assert_eq!(
            admin_cli["attributes"]["client.use.lightweight.access.token.enabled"], "true",
            "{version}"
        );
    }
    Ok(())
}

#[tokio::test]
async fn a_file_without_a_version_only_loses_the_obsolete_registration_action() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut file = old_export("");
    file.as_object_mut().context("an object")?.remove("keycloakVersion");
    let obsolete = json!([{"authenticator": "registration-profile-action", "requirement": "REQUIRED"}]);
    file["authenticationFlows"] =
        json!([{"alias": "form", "providerId": "form-flow", "authenticationExecutions": obsolete}]);

    let realm = keyraft.realm("unversioned", file).await?;

    assert_eq!(sorted(&read(&realm, "/client-scopes").await?, "name"), ["offline_access", "profile"]);
    assert_eq!(client(&realm, "admin-cli").await?["fullScopeAllowed"], false);
    assert_eq!(read(&realm, "/authentication/flows/form/executions").await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn registration_and_terms_of_version_19_work() -> Result<()> {
    let keyraft = keyraft().await?;
    let step = |name: &str, priority: u8| json!({"authenticator": name, "requirement": "REQUIRED", "priority": priority});
    let file = json!({
        "keycloakVersion": "19.0.3",
        "registrationAllowed": true,
        "clients": [{"clientId": "shop", "secret": SECRET, "redirectUris": [REDIRECT]}],
        "requiredActions": [{
            "alias": "terms_and_conditions", "providerId": "terms_and_conditions", "name": "Terms",
            "enabled": true, "defaultAction": true
        }],
        "users": [{"username": "bob", "requiredActions": ["terms_and_conditions"]}],
        "registrationFlow": "sign-up",
        "authenticationFlows": [
            {"alias": "sign-up", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": [{
                "authenticator": "registration-page-form", "flowAlias": "form", "authenticatorFlow": true,
                "requirement": "REQUIRED"
            }]},
            {"alias": "form", "providerId": "form-flow", "authenticationExecutions": [
                step("registration-user-creation", 20),
                step("registration-profile-action", 40),
                step("registration-password-action", 50),
            ]},
        ],
    });
    let realm = keyraft.realm("registration", file).await?;
    let mut agent = Agent::new(&keyraft);

    let url = shop(&realm).authorize(&[])?.replacen("/auth?", "/registrations?", 1);
    let mut form = agent.open(&url).await?.form()?;
    for field in ["username", "firstName", "lastName", "password", "password-confirm"] {
        form.fill(field, "adalovelace");
    }
    form.fill("email", "ada@example.com");
    let terms = agent.send(&form).await?;

    assert!(parameter(&terms.url, "code").is_err());
    for name in ["adalovelace", "bob"] {
        let user = read(&realm, &format!("/users?username={name}")).await?;
        assert_eq!(user[0]["requiredActions"], json!(["TERMS_AND_CONDITIONS"]), "{name}");
    }
    let actions = read(&realm, "/authentication/required-actions").await?;
    assert_eq!(
        sorted(&actions, "alias"),
        ["TERMS_AND_CONDITIONS", "delete_account", "delete_credential", "idp_link"]
    );
    Ok(())
}

#[crate::ci_test]
async fn the_user_profile_keeps_the_behaviour_that_it_had_before_version_24() -> Result<()> {
    let keyraft = keyraft().await?;
    let pieces = json!({"org.keycloak.userprofile.UserProfileProvider": [{
        "providerId": "declarative-user-profile",
        "config": {
            "config-pieces-count": ["2"],
            "config-piece-0": [r#"{"attributes":[{"name":"username"},{"name":"em"#],
            "config-piece-1": [r#"ail"},{"name":"shoes"}]}"#],
        },
    }]});
    for (enabled, attributes, policy) in [
        ("true", &["email", "shoes", "username"][..], Value::Null),
        ("false", &["email", "firstName", "lastName", "username"], json!("ENABLED")),
    ] {
        let file = json!({"keycloakVersion": "22.0.5", "attributes": {"userProfileEnabled": enabled}, "components": pieces});

        let realm = keyraft.realm(&format!("profile-{enabled}"), file).await?;

        let profile = read(&realm, "/users/profile").await?;
        assert_eq!(sorted(&profile["attributes"], "name"), attributes);
        assert_eq!(profile["unmanagedAttributePolicy"], policy);
    }
    Ok(())
}

#[crate::ci_test]
async fn flows_of_version_7_keep_their_meaning() -> Result<()> {
    let keyraft = keyraft().await?;
    let step = |name: &str, requirement: &str, priority: u8| json!({"authenticator": name, "requirement": requirement, "priority": priority});
    let flow = |alias: &str, steps: Value| json!({"alias": alias, "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": steps});
    let file = json!({
        "keycloakVersion": "7.0.1",
        "authenticationFlows": [
            flow("browser", json!([
                step("auth-cookie", "ALTERNATIVE", 10),
                step("auth-username-password-form", "ALTERNATIVE", 30),
                step("auth-otp-form", "OPTIONAL", 40),
            ])),
            flow("http challenge", json!([])),
        ],
    });

    let realm = keyraft.realm("flows", file).await?;

    let executions = read(&realm, "/authentication/flows/browser/executions").await?;
    let outline: Vec<_> = executions
        .as_array()
        .into_iter()
        .flatten()
        .map(|execution| {
            let name =
                execution["providerId"].as_str().or(execution["displayName"].as_str()).unwrap_or_default();
            format!("{} {name} {}", execution["level"], execution["requirement"].as_str().unwrap_or_default())
        })
        .collect();
    let expected = [
        "0 browser - Alternatives - 0 REQUIRED",
        "1 auth-cookie ALTERNATIVE",
        "1 identity-provider-redirector ALTERNATIVE",
        "1 auth-username-password-form ALTERNATIVE",
        "0 Organization ALTERNATIVE",
        "1 Browser - Conditional Organization CONDITIONAL",
        "2 conditional-user-configured REQUIRED",
        "2 organization ALTERNATIVE",
        "0 browser - auth-otp-form - Conditional CONDITIONAL",
        "1 conditional-user-configured REQUIRED",
        "1 auth-otp-form REQUIRED",
    ];
    assert_eq!(outline, expected);
    assert!(!sorted(&read(&realm, "/authentication/flows").await?, "alias").contains(&"http challenge"));
    Ok(())
}

#[crate::ci_test]
async fn user_federation_providers_become_components() -> Result<()> {
    let keyraft = keyraft().await?;
    let file = json!({
        "keycloakVersion": "12.0.4",
        "userFederationProviders": [{
            "displayName": "staff", "providerName": "ldap", "priority": 2,
            "config": {"enabled": "false", "useTruststoreSpi": "ldapsOnly"}
        }],
        "userFederationMappers": [{
            "name": "groups", "federationProviderDisplayName": "staff", "federationMapperType": "group-ldap-mapper"
        }],
    });

    let realm = keyraft.realm("federation", file).await?;

    let provider = read(&realm, "/components?name=staff").await?[0].take();
    let mapper = read(&realm, "/components?name=groups").await?[0].take();
    assert_eq!(provider["providerType"], "org.keycloak.storage.UserStorageProvider");
    assert_eq!(provider["config"]["priority"], json!(["2"]));
    assert_eq!(provider["config"]["useTruststoreSpi"], json!(["always"]));
    assert_eq!(mapper["parentId"], provider["id"]);
    assert_eq!(mapper["config"], json!({"decode.group.uuid.attribute": ["false"]}));
    Ok(())
}

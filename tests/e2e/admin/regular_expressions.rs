//! A regular expression matches as in Java, or is refused when it is saved.

use anyhow::Result;
use http::Method;
use serde_json::{Value, json};

use crate::{
    console::agent::Console, keyraft, security::placeholder_secrets::status,
    transfer::import_export::site::Site,
};

/// Java matches nothing with it, and release 0.2.0 matched `banana`.
const POSSESSIVE: &str = "([a-z]++a)";

fn profile(pattern: &str) -> Value {
    let team = json!({"name": "team", "validations": {"pattern": {"pattern": pattern}}, "permissions": {"edit": ["admin"]}});
    json!({"attributes": [{"name": "username"}, {"name": "email"}, team]})
}

/// A realm with the pattern in each kind of setting except the password policy.
fn realm_with(pattern: &str) -> Value {
    let claims = json!([{"key": "team", "value": pattern}]).to_string();
    json!({
        "authenticatorConfig": [
            {"id": "value", "alias": "value", "config": {"attribute_expected_value": pattern, "regex": "true"}},
            {"alias": "header", "config": {"forceOtpForHeaderPattern": pattern}},
            {"alias": "x509", "config": {"x509-cert-auth.regular-expression": pattern}},
        ],
        "identityProviders": [{"alias": "up", "providerId": "google", "config": {
            "clientId": "c", "filteredByClaim": "true", "claimFilterName": "team", "claimFilterValue": pattern,
        }}],
        "identityProviderMappers": [{
            "id": "teams", "name": "teams", "identityProviderAlias": "up",
            "identityProviderMapper": "oidc-advanced-role-idp-mapper",
            "config": {"claims": claims, "are.claim.values.regex": "true", "role": "offline_access"},
        }],
        "clients": [{"id": "till", "clientId": "till", "attributes": {"x509.subjectdn": pattern}}],
        "clientProfiles": {"profiles": [{"name": "uris", "executors": [
            {"executor": "secure-client-uris-pattern", "configuration": {"allowed-patterns": [pattern]}},
        ]}]},
        "components": {"org.keycloak.userprofile.UserProfileProvider": [{
            "providerId": "declarative-user-profile",
            "config": {"kc.user.profile.config": [profile(pattern).to_string()]},
        }]},
    })
}

#[crate::ci_test]
async fn look_ahead_of_a_password_pattern_belongs_to_its_alternative() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft
        .realm("phrases", json!({"passwordPolicy": r"regexPattern(^(?=.*\d).{8,}$|^.{20,}$)"}))
        .await?;
    let path = format!("/users/{}/reset-password", realm.create("/users", json!({"username": "ann"})).await?);

    for (password, expected) in
        [("correct-horse-battery-staple", 204), ("correct-7", 204), ("correct-horse", 400)]
    {
        assert_eq!(
            status(&realm, Method::PUT, &path, &json!({"value": password})).await?,
            expected,
            "{password}"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn unsupported_pattern_is_refused_in_every_setting() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft
        .realm("saved", json!({"identityProviders": [{"alias": "other", "providerId": "github"}]}))
        .await?;
    for (pattern, is_refused) in [(POSSESSIVE, true), ("([[:alpha:]]+)", true), ("([a-z]+a)", false)] {
        let mut file = realm_with(pattern);
        file["identityProviderMappers"][0]["identityProviderAlias"] = "other".into();
        for (method, path, body) in [
            (Method::POST, "/authentication/config", &file["authenticatorConfig"][0]),
            (Method::POST, "/authentication/config", &file["authenticatorConfig"][1]),
            (Method::POST, "/authentication/config", &file["authenticatorConfig"][2]),
            (Method::POST, "/identity-provider/instances", &file["identityProviders"][0]),
            (Method::POST, "/identity-provider/instances/other/mappers", &file["identityProviderMappers"][0]),
            (Method::POST, "/clients", &file["clients"][0]),
            (Method::PUT, "/client-policies/profiles", &file["clientProfiles"]),
            (Method::PUT, "/users/profile", &profile(pattern)),
            (Method::PUT, "", &json!({"passwordPolicy": format!("regexPattern({pattern})")})),
        ] {
            let status = status(&realm, method, path, body).await?;
            assert!(if is_refused { status == 400 } else { status < 300 }, "{status} {path} {body}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn stored_unsupported_pattern_is_reported_and_can_be_saved_again() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("stored", realm_with(POSSESSIVE)).await?;

    let mut console = Console::of(&realm).await?;
    let home = console.open("").await?;
    assert_eq!(home.text().matches(POSSESSIVE).count(), 8, "{}", home.text());
    console.follow(&home, "Open the settings").await?.ok()?;
    let user = json!({"username": "ann", "attributes": {"team": ["banana"]}});
    assert_eq!(status(&realm, Method::POST, "/users", &user).await?, 400);
    for path in [
        "/authentication/config/value",
        "/identity-provider/instances/up",
        "/identity-provider/instances/up/mappers/teams",
        "/clients/till",
        "/client-policies/profiles",
        "/users/profile",
        "",
    ] {
        let path = realm.path(path);
        keyraft.admin(Method::PUT, &path, Some(keyraft.read(&path).await?)).await?;
    }
    Ok(())
}

/// A resource server with the unsupported pattern in its policy `outsiders`.
fn resource_server() -> Value {
    let config = json!({"targetClaim": "team", "pattern": POSSESSIVE});
    let policy = json!({"id": "outsiders", "name": "outsiders", "type": "regex", "logic": "NEGATIVE", "config": config});
    json!({
        "id": "ledger", "clientId": "ledger", "serviceAccountsEnabled": true, "authorizationServicesEnabled": true,
        "authorizationSettings": {"policies": [policy]},
    })
}

#[tokio::test]
async fn authorization_policy_keeps_its_unsupported_pattern_when_saved_again() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("stored-policy", json!({"clients": [resource_server()]})).await?;
    let generic = "/clients/ledger/authz/resource-server/policy/outsiders";
    let typed = "/clients/ledger/authz/resource-server/policy/regex/outsiders";

    // The first two requests find the policy as an import stores it, and the others as release 0.2.0 did.
    for path in [typed, generic, typed, generic] {
        let path = realm.path(path);
        keyraft.admin(Method::PUT, &path, Some(keyraft.read(&path).await?)).await?;
        assert_eq!(keyraft.read(&realm.path(generic)).await?["config"]["pattern"], POSSESSIVE, "{path}");
    }

    let stored = keyraft.read(&realm.path(generic)).await?;
    for (path, update) in [
        (typed, json!({"name": "outsiders"})),
        (generic, json!({"name": "outsiders", "type": "regex", "config": {}})),
    ] {
        keyraft.admin(Method::PUT, &realm.path(path), Some(update)).await?;
        assert_eq!(keyraft.read(&realm.path(generic)).await?["config"], stored["config"], "{path}");
    }

    for (pattern, expected) in [("(?<=a)b", 400), ("[a-z]+a", 201), (POSSESSIVE, 400)] {
        let policy = json!({"name": "outsiders", "targetClaim": "team", "pattern": pattern});
        assert_eq!(status(&realm, Method::PUT, typed, &policy).await?, expected, "{pattern}");
    }
    Ok(())
}

/// Returns the output of `keyraft doctor`.
pub(crate) fn doctor(site: &Site) -> Result<String> {
    let mut command = crate::operations::start_and_stop::binary();
    command.args(["doctor", "--dev"]).envs(site.settings(&[])).env("KEYRAFT_DATA_DIR", site.path("data"));
    Ok(String::from_utf8(command.output()?.stdout)?)
}

#[crate::ci_test]
fn doctor_names_an_authorization_policy_with_an_unsupported_pattern() -> Result<()> {
    let site = Site::new()?;
    site.import(&json!({"realm": "shop", "clients": [resource_server()]}))?;

    let report = doctor(&site)?;

    assert!(report.contains("policy outsiders of the client ledger has the regular expression"), "{report}");
    Ok(())
}

#[crate::ci_test]
fn import_and_doctor_report_unsupported_patterns() -> Result<()> {
    let site = Site::new()?;
    let mut file = realm_with(POSSESSIVE);
    (file["realm"], file["passwordPolicy"]) = ("shop".into(), format!("regexPattern({POSSESSIVE})").into());

    let report = site.import(&file)?;

    assert_eq!(report.matches("has the regular expression").count(), 7, "{report}");
    let report = doctor(&site)?;
    assert_eq!(report.matches(POSSESSIVE).count(), 9, "{report}");
    Ok(())
}

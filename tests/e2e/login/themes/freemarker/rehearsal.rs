//! `keyraft migrate check` renders themes with a realm's own clients and identity providers.

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use super::Themes;
use crate::operations::start_and_stop::binary;

/// Fails only for the provider `corp` in line 1, and for the client `legacy` in line 2.
const LOGIN: &str = r#"<#list social.providers as p><#if p.alias == "corp">${p.missing}</#if></#list>
<#if client.clientId == "legacy">${client.missing}</#if>"#;

fn exported(name: &str, more: &Value) -> Value {
    let config = json!({"kid": ["k"], "secret": ["A".repeat(86)], "algorithm": ["HS512"]});
    let key = json!({"name": "hmac", "providerId": "hmac-generated", "config": config});
    let realm = json!({"id": name, "realm": name, "keycloakVersion": "26.7.3",
                       "components": {"org.keycloak.keys.KeyProvider": [key]}});
    keyraft_harness::provider::overridden(realm, more)
}

#[test]
fn migrate_check_finds_the_faults_that_only_a_realms_own_data_causes() -> Result<()> {
    let provider = |alias: &str| json!([{"alias": alias, "providerId": "github", "enabled": true, "config": {"clientId": "c", "clientSecret": "s"}}]);
    let client =
        |id: &str| json!({"clientId": id, "publicClient": true, "attributes": {"login_theme": "acme"}});
    // So many clients that the last one gets only the login form.
    let mut many: Vec<_> = (0..30).map(|number| client(&format!("app{number}"))).collect();
    many.push(client("legacy"));
    let realms = json!([
        exported("a", &json!({"loginTheme": "acme", "identityProviders": provider("corp")})),
        exported("b", &json!({"loginTheme": "acme", "identityProviders": provider("other")})),
        exported("c", &json!({"clients": many})),
        exported("d", &json!({"emailTheme": "mail"})),
    ]);
    let themes = Themes::with(&[
        ("acme/login/theme.properties", "parent=keycloak"),
        ("acme/login/login.ftl", LOGIN),
        ("mail/email/theme.properties", "parent=base"),
        ("mail/email/text/password-reset.ftl", "${contract.number}"),
        ("all.json", &realms.to_string()),
    ])?
    .and_parents()?;

    let output = binary()
        .args(["migrate", "check", "--export", "all.json", "--format", "json"])
        .env("KEYRAFT_THEMES_DIR", themes.0.path())
        .current_dir(themes.0.path())
        .output()?;

    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let report: Value = serde_json::from_slice(&output.stdout)?;
    let realms = &report["realms"];
    for (index, expected) in [
        (0, r#"theme "acme" fails in "login.ftl" for "account""#),
        (0, "acme/login/login.ftl:1"),
        (2, r#"for "legacy": acme/login/login.ftl:2"#),
        (3, "mail/email/text/password-reset.ftl:1"),
    ] {
        let blockers = realms[index]["blocks"].as_array().context("no blockers")?;
        let problems: Vec<_> = blockers.iter().filter_map(|blocker| blocker["problem"].as_str()).collect();
        assert!(problems.len() == 1 && problems[0].contains(expected), "{expected}: {report:#}");
    }
    assert_eq!(realms[1]["ready"], true, "{report:#}");
    assert!(realms[1]["works"].to_string().contains("has rendered pages"), "{report:#}");
    assert!(realms[1]["differs"].to_string().contains("its parents lack"), "{report:#}");
    assert!(realms[2]["untried"].to_string().contains("for further clients (6)"), "{report:#}");
    Ok(())
}

//! A realm of Keycloak 26.8, exported for either release.

use anyhow::Result;
use serde_json::{Value, json};

use super::site::Site;

/// `acme` and `zeta` share the provider `corp`, and `guests` admits nobody by itself.
fn realm() -> Value {
    let domain = |name: &str| json!({"name": name, "verified": false, "identityProviderAlias": "corp", "autoRedirect": true});
    let link = |id: &str, joins: bool, kind: &str| json!({"organizationId": id, "autoMembership": joins, "membershipType": kind});
    let provider = |alias: &str, links: Value| json!({"alias": alias, "providerId": "github", "config": {"clientId": "c"}, "organizationLinks": links});
    json!({
        "realm": "shop", "keycloakVersion": "26.8.2", "organizationsEnabled": true,
        "organizations": [
            {"id": "acme", "name": "acme", "alias": "acme", "domains": [domain("acme.test")]},
            {"id": "zeta", "name": "zeta", "alias": "zeta", "domains": [domain("zeta.test")]},
        ],
        "identityProviders": [
            provider("corp", json!([link("acme", true, "MANAGED"), link("zeta", true, "UNMANAGED")])),
            provider("guests", json!([link("zeta", false, "UNMANAGED")])),
        ],
    })
}

#[crate::ci_test]
fn links_and_protections_of_26_8_survive_a_backup() -> Result<()> {
    let site = Site::new()?;
    let report = site.import(&realm())?;
    let first = site.export("shop")?;

    site.import(&first)?;

    let second = site.export("shop")?;
    assert!(!report.contains("unknown") && !report.contains("Not supported"), "{report}");
    for pointer in [
        "/keycloakVersion",
        "/organizations/0/domains",
        "/organizations/1/domains",
        "/identityProviders/0/organizationLinks",
        "/identityProviders/1/organizationLinks",
    ] {
        assert_eq!(second.pointer(pointer), realm().pointer(pointer), "{pointer}");
    }
    assert_eq!(second["attributes"]["keyraft.admin-protections"], "true");
    Ok(())
}

#[test]
fn export_for_26_7_has_none_of_the_newer_fields_and_names_what_is_lost() -> Result<()> {
    let site = Site::new()?;
    site.import(&realm())?;

    let warnings = site.run("export --realm shop --file old.json --keycloak-version 26.7")?;

    let text = std::fs::read_to_string(site.path("old.json"))?;
    for field in ["organizationLinks", "autoRedirect", "identityProviderAlias"] {
        assert!(!text.contains(field), "{field}");
    }
    let export: Value = serde_json::from_str(&text)?;
    let corp = &export["identityProviders"][0];
    let [acme, zeta] = [0, 1].map(|index| &export["organizations"][index]["identityProviders"]);
    assert_eq!([&export["keycloakVersion"], &acme[0]["alias"]], ["26.7.3", "corp"]);
    assert_eq!(corp["config"]["kc.org.domain"], "acme.test");
    assert_eq!(corp["config"]["kc.org.broker.redirect.mode.email-matches"], "true");
    assert_eq!(*zeta, Value::Null, "26.7 would make the guests members");
    assert!(
        warnings.contains("only to its first organization") && warnings.contains("only by invitation"),
        "{warnings}"
    );
    Ok(())
}

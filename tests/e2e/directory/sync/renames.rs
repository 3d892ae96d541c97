//! No rename or move takes a directory's users out of a rule.

use anyhow::Result;
use http::Method;
use keyraft_harness::ldap::OpenLdap;
use serde_json::json;

use super::{FULL, Lab};
use crate::{keyraft, second_factor::REQUIRED};

impl Lab<'_> {
    async fn rename(&self, path: &str, name: &str) -> Result<u16> {
        Ok(self.call(Method::PUT, path, json!({"name": name})).await?.status)
    }
}

#[tokio::test]
async fn ldap_group_that_a_rule_depends_on_keeps_the_name_and_place_of_its_entry() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = keyraft().await?;
    let office_dn = ldap.group("office", &[&ldap.group("finance", &[])?])?;
    ldap.group("plain", &[])?;
    let lab = Lab::new(&keyraft, &ldap, "renamed-groups", json!({})).await?;
    let settings =
        json!({"groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "preserve.group.inheritance": "true"});
    lab.mapper("group-ldap-mapper", settings).await?;
    lab.sync(FULL).await?;
    let local = lab.realm.create("/groups", json!({"name": "local"})).await?;
    lab.realm.create(&format!("/groups/{local}/children"), json!({"name": "finance"})).await?;
    let rule = json!({REQUIRED: "listed", "keyraft.second-factor.groups": "/office/finance##/local"});
    lab.realm.change(json!({"attributes": rule})).await?;

    for (path, name, status) in [
        ("office/finance", "money", 400),
        ("office/finance", "finance", 204),
        ("office", "bureau", 400),
        ("plain", "simple", 204),
        ("local/finance", "money", 204),
        ("local", "ours", 204),
    ] {
        let id = lab.id(&format!("/group-by-path/{path}")).await?;
        assert_eq!(lab.rename(&format!("/groups/{id}"), name).await?, status, "{path} to {name}");
    }

    let finance = json!({"id": lab.id("/group-by-path/office/finance").await?, "name": "finance"});
    assert_eq!(lab.call(Method::POST, "/groups", finance.clone()).await?.status, 400);
    ldap.apply(&format!("dn: {office_dn}\nchangetype: delete\n"))?;
    assert_eq!(lab.call(Method::POST, "/groups", finance).await?.status, 204);
    Ok(())
}

#[tokio::test]
async fn ldap_role_that_a_rule_depends_on_keeps_the_name_of_its_entry() -> Result<()> {
    let Some(mut ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = keyraft().await?;
    ldap.group("finance", &[])?;
    ldap.group("plain", &[])?;
    let lab = Lab::new(&keyraft, &ldap, "renamed-roles", json!({})).await?;
    lab.mapper("role-ldap-mapper", json!({"roles.dn": OpenLdap::GROUPS, "mode": "READ_ONLY"})).await?;
    lab.sync(FULL).await?;
    lab.realm.create("/roles", json!({"name": "local"})).await?;
    let rule = json!({REQUIRED: "listed", "keyraft.second-factor.realm-roles": "finance##local"});
    lab.realm.change(json!({"attributes": rule})).await?;

    assert_eq!(lab.rename("/roles/finance", "money").await?, 400);
    assert_eq!(lab.rename("/roles/local", "ours").await?, 204);

    ldap.stop().await?;
    assert_eq!(lab.rename("/roles/plain", "simple").await?, 204);
    assert_eq!(lab.rename("/roles/finance", "money").await?, 503);
    lab.set(&lab.provider, "enabled", "false").await?;
    assert_eq!(lab.rename("/roles/finance", "money").await?, 204);
    Ok(())
}

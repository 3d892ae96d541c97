//! No rename or move takes a directory's users out of a rule.

use anyhow::Result;
use http::Method;
use keyraft_harness::ldap::OpenLdap;
use serde_json::json;

use super::{FULL, Lab};
use crate::{keyraft, login::second_factor::REQUIRED, support::shop::Shop};

impl Lab<'_> {
    async fn rename(&self, path: &str, name: &str) -> Result<u16> {
        Ok(self.call(Method::PUT, path, json!({"name": name})).await?.status)
    }
}

fn rename_entry(ldap: &OpenLdap, from: &str, to: &str) -> Result<()> {
    let groups = OpenLdap::GROUPS;
    ldap.apply(&format!("dn: cn={from},{groups}\nchangetype: modrdn\nnewrdn: cn={to}\ndeleteoldrdn: 1\n"))
}

async fn password_suffices(shop: &Shop<'_>, name: &str) -> Result<bool> {
    let form = [("grant_type", "password"), ("username", name), ("password", OpenLdap::PASSWORD)];
    let answer = shop.token(&form).await?;
    assert!(answer.status == 200 || answer.body.to_string().contains("second factor"), "{}", answer.body);
    Ok(answer.status == 200)
}

#[tokio::test]
async fn entry_that_is_renamed_in_the_directory_keeps_its_members_under_the_rule() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = keyraft().await?;
    let ann = ldap.person("ann")?;
    let bob = ldap.person("bob")?;
    let (groups, roles) = ("keyraft.second-factor.groups", "keyraft.second-factor.realm-roles");

    // The entry's name, the mapper, the rule's list, whether the new name is taken here, and the list afterwards.
    for (name, kind, list, is_taken, expected) in [
        ("free", "group", groups, false, "/free2"),
        ("taken", "group", groups, true, "/taken"),
        ("role", "role", roles, false, "role"),
    ] {
        for syncs in [false, true] {
            let new_name = format!("{name}2");
            ldap.group(name, &[&ann])?;
            let lab = Lab::new(&keyraft, &ldap, &format!("{name}-{syncs}"), json!({})).await?;
            let shop = Shop::open(&lab.realm, "shop").await?;
            let settings = json!({
                format!("{kind}s.dn"): OpenLdap::GROUPS, "mode": "READ_ONLY",
                "drop.non.existing.groups.during.sync": syncs.to_string(),
            });
            lab.mapper(&format!("{kind}-ldap-mapper"), settings).await?;
            // It exists before the mapper first meets its entry, as one that an earlier release has stored.
            lab.realm.create(&format!("/{kind}s"), json!({"name": name})).await?;
            let listed = if kind == "group" { format!("/{name}") } else { name.to_owned() };
            lab.realm.change(json!({"attributes": {REQUIRED: "listed", list: listed}})).await?;
            assert!(!password_suffices(&shop, "ann").await?);
            if is_taken {
                lab.realm.create("/groups", json!({"name": new_name})).await?;
            }

            rename_entry(&ldap, name, &new_name)?;
            if syncs {
                lab.sync(FULL).await?;
            }

            let case = format!("{name}, sync: {syncs}");
            assert!(!password_suffices(&shop, "ann").await?, "{case}");
            assert_eq!(lab.read("").await?["attributes"][list], expected, "{case}");
            let export =
                lab.call(Method::POST, "/partial-export?exportGroupsAndRoles=true", json!(null)).await?;
            assert!(export.status == 200 && !export.body.to_string().contains("_ldap"), "{case}");

            let entry = format!("cn={new_name},{}", OpenLdap::GROUPS);
            ldap.replace(&entry, "member", &[&bob])?;
            assert!(
                password_suffices(&shop, "ann").await? && !password_suffices(&shop, "bob").await?,
                "{case}"
            );
            ldap.delete(&entry)?;
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn renamed_or_replaced_parent_keeps_the_rule_of_its_subgroup_and_a_plain_entry_is_a_new_group()
-> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    let keyraft = keyraft().await?;
    let finance = ldap.group("finance", &[&ldap.person("ann")?])?;
    ldap.group("office", &[&finance])?;
    ldap.group("plain", &[&ldap.person("bob")?])?;
    let lab = Lab::new(&keyraft, &ldap, "renamed-parent", json!({})).await?;
    let shop = Shop::open(&lab.realm, "shop").await?;
    let settings =
        json!({"groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "preserve.group.inheritance": "true"});
    lab.mapper("group-ldap-mapper", settings).await?;
    lab.sync(FULL).await?;
    let rule = json!({REQUIRED: "listed", "keyraft.second-factor.groups": "/office/finance"});
    lab.realm.change(json!({"attributes": rule})).await?;
    let id = lab.id("/group-by-path/office/finance").await?;

    rename_entry(&ldap, "office", "bureau")?;
    rename_entry(&ldap, "plain", "simple")?;
    lab.sync(FULL).await?;

    assert_eq!(lab.id("/group-by-path/bureau/finance").await?, id);
    assert_eq!(lab.listed("/groups", "name").await?, ["bureau", "plain", "simple"]);
    assert!(!password_suffices(&shop, "ann").await? && password_suffices(&shop, "bob").await?);

    ldap.delete(&format!("cn=bureau,{}", OpenLdap::GROUPS))?;
    ldap.group("holding", &[&finance])?;
    lab.sync(FULL).await?;

    assert_eq!(lab.id("/group-by-path/holding/finance").await?, id);
    assert!(!password_suffices(&shop, "ann").await?);
    Ok(())
}

#[crate::ci_test]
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

#[crate::ci_test]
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

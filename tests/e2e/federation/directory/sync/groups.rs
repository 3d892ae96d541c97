//! `group-ldap-mapper` and `hardcoded-ldap-group-mapper`.

use anyhow::Result;
use http::Method;
use keyraft_harness::ldap::OpenLdap;
use serde_json::{Value, json};

use super::{FULL, Lab, people};
use crate::keyraft;

const MAPPER: &str = "group-ldap-mapper";
const NONE: [&str; 0] = [];

impl Lab<'_> {
    async fn group(&self, path: &str) -> Result<String> {
        self.id(&format!("/group-by-path/{path}")).await
    }

    async fn members(&self, path: &str) -> Result<Vec<String>> {
        self.listed(&format!("/groups/{}/members", self.group(path).await?), "username").await
    }

    /// The admin API's path of a user's membership in a group.
    async fn membership(&self, user: &str, group: &str) -> Result<String> {
        Ok(format!("/users/{}/groups/{}", self.user(user).await?, self.group(group).await?))
    }
}

#[crate::ci_test]
async fn ldap_groups_keep_their_hierarchy_and_follow_the_directory() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    let dns = people(&ldap, 12)?;
    let night = ldap.group("night", &[&dns[0], &dns[11]])?;
    let staff = ldap.group("staff", &[&night, &dns[1]])?;
    let old = ldap.group("old", &[&dns[2]])?;
    ldap.replace(&staff, "description", &["All of us"])?;
    let lab = Lab::new(&keyraft, &ldap, "sync-groups", json!({})).await?;
    lab.realm.create("/groups", json!({"name": "ldap"})).await?;
    lab.realm.create("/groups", json!({"name": "local"})).await?;
    let settings = json!({
        "groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "groups.path": "/ldap", "preserve.group.inheritance": "true",
        "mapped.group.attributes": "description", "drop.non.existing.groups.during.sync": "true",
    });
    let mapper = lab.mapper(MAPPER, settings).await?;
    let import = format!("mappers/{mapper}/sync?direction=fedToKeycloak");

    lab.user("u0").await?;
    assert_eq!(
        lab.members("ldap/staff/night").await?,
        ["u0", "u11"],
        "a look-up creates the group with its ancestors"
    );
    assert_eq!(lab.sync(&import).await?, "1 imported groups, 2 updated groups, 0 removed groups");
    lab.sync(FULL).await?;
    assert_eq!(lab.members("ldap/staff/night").await?, ["u0", "u11"]);
    assert_eq!(
        lab.read("/group-by-path/ldap/staff").await?["attributes"],
        json!({"description": ["All of us"]})
    );
    let of_users = ldap.log().lines().filter(|line| line.contains("(member=uid=")).count();
    assert!(of_users < 6, "{of_users} searches for the groups of 12 users");

    let refused = lab.call(Method::DELETE, &lab.membership("u1", "ldap/staff").await?, Value::Null).await?;
    assert_eq!(
        refused.refusal(),
        (400, "Not possible to delete LDAP group mappings as mapper mode is READ_ONLY")
    );
    assert_eq!(
        lab.call(Method::PUT, &lab.membership("u3", "ldap/staff").await?, Value::Null).await?.status,
        204
    );
    assert_eq!(ldap.values(&staff, "member")?.len(), 2);
    ldap.replace(&staff, "member", &[&night])?;
    ldap.delete(&old)?;
    assert_eq!(lab.sync(&import).await?, "0 imported groups, 2 updated groups, 1 removed groups");
    lab.sync(FULL).await?;
    assert_eq!(lab.members("ldap/staff").await?, ["u3"], "only the directory's membership has ended");
    lab.group("local").await?;

    let missing = format!("cn=gone,{}", OpenLdap::GROUPS);
    let other = ldap.group("other", &[])?;
    for (group, member, cause) in
        [(&other, &night, "several parents"), (&night, &staff, "cycle"), (&other, &missing, "does not exist")]
    {
        let members = ldap.values(group, "member")?;
        ldap.replace(group, "member", &[member])?;
        let refused = lab.try_sync(&import).await?;
        assert_eq!((refused.status, refused.text("errorMessage")?), (400, "GroupsMultipleParents"));
        assert!(refused.text("error_description")?.contains(cause), "{}", refused.body);
        ldap.replace(group, "member", &members.iter().map(String::as_str).collect::<Vec<_>>())?;
    }
    ldap.replace(&other, "member", &[&missing])?;
    lab.set(&mapper, "ignore.missing.groups", "true").await?;
    assert_eq!(lab.sync(&import).await?, "1 imported groups, 2 updated groups, 0 removed groups");

    lab.set(&mapper, "groups.dn", &format!("ou=gone,{}", OpenLdap::SUFFIX)).await?;
    assert_eq!(lab.try_sync(FULL).await?.text("errorMessage")?, "NameNotFound");
    assert_eq!(lab.members("ldap/staff/night").await?, ["u0", "u11"], "a failed search drops nothing");
    Ok(())
}

#[crate::ci_test]
async fn ldap_groups_are_found_by_member_of_and_by_uid_and_imported_once() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    let dns = people(&ldap, 6)?;
    let named = ldap.group("named", &[&dns[0], &dns[5]])?;
    ldap.group("filtered", &[&dns[0]])?;
    let posix = format!("cn=posix,{}", OpenLdap::GROUPS);
    ldap.apply(&format!("dn: {posix}\nobjectClass: posixGroup\ncn: posix\ngidNumber: 1\nmemberUid: u1\n"))?;
    let lab = Lab::new(&keyraft, &ldap, "sync-strategies", json!({})).await?;
    let by_member_of = json!({
        "groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "groups.ldap.filter": "(!(cn=filtered))",
        "user.roles.retrieve.strategy": "GET_GROUPS_FROM_USER_MEMBEROF_ATTRIBUTE",
    });
    lab.mapper(MAPPER, by_member_of).await?;
    let by_uid = json!({
        "groups.dn": OpenLdap::GROUPS, "mode": "IMPORT", "group.object.classes": "posixGroup",
        "membership.ldap.attribute": "memberUid", "membership.attribute.type": "UID",
    });
    lab.mapper(MAPPER, by_uid).await?;
    lab.realm.create("/groups", json!({"name": "everyone"})).await?;
    let hardcoded = lab.mapper("hardcoded-ldap-group-mapper", json!({"group": "/everyone"})).await?;

    lab.sync(FULL).await?;

    assert_eq!(lab.listed("/groups", "name").await?, ["everyone", "named", "posix"]);
    assert_eq!(lab.members("named").await?, ["u0", "u5"]);
    assert_eq!(lab.members("posix").await?, ["u1"]);
    assert_eq!(lab.members("everyone").await?.len(), 6);
    let refused = lab.call(Method::DELETE, &lab.membership("u1", "everyone").await?, Value::Null).await?;
    assert_eq!(refused.refusal(), (400, "Not possible to delete group. It's hardcoded by LDAP mapper"));

    ldap.delete(&named)?;
    ldap.replace(&posix, "memberUid", &["u2"])?;
    lab.call(Method::DELETE, &format!("/components/{hardcoded}"), Value::Null).await?;
    lab.sync(FULL).await?;
    assert_eq!(lab.members("named").await?, NONE);
    assert_eq!(lab.members("everyone").await?, NONE);
    assert_eq!(lab.members("posix").await?, ["u1"]);
    Ok(())
}

#[crate::ci_test]
async fn ldap_only_groups_are_written_to_the_directory() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    let dns = people(&ldap, 1)?;
    let lab =
        Lab::new(&keyraft, &ldap, "sync-write", json!({"editMode": "WRITABLE", "syncRegistrations": "true"}))
            .await?;
    let settings =
        json!({"groups.dn": OpenLdap::GROUPS, "mode": "LDAP_ONLY", "preserve.group.inheritance": "true"});
    let mapper = lab.mapper(MAPPER, settings).await?;
    let top = lab.realm.create("/groups", json!({"name": "top"})).await?;
    let children = format!("/groups/{top}/children");
    lab.realm.create(&children, json!({"name": "leaf"})).await?;
    let [top_dn, leaf, second] =
        ["top", "leaf", "second"].map(|name| format!("cn={name},{}", OpenLdap::GROUPS));
    let membership = lab.membership("u0", "top/leaf").await?;

    assert_eq!(lab.call(Method::PUT, &membership, Value::Null).await?.status, 204);
    assert!(
        ldap.values(&leaf, "member")?.contains(&dns[0]) && ldap.values(&top_dn, "member")?.contains(&leaf)
    );
    lab.sync(FULL).await?;
    assert_eq!(lab.members("top/leaf").await?, ["u0"]);
    ldap.replace(&leaf, "member", &[&dns[0]])?;
    assert_eq!(lab.call(Method::DELETE, &membership, Value::Null).await?.status, 204);
    assert_eq!(ldap.values(&leaf, "member")?, ["cn=empty-membership-placeholder"]);
    assert_eq!(lab.members("top/leaf").await?, NONE);

    lab.call(Method::PUT, &format!("/default-groups/{top}"), Value::Null).await?;
    lab.realm.create("/users", json!({"username": "new", "groups": ["/top/leaf"]})).await?;
    lab.sync(FULL).await?;
    for (dn, path) in [(&top_dn, "top"), (&leaf, "top/leaf")] {
        assert!(ldap.values(dn, "member")?.contains(&OpenLdap::person_dn("new")), "{path}");
        assert_eq!(lab.members(path).await?, ["new"]);
    }

    let stale = ldap.group("stale", &[])?;
    lab.realm.create(&children, json!({"name": "second"})).await?;
    lab.set(&mapper, "drop.non.existing.groups.during.sync", "true").await?;
    let export = format!("mappers/{mapper}/sync?direction=keycloakToFed");
    assert_eq!(
        lab.sync(&export).await?,
        "1 groups imported to LDAP, 2 groups updated to LDAP, 1 groups removed from LDAP"
    );
    assert!(ldap.values(&top_dn, "member")?.contains(&second) && ldap.entry(&stale)?.is_none());

    lab.realm.create("/groups", json!({"name": "leaf"})).await?;
    assert_eq!(lab.call(Method::PUT, &lab.membership("u0", "leaf").await?, Value::Null).await?.status, 400);
    assert_eq!(lab.try_sync(&export).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn ldap_sync_keeps_and_reports_a_missing_group_that_a_rule_depends_on() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    ldap.group("staff", &[])?;
    let lab = Lab::new(&keyraft, &ldap, "sync-rules", json!({})).await?;
    let outer = lab.realm.create("/groups", json!({"name": "outer"})).await?;
    for name in ["guarded", "plain"] {
        lab.realm.create(&format!("/groups/{outer}/children"), json!({"name": name})).await?;
    }
    let rule = json!({crate::login::second_factor::REQUIRED: "listed", "keyraft.second-factor.groups": "/outer/guarded"});
    lab.realm.change(json!({"attributes": rule})).await?;
    let settings = json!({
        "groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "drop.non.existing.groups.during.sync": "true",
    });
    let mapper = lab.mapper(MAPPER, settings).await?;

    let result = lab.try_sync(&format!("mappers/{mapper}/sync?direction=fedToKeycloak")).await?;

    assert_eq!((&result.body["removed"], &result.body["failed"]), (&json!(1), &json!(2)), "{}", result.body);
    assert!(result.text("status")?.contains("2 groups kept"), "{}", result.body);
    assert_eq!(lab.listed(&format!("/groups/{outer}/children"), "name").await?, ["guarded"]);
    Ok(())
}

#[crate::ci_test]
async fn ldap_members_of_groups_and_roles_include_those_not_yet_imported() -> Result<()> {
    let (Some(mut ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    let dns = people(&ldap, 4)?;
    let staff = ldap.group("staff", &[&dns[0], &dns[1], "uid=u3,dc=elsewhere"])?;
    ldap.apply(&format!(
        "dn: cn=posix,{}\nobjectClass: posixGroup\ngidNumber: 1\nmemberUid: u2\n",
        OpenLdap::GROUPS
    ))?;
    let lab = Lab::new(&keyraft, &ldap, "sync-members", json!({})).await?;
    let groups = json!({"groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY"});
    let roles = json!({
        "roles.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "role.object.classes": "posixGroup",
        "membership.ldap.attribute": "memberUid", "membership.attribute.type": "UID", "use.realm.roles.mapping": "true",
    });
    for id in [lab.mapper(MAPPER, groups).await?, lab.mapper("role-ldap-mapper", roles).await?] {
        lab.sync(&format!("mappers/{id}/sync?direction=fedToKeycloak")).await?;
    }

    assert_eq!(lab.members("staff").await?, ["u0", "u1"]);
    assert_eq!(lab.listed("/roles/posix/users", "username").await?, ["u2"]);
    assert_eq!(lab.read("/users/count").await?, 3, "a member's namesake is not imported");
    ldap.replace(&staff, "member", &[&dns[0], &dns[1], &dns[2]])?;
    assert_eq!(lab.members("staff").await?, ["u0", "u1", "u2"]);
    ldap.stop().await?;
    assert_eq!(lab.members("staff").await?, ["u0", "u1", "u2"]);
    Ok(())
}

#[tokio::test]
async fn ldap_group_with_the_path_of_another_is_left_out() -> Result<()> {
    let (Some(ldap), keyraft) = (OpenLdap::start().await?, keyraft().await?) else { return Ok(()) };
    let dns = people(&ldap, 2)?;
    ldap.group("staff/night", &[&dns[0]])?;
    ldap.group("local/team", &[&dns[0]])?;
    let night = ldap.group("night", &[&dns[1]])?;
    ldap.group("staff", &[&night])?;
    let lab = Lab::new(&keyraft, &ldap, "sync-paths", json!({})).await?;
    let local = lab.realm.create("/groups", json!({"name": "local"})).await?;
    lab.realm.create(&format!("/groups/{local}/children"), json!({"name": "team"})).await?;
    let settings =
        json!({"groups.dn": OpenLdap::GROUPS, "mode": "READ_ONLY", "preserve.group.inheritance": "true"});
    let mapper = lab.mapper(MAPPER, settings).await?;

    let status = lab.sync(&format!("mappers/{mapper}/sync?direction=fedToKeycloak")).await?;
    lab.sync(FULL).await?;

    assert!(status.ends_with("2 groups left out because another group has the same path"), "{status}");
    assert_eq!(lab.members("staff/night").await?, ["u1"]);
    assert_eq!(lab.listed(&format!("/users/{}/groups", lab.user("u0").await?), "name").await?, NONE);
    Ok(())
}

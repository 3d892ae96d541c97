//! Changes made through the admin API survive backup and restore.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

use super::site::Site;
use crate::operations::start_and_stop::{RESCUE, Server};

/// A server with the realm `shop`.
struct Shop {
    server: Server,
    keyraft: Keyraft,
    site: Site,
}

impl Shop {
    async fn with(mut realm: Value) -> Result<Self> {
        let site = Site::new()?;
        realm["realm"] = json!("shop");
        site.write("data/import/shop.json", &realm)?;
        Self::at(site).await
    }

    async fn at(site: Site) -> Result<Self> {
        let server = site.start(&[("KC_BOOTSTRAP_ADMIN_PASSWORD", RESCUE)]).await?;
        let keyraft = Keyraft::at(&server.base, "admin", RESCUE)?;
        Ok(Self { server, keyraft, site })
    }

    /// The same after it was replaced by its backup.
    async fn restored(self) -> Result<Self> {
        drop(self.server);
        self.site.run("export --dir out")?;
        self.site.run("import --dir out")?;
        Self::at(self.site).await
    }

    async fn put(&self, path: &str, body: Option<Value>) -> Result<()> {
        self.keyraft.admin(Method::PUT, &format!("/admin/realms/shop{path}"), body).await.map(drop)
    }

    /// Returns one field of each element of a list.
    async fn each(&self, path: &str, member: &str) -> Result<Vec<Value>> {
        let list = self.keyraft.read(&format!("/admin/realms/shop{path}")).await?;
        Ok(list.as_array().context("no list")?.iter().map(|item| item[member].clone()).collect())
    }
}

#[crate::ci_test]
async fn groups_of_an_organization_stay_its_own_with_their_members_and_roles() -> Result<()> {
    let below = json!([{ "id": "night", "name": "night", "realmRoles": ["guard"] }]);
    let shop = Shop::with(json!({
        "organizationsEnabled": true,
        "groups": [{ "id": "realms", "name": "admins" }],
        "users": [{ "id": "alice", "username": "alice" }],
        "organizations": [{
            "id": "acme", "name": "acme", "groups": [{ "id": "top", "name": "admins", "subGroups": below }],
            "members": [{ "username": "alice", "groups": ["night", "realms"] }],
        }],
    }))
    .await?;
    let groups = "/organizations/acme/groups";
    shop.put(&format!("{groups}/top/members/alice"), None).await?;

    let shop = shop.restored().await?;

    assert!(shop.each("/groups/realms/members", "id").await?.is_empty());
    assert_eq!(shop.each(&format!("{groups}/top/children"), "id").await?, ["night"]);
    assert_eq!(shop.each(&format!("{groups}/top/members"), "id").await?, ["alice"]);
    assert_eq!(shop.each(&format!("{groups}/night/members"), "id").await?, ["alice"]);
    assert_eq!(shop.each(&format!("{groups}/night/role-mappings/realm"), "name").await?, ["guard"]);
    Ok(())
}

#[crate::ci_test]
async fn two_groups_of_one_path_keep_their_own_members() -> Result<()> {
    let shop = Shop::with(json!({
        "groups": [{ "id": "flat", "name": "a/b" }, { "name": "a", "subGroups": [{ "id": "deep", "name": "b" }] }],
        "users": [{ "id": "alice", "username": "alice" }, { "id": "bob", "username": "bob" }],
    }))
    .await?;
    shop.put("/users/alice/groups/flat", None).await?;
    shop.put("/users/bob/groups/deep", None).await?;

    let shop = shop.restored().await?;

    assert_eq!(shop.each("/groups/flat/members", "username").await?, ["alice"]);
    assert_eq!(shop.each("/groups/deep/members", "username").await?, ["bob"]);
    Ok(())
}

#[crate::ci_test]
fn path_that_two_groups_have_is_refused_only_where_a_user_names_it() -> Result<()> {
    let site = Site::new()?;
    let groups = json!([{ "name": "a/b" }, { "name": "a", "subGroups": [{ "name": "b" }] }]);
    let users = json!([{ "username": "bob", "groups": ["/a/b"] }]);
    site.write("pair.json", &json!({ "realm": "shop", "groups": groups }))?;
    let report = site.ends(0, "import --file pair.json", &[])?;
    site.write("named.json", &json!({ "realm": "shop", "groups": groups, "users": users }))?;

    assert!(report.contains("gives two groups the same path"), "{report}");
    assert!(site.ends(1, "import --file named.json", &[])?.contains("two groups have the path"));
    Ok(())
}

#[crate::ci_test]
async fn steps_keep_their_own_configurations_of_one_alias() -> Result<()> {
    let config =
        |id: &str, alias: &str| json!({ "id": id, "alias": alias, "config": { "condUserRole": id } });
    let steps = [(1, "one"), (2, "two")].map(|(priority, alias)| {
        json!({ "authenticator": "conditional-user-role", "authenticatorConfig": alias, "priority": priority })
    });
    let shop = Shop::with(json!({
        "authenticatorConfig": [config("one", "one"), config("two", "two")],
        "authenticationFlows": [{ "alias": "f", "providerId": "basic-flow", "authenticationExecutions": steps }],
    }))
    .await?;
    shop.put("/authentication/config/two", Some(config("two", "one"))).await?;

    let shop = shop.restored().await?;

    assert_eq!(
        shop.each("/authentication/flows/f/executions", "authenticationConfig").await?,
        ["one", "two"]
    );
    Ok(())
}

#[crate::ci_test]
async fn users_with_duplicate_emails_survive_backup_and_restore() -> Result<()> {
    let users = ["alice", "bob"].map(|name| json!({ "username": name, "email": "home@x.org" }));
    let shop = Shop::with(json!({ "duplicateEmailsAllowed": true, "users": users })).await?;
    shop.put("", Some(json!({ "duplicateEmailsAllowed": false }))).await?;

    let shop = shop.restored().await?;

    assert_eq!(shop.each("/users", "email").await?, ["home@x.org", "home@x.org"]);
    Ok(())
}

#[crate::ci_test]
async fn realm_cannot_be_renamed_to_a_name_that_import_rejects() -> Result<()> {
    let shop = Shop::with(json!({})).await?;

    for name in ["o'shop", "100%", "a\"b", "<b>"] {
        let refused = shop.put("", Some(json!({ "realm": name }))).await.err().context(name)?;

        assert!(refused.to_string().contains("not allowed"), "{refused}");
    }
    Ok(())
}

#[test]
fn an_export_of_all_realms_names_the_file_of_one_that_is_gone() -> Result<()> {
    let site = Site::new()?;
    site.import(&json!({ "realm": "shop" }))?;
    site.write("out/old-realm.json", &json!({ "realm": "old" }))?;

    let said = site.run("export --dir out")?;

    assert!(said.contains("warning: out/old-realm.json") && !said.contains("warning: out/shop"), "{said}");
    assert!(site.path("out/old-realm.json").exists());
    Ok(())
}

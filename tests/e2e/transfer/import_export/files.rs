//! The handling of files and folders by `import` and `export`.

use std::{fs::Permissions, os::unix::fs::PermissionsExt as _};

use anyhow::Result;
use serde_json::{Value, json};

use super::site::{Site, sign_in};
use crate::{operations::start_and_stop::RESCUE, support::leaves::differences};

#[crate::ci_test]
async fn keycloak_export_imports_signs_in_and_exports_unchanged() -> Result<()> {
    let site = Site::new()?;
    let given: Value = serde_json::from_str(include_str!("../../../fixtures/rich-realm.json"))?;

    site.import(&given)?;
    let server = site.start(&[]).await?;

    assert_eq!(sign_in(&server, "rich", "alice", "alice-pass").await?, 200, "{}", server.child.log());
    assert_eq!(sign_in(&server, "rich", "alice", "not hers").await?, 400);
    drop(server);
    let found = differences(&given, &site.export("rich")?, &|_, _, _| false);
    assert!(found.is_empty(), "{}", found.join("\n"));
    Ok(())
}

#[crate::ci_test]
fn placeholder_default_is_reported_and_used_only_for_an_unset_variable() -> Result<()> {
    let site = Site::new()?;
    let realm = json!({ "realm": "shop", "clients": [{ "clientId": "till", "secret": "${TILL:changeme}" }] });

    let said = site.import(&realm)?;
    let with_default = site.export("shop")?.to_string();
    site.ends(0, "import --file in.json", &[("TILL", "the real one")])?;

    assert!(said.contains("$.clients[0].secret: TILL is not set") && !said.contains("changeme"), "{said}");
    assert!(with_default.contains(r#""secret":"changeme""#));
    assert!(site.export("shop")?.to_string().contains(r#""secret":"the real one""#));
    Ok(())
}

#[crate::ci_test]
fn users_of_an_export_are_not_substituted_and_get_no_advice() -> Result<()> {
    // The larger number is streamed.
    for count in [1, 2_001] {
        let site = Site::new()?;
        let user = |n| json!({ "username": format!("mia{n}"), "firstName": "${x:y} Ltd", "lastName": "${SHOP_SECRET}" });
        let realm = json!({ "realm": "shop", "displayName": "${TITLE}", "keycloakVersion": "26.7.3" });
        site.write("in/shop-realm.json", &realm)?;
        site.write("in/shop-users-0.json", &json!({ "users": (0..count).map(user).collect::<Vec<_>>() }))?;

        let said = site.ends(0, "import --dir in", &[("SHOP_SECRET", "operator-only"), ("TITLE", "Shop")])?;

        let back = site.export("shop")?;
        let mia = &back["users"][0];
        assert_eq!(
            [&back["displayName"], &mia["firstName"], &mia["lastName"]],
            ["Shop", "${x:y} Ltd", "${SHOP_SECRET}"]
        );
        assert!(!said.contains("SHOP_SECRET") && !said.contains("set the variables"), "{said}");
    }
    Ok(())
}

#[test]
fn a_literal_import_does_not_advise_setting_variables() -> Result<()> {
    let site = Site::new()?;

    let substituted = site.import(&json!({ "realm": "shop", "displayName": "${TITLE}" }))?;
    let literal = site.run("import --file in.json --import-literally=true")?;

    assert!(substituted.contains("set the variables"), "{substituted}");
    assert!(
        literal.contains("$.displayName: ${TITLE}") && !literal.contains("set the variables"),
        "{literal}"
    );
    Ok(())
}

#[crate::ci_test]
fn an_export_warns_of_protections_that_keycloak_ignores() -> Result<()> {
    let site = Site::new()?;
    let clients = json!([{ "clientId": "till", "attributes": { "keyraft.access.groups": "/staff" } }]);
    site.import(&json!({ "realm": "shop", "groups": [{ "name": "staff" }], "clients": clients }))?;

    let said = site.run("export --dir out")?;

    let warnings: Vec<_> = said.lines().filter(|line| line.contains("warning: realm")).collect();
    let expected = r#"realm "shop": Keycloak ignores keyraft.access.groups: it admits every user ("till")"#;
    assert!(matches!(warnings[..], [only] if only.ends_with(expected)), "{said}");
    Ok(())
}

#[crate::ci_test]
fn backup_is_restored_exactly() -> Result<()> {
    let site = Site::new()?;
    let clients = json!([{ "clientId": "till", "secret": "ab${cd}e" }]);
    site.write("in.json", &json!({ "realm": "shop", "displayName": "x${A:b}", "clients": clients }))?;
    site.run("import --file in.json --import-literally=true")?;

    site.run("export --realm shop --file backup.json")?;
    site.ends(0, "import --file backup.json", &[("A", "private"), ("cd", "private")])?;

    let back = site.export("shop")?.to_string();
    assert!(back.contains("ab${cd}e") && back.contains("x${A:b}"), "{back}");
    Ok(())
}

#[crate::ci_test]
fn federated_users_in_files_of_their_own_are_kept_reported_and_exported() -> Result<()> {
    let site = Site::new()?;
    let people = json!([{ "id": "f:ldap:x" }]);
    site.write("in/shop-realm.json", &json!({ "realm": "shop" }))?;
    site.write("in/shop-federated-users-0.json", &json!({ "realm": "shop", "federatedUsers": people }))?;

    let report = site.run("import --dir in")?;
    let listed = site.run("export --realm shop --dir out")?;
    site.run("import --dir out")?;

    assert!(report.contains("realm setting federatedUsers"), "{report}");
    assert!(listed.contains("shop-federated-users-0.json"), "{listed}");
    assert_eq!(site.export("shop")?["federatedUsers"], people);
    Ok(())
}

#[crate::ci_test]
fn an_export_over_an_earlier_one_leaves_neither_its_users_nor_its_modes() -> Result<()> {
    let site = Site::new()?;
    site.import(&json!({ "realm": "shop", "users": [{ "username": "alice" }] }))?;
    let stale = ["out/shop-users-1.json", "out/shop-federated-users-0.json"];
    for name in stale.into_iter().chain(["out/shop-realm.json", "out/shop-2-users-1.json"]) {
        site.write(name, &json!({}))?;
        std::fs::set_permissions(site.path(name), Permissions::from_mode(0o644))?;
    }

    site.run("export --realm shop --dir out")?;

    assert_eq!(stale.map(|name| site.path(name).exists()), [false, false]);
    assert!(site.path("out/shop-users-0.json").exists() && site.path("out/shop-2-users-1.json").exists());
    assert_eq!(site.path("out/shop-realm.json").metadata()?.permissions().mode() & 0o777, 0o600);
    Ok(())
}

#[crate::ci_test]
async fn broken_file_at_first_start_leaves_no_administrator_with_an_unknown_password() -> Result<()> {
    let site = Site::new()?;
    let lost = json!({ "realm": "shop", "users": [{ "username": "alice", "groups": ["/no"] }] });
    // Only the database finds this out.
    let twins = json!([{ "realm": "shop", "id": "one" }, { "realm": "bank", "id": "one" }]);
    for broken in [lost, twins] {
        site.write("data/import/shop.json", &broken)?;
        site.ends(1, "import --dir data/import", &[])?;
        let why = site.ends(1, "start-dev --import-realm --http-port=0 --http-management-port=0", &[])?;
        assert!(why.contains("nothing was imported"), "{why}");
    }

    site.write("data/import/shop.json", &json!({ "realm": "shop" }))?;
    let server = site.start(&[("KC_BOOTSTRAP_ADMIN_PASSWORD", RESCUE)]).await?;

    assert_eq!(sign_in(&server, "master", "admin", RESCUE).await?, 200, "{}", server.child.log());
    Ok(())
}

#[crate::ci_test]
async fn imported_master_gets_the_bootstrap_administrator_unless_it_has_users() -> Result<()> {
    let old = Site::new()?;
    old.import(&json!({ "realm": "shop" }))?;
    let mut master = old.export("master")?;
    for (people, status) in [(json!([]), 200), (json!([{ "username": "alice" }]), 400)] {
        let site = Site::new()?;
        master["users"] = people;
        site.write("data/import/master-realm.json", &master)?;

        let server = site.start(&[("KC_BOOTSTRAP_ADMIN_PASSWORD", RESCUE)]).await?;

        assert_eq!(sign_in(&server, "master", "admin", RESCUE).await?, status, "{}", server.child.log());
    }
    Ok(())
}

#[crate::ci_test]
async fn imported_master_without_roles_can_be_administered() -> Result<()> {
    let site = Site::new()?;
    site.write("data/import/master-realm.json", &json!({ "realm": "master", "enabled": true }))?;

    let server = site.start(&[("KC_BOOTSTRAP_ADMIN_PASSWORD", RESCUE)]).await?;

    let keyraft = keyraft_harness::Keyraft::at(&server.base, "admin", RESCUE)?;
    let realm = keyraft.realm("shop", json!({})).await?;
    realm.person("alice").await?;
    let included = keyraft.read("/admin/realms/master/roles/admin/composites").await?.to_string();
    assert!(included.contains("create-realm") && included.contains("manage-users"), "{included}");
    Ok(())
}

#[crate::ci_test]
fn import_error_names_the_invalid_user() -> Result<()> {
    let site = Site::new()?;
    let alice = json!({ "username": "alice", "email": "a@x.org" });
    site.write("in/shop-realm.json", &json!({ "realm": "shop", "users": [alice] }))?;
    for (bob, part) in [
        (json!({ "username": "bob", "email": "A@x.org" }), r#""alice" and "bob" share "a@x.org""#),
        (
            json!({ "username": "bob", "enabled": [3] }),
            r#"shop-users-1.json, line 1: $.users[0].enabled (user "bob")"#,
        ),
    ] {
        site.write("in/shop-users-1.json", &json!({ "realm": "shop", "users": [bob] }))?;

        let why = site.ends(1, "import --dir in", &[])?;

        assert!(why.contains(part), "{why}");
    }
    Ok(())
}

#[crate::ci_test]
fn mistaken_input_is_rejected_and_replaces_nothing() -> Result<()> {
    let site = Site::new()?;
    site.import(&json!({ "realm": "shop", "users": [{ "username": "alice" }] }))?;
    site.write("shop-users-0.json", &json!({ "realm": "shop", "users": [{ "username": "bob" }] }))?;
    site.write("twice.json", &json!([{ "realm": "shop" }, { "realm": "shop" }]))?;
    std::fs::create_dir(site.path("empty"))?;

    for (line, part) in [
        ("import --file shop-users-0.json", "--dir"),
        ("import --file twice.json", "is duplicated"),
        ("import --dir empty", "no realm in empty"),
    ] {
        let why = site.ends(1, line, &[])?;
        assert!(why.contains(part), "{why}");
    }

    assert_eq!(site.export("shop")?["users"][0]["username"], "alice");
    Ok(())
}

#[crate::ci_test]
fn empty_export_is_an_error() -> Result<()> {
    let site = Site::new()?;

    let why = site.ends(1, "export --file out.json", &[])?;

    assert!(why.contains("nothing to export"), "{why}");
    assert!(!site.path("out.json").exists());
    assert_eq!(std::fs::read_dir(site.path("data")).into_iter().flatten().count(), 0);
    Ok(())
}

#[crate::ci_test]
fn uma_role_that_a_user_of_a_file_names_is_no_default_role() -> Result<()> {
    let site = Site::new()?;
    site.import(
        &json!({ "realm": "shop", "users": [{ "username": "ann", "realmRoles": ["uma_authorization"] }] }),
    )?;

    let export = site.export("shop")?;
    let default = export["roles"]["realm"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|role| role["name"] == "default-roles-shop");
    assert_eq!(default.map(|role| &role["composites"]["realm"]), Some(&json!(["offline_access"])));
    Ok(())
}

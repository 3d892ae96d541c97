//! The spellings and values that an import and the admin API accept.

use std::os::unix::fs::symlink;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

use crate::{
    operations::start_and_stop::RESCUE,
    transfer::import_export::site::{Site, sign_in},
};

/// A user in the format of Keycloak 7, whose password is "old password".
fn old_user(name: &str) -> Value {
    let password = json!({
        "type": "password", "hashedSaltedValue": "Ww/TFc/bFaoGQvF9lA2RnifB7GZcZKKYXcjULnRm27c=", "salt": "c2FsdHNhbHRzYWx0c2FsdA==",
        "hashIterations": 1000, "algorithm": "pbkdf2-sha256", "digits": 0,
    });
    let attributes =
        json!({ "firstName": ["Old"], "lastName": "Timer", "email": [format!("{name}@x.org"), null] });
    json!({ "username": name, "enabled": true, "id": null, "attributes": attributes, "credentials": [null, password] })
}

#[crate::ci_test]
async fn import_and_admin_api_interpret_values_identically() -> Result<()> {
    let realm = |name: &str| {
        json!({
            "realm": name, "enabled": "true", "sslRequired": "NONE", "ssoSessionMaxLifespan": 2_592_000.0,
            "accessTokenLifespan": null, "defaultRole": null, "browserFlow": null, "directGrantFlow": null,
            "clients": [{ "clientId": "till", "secret": 7, "redirectUris": [null], "attributes": { "a": null } }],
            "roles": { "client": { "till": null } }, "users": [old_user("first")],
        })
    };
    let site = Site::new()?;
    site.write("data/import/file.json", &realm("file"))?;
    let server = site.start(&[("KC_BOOTSTRAP_ADMIN_PASSWORD", RESCUE)]).await?;
    let keyraft = Keyraft::at(&server.base, "admin", RESCUE)?;

    keyraft.admin(Method::POST, "/admin/realms", Some(realm("api"))).await?;
    let part =
        json!({ "users": [old_user("second")], "groups": [null], "roles": { "client": { "gone": null } } });
    keyraft.admin(Method::POST, "/admin/realms/api/partialImport", Some(part)).await?;
    let mut third = old_user("third");
    third["attributes"] = json!({});
    (third["firstName"], third["lastName"], third["email"]) = (json!("O"), json!("T"), json!("third@x.org"));
    keyraft.admin(Method::POST, "/admin/realms/api/users", Some(third)).await?;

    for (name, user) in [("file", "first"), ("api", "first"), ("api", "second"), ("api", "third")] {
        let read = keyraft.read(&format!("/admin/realms/{name}")).await?;
        assert_eq!([&read["accessTokenLifespan"], &read["ssoSessionMaxLifespan"]], [300, 2_592_000]);
        assert_eq!(
            sign_in(&server, name, &format!("{user}@x.org"), "old password").await?,
            200,
            "{name} {user}"
        );
    }
    for (field, value) in [("sslRequired", json!("sometimes")), ("notBefore", json!(3_000_000_000_u32))] {
        let given = json!({ "realm": "bad", field: value });
        let refused = keyraft.admin(Method::POST, "/admin/realms", Some(given.clone())).await;
        assert!(refused.err().context(field)?.to_string().contains("400"));
        let other = Site::new()?;
        other.write_text("bad.json", &format!("{given:#}"))?;
        let why = other.ends(1, "import --file bad.json", &[])?;
        assert!(why.contains(&format!("bad.json, line 3: $.{field}: expected")), "{why}");
    }
    Ok(())
}

#[crate::ci_test]
fn an_old_otp_credential_keeps_its_digits() -> Result<()> {
    let site = Site::new()?;
    let otp = json!({ "type": "totp", "hashedSaltedValue": "seed", "digits": 8, "period": 60 });

    site.import(&json!({ "realm": "shop", "users": [{ "username": "a", "credentials": [otp] }] }))?;

    let exported = site.export("shop")?;
    let data = exported["users"][0]["credentials"][0]["credentialData"].as_str().context("no credential")?;
    assert!(data.contains(r#""digits":8"#) && data.contains(r#""period":60"#), "{data}");
    Ok(())
}

#[crate::ci_test]
fn a_kubernetes_volume_is_read_once_through_its_links() -> Result<()> {
    let site = Site::new()?;
    let resource = "apiVersion: k8s.keycloak.org/v2alpha1\nkind: KeycloakRealmImport\nspec:\n  realm:\n    \
                    realm: shop\n    accessTokenLifespan: ${LIFE}\n";
    site.write_text("volume/..2026_01_01/shop.yaml", resource)?;
    site.write_text("volume/..2026_01_01/shop-users-0.yml", "users:\n  - username: alice\n")?;
    symlink("..2026_01_01", site.path("volume/..data"))?;
    for name in ["shop.yaml", "shop-users-0.yml"] {
        symlink(format!("..data/{name}"), site.path("volume").join(name))?;
    }

    site.ends(0, "import --dir volume", &[("LIFE", "77")])?;

    let exported = site.export("shop")?;
    assert_eq!(
        (&exported["accessTokenLifespan"], &exported["users"][0]["username"]),
        (&json!(77), &json!("alice"))
    );
    Ok(())
}

#[crate::ci_test]
fn a_reference_to_something_missing_is_named_with_its_line() -> Result<()> {
    let site = Site::new()?;
    for (rest, part) in [
        (
            "users:\n  - username: a\n  - {username: b, groups: [/no]}",
            "line 4: $.users[1].groups (user \"b\"): there is no",
        ),
        (
            "clients:\n  - clientId: a\n  - clientId: a",
            "line 4: $.clients[1]: the client \"a\" is duplicated",
        ),
        ("enabled: true\nbrowserFlow: no", "line 3: $.browserFlow: there is no flow"),
    ] {
        site.write_text("in.yaml", &format!("realm: shop\n{rest}\n"))?;

        let why = site.ends(1, "import --file in.yaml", &[])?;

        assert!(why.contains(&format!("in.yaml, {part}")), "{why}");
    }
    Ok(())
}

#[test]
fn a_file_reads_the_servers_own_variables_only_where_they_are_listed() -> Result<()> {
    let site = Site::new()?;
    let given = json!({ "realm": "shop", "displayName": "${KEYRAFT_MASTER_KEY} ${KC_LOG_LEVEL} ${KC_SHOP}" });
    site.write("in.json", &given)?;
    let variables =
        [("KC_LOG_LEVEL", "info"), ("KC_SHOP", "shop"), ("KEYRAFT_IMPORT_VARIABLES", "KC_LOG_LEVEL")];

    let report = site.ends(0, "import --file in.json", &variables)?;

    assert!(report.contains("$.displayName: ${KEYRAFT_MASTER_KEY}"), "{report}");
    assert_eq!(site.export("shop")?["displayName"], "${KEYRAFT_MASTER_KEY} info shop");
    Ok(())
}

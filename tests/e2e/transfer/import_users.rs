//! `keyraft import-users` imports a file into a running server.

use anyhow::Result;
use keyraft_harness::{Realm, eventually, ready_if};
use serde_json::{Value, json};

use crate::{
    keyraft,
    operations::start_and_stop::{Folder, binary},
    support::shop::Shop,
};

/// Imports a file, checks the exit code and the output, and returns the realm's users.
async fn import(
    realm: &Realm<'_>,
    folder: &Folder,
    file: &[u8],
    options: &str,
    code: i32,
    expected: &str,
) -> Result<Value> {
    let keyraft = realm.keyraft();
    std::fs::write(folder.path().join("users.csv"), file)?;
    let mut command = tokio::process::Command::from(binary());
    command.current_dir(folder.path()).env("PASSWORD", "admin");
    command.args(["import-users", "--file", "users.csv", "--realm", realm.name(), "--server", keyraft.url()]);
    let ended =
        command.args(["--password:env", "PASSWORD"]).args(options.split_whitespace()).output().await?;
    let output = String::from_utf8([ended.stdout, ended.stderr].concat())?;
    assert!(ended.status.code() == Some(code) && output.contains(expected), "{options}: {output}");
    keyraft.read(&realm.path("/users")).await
}

#[crate::ci_test]
async fn file_is_checked_before_it_is_imported_and_the_exit_code_tells_the_result() -> Result<()> {
    let keyraft = keyraft().await?;
    let folder = Folder::new()?;
    let settings = json!({"groups": [{"name": "sales"}], "internationalizationEnabled": true, "supportedLocales": ["de"]});
    let realm = keyraft.realm("csv-command", settings).await?;
    let run = async |file: &[u8], options: &str, code: i32, expected: &str| {
        import(&realm, &folder, file, options, code, expected).await
    };
    let file = b"Login;Surname;Team;Language\r\nann;M\xfcller;sales;de\r\n\r\nbob;Ray;none;\r\n";

    for (options, code, expected) in [
        ("", 1, "no field is known for column C (\"Team\")"),
        ("--map Team", 2, "COLUMN=FIELD"),
        ("--map Team=attributes.team", 1, "is not one of"),
        ("--errors users.csv", 1, "would overwrite"),
        ("--skip-unknown-columns --dry-run", 0, "Dry run: 2 to create."),
        ("--map team=groups --errors errors.csv", 3, "Row 4 (bob): groups: "),
    ] {
        assert_eq!(run(file, options, code, expected).await?, json!([]), "{options}");
    }
    assert!(std::fs::read_to_string(folder.path().join("errors.csv"))?.contains(r#""4","bob","groups: "#));

    run(file, "--map C=groups --skip-invalid-rows", 3, "1 created, 1 failed.").await?;
    let users =
        run(b"username,firstName,lastName\nann,Ann,\nbob,,\n", "--update", 0, "1 created, 1 updated.")
            .await?;
    let ann = &users[0];
    assert_eq!(
        [&ann["firstName"], &ann["lastName"], &ann["attributes"]["locale"][0]],
        ["Ann", "Müller", "de"]
    );
    Ok(())
}

#[crate::ci_test]
async fn future_expiry_in_a_file_ends_a_new_or_updated_account() -> Result<()> {
    let keyraft = keyraft().await?;
    let folder = Folder::new()?;
    let realm = keyraft.realm("csv-expiry", json!({})).await?;
    let of_directory = "SamAccountName,Enabled,AccountExpirationDate\ntemp,True,2095-03-31 00:00:00\n";

    for (file, options, said, until) in [
        (of_directory, "", "1 created", "2095-03-31T00:00:00Z"),
        ("username,End date\ntemp,30.06.2094\n", "--update --dry-run", "1 to update", "2095-03-31T00:00:00Z"),
        ("username,End date\ntemp,30.06.2094\n", "--update", "1 updated", "2094-07-01T00:00:00Z"),
        ("username,End date\ntemp,\n", "--update", "1 updated", "2094-07-01T00:00:00Z"),
    ] {
        let users = import(&realm, &folder, file.as_bytes(), options, 0, said).await?;

        let id = users[0]["id"].as_str().unwrap_or_default();
        let dates = keyraft.read(&realm.path(&format!("/users/{id}/end-dates"))).await?;
        assert_eq!((&users[0]["enabled"], &dates[0]["until"]), (&json!(true), &json!(until)), "{file}");
    }
    Ok(())
}

#[tokio::test]
async fn export_of_another_product_brings_its_passwords_and_its_blocks() -> Result<()> {
    let keyraft = keyraft().await?;
    let folder = Folder::new()?;
    let parameters = include_bytes!("../../fixtures/user-lists/firebase-hash-config.txt");
    std::fs::write(folder.path().join("hash-config.txt"), parameters)?;
    let firebase = include_bytes!("../../fixtures/user-lists/firebase.xlsx");
    let cases: [(&[u8], &str, &str, &str); 3] = [
        (firebase, "--firebase-hash-config hash-config.txt", "Firebase", "ann@example.com"),
        (include_bytes!("../../fixtures/user-lists/wordpress-multisite.csv"), "", "WordPress", "ann"),
        (include_bytes!("../../fixtures/user-lists/auth0-import.json"), "", "Auth0", "ann"),
    ];
    for (file, options, product, name) in cases {
        let realm = keyraft.realm(&format!("exports-{product}"), json!({"requiredActions": []})).await?;
        if product == "Firebase" {
            assert_eq!(import(&realm, &folder, file, "", 1, "add --firebase-hash-config").await?, json!([]));
        }

        let users =
            import(&realm, &folder, file, options, 0, &format!("The layout is that of {product}.")).await?;

        assert_eq!([&users[0]["enabled"], &users[1]["enabled"]], [true, false], "{product}");
        let shop = Shop::open(&realm, "shop").await?;
        for (password, is_right) in [("Correct-horse-8", false), ("Correct-horse-7", true)] {
            let form = [("grant_type", "password"), ("username", name), ("password", password)];
            assert_eq!(shop.token(&form).await?.status == 200, is_right, "{product} {password}");
        }
        let credentials =
            realm.path(&format!("/users/{}/credentials", users[0]["id"].as_str().unwrap_or_default()));
        eventually(async || {
            ready_if!(keyraft.read(&credentials).await?.to_string().contains("argon2"), "{product}")
        })
        .await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn import_needs_a_decision_on_a_status_column_and_on_missing_groups() -> Result<()> {
    let keyraft = keyraft().await?;
    let folder = Folder::new()?;
    let realm = keyraft.realm("decisions", json!({})).await?;
    let file = b"username,groups,Locked\nann_partner.example#EXT#@corp.example,sales,yes\n";

    import(
        &realm,
        &folder,
        file,
        "--skip-unknown-columns",
        1,
        "column C (\"Locked\") may say who is blocked",
    )
    .await?;
    import(&realm, &folder, file, "--map Locked=disabled", 3, "add --create-groups").await?;
    let users = import(
        &realm,
        &folder,
        file,
        "--map Locked=disabled --create-groups",
        0,
        "Groups to create: /sales.",
    )
    .await?;

    assert_eq!(users[0]["enabled"], false);
    Ok(())
}

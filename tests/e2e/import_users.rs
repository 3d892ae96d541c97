//! `keyraft import-users` imports a CSV file into a running server.

use anyhow::Result;
use serde_json::json;

use crate::{
    keyraft,
    starting::{Folder, binary},
};

#[tokio::test]
async fn file_is_checked_before_it_is_imported_and_the_exit_code_tells_the_result() -> Result<()> {
    let keyraft = keyraft().await?;
    let folder = Folder::new()?;
    let settings = json!({"groups": [{"name": "sales"}], "internationalizationEnabled": true, "supportedLocales": ["de"]});
    let realm = keyraft.realm("csv-command", settings).await?;
    let run = async |file: &[u8], options: &str, code: i32, expected: &str| {
        std::fs::write(folder.path().join("users.csv"), file)?;
        let mut command = tokio::process::Command::from(binary());
        command.current_dir(folder.path()).env("PASSWORD", "admin");
        command.args([
            "import-users",
            "--file",
            "users.csv",
            "--realm",
            realm.name(),
            "--server",
            keyraft.url(),
        ]);
        let ended =
            command.args(["--password:env", "PASSWORD"]).args(options.split_whitespace()).output().await?;
        let output = String::from_utf8([ended.stdout, ended.stderr].concat())?;
        assert!(ended.status.code() == Some(code) && output.contains(expected), "{options}: {output}");
        keyraft.read(&realm.path("/users")).await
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

//! `keyraft export --server`.

use anyhow::Result;
use keyraft_harness::Keyraft;
use serde_json::{Value, json};

use crate::{
    operations::start_and_stop::{Folder, binary, ended},
    support::shop::{SECRET, Shop},
};

async fn run(keyraft: &Keyraft, folder: &Folder, line: &str) -> Result<(Option<i32>, String)> {
    let mut command = binary();
    command
        .args(line.replace("URL", keyraft.url()).split(' '))
        .env("PASSWORD", "admin")
        .current_dir(folder.path());
    tokio::task::spawn_blocking(move || ended(&mut command)).await?
}

#[tokio::test]
async fn export_of_a_running_server_has_no_secrets_and_applies_without_changes() -> Result<()> {
    const LOGIN: &str = "--server=URL --password:env=PASSWORD";
    let keyraft = crate::in_process(&[]).await?;
    let folder = Folder::new()?;
    let providers = json!([{ "alias": "corp", "providerId": "github", "config": { "clientId": "a", "clientSecret": SECRET } }]);
    let organization = json!({ "name": "acme", "domains": [{ "name": "acme.test" }], "identityProviders": [{ "alias": "corp" }] });
    let settings = json!({ "organizationsEnabled": true, "identityProviders": providers, "organizations": [organization] });
    let realm = keyraft.realm("shop", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let (code, said) =
        run(&keyraft, &folder, &format!("export {LOGIN} --realm=shop --file=shop.json")).await?;
    assert!(code == Some(0) && said.contains("has no secrets"), "{said}");
    let text = std::fs::read_to_string(folder.path().join("shop.json"))?;
    let exported: Value = serde_json::from_str(&text)?;
    assert_eq!(exported["organizations"][0]["identityProviders"], json!([{ "alias": "corp" }]));
    assert!(!text.contains(SECRET) && !text.contains("alice"));
    let (code, said) = run(&keyraft, &folder, &format!("apply {LOGIN} --file=shop.json --prune")).await?;
    assert!(code == Some(0) && said.contains("Nothing to change"), "{said}");
    assert_eq!(shop.sign_in(&alice).await?.status, 200);

    assert_eq!(run(&keyraft, &folder, &format!("export {LOGIN} --dir=all")).await?.0, Some(0));
    assert!(
        ["master", "shop"].iter().all(|name| folder.path().join(format!("all/{name}-realm.json")).exists())
    );
    for (line, expected, reason) in [
        (format!("export {LOGIN} --file=x.json --users=realm_file"), 1, "exports no users"),
        (format!("export {LOGIN} --file=x.json --realm=other"), 1, "cannot export the realm other"),
        ("export --password:env=PASSWORD --file=x.json".to_owned(), 2, "--server"),
    ] {
        let (code, said) = run(&keyraft, &folder, &line).await?;
        assert!(code == Some(expected) && said.contains(reason), "{line}: {said}");
    }
    assert!(!folder.path().join("x.json").exists() && !folder.path().join("data").exists());
    Ok(())
}

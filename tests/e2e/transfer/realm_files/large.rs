//! Realms with so many users that import and export stream them.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use crate::{
    support::leaves::differences,
    transfer::import_export::site::{Site, sign_in},
};

/// More than an import loads beforehand, and more than two of its batches.
const USERS: usize = 2_100;

/// A realm whose users come before everything that they refer to, and end with `last`.
fn realm(last: &[Value]) -> Value {
    let user =
        |n| json!({ "id": format!("id{n}"), "username": format!("u{n:04}"), "email": format!("u{n}@x.org") });
    let users: Vec<_> = (0..USERS).map(user).chain(last.iter().cloned()).collect();
    json!({ "users": users, "realm": "shop", "enabled": true, "groups": [{ "name": "staff" }] })
}

fn files_in(site: &Site, folder: &str) -> Result<Vec<PathBuf>> {
    std::fs::read_dir(site.path(folder))?.map(|entry| Ok(entry?.path())).collect()
}

#[crate::ci_test]
async fn streamed_users_survive_import_and_export_with_all_their_data() -> Result<()> {
    let site = Site::new()?;
    let zoe = json!({
        "username": "zoe", "enabled": true, "attributes": { "firstName": "Zoe", "lastName": "Z", "email": "z@x.org" },
        "realmRoles": ["undeclared"], "groups": ["/staff"], "credentials": [{ "type": "password", "value": "zoe's own" }],
        "clientConsents": [{ "clientId": "till", "grantedClientScopes": ["email"] }], "unheardOf": 1,
    });
    let account = json!({ "id": "robot", "username": "robot", "serviceAccountClientId": "till" });
    let mut given = realm(&[account, zoe]);
    given["organizationsEnabled"] = json!(true);
    given["clients"] = json!([{ "clientId": "till", "serviceAccountsEnabled": true }]);
    let mut members: Vec<_> = (0..600).map(|n| json!({ "username": format!("U{:04}", n * 3) })).collect();
    members.push(json!({ "username": "zoe", "membershipType": "MANAGED", "groups": ["night"] }));
    members.push(json!({ "username": "nobody" }));
    given["organizations"] =
        json!([{ "name": "acme", "members": members, "groups": [{ "id": "night", "name": "n" }] }]);

    let report = site.import(&given)?;

    for part in ["and 2102 users", r#"the user "nobody""#, r#"the role "undeclared""#, r#"unheardOf ("zoe")"#]
    {
        assert!(report.contains(part), "{part} is not in {report}");
    }
    let exported = site.export("shop")?;
    let users = exported["users"].as_array().context("no users")?;
    let members = exported["organizations"][0]["members"].as_array().context("no members")?;
    assert_eq!((users.len(), members.len()), (USERS + 2, 601));
    assert!(
        members.contains(&json!({ "username": "zoe", "membershipType": "MANAGED", "groups": ["night"] }))
    );
    let zoe = &users[USERS + 1];
    assert_eq!((&zoe["realmRoles"], &zoe["groups"]), (&json!(["undeclared"]), &json!(["/staff"])));
    assert_eq!(zoe["clientConsents"][0]["grantedClientScopes"], json!(["email"]));

    site.run("export --realm shop --dir out --users-per-file 700")?;
    site.run("import --dir out")?;

    assert_eq!(files_in(&site, "out")?.len(), 5);
    assert_eq!(differences(&exported, &site.export("shop")?, &|_, _, _| false), Vec::<String>::new());
    assert_eq!(sign_in(&site.start(&[]).await?, "shop", "z@x.org", "zoe's own").await?, 200);
    Ok(())
}

#[crate::ci_test]
fn a_fault_in_the_last_user_is_named_and_changes_nothing() -> Result<()> {
    let site = Site::new()?;
    site.import(&json!({ "realm": "shop", "users": [{ "username": "alice" }] }))?;
    let before = site.export("shop")?;

    for (last, cause) in [
        (json!({ "username": "z", "enabled": "maybe" }), r#".enabled (user "z"): expected true or false"#),
        (json!({ "username": "U0001" }), r#": the user "u0001" is duplicated"#),
        (json!({ "username": "z", "id": "id2099" }), r#": the user "z" is duplicated"#),
        (json!({ "username": "z", "email": "U7@x.org" }), r#": "u0007" and "z" share "u7@x.org""#),
    ] {
        site.write("in.json", &json!([{ "realm": "bank" }, realm(&[last])]))?;

        let why = site.ends(1, "import --file in.json", &[])?;

        assert!(why.contains(&format!("in.json, line 1: $[1].users[{USERS}]{cause}")), "{why}");
    }
    assert_eq!(site.export("shop")?, before);
    site.ends(1, "export --realm bank --file bank.json", &[]).map(drop)
}

#[crate::ci_test]
fn a_streamed_export_keeps_users_who_share_an_email_address() -> Result<()> {
    let mut given = realm(&[json!({ "username": "z", "email": "u7@x.org" })]);
    given["keycloakVersion"] = json!("26.7.3");

    let report = Site::new()?.import(&given)?;

    assert!(report.contains("and 2101 users") && report.contains(r#""u0007" and "z" share"#), "{report}");
    Ok(())
}

#[crate::ci_test]
fn a_failed_export_leaves_the_earlier_one_as_it_was() -> Result<()> {
    let site = Site::new()?;
    // The second realm's name is too long for a file, which shows only after the first is written.
    site.import(&json!([{ "realm": "bank" }, { "realm": "z".repeat(250) }]))?;
    site.write("out/master-realm.json", &json!("earlier"))?;

    site.ends(1, "export --dir out", &[])?;

    assert_eq!(files_in(&site, "out")?, [site.path("out/master-realm.json")]);
    assert_eq!(std::fs::read_to_string(site.path("out/master-realm.json"))?, "\"earlier\"");
    Ok(())
}

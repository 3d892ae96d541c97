//! An entry that is missing for a while takes no restriction of its user along.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Realm, ldap::OpenLdap};
use serde_json::{Value, json};

use super::{admin, grant, provider, read, realm, realm_files::otp, rename, start, subject, usernames};
use crate::{login::second_factor::REQUIRED, support::shop::Shop};

const UNTIL: &str = "2099-01-01T00:00:00Z";

fn move_entry(ldap: &OpenLdap, name: &str, from: &str, to: &str) -> Result<()> {
    ldap.apply(&format!(
        "dn: uid={name},{from}\nchangetype: modrdn\nnewrdn: uid={name}\ndeleteoldrdn: 0\nnewsuperior: {to}\n"
    ))
}

async fn change(realm: &Realm<'_>, method: Method, path: &str, body: Value) -> Result<()> {
    let body = if body.is_null() { None } else { Some(body) };
    realm.keyraft().admin(method, &realm.path(path), body).await.map(drop)
}

/// Gives a user what their name stands for.
async fn prepare(realm: &Realm<'_>, name: &str, id: &str) -> Result<()> {
    let user = format!("/users/{id}");
    let (method, path, body) = match name {
        "blocked" => (Method::PUT, user, json!({ "enabled": false })),
        "otp" => (Method::PUT, user, json!({ "credentials": [otp()] })),
        "action" => (Method::PUT, user, json!({ "requiredActions": ["CONFIGURE_TOTP"] })),
        "ending" => (Method::POST, user + "/end-dates", json!({ "until": UNTIL })),
        "visiting" => (Method::POST, user + "/end-dates", json!({ "group": "/plain", "until": UNTIL })),
        "grouped" => (Method::PUT, user + "/groups/guarded", Value::Null),
        "roled" => (Method::POST, user + "/role-mappings/realm", json!([{ "id": "guard", "name": "guard" }])),
        "member" => (Method::POST, "/organizations/acme/members".to_owned(), json!(id)),
        _ => (Method::PUT, user + "/groups/plain", Value::Null),
    };
    change(realm, method, &path, body).await
}

#[tokio::test]
async fn listing_deletes_only_those_users_of_missing_entries_whom_nothing_restricts() -> Result<()> {
    let kept = ["action", "blocked", "ending", "grouped", "member", "otp", "roled", "visiting"];
    let missing = [&kept[..], &["plain"]].concat();
    let Some((keyraft, ldap)) = start(&missing).await? else { return Ok(()) };
    ldap.person("zoe")?;
    let settings = json!({
        "attributes": {
            REQUIRED: "listed", "keyraft.second-factor.groups": "/guarded", "keyraft.second-factor.realm-roles": "guard",
        },
        "groups": [{ "id": "guarded", "name": "guarded" }, { "id": "plain", "name": "plain" }],
        "roles": { "realm": [{ "id": "guard", "name": "guard" }] },
        "organizationsEnabled": true, "organizations": [{ "id": "acme", "name": "Acme", "alias": "acme" }],
    });
    let realm = realm(&keyraft, "ldap-missing", settings).await?;
    provider(&realm, &ldap, json!({ "cachePolicy": "NO_CACHE", "editMode": "UNSYNCED" })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut ids = Vec::new();
    for name in &missing {
        let id = subject(&shop, name).await?;
        prepare(&realm, name, &id).await?;
        move_entry(&ldap, name, OpenLdap::PEOPLE, OpenLdap::GROUPS)?;
        ids.push(id);
    }

    let listed = read(&realm, "/users").await?;

    let enabled = listed.as_array().into_iter().flatten().filter(|user| user["enabled"] == true);
    assert_eq!(enabled.map(|user| &user["username"]).collect::<Vec<_>>(), ["zoe"]);
    for (name, id) in missing.iter().zip(&ids) {
        move_entry(&ldap, name, OpenLdap::GROUPS, OpenLdap::PEOPLE)?;
        let signs_in = grant(&shop, name, OpenLdap::PASSWORD).await?.status == 200;
        let is_kept = admin(&realm, Method::GET, &format!("/users/{id}"), Value::Null).await?.status == 200;

        assert_eq!(is_kept, kept.contains(name), "{name}");
        assert_eq!(signs_in, ["ending", "member", "plain", "visiting"].contains(name), "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn new_entry_or_name_of_a_blocked_user_is_refused_until_an_administrator_deletes_them() -> Result<()> {
    for (imports, new_name) in [("true", "ada"), ("false", "ada"), ("false", "adele")] {
        let Some((keyraft, ldap)) = start(&["ada", "zoe"]).await? else { return Ok(()) };
        let realm = realm(&keyraft, "ldap-replaced", json!({})).await?;
        provider(&realm, &ldap, json!({ "cachePolicy": "NO_CACHE", "importEnabled": imports })).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let id = subject(&shop, "ada").await?;
        prepare(&realm, "blocked", &id).await?;

        if new_name == "ada" {
            ldap.delete(&OpenLdap::person_dn("ada"))?;
            ldap.person("ada")?;
        } else {
            rename(&ldap, "ada", new_name)?;
        }

        let case = format!("importEnabled {imports}, as {new_name}");
        assert_eq!(grant(&shop, new_name, OpenLdap::PASSWORD).await?.status, 400, "{case}");
        assert!(usernames(&realm, "/users").await?.to_string().contains("zoe"), "{case}");
        assert_eq!(grant(&shop, new_name, OpenLdap::PASSWORD).await?.status, 400, "{case}");
        change(&realm, Method::DELETE, &format!("/users/{id}"), Value::Null).await?;
        assert_eq!(grant(&shop, new_name, OpenLdap::PASSWORD).await?.status, 200, "{case}");
    }
    Ok(())
}

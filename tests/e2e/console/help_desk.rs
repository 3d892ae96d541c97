//! The guided set-up of a help desk, and what its members can do.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Mailbox, Person, Realm};
use serde_json::json;

use super::{Console, MARKUP, administrator};
use crate::keyraft;

const PAGE: &str = "help-desk";

/// Sets a user's password to what it is, and returns the status.
async fn reset(console: &mut Console, user: &Person) -> Result<u16> {
    let form = console.get(&format!("users/{}/credentials/password", user.id)).await?;
    if form.status() != 200 {
        return Ok(form.status());
    }
    Ok(console.post(&form, &[("password", &user.password), ("temporary", "")]).await?.status())
}

/// The admin API's path of the first entity in a list.
async fn first(realm: &Realm<'_>, list: &str, query: &str) -> Result<String> {
    let found = realm.keyraft().read(&realm.path(&format!("{list}?{query}"))).await?;
    Ok(format!("{list}/{}", found[0]["id"].as_str().with_context(|| format!("no {query}"))?))
}

async fn policies(realm: &Realm<'_>) -> Result<String> {
    Ok(first(realm, "/clients", "clientId=admin-permissions").await? + "/authz/resource-server/policy")
}

async fn delete(realm: &Realm<'_>, path: &str) -> Result<()> {
    realm.keyraft().admin(Method::DELETE, &realm.path(path), None).await.map(drop)
}

async fn assert_refused(console: &mut Console, fields: &[(&str, &str)], cause: &str) -> Result<()> {
    let answer = console.try_submit(PAGE, fields).await?;
    assert!(
        answer.status() == 400 && answer.texts("[role=alert]").concat().contains(cause),
        "{}",
        answer.text()
    );
    Ok(())
}

#[crate::ci_test]
async fn members_reset_the_passwords_of_users_but_not_of_administrators_or_members() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("desk", json!({})).await?;
    let carl = realm.person("carl").await?;
    let dana = realm.person("dana").await?;
    let bob = realm.person("bob").await?;
    let auditor = administrator(&realm, "auditor", &["view-events"]).await?;
    let gone = realm.person("gone").await?;
    let mut root = Console::of(&realm).await?;
    let ready = root.submit(PAGE, &[("members", "carl\ndana\ngone")]).await?;
    assert!(ready.0.body.contains("cannot change or delete users"), "{}", ready.text());
    delete(&realm, &format!("/users/{}", gone.id)).await?;

    let mut member = Console::as_user(&realm, &carl).await?;
    assert!(member.open("users?q=bob").await?.href("bob").is_ok());
    for (user, status) in [(&bob, 200), (&auditor, 403), (&dana, 403), (&carl, 403)] {
        assert_eq!(reset(&mut member, user).await?, status, "{}", user.name);
    }
    for page in ["delete", "impersonate", "unlock"] {
        assert_eq!(member.get(&format!("users/{}/{page}", bob.id)).await?.status(), 403, "{page}");
    }
    assert_eq!(member.get(PAGE).await?.status(), 403);
    assert_eq!(reset(&mut root, &dana).await?, 200);

    let group = first(&realm, "/groups", "search=help-desk").await?;
    keyraft.admin(Method::PUT, &realm.path(&format!("/users/{}{group}", bob.id)), None).await?;
    delete(&realm, &format!("/users/{}{group}", dana.id)).await?;
    assert_eq!(reset(&mut member, &bob).await?, 403, "a member who joined through the group");
    root.submit(PAGE, &[]).await?;
    assert_eq!(reset(&mut member, &dana).await?, 200);
    delete(&realm, &first(&realm, &policies(&realm).await?, "name=help-desk-protection").await?).await?;
    assert_eq!((reset(&mut member, &bob).await?, reset(&mut member, &dana).await?), (403, 200));

    keyraft.admin(Method::PUT, &realm.path(&group.replace("/groups", "/default-groups")), None).await?;
    assert!(root.open("home").await?.text().contains("Every new user joins the help desk."));
    Ok(())
}

#[tokio::test]
async fn each_further_right_is_given_alone_and_reaches_no_administrator_or_member() -> Result<()> {
    const RIGHTS: [&str; 4] =
        ["help-desk-unlock", "help-desk-reset-link", "help-desk-remove-factor", "help-desk-refusals"];
    let keyraft = keyraft().await?;
    let sink = Mailbox::start().await?;
    let user = |name: &str, roles: &[&str]| {
        json!({
            "id": name, "username": name, "enabled": true, "email": format!("{name}@example.test"),
            "clientRoles": {"realm-management": roles},
            "credentials": [
                {"type": "password", "value": "right"},
                {"id": format!("{name}-otp"), "type": "otp", "secretData": r#"{"value":"12345678901234567890"}"#,
                 "credentialData": r#"{"subType":"totp","digits":6,"period":30,"algorithm":"HmacSHA1"}"#},
            ],
        })
    };
    let users = [user("bob", &[]), user("dana", &[]), user("auditor", &["view-clients"])];
    let settings = json!({
        "users": users, "smtpServer": sink.settings(),
        "bruteForceProtected": true, "failureFactor": 1, "waitIncrementSeconds": 900,
    });
    let realm = keyraft.realm("desk-rights", settings).await?;
    let carl = realm.person("carl").await?;
    let manager = administrator(&realm, "manager", &["manage-users"]).await?;
    for name in ["bob", "dana", "auditor"] {
        for password in ["wrong", "right"] {
            let grant = [
                ("grant_type", "password"),
                ("client_id", "admin-cli"),
                ("username", name),
                ("password", password),
            ];
            keyraft.http().post(realm.endpoint("token")).form(&grant).send().await?;
        }
    }
    let mut root = Console::of(&realm).await?;
    root.submit(PAGE, &[("members", "carl\ndana")]).await?;
    let mut member = Console::as_user(&realm, &carl).await?;
    let held = keyraft.read(&realm.path("/users/bob/credentials")).await?;
    let password = held.as_array().into_iter().flatten().find(|credential| credential["type"] == "password");
    let password = password.and_then(|credential| credential["id"].as_str()).context("no password")?;

    for given in RIGHTS {
        root.submit(PAGE, &RIGHTS.map(|right| (right, if right == given { "true" } else { "" }))).await?;
        for name in ["auditor", "dana", "bob"] {
            let pages = ["unlock", "reset-password-email", &format!("credentials/{name}-otp/delete")];
            for (right, page) in RIGHTS.into_iter().zip(pages) {
                let form = member.get(&format!("users/{name}/{page}")).await?;
                let status = if form.status() == 200 {
                    member.post(&form, &[]).await?.status()
                } else {
                    form.status()
                };
                assert_eq!(
                    status,
                    if right == given && name == "bob" { 200 } else { 403 },
                    "{given}: {name}/{page}"
                );
            }
        }
        for page in ["users/bob/send-verify-email", "users/unlock", "events"] {
            assert_eq!(member.get(page).await?.status(), 403, "{given}: {page}");
        }
        let form = member.get(&format!("users/bob/credentials/{password}/delete")).await?;
        assert!(form.status() == 403 || member.post(&form, &[]).await?.status() == 403, "{given}");
        let refusals = member.get("events/refusals?q=bob").await?;
        assert_eq!(refusals.status() == 200, given == RIGHTS[3], "{given}");
        assert_eq!(refusals.text().contains("locked out after too many failed attempts"), given == RIGHTS[3]);
    }
    // The members now see refusals, which this administrator may not.
    let mut manager = Console::as_user(&realm, &manager).await?;
    assert_eq!(reset(&mut manager, &carl).await?, 403);
    Ok(())
}

#[crate::ci_test]
async fn repeated_set_up_restores_any_missing_part() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("desk-again", json!({})).await?;
    let carl = realm.person("carl").await?;
    let dana = realm.person("dana").await?;
    let bob = realm.person("bob").await?;
    let mut root = Console::of(&realm).await?;
    let mut form = root.open(PAGE).await?;
    let fields = [("members", "carl\ndana"), ("adopt", "true")];
    root.post(&form, &fields).await?.ok()?;
    let policies = policies(&realm).await?;
    let mut member = Console::as_user(&realm, &carl).await?;

    let parts = ["access", "members", "protection", "nobody"]
        .map(|part| (&*policies, format!("name=help-desk-{part}")));
    for (list, query) in parts.into_iter().chain([("/groups", "search=help-desk".to_owned())]) {
        delete(&realm, &first(&realm, list, &query).await?).await?;
        root.post(&form, &fields).await?.ok()?;
        assert_eq!(
            (reset(&mut member, &bob).await?, reset(&mut member, &dana).await?),
            (200, 403),
            "{query}"
        );
        assert_eq!(keyraft.read(&realm.path(&policies)).await?.as_array().map(Vec::len), Some(4));
    }
    form = root.open("settings/export").await?;
    let export =
        root.post(&form, &[("exportClients", "true"), ("exportGroupsAndRoles", "true")]).await?.ok()?;
    assert!(
        ["/help-desk", "help-desk-access", "help-desk-protection"]
            .iter()
            .all(|name| export.0.body.contains(name))
    );
    Ok(())
}

#[crate::ci_test]
async fn set_up_refuses_unsuitable_groups_and_unknown_members_before_it_changes_anything() -> Result<()> {
    let keyraft = keyraft().await?;
    let groups = json!([
        {"name": "help-desk"}, {"name": "all"},
        {"name": "admins", "clientRoles": {"realm-management": ["manage-users"]}, "subGroups": [{"name": "night"}]},
    ]);
    let realm = keyraft.realm("desk-groups", json!({"groups": groups, "defaultGroups": ["/all"]})).await?;
    realm.person("carl").await?;
    let mut root = Console::of(&realm).await?;
    let before = crate::security::unauthorized::picture(&realm).await?;

    for (members, group, adopt, cause) in [
        ("carl", "help-desk", "", "The group help-desk exists."),
        ("carl", "all", "true", "Every new user joins all."),
        ("carl", "/admins/night", "true", "has the admin role manage-users"),
        ("carl", "/no/such", "true", "no group /no/such"),
        (MARKUP, "new", "", "has no user"),
    ] {
        assert_refused(&mut root, &[("members", members), ("group", group), ("adopt", adopt)], cause).await?;
    }

    assert_eq!(crate::security::unauthorized::picture(&realm).await?, before);
    Ok(())
}

#[crate::ci_test]
async fn set_up_neither_restricts_nor_revives_nor_reuses_other_permissions() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("desk-conflicts", json!({"adminPermissionsEnabled": true})).await?;
    realm.person("carl").await?;
    let mut root = Console::of(&realm).await?;
    let members = [("members", "carl")];

    root.submit("permissions/policies/new/user", &[("name", "help-desk-nobody"), ("users", "carl")]).await?;
    assert_refused(&mut root, &members, "help-desk-nobody exists with other settings").await?;
    let own = [("name", "own"), ("scopes", "view"), ("appliesTo", "all"), ("policies", "help-desk-nobody")];
    let permission = root.submit("permissions/new/Users", &own).await?;
    assert!(permission.text().contains("also needs the admin role query-users"));
    assert_refused(&mut root, &members, "The permission own also covers users").await?;
    realm.change(json!({"adminPermissionsEnabled": false})).await?;
    assert_refused(&mut root, &members, "puts the permission own back in force").await
}

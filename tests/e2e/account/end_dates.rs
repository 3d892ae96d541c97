//! Access until a date: a role, a group or an account.

use std::time::Duration;

use anyhow::{Context as _, Result};
use http::Method;
use jiff::{Timestamp, ToSpan as _};
use keyraft_harness::{Agent, Keyraft, Person, Realm, eventually, ready_if};
use serde_json::{Value, json};

use crate::{
    admin::{user_jobs::column, webhooks::call},
    console::{Console, administrator},
    in_process,
    operations::start_and_stop::{Folder, binary, ended},
    support::shop::{Shop, claims},
    tokens::eligibility::{self, CHEAP_HASH, password_grant},
};

const LATER: &str = "2099-01-01T00:00:00Z";

async fn realm(keyraft: &Keyraft) -> Result<Realm<'_>> {
    let settings = json!({
        "adminEventsEnabled": true, "passwordPolicy": CHEAP_HASH,
        "roles": {"realm": [{"name": "auditor"}, {"name": "oncall"}]},
        "groups": [{"name": "night", "realmRoles": ["oncall"]}],
    });
    keyraft.realm("end-dates", settings).await
}

/// A whole second that leaves time for a few requests.
fn soon() -> Result<Timestamp> {
    #[expect(clippy::disallowed_methods, reason = "the server runs on this machine's clock")]
    let now = Timestamp::now();
    Ok(Timestamp::from_second(now.as_second())? + 6.seconds())
}

async fn wait_until(end: Timestamp) {
    #[expect(clippy::disallowed_methods, reason = "the server runs on this machine's clock")]
    let left = end.duration_since(Timestamp::now());
    tokio::time::sleep(Duration::try_from(left).unwrap_or_default()).await;
}

fn path(user: &Person) -> String {
    format!("/users/{}/end-dates", user.id)
}

async fn set(realm: &Realm<'_>, user: &Person, end: Value) -> Result<u16> {
    Ok(call(realm, Method::POST, &path(user), &end).await?.status)
}

async fn read(realm: &Realm<'_>, path: &str) -> Result<Value> {
    realm.keyraft().read(&realm.path(path)).await
}

fn own_roles(token: &str) -> Result<Vec<&'static str>> {
    let roles = claims(token)?["realm_access"]["roles"].to_string();
    Ok(["auditor", "oncall"].into_iter().filter(|role| roles.contains(role)).collect())
}

#[crate::ci_test]
async fn role_and_group_end_in_tokens_and_are_then_deleted_with_events() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let end = soon()?;
    assert_eq!(set(&realm, &alice, json!({"role": "auditor", "until": end.to_string()})).await?, 204);
    assert_eq!(set(&realm, &alice, json!({"group": "/night", "until": end.to_string()})).await?, 204);

    let before = password_grant(&shop, &alice, "openid").await?;
    assert_eq!(own_roles(before.text("access_token")?)?, ["auditor", "oncall"]);
    assert_eq!(claims(before.text("access_token")?)?["exp"], end.as_second());
    wait_until(end).await;
    let after = eventually(async || {
        let after = shop.refresh(before.text("refresh_token")?).await?;
        ready_if!(own_roles(after.text("access_token")?)?.is_empty(), "the cluster's clock is behind")?;
        Ok(after)
    })
    .await?;

    assert_eq!(after.body["expires_in"], 300);
    assert_eq!(read(&realm, &path(&alice)).await?, json!([]));
    eventually(async || {
        let events = read(&realm, "/admin-events?operationTypes=DELETE").await?;
        ready_if!(column(&events, "/details/endDate") == [end.to_string(), end.to_string()], "{events}")
    })
    .await?;
    assert_eq!(read(&realm, "/roles/auditor/users").await?, json!([]));
    let history = Console::of(&realm).await?.open(&format!("users/{}/history", alice.id)).await?;
    assert!(
        history.text().contains("An end date removed the user alice from the group"),
        "{}",
        history.text()
    );
    Ok(())
}

#[tokio::test]
async fn account_ends_with_its_sessions_and_only_an_administrator_enables_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let offline = password_grant(&shop, &alice, "offline_access").await?;
    let end = soon()?;
    assert_eq!(set(&realm, &alice, json!({"until": end.to_string()})).await?, 204);
    let user = format!("/users/{}", alice.id);
    keyraft.admin(Method::PUT, &realm.path(&user), Some(read(&realm, &user).await?)).await?;

    wait_until(end).await;
    eventually(async || ready_if!(read(&realm, &user).await?["enabled"] == false, "it is enabled")).await?;

    assert_eq!(shop.refresh(offline.text("refresh_token")?).await?.status, 400);
    assert!(shop.code(&mut Agent::new(&keyraft), &alice).await.is_err());
    let page = Console::of(&realm).await?.open(&user[1..]).await?;
    assert!(page.text().contains("alice is disabled. The account has reached its end date."));
    keyraft.admin(Method::PUT, &realm.path(&user), Some(json!({"enabled": true}))).await?;
    assert_eq!(password_grant(&shop, &alice, "openid").await?.status, 200);
    assert_eq!(shop.refresh(offline.text("refresh_token")?).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn end_date_goes_with_its_grant_and_outlasts_a_repeated_grant() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let alice = realm.person("alice").await?;
    let role = read(&realm, "/roles/auditor").await?;
    let mappings = format!("/users/{}/role-mappings/realm", alice.id);
    let membership =
        format!("/users/{}/groups/{}", alice.id, column(&read(&realm, "/groups").await?, "/id")[0]);
    let date = format!("{}/{}", path(&alice), role["id"].as_str().context("no id")?);

    for (end, method, path, has_date, is_kept) in [
        (json!({"role": "auditor"}), Method::POST, &mappings, true, true),
        (json!({"role": "auditor"}), Method::DELETE, &date, false, true),
        (json!({"role": "auditor"}), Method::DELETE, &mappings, false, false),
        (json!({"group": "/night"}), Method::PUT, &membership, true, false),
        (json!({"group": "/night"}), Method::DELETE, &membership, false, false),
    ] {
        let end = keyraft_harness::provider::overridden(end, &json!({"until": LATER}));
        assert_eq!(set(&realm, &alice, end).await?, 204);
        assert_eq!(column(&read(&realm, &self::path(&alice)).await?, "/until"), [LATER]);
        assert_eq!(call(&realm, method.clone(), path, &json!([role])).await?.status, 204);
        assert_eq!(read(&realm, &self::path(&alice)).await? != json!([]), has_date, "{method} {path}");
        assert_eq!(
            read(&realm, &mappings).await?.to_string().contains("auditor"),
            is_kept,
            "{method} {path}"
        );
    }
    for (wrong, status) in [
        (json!({}), 400),
        (json!({"until": "2020-01-01T00:00:00Z"}), 400),
        (json!({"until": "2099-01-01"}), 400),
        (json!({"rol": "auditor", "until": LATER}), 400),
        (json!({"role": "auditor", "group": "/night", "until": LATER}), 400),
        (json!({"id": "the id of a role", "until": LATER}), 400),
        (json!({"role": "nobody", "until": LATER}), 404),
    ] {
        assert_eq!(set(&realm, &alice, wrong.clone()).await?, status, "{wrong}");
    }
    let smuggled = json!({"username": "bob", "attributes": {"keyraft.end-dates": ["{}"]}});
    assert_eq!(call(&realm, Method::POST, "/users", &smuggled).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn administrator_cannot_prolong_their_own_access() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let temp = administrator(&realm, "temp", &["realm-admin"]).await?;
    for end in [
        json!({"until": LATER}),
        json!({"role": "auditor", "until": LATER}),
        json!({"group": "/night", "until": LATER}),
    ] {
        assert_eq!(set(&realm, &temp, end).await?, 204);
    }
    let before = read(&realm, &path(&temp)).await?;
    let token = password_grant(&shop, &temp, "openid").await?;
    let group = &column(&read(&realm, "/groups").await?, "/id")[0];

    for (method, path, body, status) in [
        (Method::DELETE, format!("{}/account", path(&temp)), Value::Null, 403),
        (Method::POST, path(&temp), json!({"until": "2100-01-01T00:00:00Z"}), 403),
        (
            Method::POST,
            format!("/users/{}/role-mappings/realm", temp.id),
            json!([read(&realm, "/roles/auditor").await?]),
            204,
        ),
        (Method::PUT, format!("/users/{}/groups/{group}", temp.id), Value::Null, 204),
    ] {
        let answer =
            eligibility::call(&realm, token.text("access_token")?, method.clone(), &path, body).await?;
        assert_eq!(answer.status, status, "{method} {path}");
    }

    assert_eq!(read(&realm, &path(&temp)).await?, before);
    Ok(())
}

#[crate::ci_test]
async fn temporary_member_of_a_delegated_group_cannot_add_others_to_it() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    realm.change(json!({"adminPermissionsEnabled": true})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let group = &column(&read(&realm, "/groups").await?, "/id")[0];
    let server = &column(&read(&realm, "/clients?clientId=admin-permissions").await?, "/id")[0];
    let permission = |kind: &str, scope: &str| json!({"name": kind, "resourceType": kind, "scopes": [scope], "policies": ["night"]});
    for (path, body) in [
        ("policy/group", json!({"name": "night", "groups": [{"id": group}]})),
        ("permission/scope", permission("Users", "manage-group-membership")),
        ("permission/scope", permission("Groups", "manage-membership")),
    ] {
        keyraft
            .admin(
                Method::POST,
                &realm.path(&format!("/clients/{server}/authz/resource-server/{path}")),
                Some(body),
            )
            .await?;
    }
    let temporary = realm.person("temporary").await?;
    assert_eq!(set(&realm, &temporary, json!({"group": "/night", "until": LATER})).await?, 204);
    let lasting = realm.person_with("lasting", json!({"groups": ["/night"]})).await?;
    let path = format!("/users/{}/groups/{group}", realm.person("friend").await?.id);

    for (caller, status) in [(temporary, 403), (lasting, 204)] {
        let token = password_grant(&shop, &caller, "openid").await?;
        let answer =
            eligibility::call(&realm, token.text("access_token")?, Method::PUT, &path, Value::Null).await?;
        assert_eq!(answer.status, status, "{}", caller.name);
    }
    Ok(())
}

#[crate::ci_test]
async fn administrator_cannot_pass_on_a_permission_that_they_have_until_a_date() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let colleague = administrator(&realm, "colleague", &["manage-users"]).await?;
    let client = &column(&read(&realm, "/clients?clientId=realm-management").await?, "/id")[0];
    let role = json!([read(&realm, &format!("/clients/{client}/roles/manage-users")).await?]);
    let password = json!({"type": "password", "value": "known to the caller"});
    let of_role = json!({"client": "realm-management", "role": "manage-users", "until": LATER});

    for (name, end, status) in [
        ("account", json!({"until": LATER}), 403),
        ("role", of_role, 403),
        ("other", json!({"role": "auditor", "until": LATER}), 204),
    ] {
        let temp = administrator(&realm, name, &["manage-users"]).await?;
        assert_eq!(set(&realm, &temp, end).await?, 204);
        let token = password_grant(&shop, &temp, "openid").await?;
        for (method, path, body, status) in [
            (Method::PUT, format!("/users/{}/reset-password", alice.id), &password, 204),
            (Method::PUT, format!("/users/{}/reset-password", colleague.id), &password, status),
            (Method::POST, format!("/users/{}/role-mappings/clients/{client}", alice.id), &role, status),
        ] {
            let answer =
                eligibility::call(&realm, token.text("access_token")?, method, &path, body.clone()).await?;
            assert_eq!(answer.status, status, "{name}: {path}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn console_sets_changes_and_removes_end_dates() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = realm(&keyraft).await?;
    let mut console = Console::of(&realm).await?;
    let wrong = console.try_submit("users/new", &[("username", "ann"), ("until", "2020-01-01")]).await?;
    assert!(wrong.status() == 400 && wrong.text().contains("must be in the future"));

    let id =
        console.submit("users/new", &[("username", "ann"), ("until", "2098-12-31")]).await?.last_segment();
    let role = read(&realm, "/roles/auditor").await?["id"].as_str().context("no id")?.to_owned();
    let group = column(&read(&realm, "/groups").await?, "/id").remove(0);
    let user = format!("users/{id}");
    let roles = console
        .submit(&format!("{user}/roles/assign"), &[("roles", &role), ("until", "2097-05-01 12:00")])
        .await?;
    console.submit(&format!("{user}/groups/join"), &[("groups", &group), ("until", "8 hours")]).await?;
    console.submit(&format!("{user}/end-dates/{group}"), &[("until", "2098-01-01 02:00 +02:00")]).await?;

    assert!(roles.text().contains("Assigned directly, until 2097-05-01 12:00 UTC"), "{}", roles.text());
    let dates = async || anyhow::Ok(column(&read(&realm, &format!("/{user}/end-dates")).await?, "/until"));
    assert_eq!(dates().await?, [LATER, "2097-05-01T12:00:00Z", "2098-01-01T00:00:00Z"]);
    let page = console.submit(&format!("{user}/end-dates/account/remove"), &[]).await?;
    assert!(page.text().contains("Has the membership in /night until 2098-01-01"), "{}", page.text());
    assert_eq!(dates().await?.len(), 2);
    Ok(())
}

#[crate::ci_test]
async fn end_dates_move_with_an_export() -> Result<()> {
    let folder = Folder::new()?;
    let data = folder.path().join("data");
    let file = folder.path().join("export.json");
    let keyraft = crate::support::server::in_process_on(&data, &[]).await?;
    let realm = realm(&keyraft).await?;
    let alice = realm.person("alice").await?;
    for end in [
        json!({"until": LATER}),
        json!({"client": "realm-management", "role": "view-users", "until": "2097-01-01T00:00:00Z"}),
        json!({"group": "/night", "until": "2098-01-01T00:00:00Z"}),
    ] {
        assert_eq!(set(&realm, &alice, end).await?, 204);
    }
    let expected = read(&realm, &path(&alice)).await?;
    let mut export = binary();
    export.args(["export", "--realm", realm.name(), "--file"]).arg(&file);
    let (code, said) = ended(export.env("KEYRAFT_DATA_DIR", &data))?;
    assert!(code == Some(0) && said.contains("Keycloak ignores keyraft.end-dates"), "{said}");

    let target = in_process(&[]).await?;
    let moved = target.realm_to_be("moved");
    let mut backup: Value = serde_json::from_slice(&std::fs::read(file)?)?;
    backup["realm"] = moved.name().into();
    target.admin(Method::POST, "/admin/realms", Some(backup)).await?;
    assert_eq!(read(&moved, &path(&alice)).await?, expected);
    assert_eq!(read(&moved, &format!("/users/{}", alice.id)).await?["attributes"], Value::Null);

    let user = |end: Value| json!({"users": [{"username": "bob", "attributes": {"keyraft.end-dates": [end.to_string()]}}]});
    let unheld =
        call(&moved, Method::POST, "/partialImport", &user(json!({"role": "auditor", "until": LATER})))
            .await?;
    assert_eq!(unheld.status, 400, "{}", unheld.body);
    Ok(())
}

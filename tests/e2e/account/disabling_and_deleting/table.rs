//! The tables of origins by effects in `docs/reference/user-lifecycle.md`, cell by cell.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Realm, eventually, ldap::OpenLdap, ready_if};
use serde_json::{Value, json};

use super::{
    Directory, Listener, OLD_PASSWORD, PASSWORD, Sessions, add_store, admin, is_enabled, organization_of,
    read, realm, server, set_enabled, signs_in, user,
};
use crate::{
    admin::{authorization::delegation::Policies, user_jobs::Jobs, webhooks::call},
    console::Console,
    support::shop::{Shop, claims},
};

/// Each origin of a block, whether it ends all sessions, and whether the realm's SCIM client lifts it.
const BLOCKS: [(&str, bool, bool); 10] = [
    ("put", false, false),
    ("patch", true, false),
    ("console", true, false),
    ("job", false, false),
    ("job-all", true, false),
    ("workflow", false, false),
    ("workflow-all", true, false),
    ("scim", true, true),
    ("scim-refused", true, true),
    ("scim-organization", true, false),
];

/// Each origin of a deletion, and whether a legacy user store may create the user again.
const DELETIONS: [(&str, bool); 9] = [
    ("api", false),
    ("console", false),
    ("job", false),
    ("workflow", false),
    ("scim", false),
    ("member", false),
    ("organization", false),
    ("owner", false),
    ("provider", true),
];

pub(super) async fn run_job(realm: &Realm<'_>, id: &str, action: Value) -> Result<()> {
    let jobs = Jobs::of(realm).await?;
    let job = jobs.start(&json!({"action": action, "userIds": [id]})).await?;
    assert_eq!(jobs.outcomes(&job).await?, ["done"]);
    Ok(())
}

pub(super) async fn start_workflow(realm: &Realm<'_>, id: &str, step: Value) -> Result<()> {
    let workflow = realm.create("/workflows", json!({"name": id, "steps": [step]})).await?;
    admin(realm, Method::POST, &format!("/workflows/{workflow}/activate/USERS/{id}"), Value::Null).await
}

/// Disables the user who is named after an origin.
async fn disable(console: &mut Console, directory: &Directory<'_>, id: &str, ends_all: bool) -> Result<()> {
    let realm = directory.realm;
    match id {
        "put" => set_enabled(realm, id, false).await,
        "patch" => console.submit("users/patch", &[("enabled", "")]).await.map(drop),
        "console" => console.submit("users/console/disable", &[]).await.map(drop),
        "job" | "job-all" => run_job(realm, id, json!({"type": "disable", "endSessions": ends_all})).await,
        "workflow" | "workflow-all" => {
            start_workflow(realm, id, json!({"uses": "disable-user", "with": {"end-sessions": ends_all}}))
                .await
        }
        "scim" => directory.set_active(id, false).await.map(drop),
        "scim-refused" => {
            let body = json!({"userName": id, "name": {"familyName": "B (left)"}, "active": false});
            directory.send(Method::PUT, &format!("Users/{id}"), body).await.map(drop)
        }
        _ => Directory::connect(realm, json!({"organizationId": id}))
            .await?
            .set_active(id, false)
            .await
            .map(drop),
    }
}

#[crate::ci_test]
async fn every_origin_of_a_block_has_the_documented_effects() -> Result<()> {
    let keyraft = server().await?;
    let settings = json!({
        "users": BLOCKS.map(|(id, ..)| user(id)),
        "organizationsEnabled": true, "organizations": [organization_of("scim-organization")],
    });
    let realm = realm(&keyraft, settings).await?;
    let mut console = Console::of(&realm).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let listener = Listener::start(&realm).await?;
    let directory = Directory::connect(&realm, json!({})).await?;

    for (id, ends_all, scim_lifts) in BLOCKS {
        let silent = Sessions::start(&shop, id, PASSWORD).await?;
        let notified = Sessions::start(&listener.shop, id, PASSWORD).await?;

        disable(&mut console, &directory, id, ends_all).await.context(id)?;

        listener.until_notified(id, if ends_all { 2 } else { 1 }).await?;
        assert!(!signs_in(&shop, id, PASSWORD).await?, "{id}");
        assert_eq!(directory.set_active(id, true).await?, 200, "{id}");
        assert_eq!(is_enabled(&realm, id).await?, scim_lifts, "{id}");
        set_enabled(&realm, id, true).await?;
        assert_eq!(silent.alive(&shop).await?, [!ends_all; 2], "{id}");
        assert_eq!(notified.alive(&listener.shop).await?, [false, !ends_all], "{id}");
    }
    Ok(())
}

/// Adds an admin permission that names only this user.
async fn add_permission(realm: &Realm<'_>, id: &str) -> Result<()> {
    let policies = Policies::of(realm).await?;
    policies.add("policy/user", json!({"name": id, "users": ["clerk"]})).await?;
    policies.apply(id, "Users", &[id], "view").await
}

/// Waits until the realm has no admin permission. A workflow removes it after the logout.
async fn until_no_permission(realm: &Realm<'_>) -> Result<()> {
    let clients = read(realm, "/clients?clientId=admin-permissions").await?;
    let path =
        format!("/clients/{}/authz/resource-server/permission", clients[0]["id"].as_str().context("no id")?);
    eventually(async || ready_if!(read(realm, &path).await? == json!([]), "an admin permission is left"))
        .await
}

pub(super) async fn offline_sessions(shop: &Shop<'_>) -> Result<Value> {
    Ok(read(shop.realm, &format!("/clients/{}/offline-session-count", shop.uuid)).await?["count"].take())
}

async fn delete_own_account(shop: &Shop<'_>, name: &str) -> Result<()> {
    let path = "/authentication/required-actions/delete_account";
    let mut action = read(shop.realm, path).await?;
    action["enabled"] = true.into();
    admin(shop.realm, Method::PUT, path, action).await?;
    let mut agent = Agent::new(shop.realm.keyraft());
    let mut page = agent.open(&shop.authorize(&[("kc_action", "delete_account")])?).await?;
    // The username, the password and the confirmation.
    for _ in 0..3 {
        let mut form = page.form()?;
        form.fields.retain(|(field, _)| field != "cancel-aia");
        form.fill("username", name);
        form.fill("password", PASSWORD);
        page = agent.send(&form).await?;
    }
    Ok(())
}

/// Deletes the user who is named after an origin.
async fn delete(console: &mut Console, shop: &Shop<'_>, store: &str, id: &str) -> Result<()> {
    let realm = shop.realm;
    match id {
        "api" => admin(realm, Method::DELETE, "/users/api", Value::Null).await,
        "console" => console.submit("users/console/delete", &[]).await.map(drop),
        "job" => run_job(realm, id, json!({"type": "delete"})).await,
        "workflow" => start_workflow(realm, id, json!({"uses": "delete-user"})).await,
        "scim" => Directory::connect(realm, json!({})).await?.delete(id).await.map(drop),
        "member" => admin(realm, Method::DELETE, "/organizations/member/members/member", Value::Null).await,
        "organization" => admin(realm, Method::DELETE, "/organizations/organization", Value::Null).await,
        "owner" => delete_own_account(shop, id).await,
        _ => {
            admin(realm, Method::POST, &format!("/user-storage/{store}/remove-imported-users"), Value::Null)
                .await
        }
    }
}

#[crate::ci_test]
async fn every_origin_of_a_deletion_has_the_documented_effects() -> Result<()> {
    let keyraft = server().await?;
    let local = DELETIONS.into_iter().filter(|(_, is_copy)| !is_copy).map(|(id, _)| id);
    let mut users: Vec<_> = local.chain(["clerk"]).map(user).collect();
    for user in &mut users {
        user["clientRoles"] = json!({"account": ["delete-account"]});
    }
    let settings = json!({
        "users": users, "adminPermissionsEnabled": true,
        "organizationsEnabled": true, "organizations": [organization_of("member"), organization_of("organization")],
    });
    let realm = realm(&keyraft, settings).await?;
    let mut console = Console::of(&realm).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let listener = Listener::start(&realm).await?;
    let (_hook, store) = add_store(&realm).await?;
    let mut keeping_links = read(&realm, &format!("/components/{store}")).await?;
    keeping_links["config"]["SEVER_FEDERATION_LINK"] = json!(["false"]);
    admin(&realm, Method::PUT, &format!("/components/{store}"), keeping_links).await?;

    for (id, is_copy) in DELETIONS {
        let password = if is_copy { OLD_PASSWORD } else { PASSWORD };
        let sessions = Sessions::start(&shop, id, password).await?;
        Sessions::start(&listener.shop, id, password).await?;
        add_permission(&realm, id).await?;

        delete(&mut console, &shop, &store, id).await.context(id)?;

        listener.until_notified(id, 2).await?;
        until_no_permission(&realm).await.context(id)?;
        assert_eq!(offline_sessions(&shop).await?, 0, "{id}");
        assert_eq!(signs_in(&shop, id, OLD_PASSWORD).await?, is_copy, "{id}");
        admin(
            &realm,
            Method::POST,
            "/partialImport",
            json!({"ifResourceExists": "SKIP", "users": [user(id)]}),
        )
        .await?;
        assert_eq!(sessions.alive(&shop).await?, [false; 2], "{id}");
    }
    Ok(())
}

#[tokio::test]
async fn automated_deletion_keeps_out_a_user_whose_ldap_entry_stays() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    ldap.apply(&["scim", "workflow"].map(OpenLdap::person_ldif).concat())?;
    let keyraft = server().await?;
    let realm = realm(&keyraft, json!({})).await?;
    let provider = realm.create("/components", ldap.provider(&json!({"editMode": "READ_ONLY"}))).await?;
    let listener = Listener::start(&realm).await?;

    for name in ["scim", "workflow"] {
        Sessions::start(&listener.shop, name, OpenLdap::PASSWORD).await?;
        let found = read(&realm, &format!("/users?username={name}")).await?;
        let id = found[0]["id"].as_str().context("no id")?;
        if name == "scim" {
            assert_eq!(Directory::connect(&realm, json!({})).await?.delete(id).await?, 204);
        } else {
            start_workflow(&realm, id, json!({"uses": "delete-user"})).await?;
        }

        listener.until_notified(id, 2).await?;
        admin(&realm, Method::POST, &format!("/user-storage/{provider}/remove-imported-users"), Value::Null)
            .await?;
        assert!(!signs_in(&listener.shop, name, OpenLdap::PASSWORD).await?, "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn deleted_ldap_entry_has_the_effects_of_a_deletion() -> Result<()> {
    let Some(ldap) = OpenLdap::start().await? else { return Ok(()) };
    ldap.apply(&["ada", "bob"].map(OpenLdap::person_ldif).concat())?;
    let keyraft = server().await?;
    let realm = realm(&keyraft, json!({"users": [user("clerk")], "adminPermissionsEnabled": true})).await?;
    realm.create("/components", ldap.provider(&json!({"cachePolicy": "NO_CACHE"}))).await?;
    let _store = add_store(&realm).await?;
    let listener = Listener::start(&realm).await?;
    Sessions::start(&listener.shop, "ada", OpenLdap::PASSWORD).await?;
    let found = read(&realm, "/users?username=ada").await?;
    let id = found[0]["id"].as_str().context("no id")?;
    add_permission(&realm, id).await?;

    ldap.apply(&format!("dn: {}\nchangetype: delete\n", OpenLdap::person_dn("ada")))?;

    assert_eq!(call(&realm, Method::GET, &format!("/users/{id}"), &Value::Null).await?.status, 404);
    listener.until_notified(id, 2).await?;
    until_no_permission(&realm).await?;
    assert_eq!(offline_sessions(&listener.shop).await?, 0);
    assert!(!signs_in(&listener.shop, "ada", OLD_PASSWORD).await?);
    Ok(())
}

#[crate::ci_test]
async fn replaced_user_and_switched_off_service_account_have_the_effects_of_a_deletion() -> Result<()> {
    let keyraft = server().await?;
    let users = ["clerk", "same", "other"].map(user);
    let realm = realm(&keyraft, json!({"users": users, "adminPermissionsEnabled": true})).await?;
    let listener = Listener::start(&realm).await?;
    let shop = &listener.shop;
    let tokens = shop.token(&[("grant_type", "client_credentials"), ("scope", "offline_access")]).await?;
    let token = claims(tokens.text("access_token")?)?;
    let account = token["sub"].as_str().context("no sub")?;
    let sessions = Sessions::start(shop, "same", PASSWORD).await?;
    Sessions::start(shop, "other", PASSWORD).await?;
    for id in [account, "other"] {
        add_permission(&realm, id).await?;
    }

    let replacements =
        json!({"ifResourceExists": "OVERWRITE", "users": [user("same"), {"username": "other"}]});
    admin(&realm, Method::POST, "/partialImport", replacements).await?;
    admin(&realm, Method::PUT, &format!("/clients/{}", shop.uuid), json!({"serviceAccountsEnabled": false}))
        .await?;

    for (id, count) in [(account, 1), ("same", 2), ("other", 2)] {
        listener.until_notified(id, count).await?;
    }
    until_no_permission(&realm).await?;
    assert_eq!(offline_sessions(shop).await?, 0);
    assert_eq!(sessions.alive(shop).await?, [false; 2]);
    Ok(())
}

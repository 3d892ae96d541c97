//! Listing, creating, importing, exporting, renaming and deleting realms, and the server's page.

use anyhow::Result;
use http::{Method, header};
use keyraft_harness::{Answer, Keyraft, Realm};
use serde_json::{Value, json};

use super::{Console, MARKUP, administrator, agent::Screen};
use crate::keyraft;

/// Submits a page's form with a file, and with these fields replaced. A redirect is not followed.
pub(super) async fn upload(
    keyraft: &Keyraft,
    console: &Console,
    screen: &Screen,
    fields: &[(&str, &str)],
    file: &str,
) -> Result<Screen> {
    let answer = send_upload(keyraft, console, screen, fields, file).await?;
    Screen::new(Answer {
        url: answer.url().clone(),
        status: answer.status().as_u16(),
        body: answer.text().await?,
    })
}

/// Like [`upload`], and returns the response with its headers.
pub(super) async fn send_upload(
    keyraft: &Keyraft,
    console: &Console,
    screen: &Screen,
    fields: &[(&str, &str)],
    file: &str,
) -> Result<reqwest::Response> {
    let mut form = screen.form()?;
    form.fields.retain(|(name, _)| name != "file" && fields.iter().all(|(replaced, _)| replaced != name));
    let own = form.fields.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let part = |name: &str, more: &str, value: &str| {
        format!("--end\r\nContent-Disposition: form-data; name=\"{name}\"{more}\r\n\r\n{value}\r\n")
    };
    let mut body: String =
        own.chain(fields.iter().copied()).map(|(name, value)| part(name, "", value)).collect();
    body += &part("file", "; filename=\"file.json\"", file);
    body += "--end--\r\n";
    let cookies: Vec<_> =
        console.agent.cookies().iter().map(|(name, value)| format!("{name}={value}")).collect();
    let request = keyraft.http().post(form.action.clone()).header(header::COOKIE, cookies.join("; "));
    Ok(request.header(header::CONTENT_TYPE, "multipart/form-data; boundary=end").body(body).send().await?)
}

/// Signs in to `master` as a new user with one realm role, or with one role of a realm's management client.
async fn master_user(keyraft: &Keyraft, name: &str, role: &str, over: Option<&Realm<'_>>) -> Result<Console> {
    let master = keyraft.realm_to_be("master");
    let person = master.person(name).await?;
    let (roles, mappings) = match over {
        None => ("/roles".to_owned(), "realm".to_owned()),
        Some(realm) => {
            let clients =
                keyraft.read(&master.path(&format!("/clients?clientId={}-realm", realm.name()))).await?;
            let id = clients[0]["id"].as_str().unwrap_or_default();
            (format!("/clients/{id}/roles"), format!("clients/{id}"))
        }
    };
    let role = keyraft.read(&master.path(&format!("{roles}/{role}"))).await?;
    let path = master.path(&format!("/users/{}/role-mappings/{mappings}", person.id));
    keyraft.admin(Method::POST, &path, Some(json!([role]))).await?;
    Console::as_user(&master, &person).await
}

fn within(console: &Console, realm: &str) -> Console {
    Console {
        base: console.base.replace("/console/master/", &format!("/console/{realm}/")),
        ..console.clone()
    }
}

#[crate::ci_test]
async fn new_realm_has_the_recommended_settings_unless_they_are_unticked() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut console = master_user(&keyraft, "founder", "admin", None).await?;
    let remember = async |realm: &str| keyraft.realm_to_be(realm).change(json!({"rememberMe": true})).await;
    console.submit("realms/new", &[("realm", "safe"), ("displayName", "Safe Shop")]).await?;
    remember("safe").await?;
    let home = within(&console, "safe").open("home").await?;
    assert!(home.text().contains("Nothing needs attention."), "{}", home.text());
    let safe = keyraft.read("/admin/realms/safe").await?;
    assert_eq!(safe["webAuthnPolicyPasswordlessRpEntityName"], "Safe Shop");

    assert_eq!(console.open("realms/new").await?.attributes("#form [checked]", "name"), ["recommended"]);
    console.submit("realms/new", &[("realm", "bare"), ("recommended", "")]).await?;
    keyraft.admin(Method::POST, "/admin/realms", Some(json!({"realm": "by-api"}))).await?;
    let bare = keyraft.read("/admin/realms/bare").await?;
    let by_api = keyraft.read("/admin/realms/by-api").await?;
    for setting in [
        "/passwordPolicy",
        "/bruteForceProtected",
        "/eventsEnabled",
        "/webAuthnPolicyRpEntityName",
        "/ssoSessionIdleTimeoutRememberMe",
        "/attributes/keyraft.second-factor.on-reset",
        "/attributes/keyraft.offerRecoveryCodes",
        "/attributes/keyraft.email.account-changes",
        "/attributes/actionTokenGeneratedByUserLifespan.verify-email",
        "/attributes/keyraft.admin-protections",
        "/attributes/keyraft.second-factor.key-in-password-grant",
    ] {
        assert_eq!(bare.pointer(setting), by_api.pointer(setting), "{setting}");
        assert_ne!(safe.pointer(setting), by_api.pointer(setting), "{setting}");
    }
    let verification = "webAuthnPolicyPasswordlessUserVerificationRequirement";
    assert_eq!(safe[verification], by_api[verification]);

    let home = within(&console, "bare").open("home").await?;
    assert_eq!(home.texts(".state.care"), ["This realm lacks 11 recommended settings."]);
    Ok(())
}

#[crate::ci_test]
async fn document_title_names_the_page_the_realm_and_the_product_once() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut master = master_user(&keyraft, "title-reader", "admin", None).await?;
    master.submit("realms/new", &[("realm", "titled"), ("displayName", "<b>Shop")]).await?;
    let mut shop = within(&master, "titled");
    assert_eq!(master.open("home").await?.texts("head title"), ["master · Keyraft"]);
    assert_eq!(master.open("users").await?.texts("head title"), ["Users · Keyraft"]);
    assert_eq!(shop.open("home").await?.texts("head title"), ["titled · <b>Shop · Keyraft"]);
    assert_eq!(shop.open("users").await?.texts("head title"), ["Users · <b>Shop · Keyraft"]);
    Ok(())
}

#[crate::ci_test]
async fn creation_of_a_realm_starts_its_history() -> Result<()> {
    let keyraft = keyraft().await?;
    for role in ["admin", "create-realm"] {
        let name = format!("by-{role}");
        let mut console = master_user(&keyraft, &name, role, None).await?;
        console.submit("realms/new", &[("realm", &name), ("recommended", "")]).await?;
        let history = within(&console, &name).open("settings/history").await?;
        assert!(history.texts(".timeline li").concat().contains("created"), "{}", history.text());
    }
    Ok(())
}

#[crate::ci_test]
async fn realm_is_created_listed_renamed_and_deleted() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut console = master_user(&keyraft, "creator", "create-realm", None).await?;
    let empty = console.open("realms").await?;
    assert!(empty.text().contains("You administer 0 realms.") && empty.href("Create realm").is_ok());

    let wrong = console.try_submit("realms/new", &[("realm", "a/b")]).await?;
    assert!(wrong.status() == 400 && wrong.has("[name=realm][aria-invalid]"), "{}", wrong.text());
    let home = console.submit("realms/new", &[("realm", "first shop"), ("displayName", MARKUP)]).await?;
    assert!(home.0.url.path().ends_with("/console/first%20shop/home"), "{}", home.0.url);
    let stored = keyraft.read("/admin/realms/first%20shop").await?;
    for name in ["enabled", "eventsEnabled", "adminEventsEnabled"] {
        assert_eq!(stored[name], true, "{name}");
    }
    assert_eq!(stored["eventsExpiration"], 2_592_000);
    assert_eq!(stored["attributes"]["adminEventsExpiration"], "2592000");
    assert_eq!(console.try_submit("realms/new", &[("realm", "first shop")]).await?.status(), 409);

    assert_eq!(console.open("realms?q=x-markup").await?.texts("tbody th"), ["first shop"]);
    assert!(!console.open("realms?q=master").await?.has("tbody tr"));

    let mut shop = within(&console, "first%20shop");
    assert_eq!(shop.try_submit("settings/rename", &[("realm", "master")]).await?.status(), 409);
    let renamed = shop.submit("settings/rename", &[("realm", "second")]).await?;
    assert!(renamed.0.url.path().ends_with("/console/second/settings"), "{}", renamed.0.url);
    assert_eq!(keyraft.read("/admin/realms/second").await?["attributes"], stored["attributes"]);

    let mut shop = within(&console, "second");
    assert_eq!(
        shop.submit("settings/clear-caches", &[]).await?.texts("#message"),
        ["The caches are cleared."]
    );
    assert_eq!(
        keyraft.read("/admin/realms/second/admin-events").await?[0]["resourcePath"],
        "clear-realm-cache"
    );
    let question = shop.open("settings/delete").await?;
    assert!(question.text().contains("0 users, 6 clients, 3 realm roles, 0 groups"), "{}", question.text());
    assert_eq!(shop.post(&question, &[]).await?.ok()?.last_segment(), "realms");
    assert!(keyraft.read("/admin/realms/second").await.is_err());
    Ok(())
}

#[crate::ci_test]
async fn realm_import_ends_on_its_report_and_needs_the_privilege() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut console = master_user(&keyraft, "operator", "admin", None).await?;
    let form = console.open("realms/import").await?;
    for (file, expected) in [
        ("", "Choose a file"),
        ("{\"realm\": \n nope}", "at line 2"),
        (r#"{"realm": "a", "relm": 1}"#, "\"relm\""),
        (r#"{"realm": "master"}"#, "master exists already"),
    ] {
        let refused = upload(&keyraft, &console, &form, &[], file).await?;
        assert!(refused.status() >= 400 && refused.text().contains(expected), "{file}: {}", refused.text());
    }
    let file = json!({
        "realm": "imported", "enabled": true, "loginTheme": MARKUP, "users": [{"username": "alice"}],
        "identityProviders": [{"alias": "corporate", "providerId": "twitter", "enabled": true}],
    });
    // Larger than the limit of other forms.
    let report =
        upload(&keyraft, &console, &form, &[], &format!("{}{file}", " ".repeat(3 << 20))).await?.ok()?;
    assert_eq!(report.texts("main h2")[..2], ["Not supported", "Ignored"], "{}", report.text());
    assert!(report.text().contains("1 user.") && report.text().contains("corporate"), "{}", report.text());
    console.follow(&report, "Open imported").await?;
    assert_eq!(keyraft.read("/admin/realms/imported/users").await?[0]["username"], "alice");
    for path in ["settings/delete", "settings/rename"] {
        assert_eq!(console.get(path).await?.status(), 403, "master: {path}");
    }
    assert!(console.open("server").await?.text().contains("Server time"));

    let imported = keyraft.realm_to_be("imported");
    let mut viewer = master_user(&keyraft, "viewer", "view-users", Some(&imported)).await?;
    let list = viewer.open("realms").await?;
    assert_eq!(list.texts("tbody tr"), ["imported"], "neither another realm nor the state");
    assert!(list.href("Create realm").is_err() && list.href("Import realm…").is_err());
    assert_eq!(viewer.get("realms/new").await?.status(), 403);
    let refused = upload(&keyraft, &viewer, &form, &[], "{}").await?;
    assert!(refused.status() == 403 && refused.text().contains("permission"), "{}", refused.text());
    let server = viewer.open("server").await?;
    assert!(server.text().contains("DEVICE_FLOW") && server.text().contains("auth-cookie"));
    assert!(!server.text().contains("Server time") && !server.text().contains(env!("CARGO_PKG_VERSION")));
    Ok(())
}

#[crate::ci_test]
async fn parts_are_imported_by_policy_and_exported_without_secrets() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-parts", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let form = console.open("settings/import").await?;
    let file = |description: &str| {
        let clients = json!([{"clientId": "shop", "secret": "very-secret"}]);
        json!({"realm": "other", "clients": clients, "roles": {"realm": [{"name": MARKUP, "description": description}]}})
            .to_string()
    };
    for (policy, description, status, expected, stored) in [
        ("FAIL", "first", 200, "2 added, 0 overwritten, 0 skipped.", "first"),
        ("FAIL", "second", 400, "already exists", "first"),
        ("SKIP", "third", 200, "0 added, 0 overwritten, 2 skipped.", "first"),
        ("OVERWRITE", "fourth", 200, "0 added, 2 overwritten, 0 skipped.", "fourth"),
    ] {
        let result =
            upload(&keyraft, &console, &form, &[("ifResourceExists", policy)], &file(description)).await?;
        assert!(result.status() == status && result.text().contains(expected), "{policy}: {}", result.text());
        assert_eq!(keyraft.read(&realm.path("/roles?search=markup")).await?[0]["description"], stored);
    }

    let download = console.submit("settings/export", &[]).await?.0.body;
    let api = realm.path("/partial-export?exportClients=true&exportGroupsAndRoles=true");
    let expected: Value = keyraft.admin(Method::POST, &api, None).await?.json().await?;
    assert_eq!(serde_json::from_str::<Value>(&download)?, expected);
    assert!(download.contains("\"shop\"") && !download.contains("very-secret"));

    let mut manager =
        Console::as_user(&realm, &administrator(&realm, "manager", &["manage-realm"]).await?).await?;
    let download: Value = serde_json::from_str(&manager.submit("settings/export", &[]).await?.0.body)?;
    assert!(download["clients"].is_null() && download["roles"].is_object());
    assert!(manager.open("settings/delete").await?.text().contains("all users, all clients"));
    assert_eq!(manager.get("realms/import").await?.status(), 403);
    assert_eq!(manager.open("realms").await?.texts("tbody th a"), [realm.name()]);
    Ok(())
}

#[tokio::test]
async fn administrator_renames_and_deletes_their_own_realm() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-own", json!({})).await?;
    let root = administrator(&realm, "root", &["realm-admin"]).await?;
    let mut console = Console::as_user(&realm, &root).await?;
    let renamed = console.submit("settings/rename", &[("realm", "console-moved")]).await?;
    let mut login = console.agent.open(&renamed.href("Sign in")?).await?.form()?;
    login.fill("username", &root.name);
    login.fill("password", &root.password);
    let settings = Screen::new(console.agent.send(&login).await?)?.ok()?;
    assert_eq!(settings.0.url.path(), "/admin/console-moved/console/console-moved/settings");

    let question = console.follow(&settings, "Delete…").await?;
    assert!(question.text().contains("Your own account"));
    let last = console.post(&question, &[]).await?.ok()?;
    assert!(last.text().contains("you are signed out") && !last.has("nav a"), "{}", last.text());
    assert!(keyraft.read("/admin/realms/console-moved").await.is_err());
    Ok(())
}

//! Users: their profile, credentials, emails, groups, consents, links and impersonation.

mod jobs;
mod list;

use anyhow::Result;
use http::Method;
use keyraft_harness::{Mailbox, Realm};
use serde_json::{Value, json};

use super::{Console, MARKUP, administrator};
use crate::{keyraft, support::shop::Shop};

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// One field of each item of a list in the admin API.
async fn each(realm: &Realm<'_>, path: &str, field: &str) -> Result<Vec<String>> {
    let list = realm.keyraft().read(&realm.path(path)).await?;
    Ok(list.as_array().into_iter().flatten().map(|item| text(&item[field]).to_owned()).collect())
}

/// Stores a user profile that allows any username, with these further attributes.
async fn set_profile(realm: &Realm<'_>, more: Value) -> Result<()> {
    let everyone = json!({"view": ["admin", "user"], "edit": ["admin", "user"]});
    let roots = ["username", "email", "firstName", "lastName"];
    let mut attributes = roots.map(|name| json!({"name": name, "permissions": everyone})).to_vec();
    attributes.extend(more.as_array().into_iter().flatten().cloned());
    let profile = json!({
        "attributes": attributes,
        "groups": [{"name": "work", "displayHeader": MARKUP}],
        "unmanagedAttributePolicy": "ADMIN_EDIT",
    });
    realm.keyraft().admin(Method::PUT, &realm.path("/users/profile"), Some(profile)).await?;
    Ok(())
}

#[crate::ci_test]
async fn user_is_created_and_edited_by_the_user_profile() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-user-profile", json!({})).await?;
    let admin = json!({"view": [], "edit": ["admin"]});
    let attributes = |badge: &Value, diary: &Value| {
        json!([
            {"name": "team", "displayName": "${lastName}", "group": "work", "permissions": admin,
             "validations": {"options": {"options": ["red", "blue"]}},
             "annotations": {"inputOptionLabels": {"red": "Red team"}}},
            {"name": "desks", "multivalued": true, "group": "work", "permissions": admin},
            {"name": "badge", "permissions": badge},
            {"name": "diary", "permissions": diary},
        ])
    };
    set_profile(&realm, attributes(&admin, &admin)).await?;
    realm.create("/groups", json!({"name": MARKUP})).await?;
    let mut console = Console::of(&realm).await?;
    let group = format!("/{MARKUP}");
    let fields = [
        ("username", MARKUP),
        ("email", "ann@example.com"),
        ("firstName", MARKUP),
        ("attributes/team", "red"),
        ("attributes/desks", "1\r\n2"),
        ("attributes/badge", "b-7"),
        ("attributes/diary", "private entry"),
        ("unmanagedAttributes", "old = 1\r\nkept = 2"),
        ("password", "a first password"),
        ("requiredActions", "VERIFY_EMAIL"),
        ("groups", &group),
    ];
    let id = console.submit("users/new", &fields).await?.last_segment();
    let page = format!("users/{id}");
    let api = realm.path(&format!("/users/{id}"));
    let stored = keyraft.read(&api).await?;
    assert_eq!((&stored["username"], &stored["enabled"]), (&json!(MARKUP), &json!(true)));
    assert_eq!(stored["requiredActions"], json!(["VERIFY_EMAIL", "UPDATE_PASSWORD"]));
    assert_eq!(each(&realm, &format!("/{page}/groups"), "name").await?, [MARKUP]);
    let taken = console.try_submit("users/new", &[("username", MARKUP)]).await?;
    assert!(taken.status() == 409 && taken.has("[name=username][aria-invalid]"), "{}", taken.text());

    let viewed = json!({"view": ["admin"], "edit": ["user"]});
    let hidden = json!({"view": [], "edit": ["user"]});
    set_profile(&realm, attributes(&viewed, &hidden)).await?;
    let shown = console.open(&page).await?;
    assert!(shown.has("[name=username][readonly]") && shown.has("[name='attributes/badge'][readonly]"));
    assert!(shown.texts("h2").contains(&MARKUP.to_owned()));
    assert!(shown.texts("label").contains(&"Last name".to_owned()));
    assert_eq!(shown.texts("option[selected]"), ["Red team"]);
    assert!(!shown.0.body.contains("private entry"));
    let file = console.submit("users/export", &[]).await?.0.body;
    assert!(file.contains(r#""red","1##2","b-7""#) && !file.contains("private entry"), "{file}");

    let overwrite = console.try_submit(&page, &[("unmanagedAttributes", "diary = mine")]).await?;
    assert_eq!(overwrite.status(), 400);
    let changes = [
        ("lastName", "Ash"),
        ("attributes/team", ""),
        ("unmanagedAttributes", "kept = 2\r\nnew = 3"),
        ("requiredActions", "CONFIGURE_TOTP"),
        ("enabled", ""),
    ];
    assert!(
        console.submit(&page, &changes).await?.texts(".lede")[0]
            .ends_with("is disabled. An administrator did this.")
    );
    set_profile(&realm, attributes(&admin, &admin)).await?;
    let stored = keyraft.read(&api).await?;
    assert_eq!(
        stored["attributes"],
        json!({"desks": ["1", "2"], "badge": ["b-7"], "diary": ["private entry"], "kept": ["2"], "new": ["3"]})
    );
    let fields = ["firstName", "lastName", "email", "enabled", "requiredActions"].map(|name| &stored[name]);
    assert_eq!(json!(fields), json!([MARKUP, "Ash", "ann@example.com", false, ["CONFIGURE_TOTP"]]));

    realm.change(json!({"editUsernameAllowed": true})).await?;
    console.submit(&page, &[("username", "ann")]).await?;
    assert_eq!(keyraft.read(&api).await?["username"], "ann");
    realm.change(json!({"registrationEmailAsUsername": true})).await?;
    console.submit(&page, &[("email", "ash@example.com")]).await?;
    assert_eq!(keyraft.read(&api).await?["username"], "ash@example.com");
    assert!(!console.open("users/new").await?.has("[name=username]"));
    assert_eq!(
        console.submit("users/new", &[("email", "bo@example.com")]).await?.texts("h1"),
        ["bo@example.com"]
    );

    console.open(&format!("{page}/history")).await?;
    console.submit(&format!("{page}/delete"), &[]).await?;
    assert_eq!(each(&realm, "/users", "username").await?, ["bo@example.com", "root"]);
    Ok(())
}

#[crate::ci_test]
async fn credentials_are_managed_and_links_are_emailed() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("console-credentials", json!({"passwordPolicy": "length(10)"})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = realm.person_with_otp("alice").await?;
    let mut console = Console::of(&realm).await?;
    let user = format!("users/{}", alice.id);
    let page = format!("users/{}/credentials", alice.id);
    let api = format!("/{page}");

    let ids = each(&realm, &api, "id").await?;
    console.submit(&format!("{page}/{}/move-up", ids[1]), &[]).await?;
    assert_eq!(each(&realm, &api, "type").await?, ["otp", "password"]);
    let list = console.submit(&format!("{page}/{}/label", ids[1]), &[("userLabel", MARKUP)]).await?;
    assert_eq!(each(&realm, &api, "userLabel").await?[0], MARKUP);
    let question = console.follow(&list, &format!("Delete… OTP ({MARKUP})")).await?;
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(each(&realm, &api, "type").await?, ["password"]);

    let set = format!("{page}/password");
    assert!(console.try_submit(&set, &[("password", "short")]).await?.has("[name=password][aria-invalid]"));
    alice.password = " another password ".to_owned();
    console.submit(&set, &[("password", &alice.password), ("temporary", "")]).await?;
    assert_eq!(shop.sign_in(&alice).await?.status, 200);
    console.submit(&set, &[("password", "a temporary password")]).await?;
    assert_eq!(
        keyraft.read(&realm.path(&format!("/{user}"))).await?["requiredActions"],
        json!(["UPDATE_PASSWORD"])
    );

    let verify = format!("{user}/send-verify-email");
    assert!(console.try_submit(&verify, &[]).await?.text().contains("The email was not sent"));
    realm.change(json!({"smtpServer": mailbox.settings()})).await?;
    let foreign = [("client_id", "shop"), ("redirect_uri", "https://elsewhere.example/")];
    assert!(console.try_submit(&verify, &foreign).await?.has("[name=redirect_uri][aria-invalid]"));
    console.submit(&verify, &[("lifespan", "7 hours")]).await?;
    console.submit(&format!("{user}/reset-password-email"), &[]).await?;
    console
        .submit(&format!("{user}/execute-actions-email"), &[("requiredActions", "CONFIGURE_TOTP")])
        .await?;
    let expected = [Value::Null, json!(["UPDATE_PASSWORD"]), json!(["CONFIGURE_TOTP"])];
    for (number, actions) in expected.into_iter().enumerate() {
        let link = mailbox.get(number).await?.link()?;
        let claims = crate::support::shop::claims(&crate::support::shop::parameter(&link.parse()?, "key")?)?;
        assert_eq!((&claims["sub"], &claims["rqac"]), (&json!(alice.id), &actions));
    }
    assert!(mailbox.get(0).await?.body("text/plain")?.contains("7 hours"));
    Ok(())
}

#[crate::ci_test]
async fn groups_roles_consents_and_links_are_added_and_removed() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-user-links", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut console = Console::of(&realm).await?;
    let user = format!("users/{}", alice.id);

    let group = realm.create("/groups", json!({"name": MARKUP})).await?;
    realm.create("/groups", json!({"name": "other"})).await?;
    let found = console.open(&format!("{user}/groups/join?q=markup")).await?;
    assert_eq!(found.attributes("[name=groups]", "value"), [group.as_str()]);
    let list = console.post(&found, &[("groups", &group)]).await?.ok()?;
    assert_eq!(each(&realm, &format!("/{user}/groups"), "name").await?, [MARKUP]);
    let question = console.follow(&list, &format!("Leave… /{MARKUP}")).await?;
    console.post(&question, &[]).await?.ok()?;
    assert!(each(&realm, &format!("/{user}/groups"), "name").await?.is_empty());

    let role = keyraft.read(&realm.path("/roles/offline_access")).await?;
    let roles = format!("/{user}/role-mappings/realm");
    let offline_access = "offline_access".to_owned();
    console.submit(&format!("{user}/roles/assign"), &[("roles", text(&role["id"]))]).await?;
    assert!(each(&realm, &roles, "name").await?.contains(&offline_access));
    console.submit(&format!("{user}/roles/remove?id={}", text(&role["id"])), &[]).await?;
    assert!(!each(&realm, &roles, "name").await?.contains(&offline_access));

    let shop = Shop::open(&realm, "shop").await?;
    let grant = [
        ("grant_type", "password"),
        ("username", "alice"),
        ("password", &alice.password),
        ("scope", "offline_access"),
    ];
    let tokens = shop.token(&grant).await?;
    let list = console.open(&format!("{user}/consents")).await?;
    assert_eq!(list.texts("tbody .num"), ["1"]);
    let question = console.follow(&list, "Revoke… shop").await?;
    console.post(&question, &[]).await?.ok()?;
    assert!(each(&realm, &format!("/{user}/consents"), "clientId").await?.is_empty());
    assert_eq!(shop.refresh(tokens.text("refresh_token")?).await?.status, 400);

    realm.create("/identity-provider/instances", json!({"alias": "hub", "providerId": "github"})).await?;
    let new = format!("{user}/identity-provider-links/new");
    let links = format!("/{user}/federated-identity");
    let link = [("identityProvider", "hub"), ("userId", "17"), ("userName", MARKUP)];
    let list = console.submit(&new, &link).await?;
    assert_eq!(each(&realm, &links, "userName").await?, [MARKUP]);
    assert_eq!(console.try_submit(&new, &link).await?.status(), 409);
    let question = console.follow(&list, "Unlink… hub").await?;
    console.post(&question, &[]).await?.ok()?;
    assert!(each(&realm, &links, "userName").await?.is_empty());
    Ok(())
}

#[crate::ci_test]
async fn impersonation_signs_the_browser_in_where_the_realm_shares_the_host() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-impersonation", json!({})).await?;
    let alice = realm.person("alice").await?;
    let root = administrator(&realm, "root", &["realm-admin"]).await?;
    let support = administrator(&realm, "support", &["impersonation", "query-users"]).await?;
    let mut console = Console::as_user(&realm, &support).await?;
    let page = format!("users/{}/impersonate", alice.id);
    let sessions = async |id: &str| each(&realm, &format!("/users/{id}/sessions"), "username").await;

    assert_eq!(console.try_submit(&format!("users/{}/impersonate", root.id), &[]).await?.status(), 403);
    let question = console.open(&page).await?;
    assert!(question.text().contains("Your console session ends") && !question.0.body.contains("alice"));
    let account = console.post(&question, &[]).await?.ok()?;
    assert!(account.0.url.path().contains("/account"), "{}", account.text());
    assert_eq!(account.attributes("input[name=username]", "value"), ["alice"]);
    assert_eq!(sessions(&alice.id).await?, ["alice"]);
    assert!(sessions(&support.id).await?.is_empty());

    let mut console = Console::as_user(&realm, &root).await?;
    realm.change(json!({"attributes": {"frontendUrl": "https://login.example"}})).await?;
    let elsewhere = console.open(&page).await?;
    assert!(
        !elsewhere.has("#form") && elsewhere.text().contains("https://login.example"),
        "{}",
        elsewhere.text()
    );

    // On another port, the page offers a link instead of a redirect. The link is not followed.
    let other_port = format!("{}:1", keyraft.url().rsplit_once(':').unwrap_or_default().0);
    realm.change(json!({"attributes": {"frontendUrl": other_port}})).await?;
    assert!(console.submit(&page, &[]).await?.href("Open the account page")?.starts_with(&other_port));
    assert_eq!(sessions(&alice.id).await?.len(), 2);
    Ok(())
}

#[crate::ci_test]
async fn lesser_roles_see_and_change_only_what_the_api_allows() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-user-roles", json!({})).await?;
    let alice = realm.person("alice").await?;
    let root = administrator(&realm, "root", &["realm-admin"]).await?;
    let sign_in =
        async |role: &str| Console::as_user(&realm, &administrator(&realm, role, &[role]).await?).await;
    let user = format!("users/{}", alice.id);

    let mut querier = sign_in("query-users").await?;
    assert!(!querier.open(&format!("users?q={}", alice.id)).await?.text().contains("alice"));
    assert_eq!((querier.get(&user).await?.status(), querier.get("users/export").await?.status()), (403, 403));

    let mut viewer = sign_in("view-users").await?;
    assert!(!viewer.open("users").await?.has("[name=id]"));
    let details = viewer.open(&user).await?;
    assert!(details.href("Delete…").is_err() && details.href("Impersonate…").is_err());
    assert_eq!(viewer.post(&details, &[("lastName", "Mine")]).await?.status(), 403);
    assert!(!viewer.open(&format!("{user}/credentials")).await?.has("main .button"));

    let mut manager = sign_in("manage-users").await?;
    let password = format!("users/{}/credentials/password", root.id);
    assert_eq!(manager.try_submit(&password, &[("password", "taken over")]).await?.status(), 403);
    let link = [("identityProvider", "none"), ("userId", "1"), ("userName", "a")];
    assert_eq!(
        manager.try_submit(&format!("{user}/identity-provider-links/new"), &link).await?.status(),
        400
    );
    let report = manager.run_job(&format!("users/bulk/disable?id={}&id={}", root.id, alice.id), &[]).await?;
    assert_eq!(report.texts("tbody .state"), ["Failed", "Done"]);
    assert_eq!(each(&realm, "/users?enabled=false", "username").await?, ["alice"]);
    Ok(())
}

#[tokio::test]
async fn api_call_of_the_enabled_switch_is_the_job_that_ends_the_sessions() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-switch", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let page = console.open(&format!("users/{}", realm.person("alice").await?.id)).await?;
    let off = ("enabled", "");
    let renamed = ("firstName", "Alicia");

    for (fields, patches, disables) in
        [(&[off][..], false, true), (&[renamed], true, false), (&[off, renamed], true, true)]
    {
        let review = console.post(&page, fields).await?.text();
        assert_eq!(review.contains("curl -X PATCH"), patches, "{review}");
        assert_eq!(review.contains(r#""endSessions": true"#), disables, "{review}");
        assert!(!review.contains(r#""enabled""#), "{review}");
    }
    Ok(())
}

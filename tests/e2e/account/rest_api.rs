//! The account REST API, which applications call for the signed-in user.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Keyraft, Person, eventually, ready_if};
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::shop::{Reply, Shop},
};

pub(crate) struct AccountClient<'a> {
    keyraft: &'a Keyraft,
    base: String,
    token: String,
}

impl<'a> AccountClient<'a> {
    pub(crate) fn with(shop: &Shop<'a>, tokens: &Reply) -> Result<Self> {
        let token = tokens.text("access_token")?.to_owned();
        Ok(Self { keyraft: shop.realm.keyraft(), base: format!("{}/account", shop.realm.issuer()), token })
    }

    /// Deletes the user's OTP credential and returns the status.
    pub(crate) async fn remove_codes(&self) -> Result<u16> {
        let held = self.ask(Method::GET, "/credentials?type=otp", None).await?.1;
        let id = held[0]["userCredentialMetadatas"][0]["credential"]["id"].as_str().context("a device")?;
        Ok(self.ask(Method::DELETE, &format!("/credentials/{id}"), None).await?.0)
    }

    pub(crate) async fn ask(&self, method: Method, path: &str, body: Option<Value>) -> Result<(u16, Value)> {
        let request = self.keyraft.http().request(method, format!("{}{path}", self.base));
        let mut request = request.bearer_auth(&self.token).header("accept", "application/json");
        if let Some(body) = body {
            request = request.json(&body);
        }
        let answer = request.send().await?;
        let status = answer.status().as_u16();
        let text = answer.text().await?;
        Ok((status, serde_json::from_str(&text).unwrap_or(Value::Null)))
    }
}

async fn account_client<'a>(shop: &Shop<'a>, name: &str) -> Result<AccountClient<'a>> {
    let password = format!("{name} likes long walks");
    let form = [("grant_type", "password"), ("username", name), ("password", &password)];
    AccountClient::with(shop, &shop.token(&form).await?)
}

async fn offline(shop: &Shop<'_>, alice: &Person) -> Result<Reply> {
    let who = [("username", "alice"), ("password", alice.password.as_str())];
    shop.token(&[who, [("grant_type", "password"), ("scope", "offline_access")]].concat()).await
}

#[crate::ci_test]
async fn account_api_reads_and_updates_the_profile() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("profile", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    realm.person("bob").await?;
    let alice = account_client(&shop, "alice").await?;
    let changed = json!({ "username": "alice", "email": "a@example.com", "firstName": "A", "lastName": "B" });
    let taken = json!({ "username": "alice", "email": "bob@example.com", "firstName": "A", "lastName": "B" });

    let before = alice.ask(Method::GET, "", None).await?;
    let done = alice.ask(Method::POST, "/", Some(changed)).await?;
    let after = alice.ask(Method::GET, "/", None).await?;
    let refused = alice.ask(Method::POST, "/", Some(taken)).await?;

    assert_eq!(
        (before.0, &before.1["username"], &before.1["emailVerified"]),
        (200, &json!("alice"), &json!(true))
    );
    assert_eq!((done.0, after.0), (204, 200));
    assert_eq!((&after.1["email"], &after.1["emailVerified"]), (&json!("a@example.com"), &json!(false)));
    assert_eq!((refused.0, &refused.1["errorMessage"]), (409, &json!("emailExistsMessage")));
    Ok(())
}

#[crate::ci_test]
async fn account_api_requires_account_roles_in_the_client_scope() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("roles", json!({})).await?;
    let wide = Shop::open(&realm, "wide").await?;
    let narrow = Shop::open_with(&realm, "narrow", json!({ "fullScopeAllowed": false })).await?;
    let alice = realm.person("alice").await?;
    let other = keyraft.realm("other", json!({})).await?;
    let elsewhere = Shop::open(&other, "wide").await?;
    other.person("alice").await?;

    let wide = account_client(&wide, "alice").await?;
    let narrow = account_client(&narrow, "alice").await?;
    let mut foreign = account_client(&elsewhere, "alice").await?;
    foreign.base.clone_from(&wide.base);
    let roles = keyraft.read(&realm.path(&format!("/users/{}/role-mappings/realm", alice.id))).await?;
    let before = wide.ask(Method::GET, "/sessions", None).await?;
    let not_carried = narrow.ask(Method::GET, "/sessions", None).await?;
    let of_another = foreign.ask(Method::GET, "/sessions", None).await?;
    keyraft
        .admin(Method::DELETE, &realm.path(&format!("/users/{}/role-mappings/realm", alice.id)), Some(roles))
        .await?;
    let taken_away = wide.ask(Method::GET, "/sessions", None).await?;

    assert_eq!(before.0, 200);
    assert_eq!((not_carried.0, of_another.0, taken_away.0), (401, 401, 401));
    Ok(())
}

#[crate::ci_test]
async fn account_api_lists_and_ends_only_own_sessions_and_consents() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("sessions", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    Shop::open_with(&realm, "bank", json!({ "consentRequired": true })).await?;
    realm.person("alice").await?;
    realm.person("bob").await?;
    let first = account_client(&shop, "alice").await?;
    let second = account_client(&shop, "alice").await?;
    let bob = account_client(&shop, "bob").await?;
    let scopes = keyraft.read(&realm.path("/client-scopes")).await?;
    let profile = scopes.as_array().context("a list")?.iter().find(|scope| scope["name"] == "profile");
    let granted = json!({ "grantedScopes": [{ "id": profile.context("a scope")?["id"] }] });

    let sessions = second.ask(Method::GET, "/sessions", None).await?;
    let of_bob = bob.ask(Method::GET, "/sessions", None).await?.1[0]["id"].clone();
    second.ask(Method::DELETE, &format!("/sessions/{}", of_bob.as_str().context("an id")?), None).await?;
    let bob_after = bob.ask(Method::GET, "/sessions", None).await?;
    let ended = second.ask(Method::DELETE, "/sessions", None).await?;
    let gone = first.ask(Method::GET, "/sessions", None).await?;
    let stays = second.ask(Method::GET, "/sessions", None).await?;
    let given = second.ask(Method::PUT, "/applications/bank/consent", Some(granted)).await?;
    let listed = second.ask(Method::GET, "/applications", None).await?;
    second.ask(Method::DELETE, "/applications/bank/consent", None).await?;
    let taken_back = second.ask(Method::GET, "/applications/bank/consent", None).await?;

    assert_eq!(sessions.1.as_array().map(Vec::len), Some(2));
    assert_eq!(bob_after.1.as_array().map(Vec::len), Some(1), "another's session is not his to end");
    assert_eq!((ended.0, gone.0, stays.1.as_array().map(Vec::len)), (204, 401, Some(1)));
    assert_eq!((given.0, &given.1["grantedScopes"][0]["displayText"]), (200, &json!("User profile")));
    assert!(listed.1.as_array().context("a list")?.iter().any(|app| app["clientId"] == "bank"));
    assert_eq!(taken_back.0, 204);
    Ok(())
}

#[crate::ci_test]
async fn account_api_cannot_change_a_credential_of_another_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("foreign-credentials", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    let bob = realm.person_with_otp("bob").await?;
    let alice = account_client(&shop, "alice").await?;
    let of_bob = realm.path(&format!("/users/{}/credentials", bob.id));
    let before = keyraft.read(&of_bob).await?;
    let credentials = before.as_array().context("a list")?;
    assert_eq!(credentials.len(), 2);

    for credential in credentials {
        let path = format!("/credentials/{}", credential["id"].as_str().context("an id")?);
        let labelled = alice.ask(Method::PUT, &format!("{path}/label"), Some(json!("mine"))).await?;
        let deleted = alice.ask(Method::DELETE, &path, None).await?;

        assert_eq!((labelled.0, deleted.0), (404, 404), "{credential}");
    }
    assert_eq!(keyraft.read(&of_bob).await?, before);
    Ok(())
}

#[crate::ci_test]
async fn offline_sessions_are_seen_and_ended_like_others() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("offline", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let phone = offline(&shop, &alice).await?;
    let tablet = offline(&shop, &alice).await?;
    let account_client = account_client(&shop, "alice").await?;
    let sid = phone.text("session_state")?;

    assert!(account_client.ask(Method::GET, "/sessions/devices", None).await?.1.to_string().contains(sid));
    account_client.ask(Method::DELETE, &format!("/sessions/{sid}"), None).await?;
    assert_eq!(shop.refresh(phone.text("refresh_token")?).await?.status, 400);
    assert_eq!(shop.refresh(tablet.text("refresh_token")?).await?.status, 200);
    account_client.ask(Method::DELETE, "/sessions", None).await?;
    assert_eq!(shop.refresh(tablet.text("refresh_token")?).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn the_page_of_devices_ends_offline_sessions() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's account console is a separate application
    }
    let realm = keyraft.realm("devices", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let phone = offline(&shop, &alice).await?;
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;

    let form = agent.open(&format!("{}/account/devices", realm.issuer())).await?.form()?;
    agent.send(&form).await?;

    assert_eq!(shop.refresh(phone.text("refresh_token")?).await?.status, 400);
    Ok(())
}

#[crate::ci_test]
async fn account_api_rejects_a_token_without_its_audience() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("audience", json!({})).await?;
    realm.person("alice").await?;

    for (scope, status) in [("roles", 200), ("profile", 401)] {
        for light in ["false", "true"] {
            let attributes = json!({ "client.use.lightweight.access.token.enabled": light });
            let client = json!({ "defaultClientScopes": ["basic", scope], "attributes": attributes });
            let shop = Shop::open_with(&realm, &format!("{scope}-{light}"), client).await?;
            let answer = account_client(&shop, "alice").await?.ask(Method::GET, "/", None).await?;
            assert_eq!(answer.0, status, "{}", shop.client_id);
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn profile_update_leaves_the_email_to_the_update_email_action() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("address", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let path = realm.path("/authentication/required-actions/UPDATE_EMAIL");
    let mut action = keyraft.read(&path).await?;
    action["enabled"] = json!(true);
    keyraft.admin(Method::PUT, &path, Some(action)).await?;
    let account_client = account_client(&shop, "alice").await?;
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;
    let mut profile = json!({ "username": "alice", "firstName": "A", "lastName": "B" });

    let without = account_client.ask(Method::POST, "/", Some(profile.clone())).await?;
    profile["email"] = json!("thief@example.com");
    let with = account_client.ask(Method::POST, "/", Some(profile)).await?;
    assert_eq!((without.0, &with.1["errorMessage"]), (204, &json!("error-user-attribute-read-only")));
    let mut form = agent.open(&shop.authorize(&[("kc_action", "UPDATE_PROFILE")])?).await?.form()?;
    assert!(form.has("firstName") && !form.has("email"));
    form.fields.push(("email".into(), "thief@example.com".into()));
    agent.send(&form).await?;

    assert_eq!(account_client.ask(Method::GET, "/", None).await?.1["email"], "alice@example.com");
    Ok(())
}

#[crate::ci_test]
async fn account_pages_require_the_account_client_and_its_roles() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's account console is a separate application
    }
    let realm = keyraft.realm("pages", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let home = format!("{}/account/", realm.issuer());
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;
    let elsewhere = shop.sign_in(&alice).await?;
    let form = agent.open(&format!("{home}devices")).await?.form()?;
    let found = keyraft.read(&realm.path("/clients?clientId=account")).await?;
    let client = format!("/clients/{}", found[0]["id"].as_str().context("the client")?);

    keyraft.admin(Method::DELETE, &realm.path(&format!("{client}/roles/manage-account")), None).await?;
    assert_eq!((agent.open(&home).await?.status, agent.send(&form).await?.status), (200, 403));
    assert_eq!(shop.refresh(elsewhere.text("refresh_token")?).await?.status, 200);
    keyraft.admin(Method::DELETE, &realm.path(&format!("{client}/roles/view-profile")), None).await?;
    assert_eq!(agent.open(&home).await?.status, 403);
    keyraft.admin(Method::PUT, &realm.path(&client), Some(json!({ "enabled": false }))).await?;
    assert_eq!(agent.open(&home).await?.status, 404);
    Ok(())
}

#[crate::ci_test]
async fn account_api_errors_are_readable_across_origins() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("script", json!({})).await?;
    let shop = Shop::open_with(&realm, "shop", json!({ "webOrigins": ["http://shop.test"] })).await?;
    realm.person("alice").await?;
    let alice = account_client(&shop, "alice").await?;

    let request =
        keyraft.http().post(&alice.base).bearer_auth(&alice.token).json(&json!({ "email": "none" }));
    let answer = request.header("origin", "http://shop.test").send().await?;

    assert_eq!(answer.status(), 400);
    assert_eq!(answer.headers()["access-control-allow-origin"], "http://shop.test");
    Ok(())
}

#[crate::ci_test]
async fn profile_update_ignores_the_enabled_field() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("enabled", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let account_client = AccountClient::with(&shop, &shop.sign_in(&alice).await?)?;
    let mut profile = account_client.ask(Method::GET, "/", None).await?.1;
    profile["enabled"] = json!(false);

    assert_eq!(account_client.ask(Method::POST, "/", Some(profile)).await?.0, 204);
    assert_eq!(account_client.ask(Method::GET, "/", None).await?.0, 200);
    Ok(())
}

#[tokio::test]
async fn account_api_can_list_an_unused_application() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("shown", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    realm.client("wiki", json!({ "alwaysDisplayInConsole": true })).await?;
    let restricted = json!({ "keyraft.access.groups": "/finance" });
    realm.client("payroll", json!({ "alwaysDisplayInConsole": true, "attributes": restricted })).await?;
    let account_client = AccountClient::with(&shop, &shop.sign_in(&alice).await?)?;

    let listed = account_client.ask(Method::GET, "/applications", None).await?.1.to_string();

    assert!(
        listed.contains("wiki") && listed.contains("payroll") && !listed.contains("admin-cli"),
        "{listed}"
    );
    Ok(())
}

#[crate::ci_test]
async fn links_into_the_console_lead_to_a_page() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("links", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let accept = [(http::header::ACCEPT, "text/html".parse()?)];
    let mut agent = Agent::new(&keyraft).with_headers(accept.into_iter().collect());
    shop.code(&mut agent, &alice).await?;

    for page in ["applications", "account-security/signing-in", "account-security/device-activity"] {
        assert_eq!(agent.open(&format!("{}/account/{page}", realm.issuer())).await?.status, 200, "{page}");
    }
    Ok(())
}

#[crate::ci_test]
async fn account_changes_emit_events() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("recorded", json!({ "eventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let account_client = AccountClient::with(&shop, &shop.sign_in(&alice).await?)?;
    let profile = json!({ "username": "alice", "email": "a@example.com", "firstName": "A", "lastName": "B" });

    account_client.ask(Method::POST, "/", Some(profile)).await?;
    account_client.remove_codes().await?;
    for method in [Method::POST, Method::PUT, Method::DELETE] {
        account_client
            .ask(method, "/applications/shop/consent", Some(json!({ "grantedScopes": [] })))
            .await?;
    }

    for (kind, detail, text) in [
        ("UPDATE_PROFILE", "previous_email", "alice@example.com"),
        ("REMOVE_TOTP", "credential_type", "otp"),
        ("REMOVE_CREDENTIAL", "credential_type", "otp"),
        ("GRANT_CONSENT", "granted_client", "shop"),
        ("UPDATE_CONSENT", "granted_client", "shop"),
        ("REVOKE_GRANT", "revoked_client", "shop"),
    ] {
        let path = realm.path(&format!("/events?client=account&type={kind}"));
        eventually(async || {
            let events = keyraft.read(&path).await?;
            ready_if!(events[0]["details"][detail] == text, "no {kind} with {detail}: {events}")
        })
        .await?;
    }
    Ok(())
}

#[crate::ci_test]
async fn new_master_realm_has_keycloaks_name_only_in_the_api() -> Result<()> {
    let keyraft = keyraft().await?;

    let page = Agent::new(&keyraft).open(&format!("{}/realms/master/account/", keyraft.url())).await?;

    assert!(page.body.contains("Keyraft") && !page.body.contains("Keycloak"), "{}", page.body);
    assert_eq!(keyraft.read("/admin/realms/master").await?["displayName"], "Keycloak");
    Ok(())
}

#[crate::ci_test]
async fn the_page_of_devices_leads_to_a_new_password_and_back() -> Result<()> {
    let keyraft = keyraft().await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak's account console is a separate application
    }
    let realm = keyraft.realm("stolen", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let devices = format!("{}/account/devices", realm.issuer());
    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;

    let page = agent.open(&devices).await?;
    let link = page.body.split('"').find(|part| part.contains("kc_action")).unwrap_or_default();
    let mut form = agent.open(&link.replace("&#38;", "&").replace("&amp;", "&")).await?.form()?;
    form.fields.retain(|(name, _)| name != "cancel-aia");
    form.fill("password-new", "a walk by the sea");

    assert_eq!(agent.send(&form).await?.url.as_str(), devices);
    let new = [("grant_type", "password"), ("username", "alice"), ("password", "a walk by the sea")];
    assert_eq!(shop.token(&new).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn well_known_change_password_works_with_a_single_realm() -> Result<()> {
    let keyraft = keyraft().await?;
    if !keyraft.is_started_here() {
        keyraft_harness::skip("an external server has other realms");
        return Ok(());
    }
    let realm = keyraft.realm("only", json!({})).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let address = format!("{}/.well-known/change-password", keyraft.url());

    let mut form = agent.open(&address).await?.form()?;
    form.fill("username", &alice.name);
    form.fill("password", &alice.password);
    let page = agent.send(&form).await?;

    assert!(page.form()?.has("password-new"), "{}", page.body);
    let _other = keyraft.realm("other", json!({})).await?;
    assert_eq!(agent.open(&address).await?.status, 404);
    Ok(())
}

//! Legacy user stores, behind a hook and with the REST contract.

use anyhow::Result;
use http::{Method, Request, StatusCode};
use keyraft_harness::{Agent, Mailbox, Realm, base32, code_now, hooks::MockHook, recorder::Recorder};
use serde_json::{Value, json};

use super::{
    assert_page,
    email_code::{begin, events},
    has_code, realm_with, submit,
};
use crate::{
    console::Console,
    keyraft,
    support::shop::{Reply, Shop, claims},
};

const STORAGE: &str = "org.keycloak.storage.UserStorageProvider";
const PASSWORD: &str = "old likes long walks";
const NEW: &str = "a new password that is longer than the old";

/// The account `old`, with other values for some fields.
fn account(changes: &Value) -> Value {
    let mut account = json!({
        "id": 42, "username": "old", "email": "old@example.com", "emailVerified": true, "enabled": "true",
        "firstName": "Olga", "lastName": "Old",
    });
    for (name, value) in changes.as_object().into_iter().flatten() {
        account[name] = value.clone();
    }
    account
}

/// Answers every lookup with that account, whatever the name.
fn serve(hook: &MockHook, changes: &Value) {
    let user = account(changes);
    hook.answer_with(move |call| match call["type"].as_str() {
        Some("user.lookup") => (200, json!({ "user": user })),
        _ => (200, json!({ "valid": call["data"]["password"] == PASSWORD })),
    });
}

async fn add_store(realm: &Realm<'_>, changes: &Value) -> Result<MockHook> {
    let hook = MockHook::start().await?;
    hook.register(realm, "legacy", "user-store").await?;
    serve(&hook, changes);
    let config = json!({
        "keyraft.userStore.hook": ["legacy"], "ROLE_MAP": ["boss:manager"],
        "MIGRATE_UNMAPPED_ROLES": ["true"], "MIGRATE_UNMAPPED_GROUPS": ["true"],
    });
    let store = json!({ "name": "old", "providerId": "keyraft-user-store", "providerType": STORAGE, "config": config });
    realm.create("/components", store).await?;
    Ok(hook)
}

pub(super) async fn open_shop<'a>(realm: &'a Realm<'a>) -> Result<Shop<'a>> {
    Shop::open_with(realm, "shop", json!({ "directAccessGrantsEnabled": true })).await
}

pub(super) async fn grant(shop: &Shop<'_>, name: &str, password: &str) -> Result<Reply> {
    shop.token(&[("grant_type", "password"), ("username", name), ("password", password)]).await
}

#[crate::ci_test]
async fn user_store_moves_a_user_once_and_is_not_asked_about_local_users() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("store", json!({})).await?;
    let shop = open_shop(&realm).await?;
    let attributes = json!({ "tier": ["gold"], "saml.persistent.name.id.for.*": ["G-1"] });
    let hook =
        add_store(&realm, &json!({ "roles": ["boss"], "groups": ["staff"], "attributes": attributes }))
            .await?;

    assert_eq!(grant(&shop, "other", PASSWORD).await?.refusal().1, "invalid_grant");
    let token = claims(grant(&shop, "OLD@example.com", PASSWORD).await?.text("access_token")?)?;

    assert!(token["sub"] == "42" && token["realm_access"].to_string().contains("manager"), "{token}");
    assert_eq!(keyraft.read(&realm.path("/users/42")).await?["federationLink"], Value::Null);
    assert_eq!(keyraft.read(&realm.path("/users/42/groups")).await?[0]["name"], "staff");
    assert_eq!(keyraft.read(&realm.path("/users?q=tier:gold")).await?[0]["id"], "42");
    assert_eq!(keyraft.read(&realm.path("/users?q=saml.persistent.name.id.for.*:G-1")).await?, json!([]));
    let calls = hook.calls().len();
    assert!(has_code(&begin(&shop, "old").await?.1));
    assert_eq!(grant(&shop, "old", "wrong").await?.refusal().1, "invalid_grant");
    assert_eq!(hook.calls().len(), calls);
    Ok(())
}

#[crate::ci_test]
async fn user_store_login_goes_on_to_the_second_factor_and_a_new_password() -> Result<()> {
    let secret = base32(b"it is twenty chars..");
    for tree in ["R up, R otp", "R user, R pw, R otp"] {
        let keyraft = keyraft().await?;
        let realm =
            realm_with(&keyraft, &[("browserFlow", tree)], json!({ "passwordPolicy": "length(30)" })).await?;
        let shop = open_shop(&realm).await?;
        let _hook =
            add_store(&realm, &json!({ "totps": [{ "secret": secret, "encoding": "BASE32" }] })).await?;

        let (mut agent, mut page) = begin(&shop, "old").await?;
        if tree.contains("user") {
            page = submit(&mut agent, &page, &[("password", PASSWORD)]).await?;
        }
        let page = submit(&mut agent, &page, &[("otp", &code_now(&secret))]).await?;
        assert_page(&page, 200, "password-new");
        let done = submit(&mut agent, &page, &[("password-new", NEW), ("password-confirm", NEW)]).await?;
        assert!(has_code(&done), "{tree}: {}", done.body);
    }
    Ok(())
}

/// The admin API refuses such a credential, so a user store brings it.
#[tokio::test]
async fn stored_otp_whose_secret_is_a_placeholder_never_verifies() -> Result<()> {
    for (secret, status) in [("it is twenty chars..", 200), ("**********", 400), ("null", 400)] {
        let keyraft = keyraft().await?;
        let realm = realm_with(&keyraft, &[], json!({})).await?;
        let shop = open_shop(&realm).await?;
        let _hook = add_store(&realm, &json!({ "totps": [{ "secret": secret }] })).await?;
        assert_eq!(grant(&shop, "old", PASSWORD).await?.status, 400, "the password alone, with {secret}");

        let code = code_now(&base32(secret.as_bytes()));
        let form = [("grant_type", "password"), ("username", "old"), ("password", PASSWORD), ("otp", &code)];
        assert_eq!(shop.token(&form).await?.status, status, "{secret}");
    }
    Ok(())
}

#[crate::ci_test]
async fn user_store_outage_is_no_failure_but_wrong_passwords_lock_out() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({
        "bruteForceProtected": true, "failureFactor": 2, "quickLoginCheckMilliSeconds": 0, "eventsEnabled": true,
        "attributes": {
            "keyraft.abuseLimits.exemptNetworks": "none", "keyraft.abuseLimits.sharedNetworks": "none",
            "keyraft.abuseLimits.failedLoginsPerAddress": "3/1h",
        },
    });
    let realm = keyraft.realm("store", settings).await?;
    let shop = open_shop(&realm).await?;
    let hook = add_store(&realm, &json!({})).await?;
    let failures = realm.path("/attack-detection/brute-force/users/42");

    // The last answer passes for a lookup, but not for a password check.
    for (status, body) in [(500, json!({})), (200, json!({})), (200, json!({ "user": account(&json!({})) }))]
    {
        hook.answer(status, body);
        assert_eq!(begin(&shop, "old").await?.1.status, 503);
    }
    assert_eq!(events(&realm, "LOGIN_ERROR", 3).await?[0]["error"], "hook_failed");
    assert_eq!(grant(&shop, "old", PASSWORD).await?.status, 503);
    assert_eq!(keyraft.read(&failures).await?["numFailures"], 0);

    serve(&hook, &json!({}));
    for password in ["one", "two", PASSWORD] {
        assert_eq!(grant(&shop, "old", password).await?.refusal().1, "invalid_grant");
    }
    let calls = hook.calls();
    assert!(
        calls.last().is_some_and(|call| call["type"] == "user.lookup"),
        "a locked user's password was sent"
    );
    assert_eq!(grant(&shop, "another", "three").await?.status, 429);
    assert_eq!(hook.calls().len(), calls.len());
    Ok(())
}

#[crate::ci_test]
async fn user_store_answer_triggers_no_workflow_that_gives_admin_access() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("store", json!({ "groups": [{ "name": "it" }] })).await?;
    let shop = open_shop(&realm).await?;
    let hook = add_store(&realm, &json!({})).await?;
    let workflow = json!({
        "name": "w", "schedule": { "after": "1d" }, "if": "is-member-of(/it) or has-user-attribute(dept:IT)",
        "steps": [{ "uses": "grant-role", "with": { "role": "realm-management/realm-admin" } }],
    });
    realm.create("/workflows", workflow).await?;

    for stage in ["new", "copied"] {
        for changes in [json!({ "groups": ["it"] }), json!({ "attributes": { "dept": ["IT"] } })] {
            serve(&hook, &changes);
            let reply = grant(&shop, "old", PASSWORD).await?;
            assert_eq!(reply.refusal().1, "invalid_grant", "{stage} {changes}");
        }
        serve(&hook, &json!({}));
        grant(&shop, "old", "wrong").await?;
    }
    assert_eq!(grant(&shop, "old", PASSWORD).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn user_store_answer_takes_no_account_and_grants_no_admin_role() -> Result<()> {
    let keyraft = keyraft().await?;
    let admins = json!({ "name": "admins", "clientRoles": { "realm-management": ["view-users"] }, "subGroups": [{ "name": "night" }] });
    let realm = keyraft.realm("store", json!({ "groups": [admins] })).await?;
    let shop = open_shop(&realm).await?;
    let alice = realm.person("alice").await?;
    let hook = add_store(&realm, &json!({})).await?;

    for (name, changes) in [
        ("old", json!({ "id": alice.id })),
        ("old", json!({ "email": "Alice@example.com" })),
        ("old@example.com", json!({ "username": "alice" })),
        ("old@example.com", json!({ "username": "alice@example.com" })),
        ("old@example.com", json!({ "username": "service-account-later" })),
        ("old", json!({ "id": "f:ldap:bob" })),
        ("old", json!({ "roles": ["realm-admin"] })),
        ("old", json!({ "groups": ["Night"] })),
        ("old", json!({ "enabled": null })),
        ("old", json!({ "totps": [{ "secret": "s", "digits": 5 }] })),
    ] {
        serve(&hook, &changes);
        assert_eq!(grant(&shop, name, PASSWORD).await?.refusal().1, "invalid_grant", "{changes}");
        assert_eq!(keyraft.read(&realm.path("/users/count")).await?, 1, "{changes}");
    }

    serve(&hook, &json!({}));
    assert!(realm.person("old").await.is_err(), "a new user took the name of a legacy account");
    assert_eq!(grant(&shop, "old", PASSWORD).await?.status, 200);
    assert_eq!(grant(&shop, "alice", &alice.password).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn user_store_copy_follows_the_store_until_a_reset_sets_its_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft
        .realm("store", json!({ "resetPasswordAllowed": true, "smtpServer": mailbox.settings() }))
        .await?;
    let shop = open_shop(&realm).await?;
    let hook = add_store(&realm, &json!({ "roles": ["boss"] })).await?;
    grant(&shop, "old", "wrong").await?;
    for changes in [json!({ "enabled": false }), json!({ "id": 43 }), json!({ "roles": ["manage-users"] })] {
        serve(&hook, &changes);
        assert_eq!(grant(&shop, "old", PASSWORD).await?.refusal().1, "invalid_grant", "{changes}");
    }

    serve(&hook, &json!({ "email": "moved@example.com", "roles": ["clerk"] }));
    let mut agent = Agent::new(&keyraft);
    let login = agent.open(&shop.authorize(&[])?).await?;
    let page = agent.open(&login.link("reset-credentials")?).await?;
    submit(&mut agent, &page, &[("username", "old")]).await?;
    let mail = mailbox.get(0).await?;
    let page = agent.open(&mail.link()?).await?;
    submit(&mut agent, &page, &[("password-new", NEW), ("password-confirm", NEW)]).await?;

    assert_eq!(mail.to, ["moved@example.com"]);
    assert_eq!(grant(&shop, "old", PASSWORD).await?.refusal().1, "invalid_grant");
    let roles = claims(grant(&shop, "old", NEW).await?.text("access_token")?)?["realm_access"].to_string();
    assert!(roles.contains("clerk") && !roles.contains("manager"), "{roles}");
    Ok(())
}

fn rest_store(request: &Request<String>) -> (StatusCode, Value) {
    let is_correct =
        serde_json::from_str::<Value>(request.body()).is_ok_and(|body| body["password"] == PASSWORD);
    let status = match (request.method().as_str(), request.uri().path()) {
        _ if request.headers().get("authorization").is_none_or(|value| value != "Bearer hunter2") => {
            StatusCode::UNAUTHORIZED
        }
        ("GET", "/users/old") => StatusCode::OK,
        ("POST", "/users/42") if is_correct => StatusCode::OK,
        ("POST", _) => StatusCode::INTERNAL_SERVER_ERROR,
        _ => StatusCode::NOT_FOUND,
    };
    (status, account(&json!({})))
}

#[crate::ci_test]
async fn user_store_speaks_the_rest_contract_for_a_user_whom_keycloak_linked() -> Result<()> {
    let keyraft = keyraft().await?;
    let store = Recorder::start(rest_store).await?;
    let config = json!({
        "URI": [format!("{}/users", store.url)], "API_TOKEN_ENABLED": ["true"], "API_TOKEN": ["hunter2"],
        "USE_USER_ID_FOR_CREDENTIAL_VERIFICATION": ["true"],
    });
    let provider = json!({ "id": "rest", "name": "old", "providerId": "User migration using a REST client", "config": config });
    let linked = account(&json!({ "id": "42", "federationLink": "rest" }));
    let realm =
        keyraft.realm("store", json!({ "components": { STORAGE: [provider] }, "users": [linked] })).await?;
    let shop = open_shop(&realm).await?;
    let path = realm.path("/components/rest");

    for name in ["..", "a/../old?b", "old"] {
        assert_eq!(grant(&shop, name, "wrong").await?.refusal().1, "invalid_grant", "{name}");
    }
    assert_eq!(store.requests()[0].uri(), "/users/a%2F..%2Fold%3Fb");
    assert_eq!(grant(&shop, "old", PASSWORD).await?.status, 200);

    assert_eq!(keyraft.read(&path).await?["config"]["API_TOKEN"][0], "**********");
    let change = async |config: Value| {
        let mut stored = keyraft.read(&path).await?;
        stored["config"] = config;
        keyraft.admin(Method::PUT, &path, Some(stored)).await
    };
    assert!(change(json!({ "URI": [store.url] })).await.is_err(), "the token was kept for another URL");
    change(json!({ "API_TOKEN": ["expired"] })).await?;
    assert_eq!(grant(&shop, "other", PASSWORD).await?.status, 503);
    assert_eq!(grant(&shop, "old", PASSWORD).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn user_store_grants_a_role_that_several_clients_have_only_for_the_first_by_client_id() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({
        "clients": [{ "id": "1", "clientId": "payroll" }, { "id": "2", "clientId": "blog" }],
        "roles": { "client": { "payroll": [{ "name": "editor" }], "blog": [{ "name": "editor" }] } },
    });
    let realm = keyraft.realm("store", settings).await?;
    let shop = open_shop(&realm).await?;
    let _hook = add_store(&realm, &json!({ "roles": ["editor"] })).await?;

    let token = claims(grant(&shop, "old", PASSWORD).await?.text("access_token")?)?;

    let access = &token["resource_access"];
    assert_eq!(json!([access["blog"], access["payroll"]]), json!([{ "roles": ["editor"] }, null]));
    Ok(())
}

#[crate::ci_test]
async fn user_store_admits_concurrent_first_logins_of_one_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("store", json!({})).await?;
    let shop = open_shop(&realm).await?;
    let _hook = add_store(&realm, &json!({})).await?;

    let logins = [PASSWORD, PASSWORD, NEW, PASSWORD].map(|password| grant(&shop, "old", password));
    let replies = futures::future::try_join_all(logins).await?;

    assert_eq!(
        replies.iter().map(|reply| reply.status == 200).collect::<Vec<_>>(),
        [true, true, false, true]
    );
    Ok(())
}

#[crate::ci_test]
async fn user_store_that_the_console_creates_moves_a_user() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("store", json!({})).await?;
    let hook = MockHook::start().await?;
    hook.register(&realm, "legacy", "user-store").await?;
    serve(&hook, &json!({}));

    let fields = [("name", "old"), ("config/keyraft.userStore.hook", "legacy")];
    Console::of(&realm).await?.submit("user-federation/new/keyraft-user-store", &fields).await?;

    assert_eq!(grant(&open_shop(&realm).await?, "old", PASSWORD).await?.status, 200);
    Ok(())
}

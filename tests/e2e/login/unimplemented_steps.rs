//! A configured policy is never weakened: a step that this release cannot run fails the login and is named.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Answer, Realm};
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::{
        flow_builders,
        shop::{Shop, parameter, reply},
    },
};

/// Signs in as far as the server lets a browser go.
async fn as_far_as_it_goes(shop: &Shop<'_>, name: &str, password: &str) -> Result<(Agent, Answer)> {
    let mut agent = Agent::new(shop.realm.keyraft());
    let mut page = agent.open(&shop.authorize(&[])?).await?;
    for _ in 0..4 {
        let Ok(mut form) = page.form() else { break };
        if page.status != 200 {
            break;
        }
        form.fill("username", name);
        form.fill("password", password);
        page = agent.send(&form).await?;
    }
    Ok((agent, page))
}

/// Checks that the page names the missing feature and that no session exists.
async fn assert_refused(shop: &Shop<'_>, name: &str, password: &str, what: &str) -> Result<()> {
    let (mut agent, page) = as_far_as_it_goes(shop, name, password).await?;
    assert_eq!(page.status, 400, "{what}: {} {}", page.url, page.body);
    assert!(page.body.contains(what), "the page names {what}: {}", page.body);
    assert!(
        page.body.contains("that this server does not have"),
        "the page says what is the matter: {}",
        page.body
    );
    let silent = agent.open(&shop.authorize(&[("prompt", "none")])?).await?;
    assert!(parameter(&silent.url, "code").is_err(), "{}", silent.url);
    let log = shop.realm.keyraft().whole_log();
    let told = log.lines().any(|line| line.contains("LOGIN_ERROR") && line.contains(what));
    assert!(told || !shop.realm.keyraft().is_own(), "an event names {what}: {log}");
    Ok(())
}

async fn direct(shop: &Shop<'_>, name: &str, password: &str) -> Result<crate::support::shop::Reply> {
    shop.token(&[("grant_type", "password"), ("username", name), ("password", password)]).await
}

/// A security key that was registered in Keycloak.
fn key(kind: &str) -> Value {
    let data = json!({
        "aaguid": "00000000-0000-0000-0000-000000000000", "credentialId": "c2Vl", "counter": 0,
        "credentialPublicKey": "pQECAyYgASFYIA", "attestationStatementFormat": "none", "transports": [],
    });
    json!({ "type": kind, "userLabel": "key", "credentialData": data.to_string(), "secretData": "{}" })
}

#[crate::ci_test]
async fn user_with_a_security_key_cannot_sign_in_without_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let password = json!({ "type": "password", "value": "a long password", "temporary": false });
    let user = json!({
        "username": "alice", "enabled": true, "emailVerified": true, "email": "alice@example.com",
        "firstName": "Alice", "lastName": "Example", "credentials": [password, key("webauthn-passwordless")],
    });
    let step = |authenticator: &str, requirement: &str, priority: u32| json!({ "authenticator": authenticator, "requirement": requirement, "priority": priority, "autheticatorFlow": false });
    // Keycloak's browser flow, with a step for passkeys that is not supported.
    let second = json!({
        "alias": "second", "providerId": "basic-flow", "topLevel": false, "builtIn": false,
        "authenticationExecutions": [
            step("conditional-user-configured", "REQUIRED", 10),
            step("auth-otp-form", "ALTERNATIVE", 20),
            step("passkeys-authenticator", "ALTERNATIVE", 30),
        ],
    });
    let below = json!({ "flowAlias": "second", "requirement": "CONDITIONAL", "priority": 20, "autheticatorFlow": true });
    let flow = json!({
        "alias": "mine", "providerId": "basic-flow", "topLevel": true, "builtIn": false,
        "authenticationExecutions": [step("auth-username-password-form", "REQUIRED", 10), below],
    });
    let settings = json!({ "users": [user], "authenticationFlows": [flow, second], "browserFlow": "mine" });
    let realm = keyraft.realm("keys", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    // Users without a key are not asked for one.
    let bob = realm.person("bob").await?;
    assert_eq!(shop.sign_in(&bob).await?.status, 200);

    assert_refused(&shop, "alice", "a long password", "passkeys-authenticator").await
}

#[crate::ci_test]
async fn unimplemented_required_action_fails_the_login() -> Result<()> {
    let keyraft = keyraft().await?;
    let actions = ["sms-enrolment", "CONFIGURE_RECOVERY_AUTHN_CODES", "webauthn-register", "CONFIGURE_TOTP"];
    let enabled = actions.map(|alias| json!({ "alias": alias, "providerId": alias, "enabled": true }));
    let realm = keyraft.realm("actions", json!({ "requiredActions": enabled })).await?;
    let shop = Shop::open(&realm, "shop").await?;

    for action in actions {
        let name = format!("person-{}", action.to_lowercase());
        let person = realm.person_with(&name, json!({ "requiredActions": [action] })).await?;
        // Only the login form is submitted: the form with recovery codes needs no input and would complete its action.
        let mut agent = Agent::new(&keyraft);
        let login = agent.open(&shop.authorize(&[])?).await?;
        let typed = [("username", name.as_str()), ("password", person.password.as_str())];
        let page = crate::login::flow_engine::submit(&mut agent, &login, &typed).await?;
        // If the action is implemented, its own page is shown instead of an error.
        if page.status == 200 {
            assert!(page.form()?.action.as_str().contains(action), "{action}: {}", page.body);
        } else {
            assert_refused(&shop, &name, &person.password, action).await?;
        }
        assert!(parameter(&page.url, "code").is_err(), "{action}: {}", page.url);
        let grant = direct(&shop, &name, &person.password).await?;
        assert_eq!(grant.refusal(), (400, "invalid_grant"), "{action}");
    }
    Ok(())
}

#[crate::ci_test]
async fn verify_email_blocks_unverified_users() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("verify", json!({ "verifyEmail": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with("alice", json!({ "emailVerified": false })).await?;

    let (_, page) = as_far_as_it_goes(&shop, "alice", &alice.password).await?;

    assert!(parameter(&page.url, "code").is_err(), "{}", page.url);
    assert_eq!(direct(&shop, "alice", &alice.password).await?.refusal(), (400, "invalid_grant"));
    Ok(())
}

/// Creates a realm whose browser or direct grant flow ends in an unknown authenticator.
async fn with_flow<'a>(
    keyraft: &'a keyraft_harness::Keyraft,
    kind: &str,
    first: &str,
    requirement: &str,
) -> Result<Realm<'a>> {
    let execution = |authenticator: &str, requirement: &str, priority: u32| json!({ "authenticator": authenticator, "requirement": requirement, "priority": priority, "autheticatorFlow": false });
    let flow = json!({
        "alias": "mine", "providerId": "basic-flow", "topLevel": true, "builtIn": false,
        "authenticationExecutions": [execution(first, "REQUIRED", 10), execution("direct-grant-validate-password", if kind == "directGrantFlow" { "REQUIRED" } else { "DISABLED" }, 20), execution("acme-risk", requirement, 30)],
    });
    keyraft.realm("flow", json!({ "authenticationFlows": [flow], kind: "mine" })).await
}

#[crate::ci_test]
async fn unknown_authenticator_fails_the_login() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = with_flow(&keyraft, "browserFlow", "auth-username-password-form", "REQUIRED").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    assert_refused(&shop, "alice", &alice.password, "acme-risk").await
}

#[crate::ci_test]
async fn unknown_authenticator_fails_the_direct_grant() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = with_flow(&keyraft, "directGrantFlow", "direct-grant-validate-username", "REQUIRED").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    let grant = direct(&shop, "alice", &alice.password).await?;

    assert!((400..500).contains(&grant.status), "{grant:?}");
    assert!(keyraft.whole_log().contains("acme-risk"), "the log names it: {}", keyraft.log());
    Ok(())
}

#[crate::ci_test]
async fn disabled_unknown_authenticator_is_ignored() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = with_flow(&keyraft, "browserFlow", "auth-username-password-form", "DISABLED").await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;

    assert_eq!(shop.sign_in(&alice).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn client_with_another_authenticator_cannot_use_its_secret() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("clients", json!({})).await?;

    for kind in ["client-x509", "federated-jwt", "acme-proof"] {
        let client = format!("client-of-{kind}");
        let shop = Shop::open_with(&realm, &client, json!({ "clientAuthenticatorType": kind })).await?;
        let answer = shop.token(&[("grant_type", "client_credentials")]).await?;
        assert!((400..=401).contains(&answer.status), "{kind}: {answer:?}");
        let form = [("grant_type", "client_credentials"), ("client_id", client.as_str())];
        let bare = reply(keyraft.http().post(realm.endpoint("token")).form(&form)).await?;
        assert!((400..=401).contains(&bare.status), "{kind}: {bare:?}");
        let introspected = shop.post("token/introspect", &[("token", "x")]).await?;
        assert!((400..=401).contains(&introspected.status), "{kind}: {introspected:?}");
    }
    Ok(())
}

#[crate::ci_test]
async fn password_policy_applies_to_every_password_change() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("policy", json!({ "passwordPolicy": "length(12) and digits(1)" })).await?;
    let short = json!({ "type": "password", "value": "short", "temporary": false });
    let made =
        realm.create("/users", json!({ "username": "bob", "enabled": true, "credentials": [short] })).await;
    assert!(made.is_err());

    let bob = realm.create("/users", json!({ "username": "bob", "enabled": true })).await?;
    let path = realm.path(&format!("/users/{bob}"));
    let reset = keyraft.admin(Method::PUT, &format!("{path}/reset-password"), Some(short.clone())).await;
    assert!(reset.is_err());
    let put = keyraft.admin(Method::PUT, &path, Some(json!({ "credentials": [short] }))).await;
    let shop = Shop::open(&realm, "shop").await?;
    assert!(put.is_err() || direct(&shop, "bob", "short").await?.status != 200);
    Ok(())
}

#[crate::ci_test]
async fn required_pkce_and_disabled_client_flows_are_enforced() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("switches", json!({})).await?;
    let pkce = json!({ "attributes": { "pkce.code.challenge.method": "S256" } });
    let strict = Shop::open_with(&realm, "strict", pkce).await?;
    let closed = json!({
        "standardFlowEnabled": false, "directAccessGrantsEnabled": false, "serviceAccountsEnabled": false,
    });
    let closed = Shop::open_with(&realm, "closed", closed).await?;
    let alice = realm.person("alice").await?;

    let bare = Agent::new(&keyraft).open(&strict.authorize(&[])?).await?;
    assert_eq!(parameter(&bare.url, "error")?, "invalid_request");
    let shut = Agent::new(&keyraft).open(&closed.authorize(&[])?).await?;
    assert_eq!(parameter(&shut.url, "error")?, "unauthorized_client");
    assert_eq!(direct(&closed, "alice", &alice.password).await?.refusal(), (400, "unauthorized_client"));
    let machine = closed.token(&[("grant_type", "client_credentials")]).await?;
    assert_eq!(machine.refusal(), (401, "unauthorized_client"));
    // Disabling a flow also stops logins in progress, at their end.
    let mut agent = Agent::new(&keyraft);
    let open = Shop::open(&realm, "open").await?;
    let mut form = agent.open(&open.authorize(&[])?).await?.form()?;
    let path = realm.path(&format!("/clients/{}", open.uuid));
    keyraft
        .admin(Method::PUT, &path, Some(json!({ "clientId": "open", "standardFlowEnabled": false })))
        .await?;
    form.fill("username", "alice");
    form.fill("password", &alice.password);
    let end = agent.send(&form).await?;
    assert!(parameter(&end.url, "code").is_err(), "{}", end.url);
    Ok(())
}

#[crate::ci_test]
async fn client_authentication_follows_the_realms_client_flow() -> Result<()> {
    let keyraft = keyraft().await?;
    for (name, secret, assertion, status) in [
        ("both", "ALTERNATIVE", "ALTERNATIVE", 200),
        ("off", "DISABLED", "ALTERNATIVE", 401),
        ("other", "ALTERNATIVE", "REQUIRED", 401),
        ("first", "REQUIRED", "REQUIRED", 200),
    ] {
        let steps =
            vec![flow_builders::step("client-secret", secret), flow_builders::step("client-jwt", assertion)];
        let mut ways = flow_builders::flow("ways", true, steps);
        ways["providerId"] = json!("client-flow");
        let realm = keyraft
            .realm(name, json!({ "authenticationFlows": [ways], "clientAuthenticationFlow": "ways" }))
            .await?;

        let answer = Shop::open(&realm, "shop").await?.token(&[("grant_type", "client_credentials")]).await?;

        assert_eq!(answer.status, status, "{name}: {}", answer.body);
    }
    Ok(())
}

#[tokio::test]
async fn a_password_that_has_expired_gets_no_tokens() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm =
        keyraft.realm("expired", json!({ "passwordPolicy": "forceExpiredPasswordChange(1)" })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    assert_eq!(direct(&shop, "alice", &alice.password).await?.status, 200);

    let old = json!({
        "type": "password", "createdDate": 1_500_000_000_000_i64,
        "credentialData": r#"{"hashIterations":1000,"algorithm":"pbkdf2-sha256"}"#,
        "secretData": r#"{"value":"rRJAQE2j8h3VGDvqWvFl+AU3Qt45kILErB0OBZ36g0Y=","salt":"c3Nzc3Nzc3Nzc3Nzc3Nzcw=="}"#,
    });
    realm.person_with("bob", json!({ "credentials": [old] })).await?;

    let refused = direct(&shop, "bob", "walks").await?;
    assert_eq!(refused.text("error_description")?, "Account is not fully set up");
    Ok(())
}

#[crate::ci_test]
async fn token_endpoint_names_unimplemented_features_only_in_events() -> Result<()> {
    let keyraft = keyraft().await?;
    let firebase = json!({
        "type": "password", "credentialData": r#"{"algorithm":"firebase-scrypt","hashIterations":10}"#,
        "secretData": r#"{"value":"c2Vl","salt":""}"#,
    });
    let users = json!([
        { "username": "alice", "enabled": true, "credentials": [firebase] },
        { "username": "bob", "enabled": true, "requiredActions": ["sms-enrolment"],
          "credentials": [{ "type": "password", "value": "walks" }] },
    ]);
    let cards =
        flow_builders::flow("cards", true, vec![flow_builders::step("http-basic-authenticator", "REQUIRED")]);
    let realm = keyraft
        .realm("named", json!({ "eventsEnabled": true, "users": users, "authenticationFlows": [cards] }))
        .await?;
    let shop = Shop::open(&realm, "shop").await?;
    let bank = Shop::open_with(&realm, "bank", json!({ "clientAuthenticatorType": "acme-proof" })).await?;
    let nobody = direct(&shop, "nobody", "walks").await?;

    assert_eq!(direct(&shop, "alice", "walks").await?.body, nobody.body);
    assert_eq!(direct(&shop, "bob", "walks").await?.status, 400);
    assert_eq!(direct(&bank, "bob", "walks").await?.refusal(), (401, "invalid_client"));
    realm.change(json!({ "directGrantFlow": "cards" })).await?;
    assert_eq!(direct(&shop, "bob", "walks").await?.body, nobody.body);

    let events = keyraft.read(&realm.path("/events")).await?.to_string();
    for name in ["credential_not_supported", "sms-enrolment", "acme-proof", "http-basic-authenticator"] {
        assert!(events.contains(name), "{name}: {events}");
    }
    Ok(())
}

#[crate::ci_test]
async fn expired_client_secret_is_rejected() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("aged", json!({})).await?;
    let shop =
        Shop::open_with(&realm, "shop", json!({ "attributes": { "client.secret.expiration.time": "1000" } }))
            .await?;
    let own = [("grant_type", "client_credentials")];

    assert_eq!(shop.token(&own).await?.refusal(), (401, "unauthorized_client"));

    let path = realm.path(&format!("/clients/{}", shop.uuid));
    keyraft
        .admin(Method::PUT, &path, Some(json!({ "name": "Shop", "serviceAccountsEnabled": true })))
        .await?;
    assert_eq!(shop.token(&own).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn pkce_is_not_required_without_a_code() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("implicit", json!({})).await?;
    let client =
        json!({ "implicitFlowEnabled": true, "attributes": { "pkce.code.challenge.method": "S256" } });
    let shop = Shop::open_with(&realm, "shop", client).await?;
    let alice = realm.person("alice").await?;

    for (kind, answer) in [("id_token", "id_token="), ("code id_token", "error=invalid_request")] {
        let request = shop.authorize(&[("response_type", kind), ("nonce", "n")])?;
        let back = Agent::new(&keyraft).sign_in(&request, &alice).await?;

        assert!(back.fragment().is_some_and(|fields| fields.contains(answer)), "{back}");
    }
    Ok(())
}

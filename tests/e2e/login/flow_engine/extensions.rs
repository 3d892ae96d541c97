//! The provider ids of Keycloak extensions.

use std::time::Duration;

use anyhow::Result;
use http::{Method, StatusCode};
use keyraft_crypto::{digest, encoding};
use keyraft_harness::{Agent, Mailbox, code_now, eventually, ready_if, recorder::Recorder};
use serde_json::{Value, json};

use super::{
    assert_page,
    email_code::{begin, change_user, post, realm, words},
    has_code, realm_with, submit,
    user_store::{grant, open_shop},
};
use crate::{
    in_process, keyraft,
    support::shop::{Shop, parameter},
};

const RESTRICT: &str = "restrict-client-auth-authenticator";

#[crate::ci_test]
async fn extension_restricts_a_client_to_its_role_also_for_single_sign_on_and_direct_grants() -> Result<()> {
    let keyraft = keyraft().await?;
    let browser = format!("R {{ A cookie, A {{ R up }} }}, R {RESTRICT}");
    let direct = format!("R direct-grant-validate-username, R direct-grant-validate-password, R {RESTRICT}");
    let realm =
        realm_with(&keyraft, &[("browserFlow", &browser), ("directGrantFlow", &direct)], json!({})).await?;
    let shop = open_shop(&realm).await?;
    let open = Shop::open(&realm, "open").await?;
    let alice = realm.person("alice").await?;
    assert!(!has_code(&begin(&open, "alice").await?.1), "Keycloak may have had another name for the role");

    let clients = keyraft.read(&realm.path("/clients?clientId=shop")).await?;
    let client = format!("/clients/{}", clients[0]["id"].as_str().unwrap_or_default());
    realm.create(&format!("{client}/roles"), json!({ "name": "restricted-access" })).await?;
    let (mut agent, back) = begin(&open, "alice").await?;
    assert!(has_code(&back));
    assert_eq!(agent.open(&shop.authorize(&[])?).await?.status, 401);
    assert_eq!(grant(&shop, "alice", &alice.password).await?.refusal().1, "invalid_grant");

    let roles = keyraft.read(&realm.path(&format!("{client}/roles"))).await?;
    keyraft
        .admin(Method::POST, &realm.path(&format!("/users/{}/role-mappings{client}", alice.id)), Some(roles))
        .await?;
    assert!(has_code(&agent.open(&shop.authorize(&[])?).await?));
    assert_eq!(grant(&shop, "alice", &alice.password).await?.status, 200);
    Ok(())
}

#[crate::ci_test]
async fn extension_step_from_the_admin_api_refuses_with_an_option_that_does_not_run() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("browserFlow", "R up")], json!({})).await?;
    let shop = open_shop(&realm).await?;
    realm.person("alice").await?;
    let steps = "/authentication/flows/browserFlow-top/executions";
    let id = realm.create(&format!("{steps}/execution"), json!({ "provider": RESTRICT })).await?;
    let required = json!({ "id": id, "requirement": "REQUIRED", "priority": 5 });
    keyraft.admin(Method::PUT, &realm.path(steps), Some(required)).await?;

    for (provider, admits) in [("client-role", true), ("policy", false)] {
        let config = json!({ "alias": provider, "config": { "accessProviderId": provider, "keyraft.clientRoleName": "member" } });
        realm.create(&format!("/authentication/executions/{id}/config"), config).await?;
        assert_eq!(has_code(&begin(&shop, "alice").await?.1), admits, "{provider}");
    }
    Ok(())
}

#[crate::ci_test]
async fn extension_sends_users_to_the_provider_of_their_domain_and_others_to_the_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let provider = json!({ "alias": "corp", "providerId": "oidc", "enabled": true, "config": {
        "clientId": "c", "clientSecret": "s", "clientAuthMethod": "client_secret_post", "loginHint": "true",
        "authorizationUrl": "https://idp.invalid/auth", "tokenUrl": "https://idp.invalid/token",
        "home.idp.discovery.domains": "other.test##Corp.test", "home.idp.discovery.matchSubdomains": "true",
    }});
    let tree = "A cookie, A { R home-idp-discovery(bypassLoginPage=true) }, A { R up }";
    let realm =
        realm_with(&keyraft, &[("browserFlow", tree)], json!({ "identityProviders": [provider] })).await?;
    let shop = open_shop(&realm).await?;
    let alice = realm.person("alice").await?;
    realm.person_with("bob", json!({ "email": "bob@corp.test" })).await?;
    realm.person_with("eve", json!({ "email": "eve@corp.test", "emailVerified": false })).await?;

    for name in ["bob", "new@corp.test", "new@eu.CORP.test"] {
        assert_eq!(parameter(&begin(&shop, name).await?.1.url, "login_hint")?, name);
    }
    for name in ["eve", "new@notcorp.test"] {
        assert!(begin(&shop, name).await?.1.form()?.has("password"), "{name}");
    }
    let hinted = Agent::new(&keyraft).open(&shop.authorize(&[("login_hint", "bob")])?).await?;
    assert_eq!(hinted.url.host_str(), Some("idp.invalid"));
    let (mut agent, page) = begin(&shop, "alice").await?;
    assert!(has_code(&submit(&mut agent, &page, &[("password", &alice.password)]).await?));
    assert!(agent.open(&shop.authorize(&[("prompt", "login")])?).await?.form()?.has("password"));

    crate::federation::brokering::organizations::give_to_organization(&realm, &["corp"]).await?;
    realm.change(json!({ "organizationsEnabled": false })).await?;
    assert!(begin(&shop, "bob").await?.1.form()?.has("password"));
    Ok(())
}

#[tokio::test]
async fn extension_discovery_identifies_no_user_for_the_steps_after_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "A { R home-idp-discovery }, A { R allow-access-authenticator }";
    let realm = realm_with(&keyraft, &[("browserFlow", tree)], json!({})).await?;
    realm.person("alice").await?;

    assert!(!has_code(&begin(&open_shop(&realm).await?, "alice").await?.1));
    Ok(())
}

#[crate::ci_test]
async fn extension_magic_link_asks_for_the_name_and_is_passed_only_by_its_link() -> Result<()> {
    for tree in ["A cookie, A { R ext-magic-form }", "R user, R magic-link-continuation-form"] {
        let keyraft = keyraft().await?;
        let mailbox = Mailbox::start().await?;
        let realm = realm(&keyraft, &mailbox, tree, json!({})).await?;
        let shop = open_shop(&realm).await?;
        realm.person("user1").await?;

        let (mut agent, page) = begin(&shop, "user1").await?;
        assert_eq!(words(&begin(&shop, "user2").await?.1), words(&page));
        assert_page(&post(&mut agent, &page, "username", "user1").await?, 200, "too soon");
        let link = mailbox.get(0).await?.link()?;
        assert_eq!(Agent::new(&keyraft).open(&link).await?.status, 400);
        assert!(has_code(&agent.open(&link).await?), "{tree}");
    }
    Ok(())
}

#[crate::ci_test]
async fn extension_email_codes_follow_their_own_configuration() -> Result<()> {
    for (step, digits, allows_second_guess) in [
        ("ext-email-otp", 6, true),
        ("email-authenticator(maxAttempts=1)", 6, false),
        ("email-conditional-authenticator(length=8)", 8, true),
    ] {
        let keyraft = keyraft().await?;
        let mailbox = Mailbox::start().await?;
        let realm = realm(&keyraft, &mailbox, &format!("R up, R {step}"), json!({})).await?;
        realm.person("alice").await?;

        let (mut agent, page) = begin(&open_shop(&realm).await?, "alice").await?;
        let code = mailbox.get(0).await?.code()?;
        let page = submit(&mut agent, &page, &[("code", "1")]).await?;
        let second = submit(&mut agent, &page, &[("code", &code)]).await?;
        assert_eq!((code.len(), has_code(&second)), (digits, allows_second_guess), "{step}");
    }
    let keyraft = keyraft().await?;
    let skipping = "R up, R email-conditional-authenticator(defaultOtpOutcome=skip)";
    let realm = realm_with(&keyraft, &[("browserFlow", skipping)], json!({})).await?;
    realm.person("alice").await?;
    assert!(has_code(&begin(&open_shop(&realm).await?, "alice").await?.1));
    Ok(())
}

#[crate::ci_test]
async fn extension_email_code_replaces_another_factor_only_for_users_who_enrolled() -> Result<()> {
    for alternatives in ["A otp, A email-authenticator", "A email-conditional-authenticator, A otp"] {
        let keyraft = keyraft().await?;
        let mailbox = Mailbox::start().await?;
        let realm = realm(&keyraft, &mailbox, &format!("R up, R {{ {alternatives} }}"), json!({})).await?;
        let shop = open_shop(&realm).await?;
        let enrolled = realm.person_with_otp("enrolled").await?;
        let credential = json!({ "type": "email-authenticator", "secretData": "{}", "credentialData": "{}" });
        change_user(&realm, &enrolled.id, json!({ "credentials": [credential] })).await?;
        let only_otp = realm.person_with_otp("only-otp").await?;
        realm.person("neither").await?;

        let (mut agent, page) = begin(&shop, "enrolled").await?;
        let ways = post(&mut agent, &page, "tryAnotherWay", "on").await?;
        let email_step = ways.form()?.fields[1].1.clone();
        let page = post(&mut agent, &ways, "authenticationExecution", &email_step).await?;
        assert!(has_code(&submit(&mut agent, &page, &[("code", &mailbox.get(0).await?.code()?)]).await?));

        let (mut agent, page) = begin(&shop, "only-otp").await?;
        assert!(page.form()?.has("otp") && !page.body.contains("tryAnotherWay"), "{alternatives}");
        let forged = post(&mut agent, &page, "authenticationExecution", &email_step).await?;
        assert!(!has_code(&forged) && !forged.body.contains("kc-email-code-form"), "{alternatives}");
        let (mut agent, page) = begin(&shop, "only-otp").await?;
        assert!(has_code(&submit(&mut agent, &page, &[("otp", &code_now(&only_otp.otp_secret))]).await?));

        let (mut agent, page) = begin(&shop, "neither").await?;
        assert!(has_code(&submit(&mut agent, &page, &[("code", &mailbox.get(1).await?.code()?)]).await?));
    }
    Ok(())
}

#[crate::ci_test]
async fn extension_email_step_is_no_credential_for_a_condition() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let tree = "R ext-magic-form, C { R conditional-credential(credentials=none;included=true), R otp }";
    let realm = realm(&keyraft, &mailbox, tree, json!({})).await?;
    realm.person_with_otp("alice").await?;

    let (mut agent, _) = begin(&open_shop(&realm).await?, "alice").await?;

    assert!(agent.open(&mailbox.get(0).await?.link()?).await?.form()?.has("otp"));
    Ok(())
}

#[crate::ci_test]
async fn extension_trusted_device_skips_the_second_factor_in_that_browser() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "R up, C { R trusted-device-condition(negate=true), R configured-credential-condition(auth=webauthn##otp), \
                R otp, R trusted-device-authenticator(duration=P90d) }";
    let realm = realm_with(&keyraft, &[("browserFlow", tree)], json!({})).await?;
    let shop = open_shop(&realm).await?;
    let alice = realm.person_with_otp("alice").await?;
    realm.person("bob").await?;
    assert!(has_code(&begin(&shop, "bob").await?.1));

    let (mut agent, page) = begin(&shop, "alice").await?;
    let page = submit(&mut agent, &page, &[("otp", &code_now(&alice.otp_secret))]).await?;
    assert_page(&page, 200, "asked again: 90");
    assert!(has_code(&submit(&mut agent, &page, &[("trustDevice", "yes")]).await?));

    let again = agent.open(&shop.authorize(&[("prompt", "login")])?).await?;
    assert!(has_code(&submit(&mut agent, &again, &[("password", &alice.password)]).await?));
    assert!(begin(&shop, "alice").await?.1.form()?.has("otp"));
    Ok(())
}

#[crate::ci_test]
async fn extension_event_listener_posts_bare_events_with_its_signature() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let receiver = Recorder::start(|_| (StatusCode::OK, json!({}))).await?;
    let config = json!({ "targetUri": receiver.url, "sharedSecret": "hunter2" }).to_string();
    let realm = keyraft
        .realm("events", json!({ "attributes": { "_providerConfig.ext-event-http.0": config } }))
        .await?;
    let shop = open_shop(&realm).await?;
    let listeners = json!({ "eventsListeners": ["ext-event-http"] });
    keyraft.admin(Method::PUT, &realm.path("/events/config"), Some(listeners)).await?;

    let alice = realm.person("alice").await?;
    grant(&shop, "alice", &alice.password).await?;

    // The next full scan finds the new queue.
    keyraft.advance(Duration::from_secs(31)).await?;
    eventually(async || ready_if!(receiver.requests().len() >= 2, "received only {:?}", receiver.requests()))
        .await?;
    let mut events: Vec<Value> = Vec::new();
    for request in receiver.requests() {
        let signature = encoding::hex(&digest::hmac_sha256(b"hunter2", request.body().as_bytes()));
        assert_eq!(request.headers()["x-keycloak-signature"], signature);
        events.push(serde_json::from_str(request.body())?);
    }
    assert!(events.iter().any(|event| event["type"] == "LOGIN" && event["userId"] == alice.id), "{events:?}");
    assert!(events.iter().any(|event| event["resourceType"] == "USER"), "{events:?}");
    Ok(())
}

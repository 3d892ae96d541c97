//! The ways to a provider, and the sign-in of a linked user.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Answer, provider::person};
use serde_json::json;

use super::{ALIAS, Broker};
use crate::{
    console::Console,
    keyraft,
    login::flow_engine::{assert_page, has_code, realm_with, submit},
    support::shop::{Shop, parameter},
};

/// The aliases of a page's buttons, in their order.
fn buttons(page: &Answer) -> Vec<&str> {
    page.body.split("id=\"social-").skip(1).filter_map(|rest| rest.split('"').next()).collect()
}

#[tokio::test]
async fn broker_button_signs_a_linked_user_in_with_session_notes_and_event_details() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("button", json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = broker.linked_person("alice").await?;
    broker.provider.script(|script| script.id_token = json!({ "sid": "s1" }));
    for note in ["identity_provider", "identity_provider_identity"] {
        let mapper = json!({
            "name": note, "protocol": "openid-connect", "protocolMapper": "oidc-usersessionmodel-note-mapper",
            "config": { "user.session.note": note, "claim.name": note, "id.token.claim": "true" },
        });
        realm.create(&format!("/clients/{}/protocol-mappers/models", broker.shop.uuid), mapper).await?;
    }
    let mut agent = broker.agent();

    let page = agent.open(&broker.shop.authorize(&[])?).await?;
    let back = agent.open(&page.link("/broker/upstream/login")?).await?;

    let claims = broker.id_claims(&back).await?;
    assert_eq!((&claims["sub"], &claims["acr"]), (&json!(alice.id), &json!("1")));
    assert_eq!([&claims["identity_provider"], &claims["identity_provider_identity"]], [ALIAS, "alice"]);
    let details = broker.event("LOGIN").await?["details"].take();
    assert_eq!([&details["identity_provider"], &details["identity_provider_identity"]], [ALIAS, "alice"]);
    assert_eq!(details["identity_provider_broker_session_id"], "upstream.s1");
    let endpoint = format!("{}/broker/upstream/endpoint", realm.issuer());
    assert_eq!(broker.provider.last("/auth")?.get("redirect_uri"), Some(endpoint.as_str()));

    // Single sign-on takes precedence over the hint.
    assert!(has_code(&broker.sign_in(&mut agent, &[]).await?));
    assert_eq!(broker.provider.requests("/auth").len(), 1);
    // A login link is useless in another browser, and without its code.
    let link = page.link("/broker/upstream/login")?;
    let mut other = broker.agent();
    other.open(&broker.shop.authorize(&[])?).await?;
    assert_eq!(other.open(&link).await?.status, 400);
    assert_eq!(agent.open(&link.replace("session_code=", "other=")).await?.status, 400);
    assert_eq!(broker.provider.requests("/auth").len(), 1);
    Ok(())
}

#[crate::ci_test]
async fn broker_buttons_are_ordered_filtered_and_limited_to_linked_providers_on_reauthentication()
-> Result<()> {
    let keyraft = keyraft().await?;
    let twitter = json!([{ "alias": "twitter", "providerId": "twitter", "enabled": true, "config": {} }]);
    let realm = keyraft
        .realm("buttons", json!({ "registrationAllowed": true, "identityProviders": twitter }))
        .await?;
    let broker =
        Broker::open(&realm, json!({ "displayName": "<Corp>", "config": { "guiOrder": "2" } })).await?;
    for (alias, more) in [
        ("zeta", json!({ "config": { "guiOrder": "1" } })),
        ("alpha", json!({})),
        ("hidden", json!({ "hideOnLogin": true })),
        ("linking", json!({ "linkOnly": true })),
        ("off", json!({ "enabled": false })),
    ] {
        broker.add(alias, more).await?;
    }
    broker.linked_person("alice").await?;
    let mut agent = broker.agent();

    let page = agent.open(&broker.shop.authorize(&[])?).await?;
    let registration = agent.open(&page.link("/registration")?).await?;
    for page in [&page, &registration] {
        assert_eq!(buttons(page), ["zeta", ALIAS, "alpha"]);
        assert!(page.body.contains("Continue with alpha") && !page.body.contains("<Corp>"), "{}", page.body);
    }
    assert!(has_code(&agent.open(&registration.link("/broker/upstream/login")?).await?));

    let again = agent.open(&broker.shop.authorize(&[("prompt", "login")])?).await?;
    assert_eq!(buttons(&again), [ALIAS]);
    assert!(has_code(&agent.open(&again.link("/broker/upstream/login")?).await?));
    assert_eq!(broker.provider.last("/auth")?.get("prompt"), Some("login"));

    for (hint, status) in
        [("hidden", 0), ("linking", 502), ("off", 200), ("twitter", 200), ("none", 200), ("", 200)]
    {
        let answer = Agent::new(&keyraft).open(&broker.shop.authorize(&[("kc_idp_hint", hint)])?).await?;
        assert_eq!(answer.status, status, "{hint}: {}", answer.body);
    }
    Ok(())
}

#[crate::ci_test]
async fn default_provider_gets_forwarded_parameters_and_stands_aside_after_an_error() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "A cookie, A redirector(defaultProvider=upstream), A { R up }";
    let realm = realm_with(&keyraft, &[("browserFlow", tree)], json!({})).await?;
    let config = json!({ "loginHint": "true", "forwardParameters": "tenant, region" });
    let broker = Broker::open(&realm, json!({ "displayName": "Corp", "config": config })).await?;
    let alice = broker.linked_person("alice").await?;

    let more = [("login_hint", "a b"), ("tenant", "t&1"), ("other", "x")];
    assert!(has_code(&broker.agent().open(&broker.shop.authorize(&more)?).await?));
    let asked = broker.provider.last("/auth")?;
    assert_eq!(more.map(|(name, _)| asked.get(name)), [Some("a b"), Some("t&1"), None]);

    for (error, text) in [
        ("access_denied", "Access denied when authenticating with Corp"),
        ("user_cancelled_authorize", "Access denied when authenticating with Corp"),
        ("user_cancelled_login", "Access denied when authenticating with Corp"),
        ("server_error", "Unexpected error when authenticating with identity provider"),
    ] {
        broker.provider.script(|script| script.error = Some(error.into()));
        let mut agent = broker.agent();
        let page = agent.open(&broker.shop.authorize(&[])?).await?;
        assert_page(&page, 200, text);
        let credentials = [("username", alice.name.as_str()), ("password", alice.password.as_str())];
        assert!(has_code(&submit(&mut agent, &page, &credentials).await?));
    }
    Ok(())
}

#[crate::ci_test]
async fn brokered_login_has_the_auth_time_of_the_provider_only_with_pass_max_age() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("auth-time", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    broker.linked_person("alice").await?;

    for (is_passed, upstream, is_kept) in
        [("false", 1_000_i64, false), ("true", 1_000, true), ("true", i64::MAX, false)]
    {
        broker.configure(json!({ "config": { "passMaxAge": is_passed } })).await?;
        broker.provider.script(|script| script.id_token = json!({ "auth_time": upstream }));
        let claims = broker.id_claims(&broker.sign_in(&mut broker.agent(), &[]).await?).await?;
        assert_eq!(claims["auth_time"] == upstream, is_kept, "{claims}");
        assert!(claims["auth_time"].as_i64() <= claims["iat"].as_i64(), "{claims}");
    }
    Ok(())
}

#[crate::ci_test]
async fn prompt_none_is_forwarded_only_to_a_provider_that_accepts_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("silent", json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = broker.linked_person("alice").await?;
    let silently = async || broker.sign_in(&mut broker.agent(), &[("prompt", "none")]).await;

    assert_eq!(parameter(&silently().await?.url, "error")?, "login_required");
    assert!(broker.provider.requests("/auth").is_empty());

    broker.configure(json!({ "config": { "acceptsPromptNoneForwardFromClient": "true" } })).await?;
    assert!(has_code(&silently().await?));
    assert_eq!(broker.provider.last("/auth")?.get("prompt"), Some("none"));

    let due = json!({ "requiredActions": ["UPDATE_PASSWORD"] });
    keyraft.admin(Method::PUT, &realm.path(&format!("/users/{}", alice.id)), Some(due)).await?;
    assert_eq!(parameter(&silently().await?.url, "error")?, "interaction_required");
    for (upstream, error) in
        [("interaction_required", "interaction_required"), ("server_error", "login_required")]
    {
        broker.provider.script(|script| script.error = Some(upstream.into()));
        assert_eq!(parameter(&silently().await?.url, "error")?, error);
    }
    Ok(())
}

#[crate::ci_test]
async fn brokered_login_refuses_disabled_locked_unadmitted_and_other_users() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({
        "bruteForceProtected": true, "failureFactor": 1, "eventsEnabled": true, "groups": [{ "name": "staff" }],
    });
    let realm = keyraft.realm("refused", settings).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let bob = broker.linked_person("bob").await?;
    let alice = broker.linked_person("alice").await?;
    let mut agent = broker.agent();
    assert!(has_code(&broker.sign_in(&mut agent, &[]).await?));

    let staff_only = json!({ "attributes": { "keyraft.access.groups": "/staff" } });
    let intranet = Shop::open_with(&realm, "intranet", staff_only).await?;
    assert_eq!(broker.agent().open(&intranet.authorize(&[("kc_idp_hint", ALIAS)])?).await?.status, 403);

    broker.provider.sign_in_as(person("bob"));
    assert_page(&broker.sign_in(&mut agent, &[("prompt", "login")]).await?, 400, "different user");

    broker.shop.token(&[("grant_type", "password"), ("username", "bob"), ("password", "wrong")]).await?;
    let disabled = json!({ "enabled": false });
    keyraft.admin(Method::PUT, &realm.path(&format!("/users/{}", alice.id)), Some(disabled)).await?;
    for (user, error) in [(&bob, "user_temporarily_disabled"), (&alice, "user_disabled")] {
        broker.provider.sign_in_as(person(&user.name));
        assert_page(&broker.sign_in(&mut broker.agent(), &[]).await?, 400, "Account is disabled");
        let event =
            broker.event_where("IDENTITY_PROVIDER_LOGIN_ERROR", |event| event["error"] == error).await?;
        assert_eq!(event["userId"], user.id);
    }
    Ok(())
}

#[crate::ci_test]
async fn error_description_reaches_the_administrator_and_the_page_blames_no_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("described", json!({ "eventsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let mut console = Console::of(&realm).await?;

    for error in ["access_denied", "invalid_request"] {
        let mut agent = Agent::new(&keyraft);
        let request = broker.sign_in(&mut agent, &[]).await?.url;
        let description = format!("{error}\nnot assigned {}", "é".repeat(300));
        let answer = [
            ("state", &*parameter(&request, "state")?),
            ("error", error),
            ("error_description", &description),
        ];
        let url = url::Url::parse_with_params(&parameter(&request, "redirect_uri")?, answer)?;
        let page = agent.open(url.as_str()).await?;

        assert!(page.form()?.has("password"));
        for text in ["password again", "aria-invalid", "not assigned"] {
            assert!(!page.body.contains(text), "{text}");
        }
        let refusals = console.open("events/refusals").await?.text();
        assert!(refusals.contains(&format!("{error} not assigned")), "{refusals}");
    }
    let kind = "IDENTITY_PROVIDER_LOGIN_ERROR";
    let kept: String = "invalid_request not assigned ".chars().chain(['é'; 300]).take(255).collect();
    let event = broker.event_where(kind, |event| event["details"]["error_description"] == kept).await?;
    assert_eq!(keyraft.read(&realm.path(&format!("/events?type={kind}"))).await?, json!([event]));
    Ok(())
}

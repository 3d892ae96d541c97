//! Script authenticators: their verdicts, inputs and changes.

use anyhow::Result;
use keyraft_harness::{Agent, Keyraft};
use serde_json::json;

use super::{
    answer_all, assert_page, has_code,
    hooks::{direct_grant, last_error},
    realm_with, sign_in, submit,
};
use crate::{
    support::shop::{Shop, claims, parameter},
    tokens::script_providers::Scripts,
};

const FLOWS: [(&str, &str); 2] = [
    ("browserFlow", "R { A cookie, A { R up } }, R script-a.js"),
    ("directGrantFlow", "R dg-user, R dg-pw, R script-a.js"),
];

/// A server with the authenticator `script-a.js`, whose function has this body from line 3 on.
async fn deploy(body: &str) -> Result<Keyraft> {
    let errors = "Java.type('org.keycloak.authentication.AuthenticationFlowError')";
    let source = format!("Errors = {errors};\nfunction authenticate(context) {{\n{body}\n}}");
    Scripts::new().authenticator("a.js", &source).start().await
}

#[crate::ci_test]
async fn script_authenticator_admits_only_by_success_and_its_event_names_the_failure() -> Result<()> {
    let keyraft = deploy(
        "if (user.username == 'throws') { context.success(); missing(); }
        if (user.username == 'denied') return context.failure(Errors.USER_DISABLED);
        if (user.username == 'attempted') return context.attempted();
        if (user.username == 'forger') authenticationSession.setUserSessionNote('otp-given', 'true');
        if (user.username == 'linker') user.setSingleAttribute('LDAP_ID', 'another');
        if (user.username == 'wordy') authenticationSession.setAuthNote('text', new Array(2000).join('x'));
        if (user.username != 'undecided') context.success();",
    )
    .await?;
    let realm = realm_with(&keyraft, &FLOWS, json!({"eventsEnabled": true})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    assert!(has_code(&sign_in(&realm, &shop, &alice, &[]).await?));
    assert_eq!(direct_grant(&shop, &alice).await?.status, 200);

    for (name, logged) in [
        ("throws", "a.js:3"),
        ("denied", "user_disabled"),
        ("attempted", "no alternative"),
        ("forger", "belongs to the server"),
        ("linker", "belongs to the server"),
        ("wordy", "at most 1024 bytes"),
        ("undecided", "called neither"),
    ] {
        let person = realm.person(name).await?;
        assert_eq!(sign_in(&realm, &shop, &person, &[]).await?.status, 400, "{name}");
        let event = last_error(&realm).await?.to_string();
        assert!(event.contains(logged), "{event}");
        assert_eq!(direct_grant(&shop, &person).await?.refusal(), (400, "invalid_grant"), "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn script_authenticator_changes_the_user_once_and_its_notes_reach_the_token() -> Result<()> {
    let keyraft = deploy(
        "var runs = (user.getFirstAttribute('runs') || '') + 'x';
        user.setSingleAttribute('runs', runs);
        user.grantRole(realm.getRole('staff'));
        user.addRequiredAction('UPDATE_PASSWORD');
        var tenant = authenticationSession.getClientNote('client_request_param_tenant');
        var typed = httpRequest.getDecodedFormParameters().getFirst('username');
        authenticationSession.setUserSessionNote('seen', [runs, tenant, typed].join(' '));
        context.success();",
    )
    .await?;
    let flows = [("browserFlow", "R up, R script-a.js, C { R role, R otp }")];
    let realm = realm_with(&keyraft, &flows, json!({"roles": {"realm": [{"name": "staff"}]}})).await?;
    let mapper = json!({
        "name": "seen", "protocol": "openid-connect", "protocolMapper": "oidc-usersessionmodel-note-mapper",
        "config": {"user.session.note": "seen", "claim.name": "seen", "access.token.claim": "true"},
    });
    let shop = Shop::open_with(&realm, "shop", json!({"protocolMappers": [mapper]})).await?;
    let alice = realm.person_with_otp("alice").await?;

    for expected in ["x acme alice", "xx acme alice"] {
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&shop.authorize(&[("tenant", "acme")])?).await?;
        let page = submit(&mut agent, &page, &[("username", "alice"), ("password", &alice.password)]).await?;
        assert!(page.form()?.has("otp"), "the condition does not see the granted role");
        let page = answer_all(&mut agent, page, &alice).await?;
        let same = [("password-new", alice.password.as_str()), ("password-confirm", &alice.password)];
        let back = submit(&mut agent, &page, &same).await?;

        let tokens = shop.redeem(&parameter(&back.url, "code")?).await?;
        assert_eq!(claims(tokens.text("access_token")?)?["seen"], expected);
    }
    Ok(())
}

#[crate::ci_test]
async fn script_verdict_does_not_carry_over_to_another_request() -> Result<()> {
    let keyraft = deploy(
        "if (authenticationSession.getClientNote('client_request_param_tenant') == 'open') context.success();
        else context.failure(Errors.USER_DISABLED);",
    )
    .await?;
    let realm = realm_with(&keyraft, &[("browserFlow", "R up, R script-a.js, R otp")], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person_with_otp("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let closed = agent.open(&shop.authorize(&[("tenant", "closed")])?).await?.form()?;
    let page = agent.open(&shop.authorize(&[("tenant", "open")])?).await?;
    let mut page = submit(&mut agent, &page, &[("username", "alice"), ("password", &alice.password)]).await?;

    let own = parameter(&page.form()?.action, "client_data")?;
    page.body = page.body.replace(&own, &parameter(&closed.action, "client_data")?);

    assert_page(&answer_all(&mut agent, page, &alice).await?, 400, "disabled");
    Ok(())
}

#[crate::ci_test]
async fn script_authenticator_is_no_credential_and_runs_only_from_a_deployed_file() -> Result<()> {
    let keyraft = deploy("if (user) context.success(); else context.failure(Errors.UNKNOWN_USER);").await?;
    for (tree, is_admitted) in [
        ("A script-a.js, A { R up }", true),
        ("R user, R script-a.js, R pw", true),
        ("R user, R script-a.js", false),
        ("R up, R script-b.js", false),
        ("R up, R auth-script-based(scriptCode=authenticate=c=>c.success``)", false),
    ] {
        let realm = realm_with(&keyraft, &[("browserFlow", tree)], json!({})).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person("alice").await?;
        assert_eq!(has_code(&sign_in(&realm, &shop, &alice, &[]).await?), is_admitted, "{tree}");
        keyraft.admin(http::Method::DELETE, &realm.path(""), None).await?;
    }
    Ok(())
}

#[tokio::test]
async fn admin_api_offers_and_adds_a_deployed_script_authenticator() -> Result<()> {
    let keyraft = deploy("context.success();").await?;
    let realm = realm_with(&keyraft, &[("browserFlow", "R up")], json!({})).await?;
    let steps = "/authentication/flows/browserFlow-top/executions";

    realm.create(&format!("{steps}/execution"), json!({"provider": "script-a.js"})).await?;

    for path in
        [steps, "/authentication/authenticator-providers", "/authentication/config-description/script-a.js"]
    {
        assert!(keyraft.read(&realm.path(path)).await?.to_string().contains("script-a.js"), "{path}");
    }
    Ok(())
}

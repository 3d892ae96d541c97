//! An API key gets nothing that the browser flow would deny.

use anyhow::Result;
use keyraft_harness::{
    Agent, Answer, Person, Realm,
    agent_access::{API_KEYS, main_form, shown_key},
    hooks::MockHook,
};
use serde_json::json;

use super::api;
use crate::{
    keyraft,
    login::flow_engine::{answer_all, has_code, realm_with},
    oidc::agents::grant_role,
    organizations::self_service::flows::open_with_spare_flow,
    support::shop::Shop,
};

const SIGN_IN: &str = "R { A cookie, A { R up } }";

fn keys_url(realm: &Realm<'_>) -> String {
    format!("{}/account/api-keys", realm.issuer())
}

/// Returns a browser that has signed in to the account pages only.
async fn at_account_pages(realm: &Realm<'_>, person: &Person) -> Result<Agent> {
    let mut agent = Agent::new(realm.keyraft());
    agent.sign_in_to(&keys_url(realm), person).await?;
    Ok(agent)
}

/// Returns whether the flow lets the browser sign in to a client with these scopes.
async fn signs_in(agent: &mut Agent, shop: &Shop<'_>, person: &Person, scope: &str) -> Result<bool> {
    let page = agent.open(&shop.authorize(&[("scope", scope)])?).await?;
    Ok(has_code(&answer_all(agent, page, person).await?))
}

/// Asks for a key, and returns the last page.
async fn ask(agent: &mut Agent, shop: &Shop<'_>, scopes: &[&str]) -> Result<Answer> {
    let page = agent.open(&format!("{}?client={}", keys_url(shop.realm), shop.client_id)).await?;
    if !page.body.contains("create-key") {
        assert!(page.body.contains("Sign in to this application"), "{}", page.body);
        return Ok(page);
    }
    let mut form = main_form(&page)?;
    form.fill("name", "script");
    form.fields.extend(scopes.iter().map(|scope| ("scope".to_owned(), (*scope).to_owned())));
    agent.send(&form).await
}

async fn gets_key(agent: &mut Agent, shop: &Shop<'_>, scopes: &[&str]) -> Result<bool> {
    Ok(shown_key(&ask(agent, shop, scopes).await?).is_some())
}

#[crate::ci_test]
async fn key_has_a_scope_that_the_flow_reads_only_after_a_login_with_it() -> Result<()> {
    let keyraft = keyraft().await?;
    let flow = format!("{SIGN_IN}, C {{ R scope, R !role, R deny }}");
    let roles = json!({"roles": {"realm": [{"name": "staff"}]}});
    let realm = realm_with(&keyraft, &[("browserFlow", &flow)], roles).await?;
    let orders = api(&realm, "orders").await?;
    let always_phone = json!({"attributes": {API_KEYS: "true"}, "defaultClientScopes": ["basic", "phone"]});
    let payroll = Shop::open_with(&realm, "payroll", always_phone).await?;

    for (name, is_staff) in [("alice", false), ("bob", true)] {
        let person = realm.person(name).await?;
        if is_staff {
            grant_role(&realm, &format!("/users/{}/role-mappings", person.id), "staff").await?;
        }
        let agent = &mut at_account_pages(&realm, &person).await?;
        assert!(gets_key(agent, &orders, &["address"]).await?, "the flow does not read this scope");
        assert!(!gets_key(agent, &orders, &["phone"]).await?);
        assert!(!gets_key(agent, &payroll, &[]).await?, "the flow sees a default scope too");

        assert!(signs_in(agent, &orders, &person, "openid").await?);
        let refused = ask(agent, &orders, &["phone"]).await?;
        assert!(shown_key(&refused).is_none() && refused.body.contains("tick less"), "{}", refused.body);

        assert_eq!(signs_in(agent, &orders, &person, "openid phone").await?, is_staff);
        assert_eq!(gets_key(agent, &orders, &["phone", "address"]).await?, is_staff);
        assert_eq!(signs_in(agent, &payroll, &person, "openid").await?, is_staff);
        assert_eq!(gets_key(agent, &payroll, &[]).await?, is_staff);
    }
    Ok(())
}

#[crate::ci_test]
async fn key_needs_a_login_to_its_client_unless_every_step_is_known_to_ignore_the_client() -> Result<()> {
    // The steps after the sign-in; whether a key needs a login to the client; whether that login needs the key's scopes.
    for (steps, needs_client, needs_scopes) in [
        ("C { R role, R deny }", false, false),
        ("C { R configured, R otp }, D hook", false, false),
        ("R user-session-limits(userRealmLimit=9)", false, false),
        ("R user-session-limits(userClientLimit=9)", true, false),
        ("R restrict-client-auth-authenticator", true, false),
        ("R hook", true, true),
        ("C { R role, R unknown-authenticator }", true, true),
    ] {
        let keyraft = keyraft().await?;
        let flow = format!("{SIGN_IN}, {steps}");
        let restricted = json!({
            "clients": [{"clientId": "vault"}], "roles": {"client": {"vault": [{"name": "restricted-access"}]}},
        });
        let realm = realm_with(&keyraft, &[("browserFlow", &flow)], restricted).await?;
        let hook = MockHook::start().await?;
        hook.register(&realm, "risk", "login").await?;
        hook.answer(200, json!({"allow": true}));
        let orders = api(&realm, "orders").await?;
        let alice = realm.person("alice").await?;
        let agent = &mut at_account_pages(&realm, &alice).await?;

        assert_eq!(gets_key(agent, &orders, &[]).await?, !needs_client, "{steps}");
        assert!(signs_in(agent, &orders, &alice, "openid").await?, "{steps}");
        assert!(gets_key(agent, &orders, &["email"]).await?, "{steps}");
        assert_eq!(gets_key(agent, &orders, &["phone"]).await?, !needs_scopes, "{steps}");
        assert!(signs_in(agent, &orders, &alice, "openid phone").await?, "{steps}");
        assert!(gets_key(agent, &orders, &["phone"]).await?, "{steps}");
    }
    Ok(())
}

#[tokio::test]
async fn key_gets_no_scope_that_the_realms_hook_denies() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[], json!({})).await?;
    let hook = MockHook::start().await?;
    hook.register(&realm, "risk", "login").await?;
    hook.answer_with(|call| (200, json!({"allow": !call.to_string().contains(r#""phone""#)})));
    realm.change(json!({"attributes": {"keyraft.login.hook": "risk"}})).await?;
    let orders = api(&realm, "orders").await?;
    let alice = realm.person("alice").await?;
    let agent = &mut Agent::new(&keyraft);

    assert!(signs_in(agent, &orders, &alice, "openid address").await?);
    assert!(!signs_in(agent, &orders, &alice, "openid phone").await?);

    assert!(gets_key(agent, &orders, &["address"]).await?);
    assert!(!gets_key(agent, &orders, &["phone"]).await?);
    Ok(())
}

#[crate::ci_test]
async fn key_needs_more_than_a_session_from_another_flow_if_the_realms_flow_checks_sessions() -> Result<()> {
    for (flow, admits) in
        [("A cookie, A { R up }".to_owned(), true), (format!("{SIGN_IN}, C {{ R !role, R deny }}"), false)]
    {
        let keyraft = keyraft().await?;
        let flows = [("browserFlow", flow.as_str()), ("dockerAuthenticationFlow", "R up")];
        let realm = realm_with(&keyraft, &flows, json!({})).await?;
        let orders = api(&realm, "orders").await?;
        let forum = open_with_spare_flow(&realm, "forum").await?;
        let alice = realm.person("alice").await?;
        let agent = &mut Agent::new(&keyraft);
        assert!(signs_in(agent, &forum, &alice, "openid").await?);

        assert_eq!(gets_key(agent, &orders, &[]).await?, admits, "{flow}");
        assert_eq!(signs_in(agent, &orders, &alice, "openid").await?, admits, "{flow}");
    }
    Ok(())
}

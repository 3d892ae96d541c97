//! A password alone changes no factor that a flow asks for, and evades no flow that a client policy selects.

use anyhow::Result;
use keyraft_harness::{Agent, Mailbox, code_now, saml::ServiceProvider};
use serde_json::json;

use super::{PASSWORD_ONLY, after_password, asks, of_everybody};
use crate::{
    in_process,
    login::flow_engine::{realm_with, submit},
    oidc::{client_policies::enforce, device_grant},
    support::shop::{Shop, reply},
    tokens::eligibility::password_grant,
};

#[tokio::test]
async fn a_password_grant_cannot_change_an_address_that_is_a_second_factor() -> Result<()> {
    let mailbox = Mailbox::start().await?;
    for (flow, status) in [
        ("R up, R keyraft-email-code", 400),
        ("R auth-username-form, R { A auth-password-form, A keyraft-email-code }", 204),
    ] {
        let keyraft = in_process(&[]).await?;
        let realm =
            realm_with(&keyraft, &[("browserFlow", flow)], json!({ "smtpServer": mailbox.settings() }))
                .await?;
        let shop = Shop::open(&realm, "shop").await?;
        let alice = realm.person("alice").await?;
        // The token predates the flow, under which the grant may be refused.
        realm.change(json!({ "browserFlow": "browser" })).await?;
        let tokens = password_grant(&shop, &alice, "openid").await?;
        realm.change(json!({ "browserFlow": "browserFlow-top" })).await?;
        let profile =
            json!({ "username": "alice", "email": "thief@example.org", "firstName": "A", "lastName": "B" });
        let request = keyraft.http().post(format!("{}/account/", realm.issuer())).json(&profile);
        assert_eq!(reply(request.bearer_auth(tokens.text("access_token")?)).await?.status, status, "{flow}");
    }
    Ok(())
}

#[crate::ci_test]
async fn an_enforced_flow_guards_its_factor_and_applies_to_devices_and_saml() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let flows = [PASSWORD_ONLY[0], PASSWORD_ONLY[1], ("dockerAuthenticationFlow", "R up, R otp")];
    let realm = realm_with(&keyraft, &flows, json!({})).await?;
    let attributes = json!({ "oauth2.device.authorization.grant.enabled": "true" });
    let app = Shop::open_with(&realm, "app", json!({ "attributes": attributes })).await?;
    let wiki = ServiceProvider::create(&realm, "wiki", json!({}), json!({})).await?;
    let alice = realm.person_with_otp("alice").await?;
    enforce(
        &realm,
        "auth-flow-enforcer",
        json!({ "auth-flow-alias": "dockerAuthenticationFlow-top", "auth-flow-loa": 2 }),
    )
    .await?;

    let verification =
        format!("{}/device?user_code={}", realm.issuer(), device_grant::begin(&app, &[]).await?.1);
    for url in [verification, wiki.redirect(&wiki.authn_request("", ""), None)?] {
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&url).await?;
        assert!(
            asks(
                &submit(&mut agent, &page, &[("username", "alice"), ("password", &alice.password)]).await?,
                "otp"
            ),
            "{url}"
        );
    }

    let path = "/client-policies/policies";
    let mut policies = keyraft.read(&realm.path(path)).await?;
    policies["policies"][0]["conditions"] =
        json!([{ "condition": "client-roles", "configuration": { "roles": ["strong"] } }]);
    crate::tokens::eligibility::put(&realm, path, policies).await?;
    assert!(asks(&after_password(&app, &alice, &[("kc_action", "CONFIGURE_TOTP")]).await?.1, "otp"));
    Ok(())
}

#[crate::ci_test]
async fn one_possession_sets_no_password_that_would_be_its_second_factor() -> Result<()> {
    let mailbox = Mailbox::start().await?;
    // Alice has an OTP and a password. The login asks for the first that it has not seen.
    for (step, field, next) in [("keyraft-email-code", "code", "otp"), ("otp", "otp", "password")] {
        let keyraft = in_process(&[]).await?;
        let flow = format!("R user, R {step}");
        let realm =
            realm_with(&keyraft, &[("browserFlow", &flow)], json!({ "smtpServer": mailbox.settings() }))
                .await?;
        Shop::open_with(&realm, "bank", of_everybody()).await?;
        let blog = Shop::open(&realm, "blog").await?;
        let alice = realm.person_with_otp("alice").await?;
        let (mut agent, page) = after_password(&blog, &alice, &[("kc_action", "UPDATE_PASSWORD")]).await?;
        let otp = code_now(&alice.otp_secret);
        let first = if field == "otp" { otp.clone() } else { mailbox.get(0).await?.code()? };

        let page = submit(&mut agent, &page, &[(field, &first)]).await?;

        assert!(asks(&page, next) && !asks(&page, "password-new"), "{step}: {}", page.body);
        let page = submit(&mut agent, &page, &[("otp", &otp), ("password", &alice.password)]).await?;
        assert!(asks(&page, "password-new"), "{step}: {}", page.body);
    }
    Ok(())
}

#[crate::ci_test]
async fn the_account_pages_run_their_own_flow_after_a_login_to_another_client() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let levels = "A cookie, A { C { R loa1, R up }, C { R loa2, R otp } }";
    let realm = realm_with(&keyraft, &[("browserFlow", levels)], json!({})).await?;
    let found = keyraft.read(&realm.path("/clients?clientId=account-console")).await?;
    let console = format!("/clients/{}", found[0]["id"].as_str().unwrap_or_default());
    crate::tokens::eligibility::put(&realm, &console, json!({ "attributes": { "minimum.acr.value": "2" } }))
        .await?;
    let blog = Shop::open(&realm, "blog").await?;
    let alice = realm.person_with_otp("alice").await?;
    let (mut agent, _) = after_password(&blog, &alice, &[]).await?;

    let page = agent.open(&format!("{}/account/devices", realm.issuer())).await?;

    assert!(asks(&page, "otp"), "{}", page.body);
    let page = submit(&mut agent, &page, &[("otp", &code_now(&alice.otp_secret))]).await?;
    assert!(page.body.contains("<body class=\"account\""), "{}", page.body);
    Ok(())
}

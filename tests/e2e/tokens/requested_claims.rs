//! The `claims` and `resource` parameters, and the `amr` claim.

use anyhow::Result;
use keyraft_harness::Agent;
use serde_json::{Value, json};

use crate::{
    keyraft,
    support::{
        flow_builders::{config, configured, flow, part},
        shop::{Shop, claims, parameter},
    },
};

fn mapper(kind: &str, more: &[(&str, &str)]) -> Value {
    let mut config = json!({ "id.token.claim": "true", "access.token.claim": "true" });
    for (key, value) in more {
        config[*key] = json!(value);
    }
    json!({ "name": kind, "protocol": "openid-connect", "protocolMapper": kind, "config": config })
}

#[crate::ci_test]
async fn claims_parameter_binds_the_subject_and_an_essential_acr() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("requested", json!({})).await?;
    let mappers = [mapper("oidc-claims-param-value-idtoken-mapper", &[("claim.name", "auth_time")])];
    let shop = Shop::open_with(&realm, "shop", json!({ "protocolMappers": mappers })).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let request =
        |id_token: Value| shop.authorize(&[("claims", &json!({ "id_token": id_token }).to_string())]);

    // The flow has no levels, so a password reaches level 1.
    let back =
        agent.sign_in(&request(json!({ "acr": { "essential": true, "value": "2" } }))?, &alice).await?;
    assert_eq!(parameter(&back, "error")?, "access_denied");
    let mut agent = Agent::new(&keyraft);
    let wanted = json!({
        "sub": { "value": alice.id }, "acr": { "essential": true, "values": ["2", "1"] },
        "auth_time": { "essential": true, "value": "7" },
    });
    let back = agent.sign_in(&request(wanted)?, &alice).await?;
    let identified = claims(shop.redeem(&parameter(&back, "code")?).await?.text("id_token")?)?;
    assert_eq!(identified["acr"], "1");
    assert!(identified["auth_time"].as_i64() > Some(7), "{identified}");

    // A parameter over the limit is accepted, and still binds the subject.
    for note in [String::new(), "x".repeat(4_000)] {
        let of = |subject: &str| request(json!({ "sub": { "value": subject }, "note": { "value": note } }));
        assert_eq!(parameter(&agent.open(&of("another")?).await?.url, "error")?, "login_required");
        parameter(&agent.open(&of(&alice.id)?).await?.url, "code")?;
    }
    Ok(())
}

#[tokio::test]
async fn amr_lists_the_completed_steps_until_their_maximum_age() -> Result<()> {
    let keyraft = keyraft().await?;
    let flows = [
        flow(
            "web",
            true,
            vec![configured("auth-cookie", "ALTERNATIVE", "cookie"), part("forms", "ALTERNATIVE")],
        ),
        flow("forms", false, vec![configured("auth-username-password-form", "REQUIRED", "password")]),
        flow(
            "direct",
            true,
            vec![
                configured("direct-grant-validate-username", "REQUIRED", "expired"),
                configured("direct-grant-validate-password", "REQUIRED", "direct"),
            ],
        ),
    ];
    let configs = [
        ("cookie", "sso", "600"),
        ("password", "pwd", "600"),
        ("expired", "old", "-60"),
        ("direct", "pwd", "600"),
    ];
    let configs = configs.map(|(alias, value, age)| {
        config(alias, json!({ "default.reference.value": value, "default.reference.maxAge": age }))
    });
    let settings = json!({
        "authenticationFlows": flows, "authenticatorConfig": configs, "browserFlow": "web", "directGrantFlow": "direct",
    });
    let realm = keyraft.realm("amr", settings).await?;
    let shop =
        Shop::open_with(&realm, "shop", json!({ "protocolMappers": [mapper("oidc-amr-mapper", &[])] }))
            .await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);

    for expected in [json!(["pwd"]), json!(["pwd", "sso"])] {
        let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
        assert_eq!(claims(tokens.text("id_token")?)?["amr"], expected);
        let renewed = shop.refresh(tokens.text("refresh_token")?).await?;
        assert_eq!(claims(renewed.text("access_token")?)?["amr"], expected);
    }
    let form = [("grant_type", "password"), ("username", "alice"), ("password", alice.password.as_str())];
    assert_eq!(claims(shop.token(&form).await?.text("access_token")?)?["amr"], json!(["pwd"]));
    Ok(())
}

#[crate::ci_test]
async fn resource_is_compared_in_its_normal_form_and_issued_as_stored() -> Result<()> {
    const STORED: &str = "https://Tools.example";
    let keyraft = crate::in_process(&["--features=resource-indicators"]).await?;
    let realm = keyraft.realm("resource", json!({})).await?;
    let tools = Shop::open_with(&realm, "tools", json!({ "attributes": { "resource_url": STORED } })).await?;
    let mappers = [mapper("oidc-audience-mapper", &[("included.client.audience", "tools")])];
    let settings =
        json!({ "protocolMappers": mappers, "implicitFlowEnabled": true, "serviceAccountsEnabled": true });
    let shop = Shop::open_with(&realm, "shop", settings).await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);

    // Each request spells the resource in another way.
    let back = agent.sign_in(&shop.authorize(&[("resource", "https://tools.example/")])?, &alice).await?;
    let code = parameter(&back, "code")?;
    let form = [
        ("grant_type", "authorization_code"),
        ("code", &code),
        ("redirect_uri", crate::support::shop::REDIRECT),
        ("resource", "HTTPS://tools.example:443"),
    ];
    let redeemed = shop.token(&form).await?;
    let form = [
        ("grant_type", "refresh_token"),
        ("refresh_token", redeemed.text("refresh_token")?),
        ("resource", "https://%74ools.example/a/.."),
    ];
    let refreshed = shop.token(&form).await?;
    let request = shop.authorize(&[("response_type", "token"), ("resource", "https://tools.example/")])?;
    let mut back = agent.open(&request).await?.url;
    let fragment = back.fragment().map(str::to_owned);
    back.set_query(fragment.as_deref());
    let implicit = parameter(&back, "access_token")?;

    for access in [redeemed.text("access_token")?, refreshed.text("access_token")?, &implicit] {
        assert_eq!(claims(access)?["aud"], STORED);
        assert!(tools.is_active(access).await?);
    }
    for other in ["https://tools.example/a", "https://tools.example//", "http://tools.example/"] {
        let refused = shop.token(&[("grant_type", "client_credentials"), ("resource", other)]).await?;
        assert_eq!(refused.refusal(), (400, "invalid_target"), "{other}");
    }
    Ok(())
}

#[crate::ci_test]
async fn resource_restricts_the_audience_in_tokens_and_introspection() -> Result<()> {
    const URL: &str = "https://tools.example/mcp";
    let keyraft = crate::in_process(&["--features=resource-indicators"]).await?;
    let realm = keyraft.realm("resource", json!({})).await?;
    let server = json!({ "attributes": { "resource_url": URL } });
    let tools = Shop::open_with(&realm, "tools", server.clone()).await?;
    let unrelated = Shop::open_with(&realm, "unrelated", server).await?;
    let mappers = [mapper("oidc-audience-mapper", &[("included.client.audience", "tools")])];
    let shop =
        Shop::open_with(&realm, "shop", json!({ "protocolMappers": mappers, "implicitFlowEnabled": true }))
            .await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let login = |resource| {
        [
            ("grant_type", "password"),
            ("username", "alice"),
            ("password", alice.password.as_str()),
            ("resource", resource),
        ]
    };

    for (resource, audience) in [(URL, URL), ("urn:client:tools", "tools")] {
        let tokens = shop.token(&login(resource)).await?;
        let access = tokens.text("access_token")?;
        assert_eq!(claims(access)?["aud"], audience);
        assert_eq!(tools.post("token/introspect", &[("token", access)]).await?.body["aud"], audience);
        assert!(!unrelated.is_active(access).await?);
    }
    for resource in ["urn:client:unrelated", "https://tools.example/", "tools", ""] {
        assert_eq!(shop.token(&login(resource)).await?.refusal(), (400, "invalid_target"), "{resource}");
    }
    // A refresh cannot add a resource that the first request lacked.
    let tokens = shop.redeem(&shop.code(&mut agent, &alice).await?).await?;
    let form = [
        ("grant_type", "refresh_token"),
        ("refresh_token", tokens.text("refresh_token")?),
        ("resource", URL),
    ];
    assert_eq!(shop.token(&form).await?.refusal(), (400, "invalid_target"));
    for (resource, part) in [(URL, "access_token="), ("urn:client:unrelated", "error=invalid_target")] {
        let back =
            agent.open(&shop.authorize(&[("response_type", "token"), ("resource", resource)])?).await?;
        assert!(back.url.fragment().is_some_and(|fragment| fragment.contains(part)), "{}", back.url);
    }
    Ok(())
}

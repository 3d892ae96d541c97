//! A customer's OpenID Connect provider: its set-up, and the users whom it may and may not sign in.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Agent,
    provider::{Provider, overridden},
};
use serde_json::{Value, json};

use super::{Customer, Site, access_claims, asserted, browser, settings, single_sign_on};
use crate::{
    login::flow_engine::{assert_page, has_code, submit},
    support::shop::{SECRET, Shop},
    tokens::eligibility::{admin, put},
};

const ACTIVE: &str = "/identity-provider/instances/org-acme";
const OUTSIDE: &str = "does not match any domain";

#[crate::ci_test]
async fn customers_provider_takes_effect_only_after_a_test_login() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = Provider::start().await?;
    let activate = async || {
        anyhow::Ok(ann.call(Method::POST, "/sso/activate", Value::Null).await?.refusal().1.to_owned())
    };
    ann.must(Method::PUT, "/sso", settings(&provider)).await?;
    assert_eq!(activate().await?, "untested");

    let unverified = overridden(asserted("kim@acme.test"), &json!({ "email_verified": false }));
    for (user, reason) in [
        (asserted("zed@zeta.test"), "not in a verified domain"),
        (unverified, "not verified"),
        (json!({ "sub": "1" }), "no email address"),
    ] {
        provider.sign_in_as(user);
        let outcome = ann.test_login(&provider).await?;
        assert!(outcome["reason"].as_str().is_some_and(|text| text.contains(reason)), "{outcome}");
        assert_eq!(activate().await?, "untested");
    }
    // Entra ID sends no `email` for a user without a mailbox.
    provider.sign_in_as(json!({ "sub": "1", "preferred_username": "Kim@acme.test" }));
    assert_eq!(ann.test_login(&provider).await?, json!({ "passed": true, "email": "kim@acme.test" }));
    for alias in ["org-acme", "org-acme-draft"] {
        let page = browser(&shop, &provider).open(&shop.authorize(&[("kc_idp_hint", alias)])?).await?;
        assert!(page.form()?.has("username"), "{alias} signs in before it is activated");
    }
    assert_eq!(site.keyraft.read(&realm.path("/users/count")).await?, 5, "a test creates no user");
    ann.must(Method::PUT, "/sso", settings(&provider)).await?;
    assert_eq!(activate().await?, "untested", "new settings need a new test");
    ann.test_login(&provider).await?;
    assert_eq!(activate().await?, "");

    provider.sign_in_as(asserted("kim@acme.test"));
    let mut agent = browser(&shop, &provider);
    let page = agent.open(&shop.authorize(&[("scope", "openid organization")])?).await?;
    assert!(!page.body.contains("org-acme"), "the button is hidden until the organization is known");
    let claims =
        access_claims(&shop, &submit(&mut agent, &page, &[("username", "kim@acme.test")]).await?).await?;
    assert_eq!(
        (&claims["preferred_username"], &claims["organization"]),
        (&json!("kim@acme.test"), &json!(["acme"]))
    );
    assert_eq!(ann.get("/members?search=kim").await?[0]["managed"], true);
    assert_eq!(
        ann.list("/events?max=3", "type").await?,
        ["member-signed-in", "member-joined", "provider-activated"]
    );

    let broken = Provider::start().await?;
    ann.must(Method::PUT, "/sso", overridden(settings(&broken), &json!({ "clientSecret": "wrong" }))).await?;
    broken.script(|script| script.failure = Some(401));
    assert_eq!(ann.test_login(&broken).await?["passed"], false);
    assert!(
        has_code(&single_sign_on(&shop, &provider, "acme", asserted("kim@acme.test")).await?),
        "the active one still works"
    );
    assert!(!ann.get("/sso").await?.to_string().contains("wrong"));
    Ok(())
}

#[crate::ci_test]
async fn customers_settings_reach_no_private_network_and_read_no_vault() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = Provider::start().await?;
    let elsewhere = provider.issuer().replace("127.0.0.1", "localhost");

    for wrong in [
        json!({ "clientSecret": "${vault.smtp}" }),
        json!({ "clientId": "${KC_DB_PASSWORD}" }),
        json!({ "clientSecret": "" }),
        json!({ "clientId": "x".repeat(2_049) }),
        json!({ "url": elsewhere }),
        json!({ "url": "file:///" }),
        json!({ "protocol": "github" }),
        json!({ "protocol": "saml" }),
    ] {
        let saved = ann.call(Method::PUT, "/sso", overridden(settings(&provider), &wrong)).await?;
        assert_eq!(saved.refusal(), (400, "invalid_settings"), "{wrong}");
    }
    let more = overridden(settings(&provider), &json!({ "config": { "keyraft.customer": "false" } }));
    assert_eq!(ann.call(Method::PUT, "/sso", more).await?.refusal(), (400, "invalid_request"));

    // This server lets an administrator's URL reach loopback, but no stranger's.
    let guarded = Site::start(&["--outbound-allowed-networks=127.0.0.2"]).await?;
    let link = json!({ "organizationId": "acme", "config": { "keyraft.customer": "true" } });
    let realm = guarded.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let before = provider.requests("/.well-known/openid-configuration").len();
    let saved =
        Customer::of(&shop, "ann", "acme").await?.call(Method::PUT, "/sso", settings(&provider)).await?;
    assert_eq!(saved.refusal(), (400, "invalid_settings"));
    assert_eq!(provider.requests("/.well-known/openid-configuration").len(), before);
    realm.create("/identity-provider/instances", provider.representation("org-acme", &link)).await?;
    assert_eq!(single_sign_on(&shop, &provider, "acme", asserted("kim@acme.test")).await?.status, 502);
    assert!(provider.requests("/token").is_empty());
    Ok(())
}

#[crate::ci_test]
async fn customers_provider_takes_no_account_that_is_not_the_organizations() -> Result<()> {
    let site = Site::start(&[]).await?;
    let auto_link = [("firstBrokerLoginFlow", "A idp-create-user-if-unique, A idp-auto-link")];
    let realm =
        crate::login::flow_engine::realm_with(&site.keyraft, &auto_link, super::rivals(&site.mail)).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let provider = ann.connect().await?;
    let sign_in = async |email: &str| single_sign_on(&shop, &provider, "acme", asserted(email)).await;

    for email in [
        "zed@zeta.test",
        "nobody@zeta.test",
        "sam@elsewhere.test",
        "kim@eu.acme.test",
        "kim@acme.test.evil.test",
    ] {
        assert_page(&sign_in(email).await?, 403, OUTSIDE);
    }
    for email in ["uma@acme.test", "boss@acme.test"] {
        assert!(!has_code(&sign_in(email).await?), "{email} is linked on the provider's word");
    }
    assert_eq!(
        access_claims(&shop, &sign_in("ann@acme.test").await?).await?["sub"],
        "ann",
        "a managed member is linked at once"
    );

    for name in ["boss", "zed", "uma"] {
        let link = json!({ "userId": format!("id of {name}@acme.test"), "userName": name });
        admin(&realm, Method::POST, &format!("/users/{name}/federated-identity/org-acme"), link).await?;
        assert_eq!(
            has_code(&sign_in(&format!("{name}@acme.test")).await?),
            name == "uma",
            "{name} with a link"
        );
    }
    Ok(())
}

#[crate::ci_test]
async fn unmanaged_member_links_the_customers_provider_only_with_their_own_proof() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let provider = Customer::of(&shop, "ann", "acme").await?.connect().await?;
    realm.change(json!({ "smtpServer": {} })).await?;

    for name in ["uma", "boss"] {
        provider.sign_in_as(asserted(&format!("{name}@acme.test")));
        let mut agent = browser(&shop, &provider);
        let page = agent.open(&shop.authorize(&[])?).await?;
        let page = submit(&mut agent, &page, &[("username", &format!("{name}@acme.test"))]).await?;
        let question = agent.open(&page.link("org-acme")?).await?;
        let mut form = question.form()?;
        form.fields.retain(|(_, value)| value != "updateProfile");
        let page = agent.send(&form).await?;
        let end = submit(&mut agent, &page, &[("username", name), ("password", SECRET)]).await?;

        assert_eq!(has_code(&end), name == "uma", "{name}: {}", end.body);
        let links = site.keyraft.read(&realm.path(&format!("/users/{name}/federated-identity"))).await?;
        assert_eq!(links[0].is_null(), name == "boss");
    }
    Ok(())
}

#[tokio::test]
async fn customers_provider_grants_no_role_and_its_user_chooses_no_name() -> Result<()> {
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({ "roles": { "realm": [{ "name": "staff" }] } })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let provider = Customer::of(&shop, "ann", "acme").await?.connect().await?;
    let mapper = json!({
        "name": "staff", "identityProviderAlias": "org-acme", "identityProviderMapper": "oidc-hardcoded-role-idp-mapper",
        "config": { "role": "staff", "syncMode": "FORCE" },
    });
    realm.create(&format!("{ACTIVE}/mappers"), mapper).await?;
    provider.sign_in_as(overridden(asserted("kim@acme.test"), &json!({ "family_name": null })));
    let mut agent = browser(&shop, &provider);
    let review = agent.open(&shop.authorize(&[("kc_idp_hint", "org-acme")])?).await?;

    for typed in [("username", "zed"), ("username", "free"), ("email", "uma@acme.test")] {
        assert_page(&submit(&mut agent, &review, &[typed, ("lastName", "K")]).await?, 200, "read only");
    }
    let claims = access_claims(&shop, &submit(&mut agent, &review, &[("lastName", "K")]).await?).await?;

    assert!(!claims["realm_access"].to_string().contains("staff"), "{claims}");
    Ok(())
}

#[crate::ci_test]
async fn customers_provider_loses_its_links_with_another_issuer_and_ends_with_its_organization() -> Result<()>
{
    let site = Site::start(&[]).await?;
    let realm = site.realm(json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let ann = Customer::of(&shop, "ann", "acme").await?;
    let first = ann.connect().await?;
    let as_subject_1 = |email: &str| overridden(asserted(email), &json!({ "sub": "1" }));
    let kim =
        access_claims(&shop, &single_sign_on(&shop, &first, "acme", as_subject_1("kim@acme.test")).await?)
            .await?;

    let second = ann.connect().await?;

    let lee =
        access_claims(&shop, &single_sign_on(&shop, &second, "acme", as_subject_1("lee@acme.test")).await?)
            .await?;
    let again =
        access_claims(&shop, &single_sign_on(&shop, &second, "acme", asserted("kim@acme.test")).await?)
            .await?;
    assert!(lee["sub"] != kim["sub"] && again["sub"] == kim["sub"]);

    let mut stored = site.keyraft.read(&realm.path(ACTIVE)).await?;
    stored["enabled"] = false.into();
    put(&realm, ACTIVE, stored).await?;
    for (method, body) in [(Method::PUT, settings(&second)), (Method::DELETE, Value::Null)] {
        assert_eq!(ann.call(method, "/sso", body).await?.refusal(), (400, "locked"));
    }
    let shared =
        admin(&realm, Method::POST, "/organizations/zeta/identity-providers", json!("org-acme")).await?;
    assert_eq!(shared.status, 400);
    admin(&realm, Method::DELETE, "/organizations/acme", Value::Null).await?;
    assert_eq!(site.keyraft.read(&realm.path("/identity-provider/instances")).await?, json!([]));
    assert_eq!(
        Agent::new(&site.keyraft)
            .open(&format!("{}/broker/org-acme/test?state=x", realm.issuer()))
            .await?
            .status,
        400
    );
    Ok(())
}

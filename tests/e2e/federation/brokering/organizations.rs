//! The identity-first login of realms with organizations.

use anyhow::Result;
use http::Method;
use keyraft_harness::{
    Answer, Realm,
    provider::{overridden, person},
};
use serde_json::{Value, json};

use super::{
    ALIAS, Broker,
    stored_tokens::{stored, storing},
};
use crate::{
    keyraft,
    login::flow_engine::{assert_page, has_code, submit},
};

pub(super) async fn organization(realm: &Realm<'_>, alias: &str, domain: &str) -> Result<String> {
    let organization = json!({ "name": alias, "alias": alias, "domains": [{ "name": domain }] });
    realm.create("/organizations", organization).await
}

pub(super) async fn add(realm: &Realm<'_>, organization: &str, list: &str, id: &str) -> Result<()> {
    let path = realm.path(&format!("/organizations/{organization}/{list}"));
    realm.keyraft().admin(Method::POST, &path, Some(json!(id))).await.map(drop)
}

/// Turns organizations on, and links providers to a new one. Returns its path in the admin API.
pub(crate) async fn give_to_organization(realm: &Realm<'_>, aliases: &[&str]) -> Result<String> {
    realm.change(json!({ "organizationsEnabled": true })).await?;
    let acme = organization(realm, "acme", "acme.test").await?;
    for alias in aliases {
        add(realm, &acme, "identity-providers", alias).await?;
    }
    Ok(realm.path(&format!("/organizations/{acme}")))
}

pub(super) async fn enter(broker: &Broker<'_>, name: &str) -> Result<Answer> {
    let mut agent = broker.agent();
    let page = agent.open(&broker.shop.authorize(&[])?).await?;
    assert!(!page.form()?.has("password"), "the first page asks for the name alone");
    submit(&mut agent, &page, &[("username", name)]).await
}

#[crate::ci_test]
async fn organization_routes_by_email_domain_and_manages_new_members() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("routing", json!({ "organizationsEnabled": true })).await?;
    let config = json!({ "kc.org.domain": "acme.test", "kc.org.broker.redirect.mode.email-matches": "true" });
    let broker = Broker::open(&realm, json!({})).await?;
    let acme = organization(&realm, "acme", "acme.test").await?;
    add(&realm, &acme, "identity-providers", ALIAS).await?;
    broker.configure(json!({ "hideOnLogin": true, "config": config })).await?;
    let updated = keyraft.read(&realm.path(&format!("/identity-provider/instances/{ALIAS}"))).await?;
    assert_eq!(updated["organizationId"], acme, "an update without the field keeps the link");
    realm.person_with("bob", json!({ "email": "bob@acme.test" })).await?;
    broker.provider.sign_in_as(overridden(person("alice"), &json!({ "email": "alice@acme.test" })));

    let id = broker.id_claims(&enter(&broker, "Alice@ACME.test").await?).await?["sub"].take();

    let members = keyraft.read(&realm.path(&format!("/organizations/{acme}/members"))).await?;
    assert_eq!([&members[0]["id"], &members[0]["membershipType"]], [&id, &json!("MANAGED")]);
    assert!(has_code(&enter(&broker, "alice").await?), "a linked member is routed by username");
    let hinted = broker.shop.authorize(&[("login_hint", "alice@acme.test")])?;
    assert!(has_code(&broker.agent().open(&hinted).await?));
    assert_eq!(broker.provider.requests("/auth").len(), 3);
    for local in ["bob@acme.test", "carol@sub.acme.test", "nobody"] {
        assert!(enter(&broker, local).await?.form()?.has("password"), "{local}");
    }
    broker.provider.sign_in_as(person("mallory"));
    assert_page(&enter(&broker, "mallory@acme.test").await?, 200, "kc-idp-review-profile-form");

    broker.provider.script(|script| script.error = Some("access_denied".into()));
    let mut agent = broker.agent();
    let declined = agent.open(&hinted).await?;
    assert_page(&declined, 200, "Access denied when authenticating");
    let asked = broker.provider.requests("/auth").len();
    let mut reload = declined.form()?.action;
    let kept: Vec<_> = reload.query_pairs().into_owned().collect();
    let kept = kept.iter().filter(|(name, _)| name != "session_code" && name != "execution");
    reload.query_pairs_mut().clear().extend_pairs(kept);
    assert_page(&agent.open(reload.as_str()).await?, 200, "kc-form-login");
    assert_eq!(broker.provider.requests("/auth").len(), asked, "a reload does not return to the provider");
    Ok(())
}

#[crate::ci_test]
async fn provider_counts_as_disabled_while_its_organization_is_or_organizations_are() -> Result<()> {
    let keyraft = keyraft().await?;
    for (name, is_enabled, has_organizations) in
        [("on", true, true), ("disabled", false, true), ("off", true, false)]
    {
        let realm = keyraft.realm(name, json!({})).await?;
        let broker = storing(&realm).await?;
        let saml = json!({ "alias": "saml", "providerId": "saml", "enabled": true, "config": {
            "singleSignOnServiceUrl": "https://idp.invalid/sso", "entityId": "keyraft",
        }});
        realm.create("/identity-provider/instances", saml).await?;
        broker.linked_person("alice").await?;
        let tokens = broker.tokens(&broker.sign_in(&mut broker.agent(), &[]).await?).await?;
        let path = give_to_organization(&realm, &[ALIAS, "saml"]).await?;
        let changed = overridden(keyraft.read(&path).await?, &json!({ "enabled": is_enabled }));
        keyraft.admin(Method::PUT, &path, Some(changed)).await?;
        realm.change(json!({ "organizationsEnabled": has_organizations })).await?;

        let hinted = broker.agent().open(&broker.shop.authorize(&[("kc_idp_hint", ALIAS)])?).await?;
        let token = stored(&broker, &tokens).await?.status;
        let descriptor = format!("{}/broker/saml/endpoint/descriptor", realm.issuer());
        let descriptor = keyraft.http().get(descriptor).send().await?.status().as_u16();

        if is_enabled && has_organizations {
            assert_eq!((has_code(&hinted), token, descriptor), (true, 200, 200));
        } else {
            assert_page(&hinted, 200, "kc-form-login");
            assert_eq!((token, descriptor), (502, 404), "{name}");
        }
    }
    Ok(())
}

#[tokio::test]
async fn organization_is_chosen_after_the_password_and_only_among_the_users_own() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("choice", json!({ "organizationsEnabled": true })).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let alice = realm.person("alice").await?;
    for alias in ["acme", "globex"] {
        add(&realm, &organization(&realm, alias, &format!("{alias}.test")).await?, "members", &alice.id)
            .await?;
    }
    organization(&realm, "initech", "initech.test").await?;
    let mut agent = broker.agent();
    let url = broker.shop.authorize(&[("scope", "openid organization")])?;
    let choose = |page: &Answer, alias: &str| {
        let mut form = page.form()?;
        form.fields = vec![("kc.org".to_owned(), alias.to_owned())];
        anyhow::Ok(form)
    };

    let page = agent.open(&url).await?;
    let page = submit(&mut agent, &page, &[("username", "alice")]).await?;
    assert!(!page.body.contains("globex"));
    let choice = submit(&mut agent, &page, &[("password", &alice.password)]).await?;
    assert!(
        choice.body.contains("organization-globex") && !choice.body.contains("initech"),
        "{}",
        choice.body
    );
    assert_page(&agent.send(&choose(&choice, "initech")?).await?, 200, "kc-user-organizations");
    let back = agent.send(&choose(&choice, "globex")?).await?;
    assert_eq!(broker.id_claims(&back).await?["organization"], json!(["globex"]));

    // Single sign-on asks again, unless no page may be shown.
    let choice = agent.open(&url).await?;
    let back = agent.send(&choose(&choice, "acme")?).await?;
    assert_eq!(broker.id_claims(&back).await?["organization"], json!(["acme"]));
    let silent = agent.open(&format!("{url}&prompt=none")).await?;
    assert_eq!(broker.id_claims(&silent).await?["organization"], Value::Null);

    broker.link(&alice).await?;
    broker.provider.sign_in_as(person("alice"));
    let mut agent = broker.agent();
    let choice = agent.open(&format!("{url}&kc_idp_hint={ALIAS}")).await?;
    let back = agent.send(&choose(&choice, "acme")?).await?;
    assert_eq!(broker.id_claims(&back).await?["organization"], json!(["acme"]));
    Ok(())
}

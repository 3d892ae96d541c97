//! The rules for second factors apply to a phone number.

use anyhow::{Context as _, Result};
use keyraft_harness::{
    Agent, Mailbox, provider,
    sms::{self, ACTION, Gateway, NUMBER},
};
use serde_json::json;

use super::{CODE_FORM, OPTIONAL, begin, enter_code, numbers, person_with_number, post, realm};
use crate::{
    federation::brokering::Broker,
    keyraft,
    login::flow_engine::{assert_page, email_code::change_user, has_code, realm_with, submit},
    support::shop::{Shop, claims, parameter},
};

#[crate::ci_test]
async fn sms_code_reaches_its_level_and_is_named_in_amr() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "A cookie, A { C { R loa1, R up }, \
                C { R loa2, R keyraft-sms-code(default.reference.value=sms;default.reference.maxAge=600) } }";
    let (realm, gateway) = realm(&keyraft, tree, json!({})).await?;
    let mapper = json!({ "name": "amr", "protocol": "openid-connect", "protocolMapper": "oidc-amr-mapper", "config": { "id.token.claim": "true" } });
    let shop = Shop::open_with(&realm, "shop", json!({ "protocolMappers": [mapper] })).await?;
    person_with_number(&realm, "alice", NUMBER).await?;
    let (mut agent, _) = begin(&shop, "alice").await?;

    assert_page(&agent.open(&shop.authorize(&[("kc_action", ACTION)])?).await?, 200, "kc-sms-send-form");
    let page = agent.open(&shop.authorize(&[("acr_values", "2")])?).await?;
    assert!(gateway.hook.calls().is_empty(), "opening a link sends nothing");
    let page = submit(&mut agent, &page, &[]).await?;
    let back = enter_code(&mut agent, &page, &gateway).await?;

    let token = claims(shop.redeem(&parameter(&back.url, "code")?).await?.text("id_token")?)?;
    assert_eq!(json!([token["acr"], token["amr"]]), json!(["2", ["sms"]]));
    Ok(())
}

#[crate::ci_test]
async fn sms_number_is_not_added_replaced_removed_or_bypassed_with_only_a_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let tree = "R up, C { R scope, C { R configured, A otp, A keyraft-sms-code }, R allow }";
    let (realm, _gateway) = realm(&keyraft, tree, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = person_with_number(&realm, "alice", NUMBER).await?;
    let bob = realm.person_with_otp("bob").await?;
    let removal =
        format!("delete_credential:{}", numbers(&realm, &alice).await?[0]["id"].as_str().context("no id")?);

    for (person, action, asked) in [
        (&alice, ACTION, CODE_FORM),
        (&alice, &removal, CODE_FORM),
        (&alice, "CONFIGURE_TOTP", CODE_FORM),
        (&bob, ACTION, "name=\"otp\""),
    ] {
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&shop.authorize(&[("kc_action", action)])?).await?;
        let page =
            submit(&mut agent, &page, &[("username", &person.name), ("password", &person.password)]).await?;
        assert_page(&page, 200, asked);
    }
    change_user(&realm, &alice.id, json!({ "requiredActions": [ACTION] })).await?;
    assert!(has_code(&begin(&shop, "alice").await?.1), "the assigned action waits for a login with the code");
    Ok(())
}

#[crate::ci_test]
async fn sms_is_sent_as_another_way_only_when_chosen() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, gateway) = realm(&keyraft, OPTIONAL, json!({})).await?;
    sms::add_number(&realm, &realm.person_with_otp("alice").await?.id, NUMBER).await?;
    let (mut agent, page) = begin(&Shop::open(&realm, "shop").await?, "alice").await?;

    let ways = post(&mut agent, &page, "tryAnotherWay", "on").await?;
    assert!(gateway.hook.calls().is_empty());
    let before = ways.body.split_once("Code by SMS").context("not offered")?.0;
    let id = before.rsplit("value=\"").next().and_then(|rest| rest.split('"').next()).context("no id")?;
    let page = post(&mut agent, &ways, "authenticationExecution", id).await?;

    assert!(has_code(&enter_code(&mut agent, &page, &gateway).await?));
    Ok(())
}

#[crate::ci_test]
async fn sms_is_not_sent_to_a_trusted_device() -> Result<()> {
    let keyraft = keyraft().await?;
    let (realm, gateway) =
        realm(&keyraft, "R up, C { R configured, R !trusted, R keyraft-sms-code }, R trust", json!({}))
            .await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = person_with_number(&realm, "alice", NUMBER).await?;
    let (mut agent, page) = begin(&shop, "alice").await?;
    let page = enter_code(&mut agent, &page, &gateway).await?;
    submit(&mut agent, &page, &[("trustDevice", "yes")]).await?;

    shop.code(&mut agent, &alice).await?;

    assert_eq!(gateway.hook.calls().len(), 1);
    Ok(())
}

#[crate::ci_test]
async fn sms_holder_is_refused_the_password_grant_by_a_step_or_a_requirement() -> Result<()> {
    let step = [
        ("browserFlow", OPTIONAL),
        ("directGrantFlow", "R dg-user, R dg-pw, C { R configured, R keyraft-sms-code }"),
    ];
    for (flows, required, without_number) in [(&step[..], "nobody", true), (&[], "everybody", false)] {
        let keyraft = keyraft().await?;
        let realm = realm_with(
            &keyraft,
            flows,
            json!({ "attributes": { "keyraft.second-factor.required": required } }),
        )
        .await?;
        let gateway = Gateway::start(&realm).await?;
        let shop = Shop::open_with(&realm, "shop", json!({ "directAccessGrantsEnabled": true })).await?;
        let alice = realm.person("alice").await?;
        let grant = [("grant_type", "password"), ("username", "alice"), ("password", &alice.password)];
        assert_eq!(shop.token(&grant).await?.status == 200, without_number);

        sms::add_number(&realm, &alice.id, NUMBER).await?;

        assert_eq!(shop.token(&grant).await?.refusal().1, "invalid_grant");
        assert!(gateway.hook.calls().is_empty());
        let (mut agent, page) = begin(&shop, "alice").await?;
        assert!(has_code(&enter_code(&mut agent, &page, &gateway).await?));
    }
    Ok(())
}

#[tokio::test]
async fn sms_code_guards_a_password_reset() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let flow =
        ("resetCredentialsFlow", "R choose, R mail, C { R configured, R keyraft-sms-code }, R reset-pw");
    let settings = json!({ "resetPasswordAllowed": true, "smtpServer": mailbox.settings() });
    let realm = realm_with(&keyraft, &[("browserFlow", OPTIONAL), flow], settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let gateway = Gateway::start(&realm).await?;
    person_with_number(&realm, "alice", NUMBER).await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = agent.open(&page.link("reset-credentials")?).await?;
    submit(&mut agent, &page, &[("username", "alice")]).await?;

    let page = agent.open(&mailbox.get(0).await?.link()?).await?;

    assert!(gateway.hook.calls().is_empty(), "a mail scanner causes no SMS");
    assert_page(&submit(&mut agent, &page, &[]).await?, 200, CODE_FORM);
    assert!(enter_code(&mut agent, &page, &gateway).await?.form()?.has("password-new"));
    Ok(())
}

#[crate::ci_test]
async fn sms_code_guards_the_link_of_a_first_broker_login() -> Result<()> {
    let tree = "A idp-create-user-if-unique, \
                A { R idp-username-password-form, C { R configured, R keyraft-sms-code } }";
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("firstBrokerLoginFlow", tree)], json!({})).await?;
    let broker = Broker::open(&realm, json!({})).await?;
    let gateway = Gateway::start(&realm).await?;
    let alice = person_with_number(&realm, "alice", NUMBER).await?;
    let links = realm.path(&format!("/users/{}/federated-identity", alice.id));
    broker.provider.sign_in_as(provider::person("alice"));
    let mut agent = broker.agent();
    let page = broker.sign_in(&mut agent, &[]).await?;

    let page = submit(&mut agent, &page, &[("password", &alice.password)]).await?;

    assert_page(&page, 200, CODE_FORM);
    assert_eq!(keyraft.read(&links).await?, json!([]));
    assert!(has_code(&enter_code(&mut agent, &page, &gateway).await?));
    assert_eq!(keyraft.read(&links).await?.as_array().map(Vec::len), Some(1));
    Ok(())
}

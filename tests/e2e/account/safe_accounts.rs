//! The email about a new device, the offer of recovery codes, and the settings that they need.

use anyhow::Result;
use http::Method;
use keyraft_harness::{Agent, Mailbox, base32, code_now};
use serde_json::json;

use crate::{
    admin::user_jobs::column,
    console::Console,
    in_process,
    login::flow_engine::{has_code, submit},
    support::shop::{Shop, parameter},
    tokens::eligibility::admin,
};

#[crate::ci_test]
async fn new_device_is_reported_once_for_each_user_and_browser() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("devices", json!({"smtpServer": mailbox.settings()})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let bob = realm.person("bob").await?;
    let mut laptop = Agent::new(&keyraft);
    shop.sign_in(&bob).await?;
    realm.change(json!({"attributes": {"keyraft.email.new-device": "true"}})).await?;

    for (person, emails) in [(&alice, 1), (&alice, 1), (&bob, 2), (&alice, 2)] {
        admin(&realm, Method::PUT, &format!("/users/{}", person.id), json!({"emailVerified": true})).await?;
        shop.code(&mut laptop, person).await?;
        mailbox.get(emails - 1).await?;
        let sessions = keyraft.read(&realm.path(&format!("/users/{}/sessions", person.id))).await?;
        for sid in column(&sessions, "/id") {
            admin(&realm, Method::DELETE, &format!("/sessions/{sid}"), json!({})).await?;
        }
    }
    shop.sign_in(&bob).await?;

    // One lane sends in order, so the last email shows that no other is on its way.
    let text = async |number| mailbox.get(number).await?.body("text/plain");
    let last = text(2).await?;
    assert!(last.contains("from a new browser or device") && last.contains("Username: bob"), "{last}");
    assert!(mailbox.all().len() == 3 && text(1).await?.contains("Username: bob"));
    Ok(())
}

#[crate::ci_test]
async fn recovery_codes_are_offered_after_an_otp_and_can_be_declined() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let realm = keyraft.realm("offer", json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let switches =
        [("attributes/keyraft.offerRecoveryCodes", "true"), ("attributes/keyraft.offerPasskey", "true")];
    Console::of(&realm).await?.submit("settings/login", &switches).await?;
    assert_eq!(keyraft.read(&realm.path("")).await?["webAuthnPolicyPasswordlessPasskeysEnabled"], true);

    for (name, accepts, kinds) in [("alice", true, 3), ("bob", false, 2)] {
        let person = realm.person(name).await?;
        let mut agent = Agent::new(&keyraft);
        let page = agent.open(&shop.authorize(&[("kc_action", "CONFIGURE_TOTP")])?).await?;
        let page = submit(&mut agent, &page, &[("username", name), ("password", &person.password)]).await?;
        let secret =
            page.form()?.fields.into_iter().find(|(name, _)| name == "totpSecret").unwrap_or_default().1;
        let offer = submit(&mut agent, &page, &[("totp", &code_now(&base32(secret.as_bytes())))]).await?;
        assert!(offer.body.contains("cancelRecoveryAuthnCodesBtn"), "{}", offer.body);

        let mut form = offer.form()?;
        form.fields.retain(|(name, _)| name != "cancel-aia");
        form.fields.extend((!accepts).then(|| ("cancel-aia".to_owned(), "true".to_owned())));
        let back = agent.send(&form).await?;

        assert!(has_code(&back) && parameter(&back.url, "kc_action_status")? == "success", "{}", back.url);
        let held = keyraft.read(&realm.path(&format!("/users/{}/credentials", person.id))).await?;
        assert_eq!(column(&held, "/type").len(), kinds, "{held}");
    }
    Ok(())
}

#[crate::ci_test]
async fn forgot_password_keeps_the_username_of_the_first_page() -> Result<()> {
    let keyraft = in_process(&[]).await?;
    let settings = json!({"resetPasswordAllowed": true, "organizationsEnabled": true, "organizations": [{"name": "acme"}]});
    let realm = keyraft.realm("forgot", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&shop.authorize(&[])?).await?;
    let page = submit(&mut agent, &page, &[("username", "alice")]).await?;

    let form = agent.open(&page.link("reset-credentials")?).await?.form()?;

    assert!(form.fields.contains(&("username".to_owned(), "alice".to_owned())), "{:?}", form.fields);
    Ok(())
}

#[tokio::test]
async fn deleting_the_last_other_factor_offers_to_delete_the_recovery_codes() -> Result<()> {
    let keyraft = crate::in_process(&[]).await?;
    let codes =
        json!({"type": "recovery-authn-codes", "secretData": r#"{"codes": []}"#, "credentialData": "{}"});
    let mut otp = crate::login::passkeys::otp();
    otp["id"] = "phone".into();
    let user = json!({"id": "ann", "username": "ann", "enabled": true, "credentials": [otp, codes]});
    let realm = keyraft.realm("lost-factor", json!({"users": [user]})).await?;
    let mut console = crate::console::Console::of(&realm).await?;

    console.submit("users/ann/credentials/phone/delete", &[("recoveryCodes", "true")]).await?;

    assert_eq!(keyraft.read(&realm.path("/users/ann/credentials")).await?, json!([]));
    Ok(())
}

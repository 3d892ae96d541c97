//! `webauthn-register`, `webauthn-register-passwordless` and the offer after a password login.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{
    Agent, Answer, Ceremony, Form, KeyAlgorithm, Mailbox, Person, SecurityKey, WebAuthnPage, code_now,
};
use serde_json::json;

use super::{
    FAULTS, Holder, OTP_SECRET, PASSKEY, SECOND_FACTOR, after_password, assert_refused, assert_signed_in,
    open, otp, password, stored, with_passkeys,
};
use crate::{
    keyraft,
    login::flow_engine::{assert_page, realm_with, submit},
    support::shop::{Shop, parameter},
};

const REGISTER_PASSKEY: [(&str, &str); 1] = [("kc_action", "webauthn-register-passwordless")];
const ERROR: &str = "UPDATE_CREDENTIAL_ERROR";
const ERROR_FORM: &str = "kc-error-credential-form";

fn new_key() -> Result<SecurityKey> {
    SecurityKey::new(KeyAlgorithm::Es256)
}

/// Returns the form that registers a key, after `change`.
fn register(page: &Answer, key: &mut SecurityKey, label: &str, change: fn(&mut Ceremony)) -> Result<Form> {
    let page = WebAuthnPage::of(page)?;
    let mut ceremony = page.ceremony()?;
    change(&mut ceremony);
    Ok(page.form(key.register(&ceremony, label)?))
}

/// Returns the login form as a browser with WebAuthn sends it.
fn password_with_script(page: &Answer, person: &Person) -> Result<Form> {
    let mut form = page.form()?;
    form.fill("username", &person.name);
    form.fill("password", &person.password);
    form.fields.push(("webauthnAvailable".into(), "on".into()));
    Ok(form)
}

fn cancel(page: &Answer) -> Result<Form> {
    Ok(WebAuthnPage::of(page)?.form(vec![("cancel-aia", "true".to_owned())]))
}

#[crate::ci_test]
async fn registered_passkey_signs_in_and_has_keycloaks_stored_form() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut settings = with_passkeys();
    settings["webAuthnPolicyPasswordlessAvoidSameAuthenticatorRegister"] = json!(true);
    let realm = keyraft.realm("register", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = Holder { person: realm.person("alice").await?, key: new_key()? };
    let (mut other, _) = after_password(&shop, &alice.person, &[]).await?;

    let (mut agent, page) = after_password(&shop, &alice.person, &REGISTER_PASSKEY).await?;
    let options = WebAuthnPage::of(&page)?.options;
    assert_eq!(
        (&options["signatureAlgorithms"], &options["residentKey"]),
        (&json!([-7, -257]), &json!("required"))
    );
    let mut form = register(&page, &mut alice.key, "", |_| ())?;
    form.fields.push(("logout-sessions".into(), "on".into()));
    assert_eq!(parameter(&agent.send(&form).await?.url, "kc_action_status")?, "success");
    assert_page(&other.open(&shop.authorize(&[])?).await?, 200, "kc-form-login");

    let held = stored(&realm, &alice.person, PASSKEY).await?;
    let data = |credential: &serde_json::Value| -> Result<serde_json::Value> {
        Ok(serde_json::from_str(credential["credentialData"].as_str().context("no data")?)?)
    };
    assert_eq!(data(&held[0])?, data(&alice.key.representation(PASSKEY, "")?)?);
    assert_eq!(held[0]["userLabel"], "Passkey");
    assert_signed_in(&alice.sign_in(&shop, |_| ()).await?);

    // The credential as it was read signs in after an import.
    let copy = json!({ "type": PASSKEY, "secretData": "{}", "credentialData": held[0]["credentialData"] });
    let mut twin =
        Holder { person: realm.person_with("twin", json!({ "credentials": [copy] })).await?, ..alice };
    assert_signed_in(&twin.sign_in(&shop, |_| ()).await?);

    let page = agent.open(&shop.authorize(&REGISTER_PASSKEY)?).await?;
    assert_eq!(WebAuthnPage::of(&page)?.options["excludeCredentialIds"], twin.key.credential_id());
    assert_page(&page, 200, r#"value="Passkey 2""#);
    assert_eq!(parameter(&agent.send(&cancel(&page)?).await?.url, "kc_action_status")?, "cancelled");
    Ok(())
}

#[crate::ci_test]
async fn passkey_registration_is_refused_for_each_fault() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("refusals", with_passkeys()).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = Holder::new(&realm, "alice", PASSKEY).await?;
    let (mut agent, page) = after_password(&shop, &alice.person, &REGISTER_PASSKEY).await?;
    let mut key = new_key()?;

    let mut cases = vec![
        (register(&page, &mut key, " KEY ", |_| ())?, "same name"),
        (register(&page, &mut key, &"x".repeat(256), |_| ())?, "255 characters"),
        (register(&page, &mut alice.key, "new", |_| ())?, "already registered"),
        (register(&page, &mut SecurityKey::new(KeyAlgorithm::EdDsa)?, "new", |_| ())?, "-8 is not allowed"),
        (WebAuthnPage::of(&page)?.form(vec![("error", "InvalidStateError".to_owned())]), "InvalidStateError"),
    ];
    for (fault, reason) in FAULTS {
        cases.push((register(&page, &mut key, "new", fault)?, reason));
    }
    for (value, reason) in [("", "attestationObject is missing"), ("n5-fn5-f", "malformed")] {
        let mut form = register(&page, &mut key, "new", |_| ())?;
        form.fill("attestationObject", value);
        cases.push((form, reason));
    }
    for (form, reason) in cases {
        assert_refused(&shop, &agent.send(&form).await?, ERROR_FORM, (ERROR, reason)).await?;
    }
    assert_eq!(stored(&realm, &alice.person, PASSKEY).await?.len(), 1);

    let refused = submit(&mut agent, &page, &[]).await?;
    let page = submit(&mut agent, &refused, &[]).await?;
    assert_signed_in(&agent.send(&register(&page, &mut key, "new", |_| ())?).await?);
    Ok(())
}

#[crate::ci_test]
async fn required_step_enrols_a_key_whose_id_gives_no_access_to_its_other_holder() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("browserFlow", "R up, R webauthn")], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = Holder::new(&realm, "alice", SECOND_FACTOR).await?;
    let mut bob = Holder { person: realm.person("bob").await?, key: new_key()? };
    bob.key.id.clone_from(&alice.key.id);

    let (mut agent, page) = after_password(&shop, &bob.person, &[]).await?;
    assert_page(&agent.send(&cancel(&page)?).await?, 200, ERROR_FORM);
    assert_signed_in(&agent.send(&register(&page, &mut bob.key, "key", |_| ())?).await?);

    let (mut agent, page) = after_password(&shop, &alice.person, &[]).await?;
    let without_handle = |ceremony: &mut Ceremony| ceremony.user_handle = None;
    assert_page(&agent.send(&bob.sign(&page, without_handle)?).await?, 200, ERROR_FORM);
    assert_signed_in(&agent.send(&alice.sign(&page, without_handle)?).await?);
    Ok(())
}

#[tokio::test]
async fn action_link_registers_one_passkey() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("link", json!({ "smtpServer": mailbox.settings() })).await?;
    let alice = realm.person("alice").await?;
    let path = realm.path(&format!("/users/{}/execute-actions-email", alice.id));
    keyraft.admin(Method::PUT, &path, Some(json!([REGISTER_PASSKEY[0].1]))).await?;
    let link = mailbox.get(0).await?.link()?;

    let mut opened = Vec::new();
    for label in ["first", "second"] {
        let mut agent = Agent::new(&keyraft);
        let confirm = agent.open(&link).await?;
        let page = agent.open(&confirm.link("action-token")?).await?;
        opened.push((register(&page, &mut new_key()?, label, |_| ())?, agent));
    }
    for ((form, mut agent), status) in opened.into_iter().zip([200, 400]) {
        assert_eq!(agent.send(&form).await?.status, status);
    }
    assert_eq!(stored(&realm, &alice, PASSKEY).await?.len(), 1);
    Ok(())
}

#[crate::ci_test]
async fn passkey_is_offered_only_if_the_realm_asks_and_until_it_is_declined() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("offer", with_passkeys()).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let with_script = async |agent: &mut Agent| -> Result<Answer> {
        let page = agent.open(&shop.authorize(&[("prompt", "login")])?).await?;
        agent.send(&password_with_script(&page, &alice)?).await
    };
    assert_signed_in(&with_script(&mut Agent::new(&keyraft)).await?);

    let mut settings = with_passkeys();
    settings["attributes"] = json!({ "keyraft.offerPasskey": "true" });
    realm.change(settings).await?;
    assert_signed_in(&after_password(&shop, &alice, &[]).await?.1);

    let (mut declining, _) = open(&shop, &[]).await?;
    let offer = with_script(&mut declining).await?;
    assert_page(&offer, 200, "Not now");
    assert_signed_in(&declining.send(&cancel(&offer)?).await?);
    assert_signed_in(&with_script(&mut declining).await?);

    let mut accepting = Agent::new(&keyraft);
    let offer = with_script(&mut accepting).await?;
    assert_signed_in(&accepting.send(&register(&offer, &mut new_key()?, "", |_| ())?).await?);
    assert_signed_in(&with_script(&mut Agent::new(&keyraft)).await?);
    assert_eq!(stored(&realm, &alice, PASSKEY).await?.len(), 1);
    Ok(())
}

#[crate::ci_test]
async fn passkey_is_not_offered_below_the_level_that_the_users_security_key_guards() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut settings = with_passkeys();
    settings["attributes"] = json!({ "keyraft.offerPasskey": "true" });
    let flow = [("browserFlow", "C { R loa1, R up, R otp }, C { R loa2, A webauthn, A passwordless }")];
    let realm = realm_with(&keyraft, &flow, settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = Holder::with(&realm, "alice", SECOND_FACTOR, vec![password("alice"), otp()]).await?;
    let bob = realm.person_with("bob", json!({ "credentials": [password("bob"), otp()] })).await?;
    let after_otp = async |person: &Person| -> Result<Answer> {
        let (mut agent, page) = open(&shop, &[]).await?;
        let page = agent.send(&password_with_script(&page, person)?).await?;
        submit(&mut agent, &page, &[("otp", &code_now(OTP_SECRET))]).await
    };

    assert_page(&after_otp(&bob).await?, 200, "Not now");
    assert_signed_in(&after_otp(&alice.person).await?);
    Ok(())
}

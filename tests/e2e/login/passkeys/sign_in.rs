//! Passkeys on the username and password forms, and the passwordless step.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Ceremony, WebAuthnPage};
use serde_json::json;

use super::{
    FAULTS, Holder, NOT_USED, PASSKEY, SECOND_FACTOR, after_password, assert_refused, assert_signed_in, open,
    otp, password, stored, with_passkeys,
};
use crate::{
    keyraft,
    login::flow_engine::{assert_page, realm_with, submit},
    oidc::device_grant::{begin, television},
    support::shop::Shop,
};

const ERROR: &str = "LOGIN_ERROR";

#[crate::ci_test]
async fn passkey_signs_in_without_the_second_factor_only_if_enabled() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("passkeys", with_passkeys()).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = Holder::with(&realm, "alice", PASSKEY, vec![password("alice"), otp()]).await?;

    let (mut agent, page) = open(&shop, &[]).await?;
    assert!(page.body.contains(r#"autocomplete="username webauthn""#), "{}", page.body);
    assert_eq!(WebAuthnPage::of(&page)?.options["isUserIdentified"], false);
    assert_eq!(agent.cookies().len(), 2, "only the browser cookie and its hash: no progress");
    assert_signed_in(&agent.send(&alice.sign(&page, |_| ())?).await?);
    assert!(after_password(&shop, &alice.person, &[]).await?.1.form()?.has("otp"));
    let logins = keyraft.read(&realm.path("/events?type=LOGIN")).await?;
    assert_eq!(logins[0]["details"]["public_key_credential_id"], alice.key.credential_id());

    // Re-authentication accepts only the signed-in user's passkey.
    let mut bob = Holder::new(&realm, "bob", PASSKEY).await?;
    let again = agent.open(&shop.authorize(&[("prompt", "login")])?).await?;
    assert_eq!(WebAuthnPage::of(&again)?.allowed, [alice.key.credential_id()]);
    let again = agent.send(&bob.sign(&again, |_| ())?).await?;
    assert_refused(&shop, &again, NOT_USED, (ERROR, "different_user_authenticated")).await?;
    assert_signed_in(&agent.send(&alice.sign(&again, |_| ())?).await?);

    let (mut agent, page) = open(&shop, &[]).await?;
    realm.change(json!({ "webAuthnPolicyPasswordlessRpEntityName": "Example" })).await?; // resets the policy
    let refused = agent.send(&alice.sign(&page, |_| ())?).await?;
    assert_page(&refused, 200, "Invalid username or password.");
    assert!(!refused.body.contains("webauth"), "{}", refused.body);
    Ok(())
}

#[tokio::test]
async fn passkey_assertion_is_refused_for_each_fault() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut settings = with_passkeys();
    settings["webAuthnPolicyPasswordlessExtraOrigins"] = json!(["https://app.example"]);
    (settings["bruteForceProtected"], settings["failureFactor"]) = (json!(true), json!(2));
    let realm = keyraft.realm("faults", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = Holder::new(&realm, "alice", PASSKEY).await?;

    for (fault, reason) in FAULTS {
        assert_refused(&shop, &alice.sign_in(&shop, fault).await?, NOT_USED, (ERROR, reason)).await?;
    }
    for handle in [None, Some("nobody".to_owned()), Some("\0".to_owned())] {
        let answer = alice.sign_in(&shop, |ceremony| ceremony.user_handle = handle).await?;
        assert_refused(&shop, &answer, NOT_USED, (ERROR, "user_not_found")).await?;
        assert!(!answer.body.contains("unknownCredentialId"), "it may belong to another realm");
    }
    let elsewhere = WebAuthnPage::of(&open(&shop, &[]).await?.1)?.ceremony()?.challenge;
    let answer = alice.sign_in(&shop, |ceremony| ceremony.challenge = elsewhere).await?;
    assert_refused(&shop, &answer, NOT_USED, (ERROR, "challenge was not issued")).await?;

    let (mut agent, page) = open(&shop, &[]).await?;
    let long = "A".repeat(40_000);
    for name in ["clientDataJSON", "authenticatorData", "signature", "credentialId", "userHandle"] {
        for value in ["", "*", "_w", &long] {
            let mut form = alice.sign(&page, |_| ())?;
            form.fill(name, value);
            assert_page(&agent.send(&form).await?, 200, r#"role="alert""#);
        }
    }

    // None of this has locked the user out.
    assert_signed_in(&after_password(&shop, &alice.person, &[]).await?.1);
    assert_signed_in(&alice.sign_in(&shop, |ceremony| ceremony.origin = "https://app.example".into()).await?);
    let path = realm.path(&format!("/users/{}", alice.person.id));
    keyraft.admin(Method::PUT, &path, Some(json!({ "enabled": false }))).await?;
    let answer = alice.sign_in(&shop, |_| ()).await?;
    assert_refused(&shop, &answer, "Account is disabled", (ERROR, "user_disabled")).await
}

#[crate::ci_test]
async fn passkey_challenge_is_accepted_once_and_the_counter_must_grow() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("counters", with_passkeys()).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = Holder::new(&realm, "alice", PASSKEY).await?;
    let counting = |counter| move |ceremony: &mut Ceremony| ceremony.counter = Some(counter);

    let (mut agent, page) = open(&shop, &[]).await?;
    let form = alice.sign(&page, counting(0))?;
    let mut copy = agent.clone();
    assert_signed_in(&agent.send(&form).await?);
    assert_refused(&shop, &copy.send(&form).await?, NOT_USED, (ERROR, "already used")).await?;

    for (counter, is_accepted) in
        [(0, true), (5, true), (0, false), (9, true), (9, false), (7, false), (10, true)]
    {
        let answer = alice.sign_in(&shop, counting(counter)).await?;
        if is_accepted {
            assert_signed_in(&answer);
        } else {
            assert_refused(&shop, &answer, NOT_USED, (ERROR, "may have been cloned")).await?;
        }
    }
    let held = stored(&realm, &alice.person, PASSKEY).await?;
    assert!(held[0]["credentialData"].as_str().context("no data")?.contains(r#""counter":10"#), "{held:?}");
    Ok(())
}

#[crate::ci_test]
async fn passkey_must_belong_to_the_named_user_and_be_a_passkey() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("owners", with_passkeys()).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = Holder::new(&realm, "alice", PASSKEY).await?;
    let mut bob = Holder::new(&realm, "bob", SECOND_FACTOR).await?;

    let answer = bob.sign_in(&shop, |_| ()).await?;
    assert_refused(&shop, &answer, NOT_USED, (ERROR, "user_not_found")).await?;
    assert!(!answer.body.contains("unknownCredentialId"), "the key is still a second factor");

    let as_alice = |ceremony: &mut Ceremony| ceremony.user_handle = Some(alice.person.id.clone());
    bob.key.id.clone_from(&alice.key.id);
    let answer = bob.sign_in(&shop, as_alice).await?;
    assert_refused(&shop, &answer, NOT_USED, (ERROR, "signature is invalid")).await?;

    let held = stored(&realm, &alice.person, PASSKEY).await?;
    let path = format!("/users/{}/credentials/{}", alice.person.id, held[0]["id"].as_str().context("no id")?);
    keyraft.admin(Method::DELETE, &realm.path(&path), None).await?;
    let answer = alice.sign_in(&shop, |_| ()).await?;
    assert_page(&answer, 200, "This passkey was removed");
    assert_eq!(WebAuthnPage::of(&answer)?.options["unknownCredentialId"], alice.key.credential_id());
    Ok(())
}

#[crate::ci_test]
async fn passkey_on_either_page_of_a_two_step_login_needs_no_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("browserFlow", "R user, R pw")], with_passkeys()).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = Holder::with(&realm, "alice", PASSKEY, Vec::new()).await?;
    realm.person("bob").await?;

    assert_signed_in(&alice.sign_in(&shop, |_| ()).await?);
    for name in ["bob", "nobody", "alice"] {
        let (mut agent, page) = open(&shop, &[]).await?;
        let page = submit(&mut agent, &page, &[("username", name)]).await?;
        assert!(!WebAuthnPage::of(&page)?.allowed.is_empty(), "{name}");
        let answer = agent.send(&alice.sign(&page, |_| ())?).await?;
        if name == "alice" {
            assert_signed_in(&answer);
        } else {
            assert_page(&answer, 200, NOT_USED);
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn passwordless_step_identifies_the_user_by_the_passkey() -> Result<()> {
    let keyraft = keyraft().await?;
    let flow = [("browserFlow", "R webauthn-authenticator-passwordless")];
    let realm = realm_with(&keyraft, &flow, json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = Holder::new(&realm, "alice", PASSKEY).await?;

    let (mut agent, page) = open(&shop, &[]).await?;
    assert!(WebAuthnPage::of(&page)?.allowed.is_empty());
    let refused = agent.send(&alice.sign(&page, |ceremony| ceremony.user_handle = None)?).await?;
    assert_page(&refused, 200, "kc-error-credential-form");
    let page = submit(&mut agent, &refused, &[]).await?;
    assert_signed_in(&agent.send(&alice.sign(&page, |_| ())?).await?);
    Ok(())
}

#[crate::ci_test]
async fn passkey_leaves_the_count_of_wrong_passwords_also_when_it_approves_a_device() -> Result<()> {
    let keyraft = keyraft().await?;
    let mut settings = with_passkeys();
    settings["bruteForceProtected"] = json!(true);
    let realm = keyraft.realm("failures", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let television = television(&realm, "600").await?;
    let mut alice = Holder::new(&realm, "alice", PASSKEY).await?;
    let (_, code) = begin(&television, &[]).await?;

    let mut agent = Agent::new(&keyraft);
    let page = agent.open(&format!("{}/device", realm.issuer())).await?;
    let page = submit(&mut agent, &page, &[("device_user_code", &code)]).await?;
    let page = submit(&mut agent, &page, &[("username", "alice"), ("password", "wrong")]).await?;
    let mut consent = agent.send(&alice.sign(&page, |_| ())?).await?.form()?;
    consent.fields.retain(|(name, _)| name != "cancel");
    let end = agent.send(&consent).await?;
    assert!(end.url.path().ends_with("/device/status"), "{} {}", end.url, end.body);
    assert_signed_in(&alice.sign_in(&shop, |_| ()).await?);

    let path = realm.path(&format!("/attack-detection/brute-force/users/{}", alice.person.id));
    assert_eq!(keyraft.read(&path).await?["numFailures"], 1);
    Ok(())
}

#[crate::ci_test]
async fn passkey_is_two_factors_only_with_user_verification() -> Result<()> {
    const USER_VERIFIED: u8 = 0x04;
    let keyraft = crate::in_process(&[]).await?;
    let mut settings = with_passkeys();
    settings["webAuthnPolicyPasswordlessUserVerificationRequirement"] = "preferred".into();
    settings["attributes"][crate::login::second_factor::REQUIRED] = "everybody".into();
    let realm = keyraft.realm("verified", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = Holder::with(&realm, "alice", PASSKEY, vec![otp()]).await?;

    assert_signed_in(&alice.sign_in(&shop, |ceremony| ceremony.flags |= USER_VERIFIED).await?);
    assert!(alice.sign_in(&shop, |ceremony| ceremony.flags &= !USER_VERIFIED).await?.form()?.has("otp"));
    Ok(())
}

//! `webauthn-authenticator`, and both steps after only a username.

use anyhow::Result;
use keyraft_harness::{Ceremony, WebAuthnPage};
use serde_json::json;

use super::{
    Holder, NOT_USED, PASSKEY, SECOND_FACTOR, after_password, assert_refused, assert_signed_in, open,
};
use crate::{
    keyraft,
    login::flow_engine::{assert_page, realm_with, submit},
    support::shop::Shop,
};

#[tokio::test]
async fn security_key_is_required_after_the_password_and_must_be_the_users_own() -> Result<()> {
    let keyraft = keyraft().await?;
    let flow = [("browserFlow", "R up, C { R configured, R webauthn }")];
    let realm = realm_with(&keyraft, &flow, json!({ "eventsEnabled": true })).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut alice = Holder::new(&realm, "alice", SECOND_FACTOR).await?;
    let mut bob = Holder::new(&realm, "bob", SECOND_FACTOR).await?;
    assert_signed_in(&after_password(&shop, &realm.person("carol").await?, &[]).await?.1);

    let (mut agent, page) = after_password(&shop, &alice.person, &[]).await?;
    let asked = WebAuthnPage::of(&page)?;
    assert_eq!(asked.allowed, [alice.key.credential_id()]);
    assert_eq!(asked.options["isUserIdentified"], true);
    for (form, error) in [
        (bob.sign(&page, |_| ())?, "different_user_authenticated"),
        (bob.sign(&page, |ceremony| ceremony.user_handle = None)?, "user_not_found"),
        (asked.form(vec![("error", "SecurityError".to_owned())]), "not_allowed"),
    ] {
        let answer = agent.send(&form).await?;
        assert_refused(&shop, &answer, "kc-error-credential-form", ("LOGIN_ERROR", error)).await?;
    }

    // The default policy asks for neither a discoverable credential nor user verification.
    let plain =
        |ceremony: &mut Ceremony| (ceremony.user_handle, ceremony.flags) = (None, Ceremony::USER_PRESENT);
    assert_signed_in(&agent.send(&alice.sign(&page, plain)?).await?);
    Ok(())
}

#[crate::ci_test]
async fn webauthn_page_does_not_reveal_whether_a_username_exists() -> Result<()> {
    let keyraft = keyraft().await?;
    for (step, kind) in [("webauthn", SECOND_FACTOR), ("webauthn-authenticator-passwordless", PASSKEY)] {
        let realm = realm_with(&keyraft, &[("browserFlow", &format!("R user, R {step}"))], json!({})).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let mut alice = Holder::new(&realm, "alice", kind).await?;
        realm.person("bob").await?;
        let ask = async |name: &str| -> Result<_> {
            let (mut agent, page) = open(&shop, &[]).await?;
            let page = submit(&mut agent, &page, &[("username", name)]).await?;
            Ok((agent, page))
        };

        for name in ["bob", "nobody"] {
            let (mut agent, page) = ask(name).await?;
            let ids = WebAuthnPage::of(&page)?.allowed;
            assert!(!ids.is_empty(), "{name}");
            assert_eq!(ids, WebAuthnPage::of(&ask(name).await?.1)?.allowed);
            assert_page(&agent.send(&alice.sign(&page, |_| ())?).await?, 200, NOT_USED);
        }
        let (mut agent, page) = ask("alice").await?;
        assert_signed_in(&agent.send(&alice.sign(&page, |_| ())?).await?);
        keyraft.admin(http::Method::DELETE, &realm.path(""), None).await?;
    }
    Ok(())
}

//! The password grant is no way around an emailed code or a security key.

use anyhow::Result;
use keyraft_harness::{KeyAlgorithm, Person, Realm, SecurityKey, code_now};
use serde_json::json;

use crate::{
    console::Console, keyraft, login::flow_engine::realm_with, support::shop::Shop,
    tokens::eligibility::password_grant,
};

const REFUSED: &str = "A second factor is required to use client 'shop'";

async fn person_with_key(realm: &Realm<'_>, name: &str, kind: &str) -> Result<Person> {
    let password = json!({ "type": "password", "value": format!("{name} likes long walks") });
    let key = SecurityKey::new(KeyAlgorithm::Es256)?.representation(kind, "key")?;
    realm.person_with(name, json!({ "credentials": [password, key] })).await
}

#[tokio::test]
async fn password_grant_refuses_a_user_whom_a_flow_in_use_asks_for_an_email_as_second_factor() -> Result<()> {
    for (binding, flow, is_refused) in [
        ("browserFlow", "R up, R keyraft-email-code", true),
        ("browserFlow", "R up, R keyraft-email-link", true),
        ("browserFlow", "R user, R { A pw, A keyraft-email-code }", false),
        ("browserFlow", "R user, R keyraft-email-code", false),
        ("dockerAuthenticationFlow", "R up, R keyraft-email-code", false),
    ] {
        let keyraft = keyraft().await?;
        let realm = realm_with(&keyraft, &[(binding, flow)], json!({})).await?;
        let shop = Shop::open(&realm, "shop").await?;

        let reply = password_grant(&shop, &realm.person("alice").await?, "openid").await?;

        if !is_refused {
            assert_eq!(reply.status, 200, "{flow}");
            continue;
        }
        assert_eq!(reply.text("error_description")?, REFUSED, "{flow}");
        let carol = realm.person_with("carol", json!({ "emailVerified": false })).await?;
        let unverified = password_grant(&shop, &carol, "openid").await?;
        assert_eq!(unverified.text("error_description")?, REFUSED, "{flow}");
        let bob = realm.person_with_otp("bob").await?;
        let code = code_now(&bob.otp_secret);
        let form =
            [("grant_type", "password"), ("username", "bob"), ("password", &bob.password), ("otp", &code)];
        assert_eq!(shop.token(&form).await?.status, 200, "{flow}");
    }
    Ok(())
}

#[crate::ci_test]
async fn password_grant_refuses_a_user_with_a_security_key_after_the_home_pages_remedy() -> Result<()> {
    const WARNING: &str = "can skip a user's security key";
    const FLOW: &str =
        "A cookie, A { R up, C { R configured, A webauthn, A webauthn-authenticator-passwordless } }";
    let keyraft = keyraft().await?;
    let realm = realm_with(&keyraft, &[("browserFlow", FLOW)], json!({})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut console = Console::of(&realm).await?;
    let alice = person_with_key(&realm, "alice", "webauthn").await?;
    let bob = person_with_key(&realm, "bob", "webauthn-passwordless").await?;
    assert_eq!(password_grant(&shop, &alice, "openid").await?.status, 200, "as in Keycloak");
    assert!(console.open("home").await?.text().contains(WARNING));

    console.submit("settings/login/guard-password-grant", &[]).await?;

    assert!(!console.open("home").await?.text().contains(WARNING));
    assert_eq!(password_grant(&shop, &alice, "openid").await?.text("error_description")?, REFUSED);
    assert_eq!(password_grant(&shop, &bob, "openid").await?.status, 200, "a passkey does not count");
    realm.change(json!({ "browserFlow": "browser" })).await?;
    assert_eq!(password_grant(&shop, &alice, "openid").await?.status, 200, "no flow asks for the key");
    Ok(())
}

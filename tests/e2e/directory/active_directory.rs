//! Users of Samba's Active Directory. The test runs only with `KEYRAFT_TEST_FULL`.

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, Keyraft, ldap::Samba};
use serde_json::json;

use crate::shop::Shop;

const NEW_PASSWORD: &str = "Another-password-2";

#[tokio::test]
async fn active_directory_user_signs_in_changes_a_forced_password_and_is_disabled() -> Result<()> {
    let Some(samba) = Samba::start().await? else { return Ok(()) };
    let (ada, bob) = (samba.person("ada")?, samba.person("bob")?);
    samba.replace(&bob, "pwdLastSet", &["0"])?;
    let authority = samba.authority();
    let settings = [("KC_TRUSTSTORE_PATHS", authority.to_str().context("a path")?)];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
    let realm = keyraft.realm("active-directory", json!({})).await?;
    realm.create("/components", samba.provider(&json!({}))).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let grant = async |name: &str, password: &str| {
        shop.token(&[("grant_type", "password"), ("username", name), ("password", password)]).await
    };

    assert_eq!(grant("ada", Samba::PASSWORD).await?.status, 200);
    samba.replace(&ada, "userAccountControl", &["514"])?;
    assert_eq!(grant("ada", Samba::PASSWORD).await?.refusal().1, "invalid_grant");

    let mut agent = Agent::new(&keyraft);
    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fill("username", "bob");
    form.fill("password", Samba::PASSWORD);
    let mut page = agent.send(&form).await?;
    // The domain's policy refuses the first password.
    for password in ["weak", NEW_PASSWORD] {
        let mut form = page.form()?;
        assert!(form.has("password-new"));
        form.fields.retain(|(name, _)| name != "cancel-aia");
        form.fill("password-new", password);
        form.fill("password-confirm", password);
        page = agent.send(&form).await?;
    }
    assert!(samba.accepts(&bob, NEW_PASSWORD)?);
    assert_eq!(grant("bob", NEW_PASSWORD).await?.status, 200);
    Ok(())
}

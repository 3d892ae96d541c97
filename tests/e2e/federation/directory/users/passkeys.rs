//! The passkeys of users whose ids are too long for a user handle.

use anyhow::{Context as _, Result};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use keyraft_harness::{Agent, Ceremony, KeyAlgorithm, SecurityKey, WebAuthnPage};
use serde_json::json;

use super::{log_in, provider, realm, start};
use crate::{login::flow_engine::has_code, support::shop::Shop};

#[tokio::test]
async fn directory_users_with_long_names_sign_in_with_passkeys() -> Result<()> {
    let names = ["maximiliane.mustermann.of.the.corp", &"Long".repeat(13), &"Long".repeat(14)];
    let Some((keyraft, ldap)) = start(&names).await? else { return Ok(()) };
    let settings = json!({
        "webAuthnPolicyPasswordlessRpEntityName": "Example", "webAuthnPolicyPasswordlessPasskeysEnabled": true,
    });
    let realm = realm(&keyraft, "ldap-passkeys", settings).await?;
    let link = provider(&realm, &ldap, json!({ "importEnabled": "false" })).await?;
    let shop = Shop::open(&realm, "shop").await?;

    for name in names {
        let (mut agent, page) =
            log_in(&shop, name, &[("kc_action", "webauthn-register-passwordless")]).await?;
        let page = WebAuthnPage::of(&page)?;
        let mut key = SecurityKey::new(KeyAlgorithm::Es256)?;
        let handle = URL_SAFE_NO_PAD.decode(page.options["userid"].as_str().context("no userid")?)?;
        assert!(handle.len() <= 64, "{name}");
        assert!(has_code(&agent.send(&page.form(key.register(&page.ceremony()?, "key")?)).await?));

        for handle in [String::from_utf8(handle)?, format!("f:{link}:{name}")] {
            let mut agent = Agent::new(&keyraft);
            // The second time, the session has identified the user.
            for _ in 0..2 {
                let page = WebAuthnPage::of(&agent.open(&shop.authorize(&[("prompt", "login")])?).await?)?;
                let ceremony = Ceremony { user_handle: Some(handle.clone()), ..page.ceremony()? };
                assert!(has_code(&agent.send(&page.form(key.authenticate(&ceremony)?)).await?), "{handle}");
            }
        }
    }
    Ok(())
}

//! The pages of recovery codes and trusted devices.

use anyhow::{Context as _, Result};
use keyraft_harness::{App, Browser, Keyraft, Window};
use serde_json::json;

use crate::KEYRAFT;
use crate::every_page::check_page;
use crate::sign_in::ALERT;

#[tokio::test]
async fn recovery_code_and_trust_pages_are_accessible() -> Result<()> {
    let keyraft = Keyraft::reuse(KEYRAFT).await?;
    if keyraft.skip_unless_own() {
        return Ok(()); // Keycloak has no trusted devices
    }
    let steps = [
        ("auth-username-password-form", 1),
        ("auth-recovery-authn-code-form", 2),
        ("keyraft-trust-device", 3),
    ]
    .map(
        |(step, priority)| json!({ "authenticator": step, "requirement": "REQUIRED", "priority": priority }),
    );
    let flow = json!({ "alias": "codes", "providerId": "basic-flow", "topLevel": true, "authenticationExecutions": steps });
    let settings = json!({
        "authenticationFlows": [flow], "browserFlow": "codes",
        "internationalizationEnabled": true, "supportedLocales": ["en", "ar"], "defaultLocale": "en",
    });
    let realm = keyraft.realm("codes", settings).await?;
    let shop = App::start(&realm, "shop", json!({})).await?;
    let Some(browser) = Browser::open(Window { size: (320, 640), ..Window::default() }).await? else {
        return Ok(());
    };

    for locale in ["en", "ar"] {
        let person = realm.person(&format!("user-{locale}")).await?;
        let start = format!("{}?ui_locales={locale}", shop.sign_in());
        browser.go(&start).await?;
        browser.sign_in(&person).await?;
        let list = browser.text("#kc-recovery-codes-list li").await?;
        let (_, first) = list.split_once(' ').context("no number before the code")?;
        check_page(&keyraft, &browser).await?;
        browser.tick("#kcRecoveryCodesConfirmationCheck").await?;
        browser.press("#saveRecoveryAuthnCodesBtn").await?;
        browser.find("#trust-device").await?;
        check_page(&keyraft, &browser).await?;

        browser.go(&start).await?;
        browser.sign_in(&person).await?;
        browser.fill("#recoveryCodeInput", "AAAA-AAAA-AAAA").await?;
        browser.press("#kc-login").await?;
        browser.find(ALERT).await?;
        check_page(&keyraft, &browser).await?;
        browser.fill("#recoveryCodeInput", first).await?;
        browser.press("#kc-login").await?;
        browser.find("#do-not-trust-device").await?;
    }
    Ok(())
}

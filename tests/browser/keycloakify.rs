//! A theme that npm's `keycloakify` builds from its default pages, run from its JAR.

use std::{path::PathBuf, process::Command};

use anyhow::{Context as _, Result, ensure};
use keyraft_harness::{
    App, Browser, Keyraft, Mailbox, Realm, Window, code_now, eventually, folder, node_modules, ready_if,
    skip_without,
};
use serde_json::json;

use crate::{
    KEYRAFT,
    passkeys::{Authenticator, policy, sign_out},
};

const SUBMIT: &str = "input[type=submit]:enabled";
const PASSWORD: &str = "likes long walks";

/// Builds the theme, and returns the folder of its JAR.
fn build() -> Result<PathBuf> {
    let source = folder().join("fixtures/keycloakify");
    let project = node_modules("keycloakify", &source)?;
    ensure!(Command::new("cp").arg("-R").arg(source.join(".")).arg(&project).status()?.success());
    std::fs::create_dir_all(project.join("public"))?;
    // Keycloakify puts npm's CA file into one environment variable, which a system's bundle overflows. npm fetches
    // nothing in this step.
    let settings = [("npm_config_cafile", "/dev/null"), ("KEYCLOAKIFY_USE_DEFAULT_MAVEN_REPO", "true")];
    let output = Command::new("npm").args(["run", "build"]).envs(settings).current_dir(&project).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
    Ok(project.join("dist_keycloak"))
}

#[tokio::test]
async fn keycloakify_theme_runs_unchanged() -> Result<()> {
    if skip_without(&["npm", "mvn", "chromedriver"]) {
        return Ok(());
    }
    let providers = build()?;
    let mailbox = Mailbox::start().await?;
    let settings = [("KEYRAFT_PROVIDERS_DIR", providers.to_str().context("no path")?)];
    let keyraft = Keyraft::start_with(KEYRAFT, &["start-dev"], &settings).await?;
    let settings = json!({
        "loginTheme": "sample", "registrationAllowed": true, "resetPasswordAllowed": true,
        "smtpServer": mailbox.settings(), "otpPolicyCodeReusable": true,
        "internationalizationEnabled": true, "supportedLocales": ["en", "de"], "defaultLocale": "en",
    });
    let realm = keyraft.realm("themed", settings).await?;
    let shop = App::start(&realm, "shop", json!({ "consentRequired": true, "name": "<i>Shop</i>" })).await?;
    let Some(browser) = Browser::open(Window::default()).await? else { return Ok(()) };
    let visit = Visit { browser: &browser, realm: &realm, shop: &shop };

    visit.register_and_consent().await.context("registration")?;
    visit.reset_password(&mailbox).await.context("reset")?;
    visit.follow_another_tab().await.context("two tabs")?;
    let otp_secret = visit.use_otp_and_recovery_code().await.context("second factors")?;
    visit.use_passkey(&otp_secret).await.context("passkey")?;
    visit.change_language().await.context("language")
}

struct Visit<'a> {
    browser: &'a Browser,
    realm: &'a Realm<'a>,
    shop: &'a App,
}

impl Visit<'_> {
    /// Waits until the theme has drawn a page, and checks which one it is.
    async fn expect_page(&self, id: &str) -> Result<()> {
        self.browser.find("#root #kc-content").await?;
        let actual = self.browser.run("return kcContext.pageId").await?;
        ensure!(actual == id, "{actual} instead of {id}: {}", self.browser.words().await?);
        Ok(())
    }

    async fn submit(&self, id: &str, fields: &[(&str, &str)]) -> Result<()> {
        self.expect_page(id).await?;
        for (name, value) in fields {
            self.browser.fill(&format!("[name={name}]"), value).await?;
        }
        self.browser.press(SUBMIT).await
    }

    async fn expect_signed_in(&self) -> Result<()> {
        ensure!(self.browser.text("#person").await? == "ann");
        Ok(())
    }

    async fn open_login(&self) -> Result<()> {
        sign_out(self.realm).await?;
        self.browser.driver().cdp().send_raw("Network.clearBrowserCookies", json!({})).await?;
        self.browser.go(&self.shop.sign_in()).await?;
        self.expect_page("login.ftl").await
    }

    async fn enter_password(&self) -> Result<()> {
        self.submit("login.ftl", &[("username", "ann"), ("password", PASSWORD)]).await
    }

    /// Enters the password in a new login, which asks for an action unless it is empty.
    async fn sign_in(&self, action: &str) -> Result<()> {
        self.open_login().await?;
        if !action.is_empty() {
            self.browser.go(&format!("{}&kc_action={action}", self.browser.url().await?)).await?;
        }
        self.enter_password().await
    }

    async fn register_and_consent(&self) -> Result<()> {
        self.sign_in("").await?;
        assert_eq!(self.browser.text("#input-error").await?, "Invalid username or password.");
        assert_eq!(self.browser.text("h1").await?, "Sample theme");
        self.browser.press("#kc-registration a").await?;
        let names =
            [("username", "ann"), ("email", "ann@example.com"), ("firstName", "Ann"), ("lastName", "Lee")];
        let password = [("password", "soon forgotten"), ("password-confirm", "soon forgotten")];
        self.submit("register.ftl", &[&names[..], &password[..]].concat()).await?;

        self.expect_page("login-oauth-grant.ftl").await?;
        assert!(self.browser.text("h1").await?.replace('\u{2060}', "").contains("<i>Shop</i>"));
        self.browser.press("[name=accept]").await?;
        self.expect_signed_in().await
    }

    async fn reset_password(&self, mailbox: &Mailbox) -> Result<()> {
        self.open_login().await?;
        self.browser.press("a[href*=reset-credentials]").await?;
        self.submit("login-reset-password.ftl", &[("username", "ann")]).await?;
        self.browser.find(".alert-success").await?;
        self.browser.go(&mailbox.get(0).await?.link()?).await?;
        self.submit(
            "login-update-password.ftl",
            &[("password-new", PASSWORD), ("password-confirm", PASSWORD)],
        )
        .await?;

        // The address was only typed, so the link hands the account over, which removes its consent.
        self.expect_page("login-oauth-grant.ftl").await?;
        self.browser.press("[name=accept]").await?;
        self.expect_signed_in().await
    }

    /// Waits until one of the theme's modules has run, and with it the inline script that imports it.
    async fn wait_for_module(&self, name: &str) -> Result<()> {
        let is_inserted =
            format!("return [...document.scripts].some(script => script.text.includes('{name}'))");
        eventually(async || ready_if!(self.browser.run(&is_inserted).await? == true, "no module {name}"))
            .await?;
        let module = format!("import(kcContext.url.resourcesPath + '/js/{name}')");
        self.browser
            .run(&format!("return {module}.then(() => new Promise(done => setTimeout(done)))"))
            .await
            .map(drop)
    }

    async fn follow_another_tab(&self) -> Result<()> {
        self.open_login().await?;
        self.wait_for_module("authChecker.js").await?;
        self.browser.another_tab().await?;
        self.browser.go(&self.shop.sign_in()).await?;
        self.enter_password().await?;
        self.expect_signed_in().await?;
        self.browser.tab(0).await?;
        self.browser.arrive(&self.shop.url).await
    }

    /// Enables the recovery code form, which the built-in flow has disabled.
    async fn allow_recovery_codes(&self) -> Result<()> {
        let keyraft = self.realm.keyraft();
        let path = self.realm.path("/authentication/flows/browser/executions");
        let steps = keyraft.read(&path).await?;
        let step = steps
            .as_array()
            .into_iter()
            .flatten()
            .find(|step| step["providerId"] == "auth-recovery-authn-code-form");
        let mut step = step.context("no such step")?.clone();
        step["requirement"] = json!("ALTERNATIVE");
        keyraft.admin(http::Method::PUT, &path, Some(step)).await.map(drop)
    }

    /// Returns the OTP secret.
    async fn use_otp_and_recovery_code(&self) -> Result<String> {
        let browser = self.browser;
        self.sign_in("CONFIGURE_TOTP").await?;
        browser.find("#kc-totp-secret-qr-code").await?;
        browser.run("return document.getElementById('kc-totp-secret-qr-code').decode()").await?;
        browser.press("#mode-manual").await?;
        let secret = browser.text("#kc-totp-secret-key").await?.replace(' ', "");
        self.submit("login-config-totp.ftl", &[("totp", &code_now(&secret))]).await?;
        self.expect_signed_in().await?;

        self.allow_recovery_codes().await?;
        self.sign_in("CONFIGURE_RECOVERY_AUTHN_CODES").await?;
        self.submit("login-otp.ftl", &[("otp", "1")]).await?;
        browser.find("#input-error-otp-code").await?;
        self.submit("login-otp.ftl", &[("otp", &code_now(&secret))]).await?;
        let line = browser.text("#kc-recovery-codes-list li").await?;
        browser.tick("#kcRecoveryCodesConfirmationCheck").await?;
        self.submit("login-recovery-authn-code-config.ftl", &[]).await?;
        self.expect_signed_in().await?;

        self.sign_in("").await?;
        browser.press("#try-another-way").await?;
        self.expect_page("select-authenticator.ftl").await?;
        browser.press("[name=authenticationExecution]:last-child").await?;
        let code = line.trim_start_matches("1:").trim();
        self.submit("login-recovery-authn-code-input.ftl", &[("recoveryCodeInput", code)]).await?;
        self.expect_signed_in().await?;
        Ok(secret)
    }

    async fn use_passkey(&self, otp_secret: &str) -> Result<()> {
        Authenticator::add(self.browser).await?;
        self.realm.change(policy("ES256", "none")).await?;
        self.sign_in("webauthn-register-passwordless").await?;
        self.submit("login-otp.ftl", &[("otp", &code_now(otp_secret))]).await?;
        self.expect_page("webauthn-register.ftl").await?;
        self.wait_for_module("webauthnRegister.js").await?;
        self.browser.run("window.prompt = () => 'Laptop'").await?;
        self.browser.press(SUBMIT).await?;
        self.expect_signed_in().await?;

        self.open_login().await?;
        self.wait_for_module("passkeysConditionalAuth.js").await?;
        self.browser.press("#authenticateWebAuthnButton").await?;
        self.expect_signed_in().await
    }

    async fn change_language(&self) -> Result<()> {
        self.open_login().await?;
        let link = self.browser.find("#kc-locale a[href$='=de']").await?;
        self.browser.go(&link.attr("href").await?.context("no link")?).await?;
        self.browser.find("#root #kc-login[value=Anmelden]").await.map(drop)
    }
}

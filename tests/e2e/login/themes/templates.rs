//! Themes with markup of their own: template overrides, and the serving of Keycloakify pages.

use std::path::Path;

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Keyraft, Mailbox, Wait, ready_if};
use serde_json::{Value, json};

use super::{attributes, get, linked, login_page};
use crate::{
    account::reset_links::request_reset,
    operations::start_and_stop::{Folder, Server},
    support::shop::Shop,
};

const SUPPORT: &str = "https://help.example/?a&b";
const STRICT: &str = "default-src 'none'; style-src 'self'; script-src 'self';";
const LAYOUT: &str = "{{ keyraft.head() }}{{ keyraft.content() }}";

/// The outline of a page that Keycloakify generates. The browser suite builds a real theme.
pub(super) const GENERATED: &str = r#"<html><head><script>
<#assign xKeycloakify={ "themeVersion": "1.2.3" }>
</script><script type="module" src="${xKeycloakify.resourcesPath}/dist/index.js"></script></head></html>"#;

pub(super) async fn start(folder: &Path) -> Result<Keyraft> {
    let settings =
        [("KEYRAFT_THEMES_DIR", folder.to_str().context("no path")?), ("ACME_SUPPORT_URL", SUPPORT)];
    Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await
}

/// Writes a file of the login theme `own`.
fn write(themes: &Folder, path: &str, text: &str) -> Result<()> {
    let path = themes.path().join("own/login").join(path);
    std::fs::create_dir_all(path.parent().context("no folder")?)?;
    Ok(std::fs::write(path, text)?)
}

async fn policy(keyraft: &Keyraft, url: &str) -> Result<String> {
    Ok(keyraft.http().get(url).send().await?.headers()["content-security-policy"].to_str()?.to_owned())
}

async fn branding_page(keyraft: &Keyraft, realm: &str) -> Result<String> {
    let url = format!("{}/admin/master/console/{realm}/settings/branding", keyraft.url());
    let mut agent = Agent::new(keyraft);
    let administrator = keyraft.administrator();
    let mut form = agent.open(&url).await?.form()?;
    form.fill("username", &administrator.name);
    form.fill("password", &administrator.password);
    let page = agent.send(&form).await?.body;
    assert_eq!(attributes(&page, "iframe", "sandbox"), ["allow-same-origin"; 8]);
    Ok(page)
}

pub(super) fn context_of(page: &str) -> Result<Value> {
    let (_, rest) = page.split_once(r#"id="kc-context">"#).with_context(|| format!("no context: {page}"))?;
    Ok(serde_json::from_str(rest.split('<').next().unwrap_or_default())?)
}

#[tokio::test]
async fn example_templates_override_the_layout_a_page_and_an_email() -> Result<()> {
    let keyraft = start(&keyraft_harness::folder().join("../docs/examples/themes")).await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({
        "displayName": "Acme <b>", "loginTheme": "acme-wide", "emailTheme": "acme-wide",
        "smtpServer": mailbox.settings(), "resetPasswordAllowed": true,
        "localizationTexts": {"en": {"acmeSupport": "'{{ 6 * 7 }}' <i>"}},
    });
    let realm = keyraft.realm("acme", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let mut agent = Agent::new(&keyraft);

    let page = agent.open(&shop.authorize(&[])?).await?;
    assert!(page.body.contains("everything at Acme &lt;b&gt;."), "{}", page.body);
    assert_eq!(attributes(&page.body, "aside img, main img", "class"), ["logo"]);
    assert!(attributes(&page.body, "#support", "href").is_empty());
    assert!(policy(&keyraft, &shop.authorize(&[])?).await?.starts_with(STRICT));
    let mut form = page.form()?;
    form.fill("username", "alice");
    form.fill("password", "wrong");
    let foreign = Agent::new(&keyraft).send(&form).await?;
    assert!(foreign.status == 400 && foreign.body.contains("<aside>"), "{}", foreign.body);
    let refused = agent.send(&form).await?.body;
    assert_eq!(linked(&refused, "[role=alert] ~ p > #support", "href")?, SUPPORT);
    assert!(refused.contains(">{{ 6 * 7 }} &lt;i&gt;</a>"), "{refused}");
    assert_eq!(shop.sign_in(&alice).await?.status, 200);

    request_reset(&mut agent, &shop, "alice").await?;
    let mail = mailbox.get(0).await?;
    let text = mail.body("text/plain")?;
    let html = mail.body("text/html")?;
    assert!([&text, &html].iter().all(|body| body.contains("If you did not ask for it, ignore this email.")));
    assert!(html.contains(">Acme &lt;b&gt;</h1>") && html.contains("5 minutes"), "{html}");
    assert!(agent.open(&linked(&html, "a", "href")?).await?.form()?.has("password-new"));

    let path = realm.path(&format!("/users/{}/execute-actions-email", alice.id));
    keyraft.admin(Method::PUT, &path, Some(json!(["UPDATE_PASSWORD"]))).await?;
    let html = mailbox.get(1).await?.body("text/html")?;
    assert!(html.contains("</h1>") && html.contains("<li>Choose a new password</li>"), "{html}");
    assert!(html.matches("<body").count() == 1 && !html.contains("<!--"), "{html}");

    assert!(branding_page(&keyraft, realm.name()).await?.contains("does not show the templates"));
    assert!(!keyraft.whole_log().contains("failed to render"));
    Ok(())
}

#[crate::ci_test]
async fn faulty_template_stops_the_start_and_names_its_line() -> Result<()> {
    let home = Folder::new()?;
    let themes = Folder::new()?;
    write(&themes, "templates/layout.html", "<html>\n{% if %}")?;

    let started =
        Server::start(&home, &[("KEYRAFT_THEMES_DIR", themes.path().to_str().context("no path")?)]).await;

    let error = format!("{:#}", started.err().context("the server started")?);
    assert!(error.contains("own/login/templates/layout.html:2: syntax error"), "{error}");
    Ok(())
}

#[crate::ci_test]
async fn templates_are_reloaded_in_development_and_a_failing_one_locks_nobody_out() -> Result<()> {
    let themes = Folder::new()?;
    let layout = |rest: &str| write(&themes, "templates/layout.html", &[LAYOUT, rest].concat());
    layout("\n{% if realm.name %}{{ realm.name - 1 }}{% endif %}")?;
    let keyraft = start(themes.path()).await?;
    let realm = keyraft.realm("own", json!({"loginTheme": "own"})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    assert!(login_page(&shop, &[]).await?.contains("<main>"));
    assert_eq!(shop.sign_in(&realm.person("alice").await?).await?.status, 200);
    assert_eq!(keyraft.whole_log().matches("own/login/templates/layout.html:2").count(), 1);

    layout("(corrected)")?;
    Wait::timeouts(2)
        .until(async || ready_if!(login_page(&shop, &[]).await?.ends_with("(corrected)"), "the old layout"))
        .await?;
    layout("\n\n{% if %}")?;
    let error = "layout.html:3: syntax error";
    Wait::timeouts(2)
        .until(async || ready_if!(keyraft.whole_log().contains(error), "not logged: {error}"))
        .await?;
    assert!(login_page(&shop, &[]).await?.ends_with("(corrected)"));
    Ok(())
}

#[crate::ci_test]
async fn keycloakify_theme_gets_a_context_and_a_wider_policy_on_its_own_pages_only() -> Result<()> {
    let themes = Folder::new()?;
    write(&themes, "login.ftl", GENERATED)?;
    write(&themes, "resources/dist/index.js", "export {}")?;
    write(
        &themes,
        "theme.properties",
        "SET=${env.ACME_SUPPORT_URL:no}\nUNSET=${env.ACME_UNSET:yes}\nkcClass=a",
    )?;
    let keyraft = start(themes.path()).await?;
    let realm = keyraft.realm("own", json!({"loginTheme": "own"})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    let page = login_page(&shop, &[("login_hint", "</script>")]).await?;

    let context = context_of(&page)?;
    assert_eq!([&context["pageId"], &context["themeVersion"]], ["login.ftl", "1.2.3"]);
    assert_eq!(context["login"]["username"], "</script>");
    assert_eq!(context["properties"], json!({"SET": SUPPORT, "UNSET": "yes"}));
    let script = linked(&page, "script[type=module]", "src")?;
    assert_eq!(script.strip_suffix("/dist/index.js"), context["x-keycloakify"]["resourcesPath"].as_str());
    assert!(get(&keyraft, &script).await?.headers()["content-type"].to_str()?.starts_with("text/javascript"));
    let wide = policy(&keyraft, &shop.authorize(&[])?).await?;
    assert_eq!(wide, "frame-src 'self'; frame-ancestors 'self'; object-src 'none';");

    let error = format!("{}/protocol/openid-connect/auth?client_id=unknown", realm.issuer());
    assert!(Agent::new(&keyraft).open(&error).await?.body.contains(r#"id="kc-error-message""#));
    assert!(policy(&keyraft, &error).await?.starts_with(STRICT));
    let branding = branding_page(&keyraft, realm.name()).await?;
    assert!(branding.contains("the preview does not run") && !branding.contains("index.js"), "{branding}");
    Ok(())
}

#[crate::ci_test]
async fn keycloakify_theme_gets_the_markup_of_its_own_texts_but_not_a_realms() -> Result<()> {
    const MARKUP: &str = "<x-markup onclick=a>";
    let themes = Folder::new()?;
    write(&themes, "register.ftl", GENERATED)?;
    write(&themes, "messages/messages_en.properties", "email=Overridden\nfirstName=<small>It''s</small>")?;
    let keyraft = start(themes.path()).await?;
    let settings = json!({
        "loginTheme": "own", "registrationAllowed": true, "displayName": MARKUP, "displayNameHtml": MARKUP,
        "localizationTexts": {"en": {"email": MARKUP}},
    });
    let realm = keyraft.realm("own", settings).await?;
    let shop = Shop::open_with(&realm, "shop", json!({"name": MARKUP, "description": MARKUP})).await?;
    let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
    profile["groups"] = json!([{"name": "more", "displayHeader": MARKUP, "displayDescription": MARKUP}]);
    profile["attributes"].as_array_mut().context("no attributes")?.push(json!({
        "name": "team", "displayName": MARKUP, "group": "more", "permissions": {"edit": ["user"]},
        "annotations": {"inputHelperTextAfter": MARKUP, "inputOptionLabels": {"value": MARKUP}},
        "validations": {"options": {"options": ["value", MARKUP]}, "pattern": {"pattern": ".*", "error-message": MARKUP}},
    }));
    keyraft.admin(Method::PUT, &realm.path("/users/profile"), Some(profile)).await?;

    let context = context_of(&login_page(&shop, &[("prompt", "create")]).await?)?.to_string();

    assert!(context.contains("&lt;x-markup") && !context.contains("<x-markup"), "{context}");
    assert!(context.contains("<small>It's</small>") && !context.contains("Overridden"), "{context}");
    Ok(())
}

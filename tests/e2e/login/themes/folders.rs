//! Themes in a folder: the example of the manual, and one written for Keycloak.

use std::{os::unix::fs::symlink, path::Path};

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Agent, Keyraft, Mailbox};
use serde_json::json;

use super::{assert_sandboxed_and_cached, attributes, get, linked, login_page};
use crate::{account::reset_links::request_reset, operations::start_and_stop::Folder, support::shop::Shop};

async fn start(folder: &Path) -> Result<Keyraft> {
    let option = format!("--spi-theme--folder--dir={}", folder.display());
    Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev", &option], &[]).await
}

#[tokio::test]
async fn example_theme_rebrands_login_account_and_email() -> Result<()> {
    let keyraft = start(&keyraft_harness::folder().join("../docs/examples/themes")).await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({
        "displayName": "Acme <b>", "loginTheme": "acme", "accountTheme": "acme", "emailTheme": "acme",
        "smtpServer": mailbox.settings(), "resetPasswordAllowed": true,
        "internationalizationEnabled": true, "supportedLocales": ["en", "de", "ar"], "defaultLocale": "en",
        "localizationTexts": {"de": {"acmePrivacy": "<i>Eigenes</i>"}},
    });
    let realm = keyraft.realm("acme", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let alice = realm.person("alice").await?;
    let plain =
        Shop::open_with(&realm, "plain", json!({"attributes": {"login_theme": "keycloak.v2"}})).await?;

    let page = login_page(&shop, &[]).await?;
    assert!(page.contains("Welcome to Shop") && page.contains(">Privacy</a>"), "{page}");
    let css = get(&keyraft, &linked(&page, "link[href$='keyraft.css']", "href")?).await?;
    assert_sandboxed_and_cached(&css, "text/css; charset=utf-8");
    for (selector, name) in [("img.logo", "src"), ("link[rel=icon]", "href")] {
        assert_sandboxed_and_cached(&get(&keyraft, &linked(&page, selector, name)?).await?, "image/svg+xml");
    }
    let german = login_page(&shop, &[("ui_locales", "de")]).await?;
    assert!(german.contains("Willkommen bei Shop") && german.contains("&lt;i&gt;Eigenes"), "{german}");
    let arabic = login_page(&shop, &[("ui_locales", "ar")]).await?;
    assert!(!arabic.contains("Welcome") && arabic.contains(">Help</a>"), "{arabic}");
    let built_in = login_page(&plain, &[]).await?;
    assert!(built_in.contains("Sign in to Plain") && !built_in.contains("/resources/themes/"), "{built_in}");

    let mut agent = Agent::new(&keyraft);
    shop.code(&mut agent, &alice).await?;
    let account = agent.open(&format!("{}/account", realm.issuer())).await?.body;
    assert!(linked(&account, "img.logo", "src")?.ends_with("/account/acme/img/logo.svg"), "{account}");
    assert!(account.contains(">Help</a>") && !account.contains(">Privacy</a>"), "{account}");

    request_reset(&mut Agent::new(&keyraft), &shop, "alice").await?;
    let mail = mailbox.get(0).await?;
    let text = mail.body("text/plain")?;
    let html = mail.body("text/html")?;
    assert_eq!(mail.header("Subject").as_deref(), Some("Your new Acme password"));
    assert!(text.starts_with("Choose a new password for Acme <b> within 5 minutes:"), "{text}");
    assert!(
        html.contains("for Acme &lt;b&gt; within 5 minutes.") && html.contains("Example Street"),
        "{html}"
    );
    assert_eq!(attributes(&html, "a", "href"), [mail.link()?]);

    let texts = json!({"executeActionsBody": "{2} asks: {3} ({1}).\n\n{0}"});
    keyraft.admin(Method::POST, &realm.path("/localization/en"), Some(texts)).await?;
    let path = realm.path(&format!("/users/{}/execute-actions-email?lifespan=120", alice.id));
    keyraft.admin(Method::PUT, &path, Some(json!(["UPDATE_PASSWORD"]))).await?;
    let mail = mailbox.get(1).await?;
    let html = mail.body("text/html")?;
    assert!(html.contains("<p>Acme &lt;b&gt; asks: Choose a new password (2).</p>"), "{html}");
    assert_eq!(attributes(&html, "a", "href"), [mail.link()?]);

    let listed = keyraft.read("/admin/serverinfo").await?;
    for kind in ["login", "account", "email"] {
        assert!(listed["themes"][kind].as_array().context("no list")?.contains(&json!({"name": "acme"})));
    }
    assert!(!keyraft.whole_log().contains("files of a theme are not used"));
    Ok(())
}

#[crate::ci_test]
async fn keycloak_theme_gives_messages_and_images_and_the_log_names_the_rest() -> Result<()> {
    let home = Folder::new()?;
    // Laid out like the mount of a ConfigMap.
    let theme = home.path().join("themes/old");
    let large = vec![0; (16 << 20) + 1];
    let files: [(&str, &[u8]); 7] = [
        ("theme.properties", b"parent=keycloak.v2\nstyles=css/styles.css"),
        ("login.ftl", b"<#import>"),
        ("messages/messages_en.properties", b"doLogIn=Entr\xe9e &raquo; <x-markup>"),
        ("resources/css/styles.css", b".pf-v5-c-login {}"),
        ("resources/fonts/old.woff2", b"font"),
        ("resources/img/favicon.ico", b"icon"),
        ("resources/img/large.png", &large),
    ];
    for (path, contents) in files {
        let path = theme.join("..2026/login").join(path);
        std::fs::create_dir_all(path.parent().context("no folder")?)?;
        std::fs::write(path, contents)?;
    }
    symlink("..2026", theme.join("..data"))?;
    symlink("..data/login", theme.join("login"))?;
    std::fs::write(home.path().join("outside.png"), "outside")?;
    symlink(home.path().join("outside.png"), theme.join("login/resources/img/logo.png"))?;
    let keyraft = start(&home.path().join("themes")).await?;
    let realm = keyraft.realm("migrated", json!({"loginTheme": "old"})).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let lost = Shop::open_with(&realm, "lost", json!({"attributes": {"login_theme": "gone"}})).await?;

    let response = keyraft.http().get(shop.authorize(&[])?).send().await?;
    assert!(response.headers()["content-security-policy"].to_str()?.contains("font-src 'self';"));
    let page = response.text().await?;
    assert!(page.contains("Entrée » &#60;x-markup&#62;"), "{page}");
    assert_eq!(attributes(&page, "link[rel=stylesheet]", "href").len(), 1, "{page}");
    let icon = linked(&page, "link[rel=icon]", "href")?;
    let resources = icon.strip_suffix("img/favicon.ico").context("not the theme's favicon")?;
    assert_sandboxed_and_cached(&get(&keyraft, &format!("{resources}fonts/old.woff2")).await?, "font/woff2");
    for path in ["css/styles.css", "img/large.png", "img/logo.png", "..%2Ftheme.properties"] {
        assert_eq!(get(&keyraft, &format!("{resources}{path}")).await?.status(), 404, "{path}");
    }
    for _ in 0..2 {
        assert!(login_page(&lost, &[]).await?.contains("Sign in to Lost"));
    }

    let log = keyraft.whole_log();
    let lines = |text: &str| log.lines().filter(|line| line.contains(text)).collect::<Vec<_>>();
    let unused = lines("some files of a theme are not used");
    assert_eq!((unused.len(), lines("theme is not installed").len()), (1, 1), "{log}");
    for name in ["login/login.ftl", "css/styles.css", "large.png (larger than", "logo.png (links out"] {
        assert!(unused[0].contains(name), "{name}: {}", unused[0]);
    }
    Ok(())
}

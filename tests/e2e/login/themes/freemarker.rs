//! Themes with `FreeMarker` templates, over an outline of Keycloak's parent themes. The browser suite runs the real ones.

mod commands;
mod emails;
mod model;
mod rehearsal;

use std::fs;

use anyhow::{Context as _, Result};
use keyraft_harness::{Agent, Keyraft, Mailbox, free_port};
use serde_json::json;

use super::{attributes, get, keycloak::write_jar, linked, login_page};
use crate::{account::reset_links::reset_link, operations::start_and_stop::Folder, support::shop::Shop};

const LAYOUT: &str = r#"<#macro registrationLayout displayMessage=true><html lang="${lang}"><head>
<#list themeResources.styles as style><link href="${url.resourcesPath}/${style.path}" rel="stylesheet"></#list>
<script src="${url.resourcesCommonPath}/vendor/library.js"></script></head>
<body data-page="${pageId}"><h1><#nested "header"></h1>
<#if displayMessage && message??><p id="message">${message.summary?no_esc}</p></#if><#nested "form"></body></html></#macro>"#;

const LOGIN: &str = r#"<#import "template.ftl" as layout><@layout.registrationLayout; section>
<#if section = "header">${kcSanitize(msg("loginTitleHtml", realm.displayNameHtml))?no_esc}<#else>
<form action="${url.loginAction}" method="post"><input name="username" value="${(login.username!'')?no_esc}"
 aria-invalid="${messagesPerField.existsError('username', 'password')?c}"><input name="password"></form>
<#if !registrationDisabled??><a href="${url.registrationUrl}">${msg("doRegister")}</a></#if>
<a href="${url.loginResetCredentialsUrl}">?</a></#if></@layout.registrationLayout>"#;

const PARENTS: [(&str, &str); 10] = [
    (
        "META-INF/keycloak-themes.json",
        r#"{"themes": [{"name": "base", "types": ["login", "email"]}, {"name": "keycloak", "types": ["login", "common"]}]}"#,
    ),
    ("theme/base/login/template.ftl", LAYOUT),
    ("theme/base/login/login.ftl", LOGIN),
    (
        "theme/base/login/messages/messages_en.properties",
        "loginTitleHtml={0}\ndoRegister=Join\ninvalidUserMessage=Wrong. <b>Try again.</b>",
    ),
    ("theme/base/email/html/template.ftl", "<#macro emailLayout><main><#nested></main></#macro>"),
    ("theme/base/email/text/password-reset.ftl", "${msg('passwordResetBody', link)}"),
    ("theme/base/email/messages/messages_en.properties", "passwordResetBody=Open {0}"),
    ("theme/keycloak/login/theme.properties", "parent=base\nimport=common/keycloak\nstyles=css/login.css"),
    ("theme/keycloak/login/resources/css/login.css", "a{}"),
    ("theme/keycloak/common/resources/img/favicon.ico", ""),
];

const VENDOR: [(&str, &str); 1] = [("theme/keycloak/common/resources/vendor/library.js", "// library")];

/// A form as themes for Keycloak 23 have it.
const OLDER_FORM: &str = r#"<form action="${url.registrationAction}" method="post">
<#assign data = (register.formData)!{}><#list ["username", "email", "firstName", "lastName"] as name>
<input name="${name}" value="${data[name]!}" class="${messagesPerField.printIfExists(name, 'wrong')}"></#list>
<input name="user.attributes.team" value="${user.attributes.team!}"><input name="shoe" value="${data.shoe!}">
<input name="user.attributes.LDAP_ID"><input name="again"><input name="user.attributes.twice"><input name="TEAM">
<input name="password"><input name="password-confirm"></form>"#;

/// A folder of themes.
struct Themes(Folder);

impl Themes {
    /// Writes files, given by their paths below the folder.
    fn with(files: &[(&str, &str)]) -> Result<Self> {
        let themes = Self(Folder::new()?);
        for (path, text) in files {
            let path = themes.0.path().join(path);
            fs::create_dir_all(path.parent().context("no folder")?)?;
            fs::write(path, text)?;
        }
        Ok(themes)
    }

    fn and_parents(self) -> Result<Self> {
        write_jar(&self.0.path().join("org.keycloak.keycloak-themes-26.0.0.jar"), &PARENTS)?;
        write_jar(&self.0.path().join("org.keycloak.keycloak-themes-vendor-26.0.0.jar"), &VENDOR)?;
        Ok(self)
    }

    async fn serve(&self) -> Result<Keyraft> {
        self.serve_with(&[]).await
    }

    async fn serve_with(&self, options: &[&str]) -> Result<Keyraft> {
        let settings = [("KEYRAFT_THEMES_DIR", self.0.path().to_str().context("no path")?)];
        Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &[&["start-dev"], options].concat(), &settings)
            .await
    }
}

#[crate::ci_test]
async fn freemarker_runs_only_with_the_parents_and_only_for_themes_written_for_it() -> Result<()> {
    let files = [
        ("acme/login/theme.properties", "parent=keycloak\nstyles=css/login.css node_modules/kit/kit.css"),
        ("acme/login/resources/node_modules/kit/kit.css", "b{}"),
        ("native/login/theme.properties", "parent=keycloak"),
        ("native/login/resources/css/keyraft.css", "a{}"),
        // An unpacked copy of Keycloak's themes is no switch.
        ("base/login/login.ftl", "<body data-page=unpacked>"),
    ];
    let with_parents = Themes::with(&files[..4])?.and_parents()?;
    for (themes, expected) in [(Themes::with(&files)?, &[][..]), (with_parents, &["acme", "keycloak"])] {
        let keyraft = themes.serve().await?;
        for (index, theme) in ["", "keyraft", "native", "keycloak", "acme"].into_iter().enumerate() {
            let realm = keyraft.realm(&format!("look{index}"), json!({"loginTheme": theme})).await?;
            let shop = Shop::open(&realm, "shop").await?;
            let page = login_page(&shop, &[]).await?;
            assert_eq!(page.contains("data-page"), expected.contains(&theme), "{theme}: {page}");
            assert_eq!(shop.sign_in(&realm.person("alice").await?).await?.status, 200);
            if page.contains("data-page") && theme == "acme" {
                let mut served = Vec::new();
                for path in [attributes(&page, "link", "href"), attributes(&page, "script", "src")].concat() {
                    served.push(get(&keyraft, &path).await?.text().await?);
                }
                assert_eq!(served, ["a{}", "b{}", "// library"]);
            }
        }
        assert_eq!(keyraft.whole_log().contains("theme copy-parents"), expected.is_empty());
    }
    Ok(())
}

#[crate::ci_test]
async fn freemarker_keeps_the_text_of_users_and_administrators_from_becoming_markup() -> Result<()> {
    let profile = r#"<#list profile.attributes as a><i <#list a.html5DataAnnotations as k, v>data-${k}="${v}"</#list>>
        ${advancedMsg(a.displayName)?no_esc}</i></#list><a href="${msg('help')}" title="${msg('tip')?no_esc}"></a>"#;
    let themes = Themes::with(&[
        ("acme/login/theme.properties", "parent=keycloak"),
        ("acme/login/register.ftl", profile),
    ])?;
    let themes = themes.and_parents()?;
    let keyraft = themes.serve().await?;
    let attack = r#""><img src=x onerror=x()><script>x()</script><b class="y" onclick="x()">"#;
    let settings = json!({
        "loginTheme": "acme", "registrationAllowed": true, "displayNameHtml": attack,
        "localizationTexts": {"en": {"help": "javascript:x()", "tip": attack, "label": attack}},
    });
    let realm = keyraft.realm("hostile", settings).await?;
    let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
    profile["attributes"][0]["displayName"] = json!("${label}");
    profile["attributes"][0]["annotations"] = json!({"kcFine": "\"", "kc onclick=x() a": "1"});
    keyraft.admin(http::Method::PUT, &realm.path("/users/profile"), Some(profile)).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let mut agent = Agent::new(&keyraft);

    let mut form = agent.open(&shop.authorize(&[])?).await?.form()?;
    form.fill("username", attack);
    form.fill("password", "wrong");
    let refused = agent.send(&form).await?;
    let registration = agent.open(&refused.link("registration")?).await?.body;

    assert_eq!(attributes(&refused.body, "input[aria-invalid=true]", "value"), [attack]);
    assert!(refused.body.contains("Wrong. <b>Try again.</b>"), "{}", refused.body);
    assert_eq!(linked(&refused.body, "h1 b", "class")?, "y");
    assert_eq!(linked(&registration, "i", "data-kcfine")?, "\"");
    assert_eq!(linked(&registration, "a", "href")?, "\u{2060}javascript:x()");
    assert!(login_page(&shop, &[]).await?.contains("data-page"));
    let texts = json!({"doRegister": "${part}".repeat(20), "part": "x".repeat(60_000)});
    keyraft.admin(http::Method::POST, &realm.path("/localization/en"), Some(texts)).await?;
    assert!(login_page(&shop, &[]).await?.contains("<main>"));
    assert!(keyraft.whole_log().contains("its messages are larger than 1 MiB together"));
    for page in [&refused.body, &registration] {
        let active =
            scraper::Selector::parse("[onerror], [onclick], script:not([src])").expect("is a selector");
        assert_eq!(scraper::Html::parse_document(page).select(&active).count(), 0, "{page}");
    }
    Ok(())
}

#[crate::ci_test]
async fn older_form_posts_declared_and_unmanaged_attributes_and_no_secret() -> Result<()> {
    let themes = Themes::with(&[
        ("acme/login/theme.properties", "parent=keycloak"),
        ("acme/login/register.ftl", OLDER_FORM),
        ("acme/login/login-update-profile.ftl", OLDER_FORM),
    ])?;
    let themes = themes.and_parents()?;
    let keyraft = themes.serve().await?;
    for (index, (policy, shoe)) in
        [(json!("ENABLED"), json!(["42"])), (json!("ADMIN_EDIT"), json!(null))].into_iter().enumerate()
    {
        let realm = keyraft
            .realm(&format!("older{index}"), json!({"loginTheme": "acme", "registrationAllowed": true}))
            .await?;
        let mut profile = keyraft.read(&realm.path("/users/profile")).await?;
        profile["unmanagedAttributePolicy"] = policy;
        let team =
            json!({"name": "team", "permissions": {"view": ["admin", "user"], "edit": ["admin", "user"]}});
        profile["attributes"].as_array_mut().context("no attributes")?.push(team);
        keyraft.admin(http::Method::PUT, &realm.path("/users/profile"), Some(profile)).await?;
        let shop = Shop::open(&realm, "shop").await?;
        let mut agent = Agent::new(&keyraft);
        let link = agent.open(&shop.authorize(&[])?).await?.link("registration")?;
        let mut form = agent.open(&link).await?.form()?;
        for (name, value) in [
            ("username", "ann"),
            ("firstName", "Ann"),
            ("lastName", "Lee"),
            ("user.attributes.team", "Red"),
            ("shoe", "42"),
            ("user.attributes.LDAP_ID", "1"),
            ("password", "long walks"),
            ("again", "long walks"),
        ] {
            form.fill(name, value);
        }

        let refused = agent.send(&form).await?;
        assert_eq!(attributes(&refused.body, ".wrong", "name"), ["email"]);
        let mut form = refused.form()?;
        for name in ["password", "password-confirm", "again", "user.attributes.twice"] {
            form.fill(name, "long walks");
        }
        form.fill("email", "ann@example.com");
        form.fill("TEAM", "Green");
        agent.send(&form).await?;
        // The form is posted back as the theme filled it.
        let update = agent.open(&shop.authorize(&[("kc_action", "UPDATE_PROFILE")])?).await?;
        assert_eq!(linked(&update.body, "[name='user.attributes.team']", "value")?, "Red");
        let mut form = update.form()?;
        form.fill("user.attributes.team", "{\u{2060}{Blue}}");
        agent.send(&form).await?;

        let stored = &keyraft.read(&realm.path("/users?username=ann")).await?[0]["attributes"];
        assert_eq!([&stored["team"], &stored["shoe"]], [&json!(["{{Blue}}"]), &shoe], "{stored}");
        assert!(
            ["again", "twice", "TEAM", "LDAP_ID"].iter().all(|name| stored.get(name).is_none()),
            "{stored}"
        );
    }
    Ok(())
}

#[tokio::test]
async fn error_page_offers_the_realms_languages_by_keycloaks_names() -> Result<()> {
    let menu = r#"${message.summary}<#list locale.supported as l><a href="${l.url?no_esc}" title="${l.label}"></a></#list>"#;
    let themes =
        Themes::with(&[("acme/login/theme.properties", "parent=keycloak"), ("acme/login/error.ftl", menu)])?;
    let themes = themes.and_parents()?;
    let keyraft = themes.serve().await?;
    let settings =
        json!({"loginTheme": "acme", "internationalizationEnabled": true, "supportedLocales": ["de", "en"]});
    let realm = keyraft.realm("languages", settings).await?;
    let mut agent = Agent::new(&keyraft);

    let english = agent.open(&format!("{}?client_id=%22%3E", realm.endpoint("auth"))).await?;
    let german = agent.open(&english.link("kc_locale=de")?).await?.body;

    assert_eq!(attributes(&english.body, "a", "title"), ["English", "German (Deutsch)"]);
    assert_eq!(attributes(&german, "a", "title"), ["Deutsch", "Englisch (English)"]);
    assert_eq!(linked(&german, "a", "href")?, "?client_id=%22%3E&kc_locale=en");
    Ok(())
}

#[crate::ci_test]
async fn failing_freemarker_page_falls_back_with_one_log_line_and_a_metric() -> Result<()> {
    let themes = Themes::with(&[
        ("acme/login/theme.properties", "parent=keycloak"),
        ("acme/login/login.ftl", "<#include 'parts/inner/form.ftl'>"),
        ("acme/login/parts/inner/form.ftl", "\n${captcha.siteKey}"),
        ("acme/login/unused.ftl", "<#if>"),
    ])?;
    let themes = themes.and_parents()?;
    let port = free_port()?;
    let keyraft =
        themes.serve_with(&["--metrics-enabled=true", &format!("--http-management-port={port}")]).await?;
    let realm = keyraft.realm("failing", json!({"loginTheme": "acme"})).await?;
    let shop = Shop::open(&realm, "shop").await?;

    assert!(login_page(&shop, &[]).await?.contains("<main>"));
    assert_eq!(shop.sign_in(&realm.person("alice").await?).await?.status, 200);

    let log = keyraft.whole_log();
    assert_eq!(log.matches("acme/login/parts/inner/form.ftl:2").count(), 1, "{log}");
    assert!(log.contains("acme/login/unused.ftl:1"), "{log}");
    let metrics = keyraft.http().get(format!("http://127.0.0.1:{port}/metrics")).send().await?.text().await?;
    assert!(metrics.contains(r#"keyraft_theme_fallbacks_total{theme="acme",kind="login"} 2"#), "{metrics}");
    Ok(())
}

#[crate::ci_test]
async fn reset_on_a_themes_page_ends_other_sessions_although_its_box_is_not_ticked() -> Result<()> {
    let form = r#"<form action="${url.loginAction}" method="post"><input name="password-new">
<input type="checkbox" name="logout-sessions" value="on"></form>"#;
    let files =
        [("acme/login/theme.properties", "parent=keycloak"), ("acme/login/login-update-password.ftl", form)];
    let themes = Themes::with(&files)?.and_parents()?;
    let keyraft = themes.serve().await?;
    let mailbox = Mailbox::start().await?;
    let settings =
        json!({"loginTheme": "acme", "smtpServer": mailbox.settings(), "resetPasswordAllowed": true});
    let realm = keyraft.realm("themed-reset", settings).await?;
    let shop = Shop::open(&realm, "shop").await?;
    let intruder = shop.sign_in(&realm.person("alice").await?).await?;
    let mut owner = Agent::new(&keyraft);
    let mut form = owner.open(&reset_link(&keyraft, &shop, &mailbox).await?).await?.form()?;
    assert!(form.fields.iter().all(|(name, _)| name != "logout-sessions"));
    assert!(shop.is_active(intruder.text("access_token")?).await?);

    form.fill("password-new", "the owner's password");
    owner.send(&form).await?;

    assert!(!shop.is_active(intruder.text("access_token")?).await?);
    Ok(())
}

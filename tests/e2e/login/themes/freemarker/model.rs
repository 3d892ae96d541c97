//! The variables that templates get, where they differ from Keycloakify's context.

use anyhow::Result;
use http::header::ACCEPT;
use keyraft_harness::{Agent, Answer};
use serde_json::json;

use super::{Themes, get};
use crate::support::shop::{REDIRECT, Shop};

const LOGIN: &str = r#"<#assign corp = social.providers?filter(p -> p.alias == "corp")?first!"none">
<#assign first = social.providers[0] second = social.providers[1]>
[beans ${(corp != "none")?c} ${(corp == first)?c} ${(corp == second)?c} ${(realm == client)?c}]
[strings <#list [url, auth, messagesPerField, themeResources, properties, client.attributes] as it>${it?is_string?c} </#list>]
[execution ${url.loginAction?contains("execution=" + execution)?c}]
[errors ${messagesPerField.existsError("username")?c} ${messagesPerField.existsError("password")?c}]
<form action="${url.loginAction}" method="post"><input name="username"><input name="password"></form>
<a href="${url.loginResetCredentialsUrl}">?</a>"#;

const FILES: [(&str, &str); 11] = [
    ("acme/login/theme.properties", "parent=keycloak"),
    ("acme/login/login.ftl", LOGIN),
    (
        "acme/login/login-reset-password.ftl",
        r#"<#list social.providers as p><a href="${p.loginUrl}">[${p.alias}]</a></#list>"#,
    ),
    (
        "acme/login/terms.ftl",
        r#"[${user.firstName}]<form action="${url.loginAction}" method="post"><button name="accept"></button></form>"#,
    ),
    (
        "acme/login/info.ftl",
        r#"[${messageHeader!"-"} ${pageRedirectUri!"-"} ${client.baseUrl!"-"} ${message.type}]"#,
    ),
    ("acme/login/error.ftl", r#"[realm ${(client.clientId)!"-"}]"#),
    ("own/login/theme.properties", "parent=keycloak"),
    (
        "own/login/error.ftl",
        "[own ${client.clientId} ${client.name} ${client.attributes.tier} ${client.baseUrl}]",
    ),
    ("mail/email/theme.properties", "parent=base"),
    ("mail/email/resources/logo.png", "picture"),
    ("mail/email/html/password-reset.ftl", "${link}"),
];

#[track_caller]
fn assert_prints(page: &Answer, parts: &[&str]) {
    for part in parts {
        assert!(page.body.contains(part), "{part}: {page:?}");
    }
}

async fn submit(agent: &mut Agent, page: &Answer, username: &str, password: &str) -> Result<Answer> {
    let mut form = page.form()?;
    form.fill("username", username);
    form.fill("password", password);
    agent.send(&form).await
}

#[crate::ci_test]
async fn freemarker_pages_of_a_login_have_keycloaks_variables() -> Result<()> {
    let themes = Themes::with(&FILES)?.and_parents()?;
    let keyraft = themes.serve().await?;
    let provider = |alias, order| {
        let config = json!({"clientId": "c", "clientSecret": "s", "guiOrder": order});
        json!({"alias": alias, "providerId": "github", "config": config})
    };
    let providers = [provider("corp", "1"), provider("hub", "2")];
    let settings =
        json!({"loginTheme": "acme", "resetPasswordAllowed": true, "identityProviders": providers});
    let realm = keyraft.realm("model", settings).await?;
    let path = realm.path("/authentication/required-actions/TERMS_AND_CONDITIONS");
    let mut terms = keyraft.read(&path).await?;
    terms["enabled"] = json!(true);
    keyraft.admin(http::Method::PUT, &path, Some(terms)).await?;
    let shop = Shop::open_with(&realm, "shop", json!({"baseUrl": "https://shop.example/"})).await?;
    let ann = realm
        .person_with("ann", json!({"firstName": "Ann", "requiredActions": ["TERMS_AND_CONDITIONS"]}))
        .await?;
    let mut agent = Agent::new(&keyraft);

    let login = agent.open(&shop.authorize(&[])?).await?;
    let strings = "[strings true true true true false false ]";
    assert_prints(&login, &["[beans true true false false]", strings, "[execution true]"]);

    let reset = agent.open(&login.link("reset-credentials")?).await?;
    assert_prints(&reset, &["[corp]", "[hub]"]);
    assert_eq!(agent.open(&reset.link("broker/corp")?).await?.url.host_str(), Some("github.com"));

    for username in ["ann", "nobody"] {
        assert_prints(&submit(&mut agent, &login, username, "wrong").await?, &["[errors false true]"]);
    }

    let terms = submit(&mut agent, &login, "ann", &ann.password).await?;
    assert_prints(&terms, &["[Ann]"]);
    agent.send(&terms.form()?).await?;

    let logout = agent.open(&format!("{}?client_id=shop", realm.endpoint("logout"))).await?;
    assert_prints(&agent.send(&logout.form()?).await?, &["[- - https://shop.example/ success]"]);
    Ok(())
}

#[tokio::test]
async fn error_page_has_the_theme_and_variables_of_its_client_if_that_is_known() -> Result<()> {
    let themes = Themes::with(&FILES)?.and_parents()?;
    let keyraft = themes.serve().await?;
    let realm = keyraft.realm("errors", json!({"loginTheme": "acme"})).await?;
    let settings = json!({
        "name": "Shop", "baseUrl": "https://shop.example/", "attributes": {"login_theme": "own", "tier": "gold"},
    });
    Shop::open_with(&realm, "shop", settings).await?;
    let issuer = realm.issuer();
    let of_shop = "[own shop Shop gold https://shop.example/]";

    for (path, expected) in [
        ("protocol/openid-connect/auth?client_id=shop&redirect_uri=https://other.example/", of_shop),
        (&format!("protocol/openid-connect/auth?client_id=shop&redirect_uri={REDIRECT}&max_age=x"), of_shop),
        ("protocol/openid-connect/registrations?client_id=shop", of_shop),
        (
            "protocol/openid-connect/logout?client_id=shop&post_logout_redirect_uri=https://other.example/",
            of_shop,
        ),
        ("login-actions/authenticate?client_id=shop", of_shop),
        ("login-actions/reset-credentials?client_id=shop", of_shop),
        ("login-actions/action-token?client_id=shop&key=x", of_shop),
        ("protocol/openid-connect/auth?client_id=absent", "[realm -]"),
        ("absent", "[realm -]"),
        ("login-actions/absent", "[realm -]"),
        ("protocol/saml/resolve", "[realm -]"),
    ] {
        let response =
            keyraft.http().get(format!("{issuer}/{path}")).header(ACCEPT, "text/html").send().await?;
        assert_eq!(response.text().await?, expected, "{path}");
    }
    Ok(())
}

#[crate::ci_test]
async fn image_in_an_email_that_keycloak_sent_is_served() -> Result<()> {
    let themes = Themes::with(&FILES)?.and_parents()?;
    let keyraft = themes.serve().await?;

    assert_eq!(get(&keyraft, "/resources/ab1cd/email/mail/logo.png").await?.text().await?, "picture");
    assert_eq!(get(&keyraft, "/resources/ab1cd/email/mail/theme.properties").await?.status(), 404);
    Ok(())
}

//! The realm's settings.

use anyhow::Result;
use keyraft_harness::Mailbox;
use serde_json::{Value, json};
use tokio::{io::AsyncWriteExt as _, net::TcpListener};

use super::{Console, MARKUP, administrator, realms::upload};
use crate::keyraft;

/// A field with the text to type, and the value that is then stored at its key.
type Edit = (&'static str, &'static str, Value);

fn edits() -> [(&'static str, Vec<Edit>); 7] {
    [
        (
            "settings",
            vec![
                ("displayName", MARKUP, json!(MARKUP)),
                ("organizationsEnabled", "true", json!(true)),
                ("attributes/acr.loa.map", "{ \"gold\": 2 }", json!("{\"gold\":2}")),
            ],
        ),
        (
            "settings/login",
            vec![("rememberMe", "true", json!(true)), ("loginWithEmailAllowed", "", json!(false))],
        ),
        (
            "settings/tokens",
            vec![
                ("accessTokenLifespan", "2 minutes", json!(120)),
                ("attributes/actionTokenGeneratedByUserLifespan.verify-email", "1 day", json!("86400")),
            ],
        ),
        (
            "settings/sessions",
            vec![
                ("ssoSessionMaxLifespan", "12 hours", json!(43_200)),
                ("ssoSessionIdleTimeoutRememberMe", "", json!(0)),
            ],
        ),
        (
            "settings/security",
            vec![
                ("bruteForceProtected", "true", json!(true)),
                ("attributes/keyraft.abuseLimits.mailsPerUser", "3/1h", json!("3/1h")),
                ("browserSecurityHeaders/xRobotsTag", "", json!("")),
            ],
        ),
        (
            "settings/localization",
            vec![
                ("internationalizationEnabled", "true", json!(true)),
                ("supportedLocales", "en\r\nde", json!(["en", "de"])),
                ("defaultLocale", "de", json!("de")),
            ],
        ),
        (
            "settings/events",
            vec![
                ("adminEventsEnabled", "true", json!(true)),
                ("attributes/adminEventsExpiration", "7 days", json!("604800")),
            ],
        ),
    ]
}

#[tokio::test]
async fn each_settings_page_changes_only_what_was_edited() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({
        "eventsEnabled": true, "eventsExpiration": 600, "ssoSessionIdleTimeoutRememberMe": 9_000,
        "attributes": {"parRequestUriLifespan": "77", "old": "1", "kept": MARKUP},
    });
    let realm = keyraft.realm("console-settings", settings).await?;
    realm.change(json!({"oauth2DeviceCodeLifespan": 99})).await?;
    let mut console = Console::of(&realm).await?;
    console.submit("settings/tokens", &[("attributes/parRequestUriLifespan", "88")]).await?;
    let mut expected = keyraft.read(&realm.path("")).await?;
    assert_eq!(expected["oauth2DeviceCodeLifespan"], 99);
    for (path, edits) in edits() {
        let fields: Vec<_> = edits.iter().map(|(key, text, _)| (*key, *text)).collect();
        console.submit(path, &fields).await?;
        for (key, _, value) in edits {
            *key.split('/').fold(&mut expected, |object, name| &mut object[name]) = value;
        }
        assert_eq!(keyraft.read(&realm.path("")).await?, expected, "{path}");
    }

    let typed = console.open("settings").await?.texts("[name=otherAttributes]").concat();
    assert!(typed.contains("old = 1") && !typed.contains("parRequestUriLifespan"), "{typed}");
    console.submit("settings", &[("otherAttributes", "new = 2"), ("attributes/acr.loa.map", "")]).await?;
    let attributes = keyraft.read(&realm.path("")).await?["attributes"].take();
    assert_eq!((&attributes["new"], &attributes["parRequestUriLifespan"]), (&json!("2"), &json!("88")));
    assert!(attributes["old"].is_null() && attributes["acr.loa.map"].is_null(), "{attributes}");
    console.open("settings/history").await?;

    let before = keyraft.read(&realm.path("")).await?;
    for (path, key, text) in [
        ("settings", "attributes/frontendUrl", "id.example.com"),
        ("settings", "attributes/acr.loa.map", "[1]"),
        ("settings", "otherAttributes", "frontendUrl = x"),
        ("settings/tokens", "accessCodeLifespan", "0"),
        ("settings/tokens", "attributes/parRequestUriLifespan", "-1"),
        ("settings/sessions", "clientSessionIdleTimeout", "9 days"),
        ("settings/security", "failureFactor", "-1"),
        ("settings/security", "attributes/keyraft.abuseLimits.mailsPerUser", "many"),
        ("settings/localization", "defaultLocale", "fr"),
        ("settings/localization", "supportedLocales", "de\r\nnot a tag"),
    ] {
        let refused = console.try_submit(path, &[(key, text)]).await?;
        assert!(refused.has(&format!("[name={key:?}][aria-invalid]")), "{key}: {}", refused.text());
    }
    let locked_out = console.try_submit("settings", &[("sslRequired", "all")]).await?;
    assert!(locked_out.text().contains("lock you out"), "{}", locked_out.text());
    let shared = [("duplicateEmailsAllowed", "true"), ("loginWithEmailAllowed", "true")];
    assert_eq!(console.try_submit("settings/login", &shared).await?.status(), 400);
    assert_eq!(keyraft.read(&realm.path("")).await?, before);

    assert!(console.submit("settings", &[("enabled", "")]).await?.text().contains("you are signed out"));
    assert_eq!(keyraft.read(&realm.path("")).await?["enabled"], false);
    Ok(())
}

#[crate::ci_test]
async fn mail_server_is_saved_tested_and_removed_without_showing_its_password() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let realm = keyraft.realm("console-mail", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    let port = mailbox.port().to_string();
    let server = [
        ("smtpServer/from", "door@keyraft.example"),
        ("smtpServer/host", "127.0.0.1"),
        ("smtpServer/port", &port),
        ("smtpServer/user", "door"),
        ("smtpServer/password", "s3cret"),
        ("smtpServer/auth", "true"),
    ];
    assert!(console.try_submit("settings/email", &server[..5]).await?.text().contains("Turn this on"));
    let form = console.open("settings/email").await?;
    let tested = console.post(&form, &[&server[..], &[("_test", "Test")]].concat()).await?.ok()?;
    assert!(tested.texts("#test-result").concat().contains("accepted a test email"), "{}", tested.text());
    assert_eq!(mailbox.get(0).await?.login, "door s3cret");
    assert_eq!(keyraft.read(&realm.path("")).await?["smtpServer"], json!({}));
    let review = console.post(&tested, &[]).await?;
    assert!(!review.text().contains("s3cret"), "neither in the changes nor in the API call");
    console.post(&review, &[]).await?.ok()?;
    let saved = console.submit("settings/email", &[("smtpServer/fromDisplayName", MARKUP)]).await?;
    assert_eq!(keyraft.read(&realm.path("")).await?["smtpServer"]["fromDisplayName"], MARKUP);

    let question = console.follow(&saved, "Send a test email…").await?;
    assert!(!saved.0.body.contains("s3cret") && !question.0.body.contains("s3cret"));
    assert!(console.post(&question, &[]).await?.ok()?.text().contains("accepted a test email"));
    assert_eq!(mailbox.get(1).await?.login, "door s3cret");
    console.post(&saved, &[("_test", "Test")]).await?.ok()?;
    assert_eq!(mailbox.get(2).await?.login, "door s3cret");

    let refusing = TcpListener::bind("127.0.0.1:0").await?;
    let port = refusing.local_addr()?.port().to_string();
    let moved = console.try_submit("settings/email", &[("smtpServer/port", &port)]).await?;
    assert!(moved.has("[name='smtpServer/password'][aria-invalid]"), "{}", moved.text());
    console.submit("settings/email", &[("smtpServer/port", &port), ("smtpServer/auth", "")]).await?;
    for (greeting, is_shown) in [("554 closed for today", true), ("SSH-2.0-banner", false)] {
        let greet = async {
            let (mut stream, _) = refusing.accept().await?;
            stream.write_all(format!("{greeting}\r\n").as_bytes()).await
        };
        let (answer, greeted) = tokio::join!(console.try_submit("settings/email/test", &[]), greet);
        let answer = answer?;
        let () = greeted?;
        assert_eq!(
            (answer.status(), answer.text().contains(&greeting[4..])),
            (400, is_shown),
            "{}",
            answer.text()
        );
    }

    console.submit("settings/email/remove", &[]).await?;
    assert_eq!(keyraft.read(&realm.path("")).await?["smtpServer"], json!({}));
    Ok(())
}

#[crate::ci_test]
async fn texts_are_added_imported_edited_and_deleted() -> Result<()> {
    const LIST: &str = "settings/localization/texts";
    let keyraft = keyraft().await?;
    let realm = keyraft.realm("console-texts", json!({})).await?;
    let mut console = Console::of(&realm).await?;
    assert!(console.open(LIST).await?.href("Add text").is_ok());
    let new = format!("{LIST}/new");
    let key = format!("a/{MARKUP}");
    let fields = [("locale", "de"), ("key", &key), ("text", MARKUP)];
    let list = console.submit(&new, &fields).await?;
    assert_eq!(console.try_submit(&new, &fields).await?.status(), 409);

    let form = console.follow(&list, "Import texts…").await?;
    assert_eq!(upload(&keyraft, &console, &form, &[], r#"{"a": []}"#).await?.status(), 400);
    assert_eq!(upload(&keyraft, &console, &form, &[], r#"{"doLogIn": "Los"}"#).await?.status(), 303);
    assert_eq!(console.open(&format!("{LIST}?q=los")).await?.texts("tbody th"), ["doLogIn"]);
    console.submit("settings/localization/locales/de/texts/doLogIn", &[("text", "Weiter")]).await?;
    let api = realm.path("/localization/de");
    assert_eq!(keyraft.read(&api).await?, json!({&key: MARKUP, "doLogIn": "Weiter"}));

    console.follow(&list, &key).await?;
    let question = console.follow(&list, &format!("Delete… {key} for de")).await?;
    let list = console.post(&question, &[]).await?.ok()?;
    assert_eq!(keyraft.read(&api).await?, json!({"doLogIn": "Weiter"}));
    let question = console.follow(&list, "Delete all for de…").await?;
    console.post(&question, &[]).await?.ok()?;
    assert_eq!(keyraft.read(&realm.path("/localization")).await?, json!([]));
    Ok(())
}

#[crate::ci_test]
async fn event_settings_and_realm_settings_have_separate_permissions() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings = json!({"attributes": {"adminEventsExpiration": "60"}});
    let realm = keyraft.realm("console-auditors", settings).await?;
    let retention = "[name='attributes/adminEventsExpiration']";
    let mut auditor =
        Console::as_user(&realm, &administrator(&realm, "auditor", &["manage-events"]).await?).await?;
    let fields =
        [("eventsEnabled", "true"), ("enabledEventTypes", "LOGIN"), ("eventsListeners", "jboss-logging")];
    assert!(!auditor.submit("settings/events", &fields).await?.has(retention));
    let config = keyraft.read(&realm.path("/events/config")).await?;
    assert_eq!((&config["eventsEnabled"], &config["enabledEventTypes"]), (&json!(true), &json!(["LOGIN"])));
    assert_eq!(auditor.get("settings").await?.status(), 403);

    let roles = ["view-realm", "manage-events"];
    let mut viewer = Console::as_user(&realm, &administrator(&realm, "viewer", &roles).await?).await?;
    let fields = [("eventsExpiration", "1 hour"), ("attributes/adminEventsExpiration", "1")];
    assert!(viewer.submit("settings/events", &fields).await?.has(&format!("{retention}[readonly]")));
    let stored = keyraft.read(&realm.path("")).await?;
    assert_eq!((&stored["eventsEnabled"], &stored["eventsExpiration"]), (&json!(true), &json!(3_600)));
    assert_eq!(stored["attributes"]["adminEventsExpiration"], "60");
    let general = viewer.open("settings").await?;
    assert!(!general.has("#submit") && general.href("Export…").is_err());
    assert_eq!(viewer.post(&general, &[("displayName", "Mine")]).await?.status(), 403);
    Ok(())
}

#[crate::ci_test]
async fn saving_an_authentication_policy_keeps_the_other_settings() -> Result<()> {
    let keyraft = keyraft().await?;
    let settings =
        json!({"attributes": {"parRequestUriLifespan": "30", "frontendUrl": "javascript:alert(1)"}});
    let realm = keyraft.realm("kept", settings).await?;
    let mut console = Console::of(&realm).await?;

    console.submit("authentication/otp-policy", &[("otpPolicyLookAheadWindow", "2")]).await?;

    let stored = keyraft.read(&realm.path("")).await?;
    assert_eq!(stored["otpPolicyLookAheadWindow"], 2);
    assert_eq!(stored["attributes"]["parRequestUriLifespan"], "30");
    let discovery = keyraft.read("/realms/kept/.well-known/openid-configuration").await?;
    assert_eq!(discovery["issuer"], realm.issuer(), "a frontend URL that is not HTTP is ignored");
    Ok(())
}

#[crate::ci_test]
async fn smtp_port_is_checked_alike_by_the_api_and_the_console() -> Result<()> {
    let keyraft = keyraft().await?;
    let server = |port: &str| json!({"smtpServer": {"from": "id@keyraft.example", "port": port}});
    let realm = keyraft.realm("console-port", server("99999")).await?;
    let mut console = Console::of(&realm).await?;

    let imported = console.open("settings/email").await?;
    assert!(imported.has("[name='smtpServer/port'][aria-invalid]"), "{}", imported.text());
    console.submit("settings", &[("displayName", "Other settings can still be changed")]).await?;
    for port in ["0", "65536"] {
        let page = console.try_submit("settings/email", &[("smtpServer/port", port)]).await?;
        assert!(page.text().contains("Write a whole number from 1 to 65535"), "{}", page.text());
        let update = keyraft.http().put(format!("{}{}", keyraft.url(), realm.path(""))).json(&server(port));
        let answer = update.bearer_auth(keyraft.token().await?).send().await?;
        assert_eq!(answer.status(), 400);
        assert!(answer.text().await?.contains("from 1 to 65535"));
    }
    assert_eq!(keyraft.read(&realm.path("")).await?["smtpServer"]["port"], "99999");
    Ok(())
}

#[crate::ci_test]
async fn identity_provider_page_names_what_a_login_would_refuse() -> Result<()> {
    let keyraft = keyraft().await?;
    let provider =
        json!({"alias": "hub", "providerId": "github", "config": {"clientSecret": "s", "loginHint": "True"}});
    let realm = keyraft.realm("console-defects", json!({"identityProviders": [provider]})).await?;
    let mut console = Console::of(&realm).await?;

    let page = console.open("identity-providers/hub").await?;
    assert!(page.text().contains("fail: clientId is not set"), "{}", page.text());
    // An advanced switch that differs from its default opens its fold.
    assert!(page.has(".fold[open] [name='config/loginHint']") && page.has(".fold:not([open])"));
    let saved = console
        .submit("identity-providers/hub", &[("config/clientId", "id"), ("config/clientSecret", "s")])
        .await?;
    assert!(!saved.text().contains("Sign-ins through this provider fail"), "{}", saved.text());
    Ok(())
}

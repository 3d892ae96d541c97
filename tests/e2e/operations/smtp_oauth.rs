//! SMTP authentication by OAuth token, against a mock token endpoint.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError},
};

use anyhow::Result;
use axum::{Form, Json, Router, routing::post};
use http::Method;
use keyraft_harness::Mailbox;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::keyraft;

const MASKED: &str = "**********";

/// A token endpoint that answers with prepared tokens, the last one first.
#[derive(Clone, Default)]
struct Issuer {
    answers: Arc<Mutex<Vec<Value>>>,
    requests: Arc<Mutex<Vec<HashMap<String, String>>>>,
}

impl Issuer {
    /// Starts it, and returns it with `smtpServer` settings that use it.
    async fn start(mailbox: &Mailbox) -> Result<(Self, Value)> {
        let issuer = Self::default();
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let mut settings = mailbox.settings();
        for (name, value) in [
            ("auth", "true"),
            ("authType", "token"),
            ("user", "door"),
            ("authTokenUrl", &format!("http://{}/token", listener.local_addr()?)),
            ("authTokenScope", "mail send"),
            ("authTokenClientId", "mailer"),
            ("authTokenClientSecret", "s3cret"),
        ] {
            settings[name] = value.into();
        }
        let served = issuer.clone();
        let answer = move |Form(form)| {
            served.requests.lock().unwrap_or_else(PoisonError::into_inner).push(form);
            std::future::ready(Json(
                served
                    .answers
                    .lock()
                    .unwrap_or_else(PoisonError::into_inner)
                    .pop()
                    .unwrap_or_else(|| json!({})),
            ))
        };
        tokio::spawn(axum::serve(listener, Router::new().route("/{path}", post(answer))).into_future());
        Ok((issuer, settings))
    }

    fn prepare(&self, tokens: &[(&str, u32)]) {
        let answers =
            tokens.iter().rev().map(|(token, secs)| json!({ "access_token": token, "expires_in": secs }));
        *self.answers.lock().unwrap_or_else(PoisonError::into_inner) = answers.collect();
    }

    fn requests(&self) -> Vec<HashMap<String, String>> {
        self.requests.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

#[crate::ci_test]
async fn smtp_token_is_cached_until_it_expires_and_replaced_once_if_refused() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let (issuer, settings) = Issuer::start(&mailbox).await?;
    let realm = keyraft.realm("xoauth", json!({ "smtpServer": settings })).await?;
    let path = realm.path(&format!("/users/{}/send-verify-email", realm.person("alice").await?.id));
    let send = async || keyraft.admin(Method::PUT, &path, None).await.is_ok();

    assert!(!send().await, "the response has no token");
    issuer.prepare(&[("revoked-1", 3_600), ("revoked-2", 3_600), ("unused", 3_600)]);
    assert!(!send().await, "the second token is refused too");
    issuer.prepare(&[("revoked-3", 3_600), ("short", 1), ("long", 3_600), ("unused", 3_600)]);
    for _ in 0..3 {
        assert!(send().await, "{}", keyraft.whole_log());
    }

    let logins: Vec<_> = mailbox.all().into_iter().map(|mail| mail.login).collect();
    assert_eq!(
        logins,
        ["short", "long", "long"].map(|token| format!("user=door\x01auth=Bearer {token}\x01\x01"))
    );
    let expected = json!({
        "grant_type": "client_credentials", "client_id": "mailer", "client_secret": "s3cret", "scope": "mail send",
    });
    assert_eq!(json!(issuer.requests()), json!(vec![expected; 6]));
    assert!(!keyraft.whole_log().contains("revoked-"));
    Ok(())
}

#[tokio::test]
async fn masked_smtp_client_secret_is_used_only_with_the_stored_url_and_server() -> Result<()> {
    let keyraft = keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let (issuer, settings) = Issuer::start(&mailbox).await?;
    let realm = keyraft.realm("xoauth-masked", json!({ "smtpServer": settings })).await?;
    let admins = keyraft.read("/admin/realms/master/users?username=admin").await?;
    let admin = format!("/admin/realms/master/users/{}", admins[0]["id"].as_str().unwrap_or_default());
    let names = json!({ "email": "root@example.com", "firstName": "Ro", "lastName": "Ot" });
    keyraft.admin(Method::PUT, &admin, Some(names)).await?;
    let shown = keyraft.read(&realm.path("")).await?["smtpServer"].clone();
    assert_eq!(shown["authTokenClientSecret"], MASKED);
    let test = async |settings: &Value| {
        keyraft.admin(Method::POST, &realm.path("/testSMTPConnection"), Some(settings.clone())).await.is_ok()
    };
    issuer.prepare(&[("good", 3_600)]);

    let other_url = format!("{}2", shown["authTokenUrl"].as_str().unwrap_or_default());
    for (name, value) in [("authTokenUrl", other_url.as_str()), ("host", "localhost")] {
        let mut moved = shown.clone();
        moved[name] = value.into();
        let saved = realm.change(json!({ "smtpServer": moved })).await;

        assert!(saved.is_err_and(|error| error.to_string().contains("must be given again")), "{name}");
        assert!(!test(&moved).await && issuer.requests().is_empty(), "{name}");
    }
    realm.change(json!({ "smtpServer": shown })).await?;
    assert!(test(&shown).await);
    assert_eq!(issuer.requests()[0]["client_secret"], "s3cret");

    let mut basic = shown;
    (basic["authType"], basic["password"]) = ("basic".into(), "other".into());
    realm.change(json!({ "smtpServer": basic })).await?;
    assert!(keyraft.read(&realm.path("")).await?["smtpServer"].get("authTokenClientSecret").is_none());
    Ok(())
}

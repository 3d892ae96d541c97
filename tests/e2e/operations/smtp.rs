//! SMTP transport: plaintext only if the realm allows it, and never to an untrusted server.

use anyhow::{Context as _, Result};
use http::Method;
use keyraft_harness::{Certificate, Keyraft, Mailbox};
use serde_json::{Value, json};

/// Starts a server that trusts the certificate's CA through the system trust store.
async fn trusting(certificate: &Certificate) -> Result<Keyraft> {
    // In the data folder, which is removed with the server. It is read at the first certificate verification.
    let settings = [("SSL_CERT_FILE", "data/authority.pem")];
    let keyraft = Keyraft::start_with(env!("CARGO_BIN_EXE_keyraft"), &["start-dev"], &settings).await?;
    let (_, folder) = keyraft.inside().context("a server of this test's own")?;
    certificate.write_authority(&folder)?;
    Ok(keyraft)
}

/// Tests SMTP settings as a user who has an email address.
async fn try_out(keyraft: &Keyraft, mailbox: &Mailbox, more: Value) -> Result<()> {
    let admins = keyraft.read("/admin/realms/master/users?username=admin").await?;
    let path = format!("/admin/realms/master/users/{}", admins[0]["id"].as_str().context("no id")?);
    let names = json!({ "email": "root@example.com", "firstName": "Ro", "lastName": "Ot" });
    keyraft.admin(Method::PUT, &path, Some(names)).await?;
    let mut settings = mailbox.settings();
    for (name, value) in more.as_object().into_iter().flatten() {
        settings[name] = value.clone();
    }
    keyraft.admin(Method::POST, "/admin/realms/master/testSMTPConnection", Some(settings)).await?;
    Ok(())
}

#[crate::ci_test]
async fn smtp_uses_tls_when_the_realm_requires_it() -> Result<()> {
    let certificate = Certificate::new()?;
    let keyraft = trusting(&certificate).await?;
    let offered = Mailbox::start_with_offer(&certificate).await?;
    let wrapped = Mailbox::start_wrapped(&certificate).await?;
    let login = json!({ "auth": "true", "user": "door", "password": "s3cret" });
    let with = |kind: &str| {
        let mut login = login.clone();
        login[kind] = json!("true");
        login
    };

    try_out(&keyraft, &offered, with("starttls")).await?;
    try_out(&keyraft, &wrapped, with("ssl")).await?;

    for mailbox in [&offered, &wrapped] {
        let mail = mailbox.get(0).await?;
        assert!(mail.secret, "{mail:?}");
        assert_eq!(mail.login, "door s3cret");
        // The server's own host is no fully qualified domain here.
        assert_eq!(mail.from.split_once('@').map(|(_, domain)| domain), Some(mail.hello.as_str()));
    }
    Ok(())
}

#[crate::ci_test]
async fn untrusted_smtp_server_gets_neither_message_nor_password() -> Result<()> {
    let known = Certificate::new()?;
    let unknown = Certificate::new()?;
    let keyraft = trusting(&known).await?;
    let stranger = Mailbox::start_wrapped(&unknown).await?;
    let downgraded = Mailbox::start().await?;
    let login = |kind: &str| json!({ "auth": "true", "user": "door", "password": "s3cret", kind: "true" });

    let refused = try_out(&keyraft, &stranger, login("ssl")).await;

    assert!(refused.is_err_and(|error| error.to_string().contains("Failed to send email")));
    for spelling in ["true", "True", "TRUE "] {
        let mut settings = login("starttls");
        settings["starttls"] = spelling.into();
        let stripped = try_out(&keyraft, &downgraded, settings).await;
        assert!(stripped.is_err_and(|error| error.to_string().contains("Failed to send email")));
    }
    assert!(stranger.all().is_empty() && downgraded.all().is_empty());
    assert!(!keyraft.whole_log().contains("s3cret"));
    Ok(())
}

#[tokio::test]
async fn ehlo_names_the_public_host_of_the_realm() -> Result<()> {
    let keyraft = crate::keyraft().await?;
    let mailbox = Mailbox::start().await?;
    let settings = json!({ "smtpServer": mailbox.settings(), "attributes": { "frontendUrl": "https://id.example.com/auth" } });
    let realm = keyraft.realm("ehlo", settings).await?;
    let alice = realm.person("alice").await?;

    keyraft.admin(Method::PUT, &realm.path(&format!("/users/{}/send-verify-email", alice.id)), None).await?;

    assert_eq!(mailbox.get(0).await?.hello, "id.example.com");
    Ok(())
}

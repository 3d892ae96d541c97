use std::time::Duration;

use keyraft_model::Attributes;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpListener,
};

use super::*;

fn settings(pairs: &[(&str, &str)]) -> Attributes {
    let usual = [("host", "127.0.0.1"), ("from", "door@keyraft.example")];
    usual.iter().chain(pairs).map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

fn message(subject: &str) -> MailMessage {
    MailMessage {
        to: "alice@example.com".into(),
        subject: subject.into(),
        text: "https://id.example/?key=secret".into(),
        html: "<p>hello</p>".into(),
    }
}

fn composed(pairs: &[(&str, &str)], subject: &str) -> Result<(Envelope, String), MailError> {
    let (envelope, bytes) = compose(&Smtp::of(&settings(pairs))?, &message(subject))?;
    Ok((envelope, String::from_utf8(bytes).expect("mail is text")))
}

#[test]
fn a_message_carries_both_bodies_and_the_senders_names() {
    let (envelope, mail) = composed(
        &[
            ("fromDisplayName", "Acme & Söhne"),
            ("replyTo", "help@keyraft.example"),
            ("envelopeFrom", "bounces@keyraft.example"),
        ],
        "Reset password",
    )
    .expect("composed");

    assert_eq!(envelope.from().map(ToString::to_string).as_deref(), Some("bounces@keyraft.example"));
    assert!(mail.contains("Subject: Reset password\r\n"), "{mail}");
    assert!(mail.contains("Reply-To: help@keyraft.example\r\n"), "{mail}");
    assert!(mail.contains("<door@keyraft.example>\r\n"), "{mail}");
    assert!(mail.contains("text/plain") && mail.contains("text/html"), "{mail}");
    assert!(mail.contains("Date: "), "{mail}");
}

#[test]
fn mail_header_injection_is_rejected() {
    let in_subject = composed(&[], "hello\r\nBcc: everybody@example.com");
    let in_name = composed(&[("fromDisplayName", "Acme\r\nBcc: everybody@example.com")], "hello");
    let in_address = composed(&[("replyTo", "a@example.com\r\nBcc: b@example.com")], "hello");
    let in_sender = composed(&[("from", "a@example.com>\r\nRCPT TO:<b@example.com")], "hello");

    assert!(matches!(in_subject, Err(MailError::Header("subject"))), "{in_subject:?}");
    assert!(matches!(in_name, Err(MailError::Header("fromDisplayName"))), "{in_name:?}");
    assert!(matches!(in_address, Err(MailError::Setting("replyTo"))), "{in_address:?}");
    assert!(matches!(in_sender, Err(MailError::Sender(_))), "{in_sender:?}");
    let mut message = message("hello");
    message.to = "alice@example.com\r\nDATA".into();
    let to = compose(&Smtp::of(&settings(&[])).expect("settings"), &message);
    assert!(matches!(to, Err(MailError::Recipient)), "{to:?}");
}

#[test]
fn missing_sender_is_reported_with_keycloak_message() {
    let error = Smtp::of(&Attributes::default()).expect_err("no sender");

    assert!(error.to_string().starts_with("Invalid sender address 'null'. If the address"), "{error}");
}

#[test]
fn unknown_authentication_type_is_refused_by_name() {
    let refused = Smtp::of(&settings(&[("auth", "true"), ("authType", "kerberos")]));

    assert_eq!(
        refused.expect_err("refused").to_string(),
        "SMTP authentication of type 'kerberos' is not part of this release."
    );
}

#[test]
fn token_authentication_names_its_missing_setting() {
    let needed = ["authTokenUrl", "authTokenClientId", "authTokenClientSecret", "user"];
    for missing in needed {
        let mut pairs = vec![("auth", "true"), ("authType", "token")];
        pairs.extend(needed.into_iter().filter(|name| *name != missing).map(|name| (name, "x")));

        assert!(matches!(Smtp::of(&settings(&pairs)), Err(MailError::Setting(name)) if name == missing));
    }
}

#[test]
fn mail_secrets_are_not_in_debug_output() {
    let smtp = Smtp::of(&settings(&[("auth", "true"), ("user", "u"), ("password", "s3cret")]));

    let text = format!("{:?} {:?}", smtp.expect("settings"), message("hello"));

    assert!(!text.contains("s3cret") && !text.contains("key="), "{text}");
}

#[test]
fn mail_domain_is_converted_to_ascii_and_a_utf8_local_part_needs_the_setting() {
    let out = |text, utf8| smtp::address(text, utf8).map(|address| address.to_string());

    assert_eq!(out("a@bücher.example", false).as_deref(), Some("a@xn--bcher-kva.example"));
    assert_eq!(out("jürgen@example.com", false), None);
    assert_eq!(out("jürgen@example.com", true).as_deref(), Some("jürgen@example.com"));
    assert_eq!(out("nobody", true), None);
}

#[test]
fn mail_domain_may_have_an_underscore_inside_a_label() {
    let pairs = [("from", "door@my_site.example"), ("replyTo", "help@my_site.example")];
    let smtp = Smtp::of(&settings(&pairs)).expect("settings");
    let message = MailMessage { to: "alice@branch_1.example".into(), ..message("hello") };

    let (envelope, bytes) = compose(&smtp, &message).expect("composed");

    let mail = String::from_utf8(bytes).expect("mail is text");
    assert_eq!(envelope.to()[0].to_string(), "alice@branch_1.example");
    assert!(mail.starts_with("From: door@my_site.example\r\nTo: alice@branch_1.example\r\n"), "{mail}");
    assert!(mail.contains("Reply-To: help@my_site.example\r\n"), "{mail}");
    for refused in ["a@_b.example", "a@b_.example", "a@b_c!d.example", "a\r\nDATA@b_c.example"] {
        assert_eq!(smtp::address(refused, true), None, "{refused}");
    }
}

#[tokio::test]
async fn unreachable_smtp_server_fails_without_hanging() {
    let smtp = Smtp::of(&settings(&[("port", "1")])).expect("settings");

    let sent = Mailer::new(&Outbound::new(false).expect("is made"))
        .send(&"shop".into(), "https://id.example", &smtp, &message("hello"))
        .await;

    assert!(matches!(sent, Err(MailError::Transport(_))), "{sent:?}");
}

#[test]
fn ehlo_names_the_public_host_or_else_the_domain_of_the_sender() {
    let smtp = Smtp::of(&settings(&[("envelopeFrom", "bounces@sender.example")])).expect("settings");

    for (url, expected) in [
        ("https://ID.example.com:8443/auth", "id.example.com"),
        ("https://bücher.example.", "xn--bcher-kva.example"),
        ("http://localhost:8080", "sender.example"),
        ("http://127.0.0.1:8080", "sender.example"),
        ("http://[::1]", "sender.example"),
        ("http://my_host.example", "sender.example"),
        ("not a URL", "sender.example"),
    ] {
        assert_eq!(smtp.hello_name(url).to_string(), expected, "{url}");
    }
}

/// Sends a message to a relay that announces `extension`, and needs `delay` on the test's clock to accept it.
async fn relay(pairs: &[(&str, &str)], extension: &str, delay: u64) -> Result<(), MailError> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port().to_string();
    let hello = format!("250-relay\r\n250 {extension}\r\n");
    tokio::spawn(async move {
        let (reader, mut writer) = listener.accept().await?.0.into_split();
        let mut lines = BufReader::new(reader).lines();
        writer.write_all(b"220 relay\r\n").await?;
        while let Some(line) = lines.next_line().await? {
            let reply = match line.split(' ').next().unwrap_or_default() {
                "EHLO" => hello.as_str(),
                "AUTH" => "535 refused\r\n",
                "MAIL" | "RCPT" | "QUIT" => "250 fine\r\n",
                "DATA" => "354 go on\r\n",
                "." => {
                    tokio::time::pause();
                    tokio::time::advance(Duration::from_secs(delay)).await;
                    tokio::time::resume();
                    tokio::time::sleep(Duration::from_millis(20)).await;
                    "250 kept\r\n"
                }
                _ => "",
            };
            writer.write_all(reply.as_bytes()).await?;
        }
        std::io::Result::Ok(())
    });
    let smtp = Smtp::of(&settings(&[pairs, &[("port", port.as_str())]].concat()))?;
    let mailer = Mailer::new(&Outbound::new(true).unwrap());
    mailer.send(&"shop".into(), "https://id.example", &smtp, &message("hello")).await
}

#[tokio::test]
async fn smtp_timeout_is_the_realms_up_to_two_minutes() {
    for (timeout, delay, is_sent) in [
        ("", 12, true),
        ("", 25, false),
        ("60000", 25, true),
        ("10000", 12, false),
        ("0", 100, true),
        ("9223372036854775807", 121, false),
    ] {
        let sent = relay(&[("timeout", timeout)], "8BITMIME", delay).await;
        assert_eq!(sent.is_ok(), is_sent, "{timeout} {delay}: {sent:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn smtp_write_ends_after_its_own_timeout() {
    let timeouts =
        transport::Timeouts::of(&settings(&[("writeTimeout", "3000"), ("connectionTimeout", "4000")]));
    let (stream, _unread) = tokio::io::duplex(1);
    let shared: transport::Shared = Arc::new(std::sync::Mutex::new(Box::new(stream)));

    let error = transport::Transport::new(shared, &[], timeouts).write_all(b"DATA").await.unwrap_err();

    assert_eq!(error.to_string(), "timed out after 3s (see the email setting writeTimeout)");
    assert_eq!(timeouts.connect, Duration::from_secs(4));
}

#[tokio::test]
async fn smtp_authentication_is_skipped_only_if_the_server_offers_none() {
    let login = [("auth", "true"), ("user", "u"), ("password", "s3cret")];

    relay(&login, "SIZE 1000000", 0).await.unwrap();
    let refused = relay(&login, "AUTH NTLM LOGIN", 0).await.unwrap_err();
    let unsupported = relay(&login, "AUTH GSSAPI NTLM", 0).await.unwrap_err();

    assert!(refused.smtp_reply().unwrap().contains("535"));
    assert!(unsupported.advice().unwrap().contains("enable PLAIN or LOGIN"));
}

#[tokio::test]
async fn smtp_reply_is_not_read_beyond_its_limit() {
    let error = relay(&[], &"x".repeat(300 * 1024), 0).await.unwrap_err();

    assert!(chain(&error).contains("SMTP response too large"), "{error:?}");
}

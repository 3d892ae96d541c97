use keyraft_model::Attributes;

use super::*;

fn settings(pairs: &[(&str, &str)]) -> Attributes {
    let usual = [("host", "127.0.0.1"), ("from", "door@keyraft.example")];
    usual.iter().chain(pairs).map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

fn message(subject: &str) -> Message {
    Message {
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

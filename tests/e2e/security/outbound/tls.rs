//! Certificates that OpenSSL makes, served by `slapd`, a mail server and an HTTPS server, all on loopback.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use keyraft_harness::{Certificate, Child, Keyraft, Mailbox, Realm, free_port, ldap::OpenLdap, skip};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};

use crate::{console::Console, operations::start_and_stop::Folder, support::server::in_process};

const NAMED: &str = "-addext subjectAltName=DNS:localhost";

/// Certificates for the key in `key.pem`. Those in `listed/` are the truststore.
struct Files(Folder);

impl Files {
    fn new() -> Result<Option<Self>> {
        // The `openssl` of macOS is LibreSSL, whose defaults for certificates differ.
        let version = Command::new("openssl").arg("version").output();
        if !version.is_ok_and(|version| version.stdout.starts_with(b"OpenSSL")) {
            skip("OpenSSL is not installed");
            return Ok(None);
        }
        let files = Self(Folder::new()?);
        std::fs::create_dir(files.0.path().join("listed"))?;
        std::fs::write(files.0.path().join("named"), "subjectAltName=DNS:localhost")?;
        std::fs::write(files.0.path().join("unnamed"), "extendedKeyUsage=serverAuth")?;
        let issue = "x509 -req -in request -set_serial 2 -CAkey ca.key -CA";
        for line in [
            "genrsa -out key.pem 2048",
            "genrsa -out ca.key 2048",
            "req -x509 -key ca.key -subj /CN=CA -out listed/ca",
            "req -x509 -key ca.key -subj /CN=Unlisted -out ca",
            "req -new -key key.pem -subj /CN=localhost -out request",
            "req -new -key ca.key -subj /CN=Server -out other-request",
            "x509 -req -in other-request -signkey ca.key -extfile unnamed -out listed/no-ca",
            &format!("req -x509 -key key.pem -subj /CN=localhost {NAMED} -out listed/self-signed"),
            &format!("req -x509 -key key.pem -subj /CN=localhost {NAMED} -out self-signed"),
            "req -x509 -key key.pem -subj /CN=localhost -addext subjectAltName=DNS:a.test -out listed/misnamed",
            &format!("{issue} ca -extfile named -out listed/without-ca"),
            &format!("{issue} ca -extfile unnamed -out unknown"),
            &format!("{issue} listed/no-ca -extfile named -out from-server"),
            &format!("{issue} listed/ca -extfile unnamed -out common-name"),
            &format!("{issue} listed/ca -out without-extensions"),
            &format!("{issue} listed/ca -extfile named -sha1 -out sha1"),
        ] {
            let output = files.openssl(line).output()?;
            ensure!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        }
        Ok(Some(files))
    }

    fn openssl(&self, line: &str) -> Command {
        let mut command = Command::new("openssl");
        command.args(line.split(' ')).current_dir(self.0.path());
        command
    }

    fn certificate(&self, name: &str, key: &str) -> Result<Certificate> {
        Certificate::read(&self.0.path().join(name), &self.0.path().join(key))
    }

    async fn keyraft(&self) -> Result<Keyraft> {
        in_process(&[&format!("--truststore-paths={}", self.0.path().join("listed").display())]).await
    }
}

/// An administrator, whose connection tests return the text of their result.
struct Tester<'a> {
    realm: &'a Realm<'a>,
    console: Console,
}

impl Tester<'_> {
    async fn https(&self, port: u16) -> Result<String> {
        let keyraft = self.realm.keyraft();
        let url = format!("https://localhost:{port}");
        let webhook = json!({"name": "a", "url": url, "types": ["*"], "enabled": false});
        let id = self.realm.create("/webhooks", webhook).await?;
        let tested =
            keyraft.admin(Method::POST, &self.realm.path(&format!("/webhooks/{id}/test")), None).await?;
        Ok(tested.json::<Value>().await?.to_string())
    }

    async fn smtp(&mut self, port: u16, security: &str) -> Result<String> {
        let settings =
            json!({"host": "localhost", "port": port.to_string(), "from": "a@b.example", security: "true"});
        self.realm.change(json!({"smtpServer": settings})).await?;
        Ok(self.console.try_submit("settings/email/test", &[]).await?.text())
    }

    async fn ldap(&mut self, ldap: &OpenLdap, url: &str) -> Result<String> {
        let settings = json!({"connectionUrl": url.replace("127.0.0.1", "localhost"), "enabled": "false"});
        let id = self.realm.create("/components", ldap.provider(&settings)).await?;
        Ok(self.console.submit(&format!("user-federation/{id}/test"), &[]).await?.text())
    }
}

/// Answers one HTTPS request, and returns the port.
async fn serve(certificate: &Certificate) -> Result<u16> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let acceptor = certificate.acceptor()?;
    let port = listener.local_addr()?.port();
    tokio::spawn(async move {
        let mut stream = acceptor.accept(listener.accept().await?.0).await?;
        stream.read_u8().await?;
        stream.write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n").await?;
        stream.read_to_end(&mut Vec::new()).await
    });
    Ok(port)
}

#[tokio::test]
async fn ldap_smtp_and_https_accept_the_same_certificates_and_explain_refusals() -> Result<()> {
    let (Some(files), Some(mut ldap)) = (Files::new()?, OpenLdap::start().await?) else { return Ok(()) };
    ldap.person("alice")?;
    let keyraft = files.keyraft().await?;
    let realm = keyraft.realm("trust", json!({})).await?;
    let mut tester = Tester { realm: &realm, console: Console::of(&realm).await? };

    for (name, refusal) in [
        ("listed/self-signed", None),
        ("listed/without-ca", None),
        ("common-name", None),
        ("without-extensions", None),
        ("self-signed", Some("add this very certificate to truststore.paths")),
        ("listed/misnamed", Some("does not name this host")),
        ("unknown", Some("not from a trusted CA")),
        ("from-server", Some("not from a trusted CA")),
        ("sha1", Some("such as SHA-1")),
    ] {
        let certificate = files.certificate(name, "key.pem")?;
        certificate.write_all(ldap.authority().parent().context("no folder")?)?;
        ldap.restart().await?;
        let ssl = Mailbox::start_wrapped(&certificate).await?;
        let starttls = Mailbox::start_with_offer(&certificate).await?;
        for (result, success) in [
            (tester.ldap(&ldap, &ldap.tls_url()).await?, "Every step succeeded"),
            (tester.smtp(ssl.port(), "ssl").await?, "accepted a test email"),
            (tester.smtp(starttls.port(), "starttls").await?, "accepted a test email"),
            (tester.https(serve(&certificate).await?).await?, "delivered"),
        ] {
            assert!(result.contains(refusal.unwrap_or(success)), "{name}: {result}");
        }
        assert!(refusal.is_none_or(|words| keyraft.whole_log().contains(words)), "{name}");
    }
    Ok(())
}

#[crate::ci_test]
async fn listed_certificate_is_trusted_only_with_its_key() -> Result<()> {
    let Some(files) = Files::new()? else { return Ok(()) };
    let keyraft = files.keyraft().await?;
    let realm = keyraft.realm("keyless", json!({})).await?;
    let tester = Tester { realm: &realm, console: Console::of(&realm).await? };

    for (key, expected) in [("key.pem", "delivered"), ("ca.key", "a signature of the server")] {
        let read = || files.certificate("listed/self-signed", key);
        for certificate in [read()?, read()?.only_tls12()] {
            let result = tester.https(serve(&certificate).await?).await?;
            assert!(result.contains(expected), "{key}: {result}");
        }
    }
    Ok(())
}

#[crate::ci_test]
async fn tls_refusals_by_the_server_are_explained() -> Result<()> {
    let (Some(files), Some(ldap)) = (Files::new()?, OpenLdap::start().await?) else { return Ok(()) };
    let keyraft = files.keyraft().await?;
    let clear = Mailbox::start().await?;
    let realm = keyraft.realm("refusals", json!({})).await?;
    let mut tester = Tester { realm: &realm, console: Console::of(&realm).await? };
    let mut cases =
        vec![(clear.port(), "does not answer with TLS"), (ldap.port(), "closed the connection during")];
    let mut servers = Vec::new();
    for (options, expected) in [
        (
            "-tls1_2 -cipher ECDHE-RSA-AES128-SHA256:AES128-GCM-SHA256",
            "shares no TLS version or cipher suite",
        ),
        ("-Verify 1", "requires a TLS client certificate"),
    ] {
        let port = free_port()?;
        let line =
            format!("s_server -www -accept 127.0.0.1:{port} -cert listed/self-signed -key key.pem {options}");
        let mut server = Child::start("openssl", Child::folder("openssl")?, &mut files.openssl(&line))?;
        server.wait_until(async move || TcpStream::connect(("127.0.0.1", port)).await.is_ok()).await?;
        servers.push(server);
        cases.push((port, expected));
    }

    for (port, expected) in cases {
        let mut results = vec![tester.smtp(port, "ssl").await?];
        // A client that writes first may see the reset of the connection instead of this late alert.
        if !expected.contains("client certificate") {
            results.push(tester.https(port).await?);
            results.push(tester.ldap(&ldap, &format!("ldaps://localhost:{port}")).await?);
        }
        assert!(results.iter().all(|result| result.contains(expected)), "{expected}: {results:#?}");
    }
    assert!(tester.smtp(clear.port(), "starttls").await?.contains("does not offer STARTTLS"));
    assert!(clear.all().is_empty());
    Ok(())
}

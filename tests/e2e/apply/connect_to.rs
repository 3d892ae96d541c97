//! `--connect-to`, with which the chart's test reaches the Service under the public name.

use anyhow::Result;
use keyraft_harness::{Certificate, free_port};

use crate::operations::start_and_stop::{Folder, Server, binary};

#[tokio::test]
async fn apply_connects_to_another_host_and_verifies_the_servers_name() -> Result<()> {
    let folder = Folder::new()?;
    let certificate = Certificate::new()?;
    let port = free_port()?.to_string();
    certificate.write_all(folder.path())?;
    let authority = certificate.write_authority(folder.path())?;
    let [chain, key, file] = ["certificate.pem", "key.pem", "realm.json"]
        .map(|name| folder.path().join(name).display().to_string());
    std::fs::write(&file, r#"{ "realm": "master", "enabled": true }"#)?;
    let settings = [
        ("KC_BOOTSTRAP_ADMIN_PASSWORD", "admin"),
        ("KC_HTTPS_PORT", &port),
        ("KC_HTTPS_CERTIFICATE_FILE", &chain),
        ("KC_HTTPS_CERTIFICATE_KEY_FILE", &key),
    ];
    let server = Server::start(&folder, &settings).await?;

    for (url, is_accepted) in [
        (server.base.replace("localhost", "id.test"), true),
        (format!("https://localhost:{port}"), true),
        (format!("https://id.test:{port}"), false),
    ] {
        let output = binary()
            .args(["apply", "--dry-run", "--file", &file, "--server", &url])
            .args(["--connect-to=localhost", "--password:env=PASSWORD"])
            .env("PASSWORD", "admin")
            .env("SSL_CERT_FILE", &authority)
            .output()?;
        assert_eq!(output.status.success(), is_accepted, "{url}: {output:?}");
        assert!(is_accepted || String::from_utf8_lossy(&output.stderr).contains("certificate"), "{output:?}");
    }
    Ok(())
}

//! `openid-client` with mutual TLS (RFC 8705): directly, and through nginx.

use std::{
    path::PathBuf,
    process::Command,
    sync::{Mutex, PoisonError},
};

use anyhow::Result;
use keyraft_harness::{Child, Keyraft, find_program, free_port, skip};
use serde_json::json;

use crate::KEYRAFT;
use crate::openid_client::program;
use crate::script::Script;

/// The application, with the certificates that it has made.
struct Application {
    script: Script,
    folder: PathBuf,
}

impl Application {
    fn start() -> Result<Option<Self>> {
        // Each start copies the program, which another test's Node must not be reading.
        static STARTING: Mutex<()> = Mutex::new(());
        let _starting = STARTING.lock().unwrap_or_else(PoisonError::into_inner);
        if find_program("openssl").is_none() {
            skip("openssl is not installed");
            return Ok(None);
        }
        let Some(mut script) = program("openid_client_mtls.js")? else { return Ok(None) };
        let folder = Child::folder("mtls")?;
        script.say(&json!({ "folder": folder }))?;
        script.hear()?;
        Ok(Some(Self { script, folder }))
    }

    fn file(&self, name: &str) -> String {
        self.folder.join(name).display().to_string()
    }

    /// Starts a server that trusts the CA and has its public URL at this port.
    async fn server(&self, port: u16, more: &[(&str, &str)]) -> Result<Keyraft> {
        let url = format!("https://localhost:{port}");
        let ca = self.file("ca.crt");
        let settings = [("KC_HOSTNAME", url.as_str()), ("KC_HTTPS_TRUST_STORE_FILE", ca.as_str())];
        Keyraft::start_with(KEYRAFT, &["start-dev"], &[settings.as_slice(), more].concat()).await
    }

    /// Like [`Self::server`], with HTTPS.
    async fn tls_server(&self, port: u16, more: (&str, &str)) -> Result<Keyraft> {
        let text = port.to_string();
        let certificate = self.file("server.crt");
        let key = self.file("server.key");
        let settings = [
            ("KC_HTTPS_PORT", text.as_str()),
            ("KC_HTTPS_CERTIFICATE_FILE", certificate.as_str()),
            ("KC_HTTPS_CERTIFICATE_KEY_FILE", key.as_str()),
            more,
        ];
        self.server(port, &settings).await
    }

    /// Runs the application's checks. `alias` is the port of the endpoint aliases.
    fn run(&mut self, keyraft: &Keyraft, (port, alias): (u16, u16), required: bool) -> Result<()> {
        let administrator = keyraft.administrator();
        self.script.say(&json!({
            "url": format!("https://localhost:{port}"), "alias": format!("https://localhost:{alias}"),
            "required": required, "administrator": { "username": administrator.name, "password": administrator.password },
        }))?;
        assert_eq!(self.script.hear()?, "done");
        Ok(std::fs::remove_dir_all(&self.folder)?)
    }
}

#[tokio::test]
async fn openid_client_uses_mtls_on_a_port_of_its_own() -> Result<()> {
    let Some(mut application) = Application::start()? else { return Ok(()) };
    let port = free_port()?;
    let alias = free_port()?;
    let keyraft = application.tls_server(port, ("KEYRAFT_MTLS_PORT", &alias.to_string())).await?;
    application.run(&keyraft, (port, alias), false)
}

#[tokio::test]
async fn required_mtls_admits_only_trusted_certificates() -> Result<()> {
    let Some(mut application) = Application::start()? else { return Ok(()) };
    let port = free_port()?;
    let keyraft = application.tls_server(port, ("KC_HTTPS_CLIENT_AUTH", "required")).await?;
    application.run(&keyraft, (port, port), true)
}

#[tokio::test]
async fn openid_client_uses_mtls_through_nginx() -> Result<()> {
    let Some(nginx) = find_program("nginx") else {
        skip("nginx is not installed");
        return Ok(());
    };
    let Some(mut application) = Application::start()? else { return Ok(()) };
    let settings = [
        ("KC_SPI_X509CERT_LOOKUP__PROVIDER", "nginx"),
        ("KC_SPI_X509CERT_LOOKUP__NGINX__SSL_CLIENT_CERT", "ssl-client-cert"),
    ];
    let port = free_port()?;
    let folder = Child::folder("mtls-nginx")?;
    let keyraft = application.server(port, &settings).await?;
    let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let paths = paths.map(|name| format!("{name}_temp_path {name};")).concat();
    let certificate = application.file("server.crt");
    let key = application.file("server.key");
    let upstream = keyraft.url();
    let text = format!(
        "daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {paths} server {{
           listen 127.0.0.1:{port} ssl; ssl_certificate {certificate}; ssl_certificate_key {key};
           ssl_verify_client optional_no_ca; proxy_buffer_size 32k; proxy_buffers 8 32k;
           location / {{ proxy_pass {upstream}; proxy_set_header ssl-client-cert $ssl_client_escaped_cert; }} }} }}"
    );
    std::fs::write(folder.join("nginx.conf"), text)?;
    let mut command = Command::new(nginx);
    command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(&folder);
    let mut proxy = Child::start("nginx", folder, &mut command)?;
    proxy.wait_until(async || tokio::net::TcpStream::connect(("127.0.0.1", port)).await.is_ok()).await?;
    application.run(&keyraft, (port, port), false)
}

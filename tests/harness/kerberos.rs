//! An MIT Kerberos KDC on loopback, and `curl` as its client.

use std::{
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};

use crate::{child::Child, ports::free_port, skip::skip, tools::find_program};

/// The realm of every [`MitKdc`].
pub const REALM: &str = "EXAMPLE.TEST";
/// The service principal whose keys are in [`MitKdc::keytab`].
pub const SERVICE: &str = "HTTP/localhost@EXAMPLE.TEST";
/// MIT's names of the encryption types 17 to 20.
pub const ENCRYPTION_TYPES: [&str; 4] = ["aes128-sha1", "aes256-sha1", "aes128-sha2", "aes256-sha2"];

/// Returns the component of a `kerberos` provider, for `POST /components`. `settings` is a flat object of strings.
pub fn provider(settings: &Value) -> Value {
    let mut component = crate::ldap::component(&Value::Null, settings);
    (component["name"], component["providerId"]) = ("tickets".into(), "kerberos".into());
    component
}

/// A running KDC, which ends with the value. Its programs read no configuration of the system.
#[derive(Debug)]
pub struct MitKdc {
    child: Child,
}

impl MitKdc {
    /// Starts a KDC under `KEYRAFT_TEST_FULL`. Otherwise, or if it is not installed, returns `None`.
    ///
    /// # Errors
    /// As [`MitKdc::start`].
    pub async fn if_full() -> Result<Option<Self>> {
        if std::env::var_os("KEYRAFT_TEST_FULL").is_none() {
            skip("slow; `cargo xtask test --full` runs it");
            return Ok(None);
        }
        if ["krb5kdc", "kadmin.local", "kinit", "curl"].into_iter().any(|name| find_program(name).is_none()) {
            skip("MIT Kerberos is missing (on Debian: krb5-kdc krb5-admin-server krb5-user curl)");
            return Ok(None);
        }
        Self::start().await.map(Some)
    }

    /// Starts a KDC that knows only [`SERVICE`].
    ///
    /// # Errors
    /// A program is missing or fails.
    pub async fn start() -> Result<Self> {
        let folder = Child::folder("kdc")?;
        let port = free_port()?;
        let path = folder.display();
        let types = ENCRYPTION_TYPES.join(" ");
        let settings = format!(
            "[libdefaults]\ndefault_realm = {REALM}\ndns_lookup_kdc = false\ndns_lookup_realm = false\nrdns = false\n\
             dns_canonicalize_hostname = false\nqualify_shortname = \"\"\nudp_preference_limit = 1\n\
             [kdcdefaults]\nkdc_listen = 127.0.0.1:{port}\nkdc_tcp_listen = 127.0.0.1:{port}\n\
             [realms]\n{REALM} = {{\nkdc = 127.0.0.1:{port}\ndatabase_name = {path}/principal\n\
             key_stash_file = {path}/stash\nsupported_enctypes = {types}\n}}\n[logging]\ndefault = STDERR\n"
        );
        std::fs::write(folder.join("krb5.conf"), settings)?;
        run(command(&folder, "kdb5_util")?.args(["create", "-s", "-P", "master password"]))?;
        let mut server = command(&folder, "krb5kdc")?;
        let mut kdc = Self { child: Child::start("krb5kdc", folder, server.arg("-n"))? };
        kdc.admin(&["addprinc", "-randkey", SERVICE])?;
        kdc.admin(&["ktadd", "-k", &kdc.keytab(), SERVICE])?;
        kdc.child.wait_until(async || TcpStream::connect(("127.0.0.1", port)).is_ok()).await?;
        Ok(kdc)
    }

    /// The path of its `krb5.conf`, for `KRB5_CONFIG`.
    pub fn config(&self) -> String {
        self.file("krb5.conf")
    }

    /// The path of the service's keytab.
    pub fn keytab(&self) -> String {
        self.file("http.keytab")
    }

    /// The path of a file that goes away with the KDC.
    pub fn file(&self, name: &str) -> String {
        self.child.path().join(name).display().to_string()
    }

    /// The settings that a `kerberos` or `ldap` provider needs for this KDC, as a flat object.
    pub fn settings(&self) -> Value {
        json!({ "kerberosRealm": REALM, "serverPrincipal": SERVICE, "keyTab": self.keytab() })
    }

    /// Runs a command of `kadmin.local`.
    ///
    /// # Errors
    /// It fails.
    pub fn admin(&self, arguments: &[&str]) -> Result<()> {
        run(command(self.child.path(), "kadmin.local")?.args(arguments)).map(drop)
    }

    /// Adds a principal that needs pre-authentication.
    ///
    /// # Errors
    /// It exists.
    pub fn add_user(&self, name: &str, password: &str) -> Result<()> {
        self.admin(&["addprinc", "-pw", password, "+requires_preauth", name])
    }

    /// Signs a principal in for the following calls of [`MitKdc::curl`].
    ///
    /// # Errors
    /// The KDC refuses.
    pub fn kinit(&self, name: &str, password: &str) -> Result<()> {
        let input = self.file("password");
        std::fs::write(&input, format!("{password}\n"))?;
        let mut kinit = command(self.child.path(), "kinit")?;
        run(kinit.arg(name).stdin(Stdio::from(std::fs::File::open(input)?))).map(drop)
    }

    /// Requests a URL of `localhost` with `curl --negotiate`, and returns curl's trace of the headers.
    ///
    /// # Errors
    /// There is no response.
    pub fn curl(&self, url: &str) -> Result<String> {
        let mut curl = command(self.child.path(), "curl")?;
        let options = ["-q", "--silent", "--verbose", "--stderr", "-", "--noproxy", "*", "--max-time", "30"];
        run(curl.args(options).args(["--output", &self.file("page"), "--negotiate", "--user", ":", url]))
    }

    /// Kills the KDC. Its files remain.
    ///
    /// # Errors
    /// An operating system error.
    pub fn stop(&mut self) -> Result<()> {
        self.child.kill()
    }
}

fn command(folder: &Path, name: &str) -> Result<Command> {
    let program: PathBuf = find_program(name).with_context(|| format!("{name} is missing"))?;
    let mut command = Command::new(program);
    command.env("KRB5_CONFIG", folder.join("krb5.conf")).env("KRB5_KDC_PROFILE", folder.join("krb5.conf"));
    command.env("KRB5CCNAME", folder.join("tickets")).env("KRB5RCACHEDIR", folder);
    Ok(command)
}

fn run(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("starting {command:?}"))?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    ensure!(output.status.success(), "{command:?}: {text}{}", String::from_utf8_lossy(&output.stderr));
    Ok(text)
}

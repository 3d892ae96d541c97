//! A 389 Directory Server of one test.

use std::ops::Deref;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use super::OpenLdap;
use super::client::{LdapClient, succeeded};
use crate::{Child, find_program};

const URL: &str = "ldap://127.0.0.1:3890";
const MANAGER: &str = "cn=Directory Manager";
const MANAGER_PASSWORD: &str = "manager-password";
const SETUP: &str = "[general]\nfull_machine_name = localhost\nstrict_host_checking = False\nselinux = False\n\
    systemd = False\nstart = False\n[slapd]\ninstance_name = test\nport = 3890\nself_sign_cert = False\n\
    root_password = manager-password\n[backend-userroot]\nsuffix = dc=example,dc=test\ncreate_suffix_entry = True\n";

/// A running 389 DS with the branch [`OpenLdap::PEOPLE`], which ends with the value. It dereferences to its
/// administrator's [`LdapClient`].
#[derive(Debug)]
pub struct Ds389 {
    _child: Child,
    client: LdapClient,
}

impl Ds389 {
    /// Creates and starts an instance. Call it first: the test is run again in a network namespace, and this process gets
    /// `None` once that run has passed, or if the test is skipped.
    ///
    /// # Errors
    /// The server does not start, or the test fails in the namespace.
    pub async fn start() -> Result<Option<Self>> {
        if !super::namespace::enter("dscreate")? {
            return Ok(None);
        }
        let folder = Child::folder("389ds")?;
        create_instance(&folder)?;
        let mut command = Command::new(find_program("ns-slapd").context("ns-slapd is missing")?);
        command
            .arg("-D")
            .arg(folder.join("etc/dirsrv/slapd-test"))
            .arg("-i")
            .arg(folder.join("pid"))
            .args(["-d", "0"]);
        let mut child = Child::start("389ds", folder, &mut command)?;
        let client = LdapClient { url: URL.into(), dn: MANAGER.into(), password: MANAGER_PASSWORD.into() };
        child.wait_until(async || client.entry(OpenLdap::SUFFIX).is_ok()).await?;
        client.apply(&format!("dn: {}\nobjectClass: organizationalUnit\n", OpenLdap::PEOPLE))?;
        Ok(Some(Self { _child: child, client }))
    }

    /// Returns the component of a `WRITABLE` provider. `settings` overrides its configuration.
    pub fn provider(&self, settings: &Value) -> Value {
        let defaults = json!({
            "enabled": "true", "vendor": "rhds", "editMode": "WRITABLE", "connectionUrl": self.client.url,
            "bindDn": MANAGER, "bindCredential": MANAGER_PASSWORD, "usersDn": OpenLdap::PEOPLE, "pagination": "true",
        });
        super::component(&defaults, settings)
    }
}

impl Deref for Ds389 {
    type Target = LdapClient;

    fn deref(&self) -> &LdapClient {
        &self.client
    }
}

/// Runs `dscreate` with defaults that keep every file of the instance in `folder`.
fn create_instance(folder: &Path) -> Result<()> {
    for inner in ["share/dirsrv/inf", "etc/dirsrv", "etc/default", "etc/tmpfiles.d", "run/dirsrv"] {
        std::fs::create_dir_all(folder.join(inner))?;
    }
    let mut copy = Command::new("cp");
    succeeded(
        &copy
            .args(["-r", "/etc/dirsrv/config", "/etc/dirsrv/schema"])
            .arg(folder.join("etc/dirsrv"))
            .output()?,
    )?;
    let relocate = |line: &str| match line.split_once(" = ") {
        Some(("with_systemd", _)) => "with_systemd = 0".to_owned(),
        Some((key @ ("user" | "group"), _)) => format!("{key} = root"),
        Some((key, path))
            if key == "inst_dir"
                || ["/etc", "/var", "/run", "/dev"].iter().any(|at| path.starts_with(at)) =>
        {
            format!("{key} = {}{path}", folder.display())
        }
        _ => line.to_owned(),
    };
    let defaults: Vec<_> =
        std::fs::read_to_string("/usr/share/dirsrv/inf/defaults.inf")?.lines().map(relocate).collect();
    std::fs::write(folder.join("share/dirsrv/inf/defaults.inf"), defaults.join("\n"))?;
    std::fs::write(folder.join("setup.inf"), SETUP)?;
    let mut create = Command::new(find_program("dscreate").context("dscreate is missing")?);
    succeeded(&create.env("PREFIX", folder).arg("from-file").arg(folder.join("setup.inf")).output()?)
}

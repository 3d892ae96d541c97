//! A Samba domain controller of one test.

use std::fs::Permissions;
use std::ops::Deref;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use super::client::{LdapClient, line, succeeded};
use crate::{Certificate, Child, find_program};

const URL: &str = "ldaps://127.0.0.1";
const ADMINISTRATOR: &str = "Administrator@ad.example.test";
const ADMINISTRATOR_PASSWORD: &str = "Admin-password-1";

/// A running Active Directory, which ends with the value. It dereferences to its administrator's [`LdapClient`].
#[derive(Debug)]
pub struct Samba {
    child: Child,
    client: LdapClient,
}

impl Samba {
    /// The domain's naming context.
    pub const SUFFIX: &str = "DC=ad,DC=example,DC=test";
    /// The parent of users.
    pub const PEOPLE: &str = "OU=People,DC=ad,DC=example,DC=test";
    /// The password of the users that [`Samba::person`] adds.
    pub const PASSWORD: &str = "Directory-password-1";

    /// Provisions and starts a domain. Call it first: the test is run again in a network namespace, and this process gets
    /// `None` once that run has passed, or if the test is skipped.
    ///
    /// # Errors
    /// The server does not start, or the test fails in the namespace.
    pub async fn start() -> Result<Option<Self>> {
        if !super::namespace::enter("samba")? {
            return Ok(None);
        }
        let folder = Child::folder("samba")?;
        Certificate::new()?.write_all(&folder)?;
        std::fs::set_permissions(folder.join("key.pem"), Permissions::from_mode(0o600))?;
        succeeded(&provision(&folder).output()?)?;
        let mut command = Command::new(find_program("samba").context("samba is missing")?);
        command.arg("-s").arg(folder.join("etc/smb.conf")).args(["-i", "-M", "single"]);
        // By default, the previous password works for another hour. Provisioning does not keep this option.
        command.arg("--option=old password allowed period=0");
        let mut child = Child::start("samba", folder, &mut command)?;
        let client =
            LdapClient { url: URL.into(), dn: ADMINISTRATOR.into(), password: ADMINISTRATOR_PASSWORD.into() };
        child.wait_until(async || client.entry(Self::SUFFIX).is_ok()).await?;
        client.apply(&format!("dn: {}\nobjectClass: organizationalUnit\n", Self::PEOPLE))?;
        Ok(Some(Self { child, client }))
    }

    /// The PEM file of the CA that signed the server's certificate.
    pub fn authority(&self) -> PathBuf {
        self.child.path().join("authority.pem")
    }

    /// Returns the component of a `WRITABLE` provider for the whole domain. `settings` overrides its configuration.
    pub fn provider(&self, settings: &Value) -> Value {
        let defaults = json!({
            "enabled": "true", "vendor": "ad", "editMode": "WRITABLE", "connectionUrl": self.client.url,
            "authType": "simple", "bindDn": ADMINISTRATOR, "bindCredential": ADMINISTRATOR_PASSWORD,
            "usersDn": Self::SUFFIX, "relativeCreateDn": "OU=People", "searchScope": "2", "pagination": "true",
            "userObjectClasses": "person, organizationalPerson, user", "usernameLDAPAttribute": "sAMAccountName",
            "rdnLDAPAttribute": "cn", "uuidLDAPAttribute": "objectGUID",
        });
        super::component(&defaults, settings)
    }

    /// Adds an enabled user with [`Samba::PASSWORD`] and returns its DN.
    ///
    /// # Errors
    /// The server refuses.
    pub fn person(&self, name: &str) -> Result<String> {
        let dn = format!("CN={name},{}", Self::PEOPLE);
        let password: Vec<u8> =
            format!("\"{}\"", Self::PASSWORD).encode_utf16().flat_map(u16::to_le_bytes).collect();
        self.apply(&format!(
            "dn: {dn}\nobjectClass: user\nsAMAccountName: {name}\ngivenName: First\nsn: Last\n\
             mail: {name}@example.test\nuserAccountControl: 512\n{}",
            line("unicodePwd", password),
        ))?;
        Ok(dn)
    }
}

impl Deref for Samba {
    type Target = LdapClient;

    fn deref(&self) -> &LdapClient {
        &self.client
    }
}

fn provision(folder: &Path) -> Command {
    let folder = folder.display();
    let options = [
        "interfaces=127.0.0.1".to_owned(),
        "bind interfaces only=yes".to_owned(),
        "server services=ldap".to_owned(),
        format!("pid directory={folder}"),
        format!("ncalrpc dir={folder}/ncalrpc"),
        format!("log file={folder}/samba.log"),
        format!("tls keyfile={folder}/key.pem"),
        format!("tls certfile={folder}/certificate.pem"),
        format!("tls cafile={folder}/authority.pem"),
    ];
    let mut command = Command::new("samba-tool");
    command
        .args(["domain", "provision", "--configfile=/dev/null", "--realm=AD.EXAMPLE.TEST", "--domain=AD"])
        .args(["--host-name=dc", "--host-ip=127.0.0.1", "--server-role=dc", "--dns-backend=NONE"])
        .args([format!("--targetdir={folder}"), format!("--adminpass={ADMINISTRATOR_PASSWORD}")])
        .args(options.map(|option| format!("--option={option}")));
    command
}

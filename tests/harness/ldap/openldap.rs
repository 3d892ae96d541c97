//! A `slapd` of one test.

use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use serde_json::{Value, json};
use tokio::net::TcpStream;

use super::client::{LdapClient, line};
use crate::{Certificate, Child, find_program, free_port, skip};

const ROOT: &str = "cn=root,dc=example,dc=test";

/// A running `slapd` with empty branches for people and groups, which ends with the value. It dereferences to its
/// administrator's [`LdapClient`].
///
/// It has the schemas `core`, `cosine`, `inetorgperson` and `nis`, and maintains `memberOf`. The service account may
/// write everything, and gets at most 500 entries unless it pages. A password policy applies to the entries that name
/// one in `pwdPolicySubentry`.
#[derive(Debug)]
pub struct OpenLdap {
    child: Child,
    command: Command,
    client: LdapClient,
    ports: [u16; 2],
}

impl OpenLdap {
    /// The naming context.
    pub const SUFFIX: &str = "dc=example,dc=test";
    /// The parent of users.
    pub const PEOPLE: &str = "ou=people,dc=example,dc=test";
    /// The parent of groups.
    pub const GROUPS: &str = "ou=groups,dc=example,dc=test";
    /// The name of the service account.
    pub const BIND_DN: &str = "cn=service,dc=example,dc=test";
    /// The password of the service account.
    pub const BIND_PASSWORD: &str = "service-password";
    /// The password of the users that [`OpenLdap::person`] adds.
    pub const PASSWORD: &str = "directory-password";

    /// Starts a server. If `slapd` is not installed, reports the test as skipped and returns `None`.
    ///
    /// # Errors
    /// It does not start; the error carries its log.
    pub async fn start() -> Result<Option<Self>> {
        let Some(slapd) = find_program("slapd").filter(|_| find_program("ldapmodify").is_some()) else {
            skip("slapd is missing (on Debian: slapd ldap-utils)");
            return Ok(None);
        };
        let folder = Child::folder("slapd")?;
        let ports = [free_port()?, free_port()?];
        Certificate::new()?.write_all(&folder)?;
        std::fs::write(folder.join("slapd.conf"), configuration(&folder))?;
        let url = format!("ldap://127.0.0.1:{}", ports[0]);
        let mut command = Command::new(slapd);
        command.arg("-f").arg(folder.join("slapd.conf"));
        command.args(["-d", "stats", "-h", &format!("{url} ldaps://127.0.0.1:{}", ports[1])]);
        let child = Child::start("slapd", folder, &mut command)?;
        let client = LdapClient { url, dn: ROOT.to_owned(), password: "root-password".to_owned() };
        let mut server = Self { child, command, client, ports };
        server.wait().await?;
        server.apply(&format!(
            "dn: {}\nobjectClass: domain\n\n\
             dn: {}\nobjectClass: organizationalUnit\n\n\
             dn: {}\nobjectClass: organizationalUnit\n\n\
             dn: {}\nobjectClass: person\nsn: service\nuserPassword: {}\n",
            Self::SUFFIX,
            Self::PEOPLE,
            Self::GROUPS,
            Self::BIND_DN,
            Self::BIND_PASSWORD,
        ))?;
        Ok(Some(server))
    }

    /// The `ldap://` URL, which also offers `StartTLS`.
    pub fn url(&self) -> &str {
        &self.client.url
    }

    /// The `ldaps://` URL.
    pub fn tls_url(&self) -> String {
        format!("ldaps://127.0.0.1:{}", self.ports[1])
    }

    /// The port of [`OpenLdap::url`].
    pub fn port(&self) -> u16 {
        self.ports[0]
    }

    /// The PEM file of the CA that signed the server's certificate.
    pub fn authority(&self) -> PathBuf {
        self.child.path().join("authority.pem")
    }

    /// Returns the component of a `READ_ONLY` provider that imports users, for `POST /components`. `settings` is a flat
    /// object that overrides its configuration; `null` removes a key.
    pub fn provider(&self, settings: &Value) -> Value {
        let defaults = json!({
            "enabled": "true", "vendor": "other", "editMode": "READ_ONLY", "importEnabled": "true",
            "connectionUrl": self.url(), "authType": "simple",
            "bindDn": Self::BIND_DN, "bindCredential": Self::BIND_PASSWORD,
            "usersDn": Self::PEOPLE, "userObjectClasses": "inetOrgPerson, organizationalPerson",
            "usernameLDAPAttribute": "uid", "rdnLDAPAttribute": "uid", "uuidLDAPAttribute": "entryUUID",
            "searchScope": "1", "pagination": "true",
        });
        super::component(&defaults, settings)
    }

    /// The DN of the user `name`, which must need no escaping.
    pub fn person_dn(name: &str) -> String {
        format!("uid={name},{}", Self::PEOPLE)
    }

    /// Returns the LDIF of a user with [`OpenLdap::PASSWORD`], the `cn` and `givenName` `First`, the `sn` `Last` and the
    /// address `NAME@example.test`. Records can be concatenated.
    pub fn person_ldif(name: &str) -> String {
        format!(
            "{}objectClass: inetOrgPerson\ncn: First\ngivenName: First\nsn: Last\n{}userPassword: {}\n\n",
            line("dn", Self::person_dn(name)),
            line("mail", format!("{name}@example.test")),
            Self::PASSWORD,
        )
    }

    /// Adds the user of [`OpenLdap::person_ldif`] and returns its DN.
    ///
    /// # Errors
    /// The server refuses.
    pub fn person(&self, name: &str) -> Result<String> {
        self.apply(&Self::person_ldif(name))?;
        Ok(Self::person_dn(name))
    }

    /// Adds a `groupOfNames` with those member DNs, or with Keycloak's placeholder, and returns its DN.
    ///
    /// # Errors
    /// The server refuses.
    pub fn group(&self, name: &str, members: &[&str]) -> Result<String> {
        let dn = format!("cn={name},{}", Self::GROUPS);
        let members = if members.is_empty() { &["cn=empty-membership-placeholder"] } else { members };
        let lines: Vec<String> = members.iter().map(|member| line("member", member)).collect();
        self.apply(&format!("{}objectClass: groupOfNames\n{}", line("dn", &dn), lines.concat()))?;
        Ok(dn)
    }

    /// Stops the server, which closes its connections. Its data stays.
    ///
    /// # Errors
    /// It does not end.
    pub async fn stop(&mut self) -> Result<()> {
        self.child.terminate().await
    }

    /// Starts the server again on the same ports and data, stopping it first if it runs.
    ///
    /// # Errors
    /// It does not start.
    pub async fn restart(&mut self) -> Result<()> {
        if !self.child.has_ended()? {
            self.stop().await?;
        }
        self.child.start_again(&mut self.command)?;
        self.wait().await
    }

    /// Pauses or resumes the server. While paused, it accepts connections and answers nothing.
    ///
    /// # Errors
    /// An operating system error.
    pub fn freeze(&self, still: bool) -> Result<()> {
        self.child.freeze(still)
    }

    /// The server's log, with lines such as `BIND dn="…" method=128` and `SRCH base="…" … filter="…"`.
    pub fn log(&self) -> String {
        self.child.whole_log()
    }

    async fn wait(&mut self) -> Result<()> {
        let port = self.ports[1];
        self.child.wait_until(async move || TcpStream::connect(("127.0.0.1", port)).await.is_ok()).await
    }
}

impl Deref for OpenLdap {
    type Target = LdapClient;

    fn deref(&self) -> &LdapClient {
        &self.client
    }
}

impl Drop for OpenLdap {
    fn drop(&mut self) {
        // A paused server would not react to a request to end. One that has ended needs no signal.
        let _ = self.child.kill();
    }
}

fn configuration(folder: &Path) -> String {
    let folder = folder.display();
    let suffix = OpenLdap::SUFFIX;
    let service = OpenLdap::BIND_DN;
    // `bind_anon_dn` makes a bind with an empty password succeed, as it does in Active Directory.
    format!(
        r#"include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
include /etc/ldap/schema/nis.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload memberof
moduleload ppolicy
threads 4
allow bind_anon_dn
sizelimit size=500 size.prtotal=unlimited
TLSCertificateFile {folder}/certificate.pem
TLSCertificateKeyFile {folder}/key.pem
database mdb
directory {folder}
maxsize 1073741824
dbnosync
suffix "{suffix}"
rootdn "{ROOT}"
rootpw root-password
index objectClass,uid,mail,entryUUID,member eq
access to attrs=userPassword by dn.exact="{service}" write by self write by * auth
access to * by dn.exact="{service}" write by * read
overlay memberof
memberof-refint true
overlay ppolicy
"#
    )
}

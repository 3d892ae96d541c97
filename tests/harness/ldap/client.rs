//! Reads and changes a directory with `ldapsearch` and its siblings, independently of the server under test.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::process::{Command, Output, Stdio};

use anyhow::{Context as _, Result, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The attributes of an entry, named as the server spells them, and its `dn`. Binary values stay in base64.
pub type Attributes = BTreeMap<String, Vec<String>>;

const NO_SUCH_OBJECT: i32 = 32;
const INVALID_CREDENTIALS: i32 = 49;

/// The administrator of a directory.
#[derive(Clone, Debug)]
pub struct LdapClient {
    pub(super) url: String,
    pub(super) dn: String,
    pub(super) password: String,
}

impl LdapClient {
    /// Applies LDIF. Records without a `changetype` are added.
    ///
    /// # Errors
    /// The server refuses a record.
    pub fn apply(&self, ldif: &str) -> Result<()> {
        let mut command = self.command("ldapmodify", &self.dn, &self.password);
        let mut process =
            command.arg("-a").stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
        let written = process.stdin.take().context("ldapmodify has no input")?.write_all(ldif.as_bytes());
        succeeded(&process.wait_with_output()?)?;
        Ok(written?)
    }

    /// Replaces the values of an attribute; no values remove it.
    ///
    /// # Errors
    /// The server refuses.
    pub fn replace(&self, dn: &str, attribute: &str, values: &[&str]) -> Result<()> {
        let lines: Vec<String> = values.iter().map(|value| line(attribute, value)).collect();
        self.apply(&format!("{}changetype: modify\nreplace: {attribute}\n{}", line("dn", dn), lines.concat()))
    }

    /// Deletes an entry.
    ///
    /// # Errors
    /// The server refuses.
    pub fn delete(&self, dn: &str) -> Result<()> {
        self.apply(&format!("{}changetype: delete\n", line("dn", dn)))
    }

    /// Returns an entry with its operational attributes, if it exists.
    ///
    /// # Errors
    /// The search fails.
    pub fn entry(&self, dn: &str) -> Result<Option<Attributes>> {
        Ok(self.find(dn, "base", "(objectClass=*)")?.pop())
    }

    /// Returns the values of an attribute; none if the entry lacks it.
    ///
    /// # Errors
    /// The entry does not exist.
    pub fn values(&self, dn: &str, attribute: &str) -> Result<Vec<String>> {
        let entry = self.entry(dn)?.with_context(|| format!("{dn} does not exist"))?;
        let found = entry.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(attribute));
        Ok(found.map_or_default(|(_, values)| values))
    }

    /// Returns the entries at and below `base` that match.
    ///
    /// # Errors
    /// The search fails.
    pub fn search(&self, base: &str, filter: &str) -> Result<Vec<Attributes>> {
        self.find(base, "sub", filter)
    }

    /// Whether a bind with that name and password succeeds.
    ///
    /// # Errors
    /// It fails for another reason than the credentials.
    pub fn accepts(&self, dn: &str, password: &str) -> Result<bool> {
        let output =
            self.command("ldapsearch", dn, password).args(["-b", "", "-s", "base", "1.1"]).output()?;
        if output.status.code() == Some(INVALID_CREDENTIALS) {
            return Ok(false);
        }
        succeeded(&output).map(|()| true)
    }

    fn find(&self, base: &str, scope: &str, filter: &str) -> Result<Vec<Attributes>> {
        let output = self
            .command("ldapsearch", &self.dn, &self.password)
            .args(["-LLL", "-o", "ldif-wrap=no", "-b", base, "-s", scope, filter, "*", "+"])
            .output()?;
        if output.status.code() == Some(NO_SUCH_OBJECT) {
            return Ok(Vec::new());
        }
        succeeded(&output)?;
        let text = String::from_utf8(output.stdout)?;
        text.split("\n\n").filter(|record| record.starts_with("dn:")).map(parse).collect()
    }

    fn command(&self, program: &str, dn: &str, password: &str) -> Command {
        let mut command = Command::new(program);
        // The server is the test's own, on loopback.
        command.env("LDAPTLS_REQCERT", "never").args(["-x", "-H", &self.url, "-D", dn, "-w", password]);
        command
    }
}

/// Returns a line of LDIF that is valid for any value.
pub(super) fn line(attribute: &str, value: impl AsRef<[u8]>) -> String {
    format!("{attribute}:: {}\n", STANDARD.encode(value))
}

fn parse(record: &str) -> Result<Attributes> {
    let mut attributes = Attributes::new();
    for line in record.lines().filter(|line| !line.starts_with('#')) {
        let Some((name, value)) = line.split_once(':') else { bail!("not a line of LDIF: {line}") };
        let value = match value.strip_prefix(": ") {
            Some(encoded) => String::from_utf8(STANDARD.decode(encoded)?).unwrap_or_else(|_| encoded.into()),
            None => value.trim_start().to_owned(),
        };
        attributes.entry(name.to_owned()).or_default().push(value);
    }
    Ok(attributes)
}

pub(super) fn succeeded(output: &Output) -> Result<()> {
    ensure!(output.status.success(), "{}: {}", output.status, String::from_utf8_lossy(&output.stderr));
    Ok(())
}

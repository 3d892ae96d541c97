//! The LDAP directory behind the exchanges of `data/federation.jsonl`.

use anyhow::Result;
use keyraft_harness::{find_program, ldap::OpenLdap};

/// The areas that are left out without a directory.
pub(crate) const AREAS: [&str; 2] = ["ldap", "ldap-settings"];

/// Starts a directory with four people and two groups; `None` if `slapd` is not installed.
pub(crate) async fn start() -> Result<Option<OpenLdap>> {
    let directory = if find_program("slapd").is_some() { OpenLdap::start().await? } else { None };
    let Some(directory) = directory else {
        crate::say("SKIPPED: the LDAP exchanges: slapd is missing");
        return Ok(None);
    };
    let ann = directory.person("ann")?;
    let ben = directory.person("ben")?;
    directory.person("cara")?;
    directory.person("Dan")?;
    directory.group("staff", &[&ann, &ben])?;
    directory.group("admins", &[&ann])?;
    Ok(Some(directory))
}

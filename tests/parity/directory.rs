//! The LDAP directory behind the exchanges of `data/federation.jsonl`.

use anyhow::{Context as _, Result};
use keyraft_harness::ldap::OpenLdap;

/// Starts a directory with four people and two groups.
pub(crate) async fn start() -> Result<OpenLdap> {
    let directory = OpenLdap::start().await?.context("the recorded exchanges need slapd")?;
    let (ann, ben) = (directory.person("ann")?, directory.person("ben")?);
    directory.person("cara")?;
    directory.person("Dan")?;
    directory.group("staff", &[&ann, &ben])?;
    directory.group("admins", &[&ann])?;
    Ok(directory)
}

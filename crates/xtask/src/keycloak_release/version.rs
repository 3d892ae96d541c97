//! Parses Keycloak versions, and finds the one that Keyraft follows.

use std::{fmt, fs, str::FromStr};

use anyhow::{Context as _, Error, Result, bail};

use crate::command::root;

/// The file whose constant `KEYCLOAK_VERSION` is the version that the server reports.
const SERVER_INFO: &str = "crates/admin/src/server_info.rs";

/// The major, minor and patch number of a Keycloak release.
#[derive(Clone, Copy)]
pub(super) struct Version([u32; 3]);

impl Version {
    /// Returns the release that Keyraft follows.
    pub(super) fn followed() -> Result<Self> {
        let source = fs::read_to_string(root().join(SERVER_INFO))
            .with_context(|| format!("cannot read {SERVER_INFO}"))?;
        let constant = source.lines().find(|line| line.contains("const KEYCLOAK_VERSION:"));
        let version = constant.and_then(|line| line.split('"').nth(1));
        version
            .with_context(|| format!("{SERVER_INFO} lacks KEYCLOAK_VERSION: name a release with --from"))?
            .parse()
    }
}

impl FromStr for Version {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let numbers: Vec<_> = text.split('.').map(str::parse).collect();
        match numbers[..] {
            [Ok(major), Ok(minor), Ok(patch)] => Ok(Self([major, minor, patch])),
            _ => bail!("a Keycloak version has three numbers, such as 26.8.2"),
        }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.0;
        write!(f, "{major}.{minor}.{patch}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_needs_three_numbers() {
        assert_eq!("26.10.0".parse::<Version>().unwrap().to_string(), "26.10.0");
        for malformed in
            ["", "26", "26.8", "26.8.", "26.8.2.1", "v26.8.2", "26.8.2:zip", "../26.8.2", "LATEST"]
        {
            assert!(malformed.parse::<Version>().is_err(), "{malformed}");
        }
    }

    #[test]
    fn followed_version_is_found_in_the_server_source() {
        Version::followed().unwrap();
    }
}

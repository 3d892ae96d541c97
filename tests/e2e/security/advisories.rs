//! Regression tests for the advisories of Keycloak and of other servers that no test of a feature covers.
//! `tests/advisories.toml` lists them all.

mod administration;
mod authorization;
mod clients;
mod embedded;
mod logins;
mod requests;
mod tokens;
mod weaknesses;

use std::path::Path;

use anyhow::{Context as _, Result};

use crate::{console::administrator, support::shop::Shop, tokens::eligibility::password_grant};

/// The access token of a new user with these admin roles.
pub(crate) async fn token_of(shop: &Shop<'_>, name: &str, roles: &[&str]) -> Result<String> {
    let person = administrator(shop.realm, name, roles).await?;
    Ok(password_grant(shop, &person, "openid").await?.text("access_token")?.to_owned())
}

#[test]
fn every_test_that_an_advisory_names_exists() -> Result<()> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let advisories: toml::Table = include_str!("../../advisories.toml").parse()?;
    for (id, advisory) in &advisories {
        let Some(test) = advisory.get("test").and_then(toml::Value::as_str) else {
            assert!(["not_built", "open", "untested"].iter().any(|key| advisory.get(key).is_some()), "{id}");
            continue;
        };
        let (file, name) = test.split_once("::").with_context(|| id.clone())?;
        assert!(std::fs::read_to_string(root.join(file))?.contains(&format!("fn {name}(")), "{id}: {test}");
    }
    Ok(())
}

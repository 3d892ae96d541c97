//! Reads the WebAuthn parameters of a page as its script does.

use anyhow::{Context as _, Result};
use serde_json::Value;
use url::Url;

use crate::{Answer, Ceremony, Form};

/// A page with the form `webauth` or `register`.
#[derive(Clone, Debug)]
pub struct WebAuthnPage {
    /// The parameters, under Keycloak's names.
    pub options: Value,
    /// The allowed credential ids.
    pub allowed: Vec<String>,
    /// The URL that the form is posted to.
    pub action: Url,
}

impl WebAuthnPage {
    /// Reads a page.
    ///
    /// # Errors
    /// It has no WebAuthn parameters.
    pub fn of(page: &Answer) -> Result<Self> {
        let block =
            page.body.split_once(r#"id="webauthn-options">"#).and_then(|(_, rest)| rest.split('<').next());
        let block = block
            .with_context(|| format!("no WebAuthn options: {} {} {}", page.status, page.url, page.body))?;
        let inputs = page.body.split(r#"name="authn_use_chk" value=""#).skip(1);
        let allowed = inputs.filter_map(|rest| rest.split('"').next()).map(str::to_owned).collect();
        // All forms of a page have one action.
        Ok(Self { options: serde_json::from_str(block)?, allowed, action: page.form()?.action })
    }

    /// Returns the ceremony that a browser would run on this page.
    ///
    /// # Errors
    /// The page has no challenge.
    pub fn ceremony(&self) -> Result<Ceremony> {
        Ceremony::new(self.action.as_str(), self.options["challenge"].as_str().context("no challenge")?)
    }

    /// Returns the page's form with these fields.
    pub fn form(&self, fields: Vec<(&str, String)>) -> Form {
        let fields = fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        Form { action: self.action.clone(), fields }
    }
}

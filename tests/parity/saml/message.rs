//! Makes a fresh SAML message from the template in a recorded request.

use std::io::Write as _;

use anyhow::{Context, Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::DeflateEncoder;
use keyraft_harness::saml::{Keys, new_id, soap_envelope, time};
use roxmltree::Document;
use serde::Deserialize;

use super::labels::Labels;
use crate::http::{Request, encode, form};
use crate::replay::Replay;

const RSA_SHA256: &str = "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256";

/// The field `saml` of a request; `README.md` describes it.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Message {
    xml: String,
    binding: Binding,
    parameter: Option<String>,
    relay_state: Option<String>,
    #[serde(default)]
    sign: Vec<Signed>,
    #[serde(default)]
    other_key: bool,
    change: Option<(String, String)>,
}

#[derive(Debug, PartialEq, Deserialize)]
enum Binding {
    Redirect,
    #[serde(rename = "POST")]
    Post,
    #[serde(rename = "SOAP")]
    Soap,
}

#[derive(Debug, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Signed {
    Assertion,
    Message,
    Query,
}

impl Message {
    /// Adds the message to a request: to the query of a GET, otherwise as the body.
    pub(crate) fn put(&self, request: &mut Request, replay: &mut Replay, labels: &mut Labels) -> Result<()> {
        let id = new_id();
        labels.sent(&id, format!("id sent in {}", labels.exchange));
        let previous = replay.vars.insert("id".into(), id);
        replay.vars.extend(previous.map(|id| ("previous_id".into(), id)));
        let keys = Keys::shared(self.other_key.into())?;
        let xml = self.signed(replay.filled(&with_times(&self.xml)?)?, &keys)?;
        let (kind, content) = if self.binding == Binding::Soap {
            ("text/xml", soap_envelope(&xml))
        } else {
            let relay_state = self.relay_state.as_deref().map(|state| replay.filled(state)).transpose()?;
            ("application/x-www-form-urlencoded", self.parameters(&xml, relay_state.as_deref(), &keys)?)
        };
        if request.method == "GET" {
            request.path = format!("{}?{content}", request.path);
        } else {
            request.headers.push(("Content-Type".into(), kind.into()));
            request.body = content.into_bytes();
        }
        Ok(())
    }

    fn signed(&self, mut xml: String, keys: &Keys) -> Result<String> {
        if self.sign.contains(&Signed::Assertion) {
            let document = Document::parse(&xml)?;
            let assertion = document.descendants().find(|node| node.tag_name().name() == "Assertion");
            let range = assertion.context("no assertion to sign")?.range();
            xml.replace_range(range.clone(), &keys.sign(&xml[range])?);
        }
        if self.sign.contains(&Signed::Message) {
            xml = keys.sign(&xml)?;
        }
        if self.sign.contains(&Signed::Query) { Ok(xml) } else { self.changed(xml) }
    }

    fn parameters(&self, xml: &str, relay_state: Option<&str>, keys: &Keys) -> Result<String> {
        let encoded = if self.binding == Binding::Redirect {
            let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(xml.as_bytes())?;
            STANDARD.encode(encoder.finish()?)
        } else {
            STANDARD.encode(xml)
        };
        let message = (self.parameter.as_deref().unwrap_or("SAMLRequest"), encoded.as_str());
        let query = form([message].into_iter().chain(relay_state.map(|state| ("RelayState", state))));
        if !self.sign.contains(&Signed::Query) {
            return Ok(query);
        }
        let query = format!("{query}&SigAlg={}", encode(RSA_SHA256));
        self.changed(format!("{query}&Signature={}", encode(&keys.signature(&query)?)))
    }

    /// Applies `change` to what was signed.
    fn changed(&self, text: String) -> Result<String> {
        let Some((from, to)) = &self.change else { return Ok(text) };
        ensure!(text.contains(from), "the message does not contain {from}");
        Ok(text.replacen(from, to, 1))
    }
}

/// Replaces `{{now}}`, `{{now+60}}` and `{{now-60}}` with times.
fn with_times(template: &str) -> Result<String> {
    let mut parts = template.split("{{now");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (seconds, rest) = part.split_once("}}").context("a time without closing braces")?;
        text += &time(if seconds.is_empty() { 0 } else { seconds.parse()? });
        text += rest;
    }
    Ok(text)
}

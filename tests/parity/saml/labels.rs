//! Replaces the values that are new in every run with labels that are not.
//!
//! A label says whether a value is new or in which exchange it first appeared. That shows whether a response names its
//! request, whether a persistent id persists, and whether a signature carries the descriptor's certificate.

use std::collections::HashMap;

use serde_json::Value;

/// The length below which Base64 text is not taken for a certificate or key.
const MIN_KEY_LENGTH: usize = 200;

/// The variable values that a run has seen.
#[derive(Debug, Default)]
pub(crate) struct Labels {
    /// The name of the current request, such as `10042` or `10042.before[0]`.
    pub(crate) exchange: String,
    origins: HashMap<String, Origin>,
}

#[derive(Debug)]
enum Origin {
    /// Sent by the suite, with its description.
    Sent(String),
    /// Received in the exchange with this name.
    Received(String),
}

impl Labels {
    /// Describes a value that the suite sends.
    pub(crate) fn sent(&mut self, value: &str, description: String) {
        self.origins.insert(value.to_owned(), Origin::Sent(description));
    }

    /// Returns the label of a value of the given kind.
    pub(crate) fn of(&mut self, kind: &str, value: &str) -> String {
        if value.is_empty() {
            return String::new();
        }
        match self.origins.entry(value.to_owned()).or_insert_with(|| Origin::Received(self.exchange.clone()))
        {
            Origin::Sent(description) => format!("({description})"),
            Origin::Received(n) if *n == self.exchange => format!("(new {kind})"),
            Origin::Received(n) => format!("({kind} of {n})"),
        }
    }

    /// Labels the certificates and keys in a text, which may be broken into lines.
    pub(crate) fn text(&mut self, text: &str) -> String {
        let mut labelled = String::new();
        let mut rest = text;
        // DER structures of this size start with these characters in Base64.
        while let Some(start) = rest.find("MII") {
            labelled.push_str(&rest[..start]);
            rest = &rest[start..];
            let is_part = |c: char| c.is_ascii_alphanumeric() || "+/=\r\n".contains(c);
            let found = rest[..rest.find(|c| !is_part(c)).unwrap_or(rest.len())].trim_end();
            if found.len() < MIN_KEY_LENGTH {
                labelled.push_str(found);
            } else {
                labelled.push_str(&self.of("key", &found.replace(['\r', '\n'], "")));
            }
            rest = &rest[found.len()..];
        }
        labelled + rest
    }

    /// Labels the certificates, keys and client secrets in a JSON value.
    pub(crate) fn json(&mut self, name: &str, value: &mut Value) {
        match value {
            Value::String(text) if matches!(name, "secret" | "client.secret.creation.time") => {
                *text = format!("({name})");
            }
            Value::String(text) => *text = self.text(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.json(name, item)),
            Value::Object(fields) => fields.iter_mut().for_each(|(name, field)| self.json(name, field)),
            _ => {}
        }
    }
}

//! Finds the SAML message that a redirect or a form carries.

use std::io::Read as _;

use flate2::read::DeflateDecoder;
use serde_json::{Map, Value, json};

use super::labels::Labels;
use super::xml;
use crate::http::parameters;
use crate::responses::Read;

/// The parameters that hold a message or an artifact.
const MESSAGES: [&str; 3] = ["SAMLRequest", "SAMLResponse", "SAMLart"];

/// A message on its way to a URL.
#[derive(Debug)]
pub(crate) struct Carried {
    pub(crate) is_posted: bool,
    /// The target; without the query for a redirect.
    pub(crate) url: String,
    pub(crate) parameters: Vec<(String, String)>,
}

impl Carried {
    /// Returns the message that a response asks the browser to deliver.
    pub(crate) fn of(read: &Read) -> Option<Self> {
        let carried = if let Some(location) = read.header("location") {
            let url = location.split('?').next()?.to_owned();
            Self { is_posted: false, url, parameters: parameters(location) }
        } else {
            let forms = read.body["page"]["forms"].as_array()?;
            let form = forms
                .iter()
                .find(|f| f["method"].as_str().is_some_and(|m| m.eq_ignore_ascii_case("post")))?;
            let fields = form["fields"].as_array()?.iter().filter_map(|field| {
                Some((field["name"].as_str()?.to_owned(), field["value"].as_str()?.to_owned()))
            });
            Self { is_posted: true, url: form["action"].as_str()?.to_owned(), parameters: fields.collect() }
        };
        MESSAGES.iter().any(|name| carried.parameter(name).is_some()).then_some(carried)
    }

    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters.iter().find(|(own, _)| own == name).map(|(_, value)| value.as_str())
    }

    /// Decodes the message as its binding requires.
    pub(crate) fn xml(&self) -> Option<String> {
        let bytes = xml::decoded(self.parameter("SAMLRequest").or(self.parameter("SAMLResponse"))?)?;
        if self.is_posted {
            return String::from_utf8(bytes).ok();
        }
        let mut xml = String::new();
        DeflateDecoder::new(&bytes[..]).read_to_string(&mut xml).ok().map(|_| xml)
    }

    /// Returns the binding, the target and the decoded parameters.
    pub(crate) fn facts(&self, labels: &mut Labels) -> Value {
        let mut facts = Map::new();
        facts.insert("binding".into(), json!(if self.is_posted { "POST" } else { "Redirect" }));
        facts.insert("url".into(), json!(self.url));
        for (name, value) in &self.parameters {
            let fact = match name.as_str() {
                "SAMLRequest" | "SAMLResponse" => {
                    self.xml().map_or(json!("(not decodable)"), |xml| xml::facts(&xml, labels))
                }
                "SAMLart" => json!(artifact(value)),
                "Signature" => json!(xml::bytes(value)),
                // In a request, it is the server's own state, in a format of its choice.
                "RelayState" if self.parameter("SAMLRequest").is_some() => json!("(state)"),
                _ => json!(value),
            };
            facts.insert(name.clone(), fact);
        }
        Value::Object(facts)
    }
}

/// Describes an artifact by its type code, endpoint index and length (SAML Bindings §3.6.4).
fn artifact(text: &str) -> String {
    match xml::decoded(text) {
        Some(bytes) if bytes.len() >= 4 => format!("({:?}, {} bytes)", &bytes[..4], bytes.len()),
        _ => text.to_owned(),
    }
}

//! Encodes and decodes SAML messages in the browser bindings.

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};

use anyhow::{Context as _, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::{Compression, read::DeflateDecoder, write::DeflateEncoder};
use roxmltree::{Document, Node};
use url::{Url, form_urlencoded};

use super::keys::{Keys, RSA_SHA256};
use crate::{Answer, Form};

/// A message from the server. Its signatures are not verified; `tests/clients` has real verifiers.
#[derive(Clone, Debug, Default)]
pub struct Message {
    /// The XML.
    pub xml: String,
    /// The URL that it is sent to, without its query.
    pub target: String,
    /// Whether it came in a redirect rather than in a form.
    pub is_redirect: bool,
    /// `RelayState`.
    pub relay_state: Option<String>,
    /// All parameters of the redirect or form.
    pub parameters: BTreeMap<String, String>,
}

impl Message {
    /// Reads the message in a redirect that leaves the server, or in the form of a page.
    ///
    /// # Errors
    /// There is none.
    pub fn of(answer: &Answer) -> Result<Self> {
        let is_redirect = answer.status == 0;
        let (mut target, parameters) = if is_redirect {
            (answer.url.clone(), answer.url.query_pairs().into_owned().collect())
        } else {
            answer.form().map(|form| (form.action, form.fields.into_iter().collect()))?
        };
        target.set_query(None);
        let message = Self::decode(parameters, is_redirect);
        let message = message.with_context(|| format!("{} {} {}", answer.status, answer.url, answer.body))?;
        Ok(Self { target: target.into(), ..message })
    }

    /// Wraps XML that came in another way, such as by SOAP.
    pub fn from_xml(xml: impl Into<String>) -> Self {
        Self { xml: xml.into(), ..Self::default() }
    }

    pub(super) fn decode(parameters: BTreeMap<String, String>, is_redirect: bool) -> Result<Self> {
        let encoded = parameters.get("SAMLResponse").or_else(|| parameters.get("SAMLRequest"));
        let bytes = STANDARD.decode(encoded.context("no SAML message")?)?;
        let mut xml = String::new();
        if is_redirect {
            DeflateDecoder::new(&bytes[..]).read_to_string(&mut xml)?;
        } else {
            xml = String::from_utf8(bytes)?;
        }
        Document::parse(&xml)?;
        Ok(Self {
            xml,
            target: String::new(),
            is_redirect,
            relay_state: parameters.get("RelayState").cloned(),
            parameters,
        })
    }

    /// Maps the elements with a local name, at any depth. `*` matches every element.
    fn select<T>(&self, name: &str, read: impl FnMut(Node<'_, '_>) -> Option<T>) -> Vec<T> {
        let Ok(document) = Document::parse(&self.xml) else { return Vec::new() };
        let elements = document.descendants().filter(Node::is_element);
        elements.filter(|node| name == "*" || node.tag_name().name() == name).filter_map(read).collect()
    }

    /// The local name of the root element.
    pub fn name(&self) -> String {
        self.select("*", |node| Some(node.tag_name().name().to_owned()))
            .into_iter()
            .next()
            .unwrap_or_default()
    }

    /// The `ID` of the outermost element that has one.
    pub fn id(&self) -> String {
        self.attribute("*", "ID").unwrap_or_default()
    }

    /// The text of every element with this local name.
    pub fn texts(&self, element: &str) -> Vec<String> {
        self.select(element, |node| Some(node.text().unwrap_or_default().to_owned()))
    }

    /// The text of the first element with this local name.
    pub fn text(&self, element: &str) -> Option<String> {
        self.texts(element).into_iter().next()
    }

    /// An attribute of every element with this local name.
    pub fn attributes(&self, element: &str, name: &str) -> Vec<String> {
        self.select(element, |node| node.attribute(name).map(str::to_owned))
    }

    /// An attribute of the first element with this local name that has it.
    pub fn attribute(&self, element: &str, name: &str) -> Option<String> {
        self.attributes(element, name).into_iter().next()
    }

    /// The status codes without their prefix, such as `["Responder", "NoPassive"]`.
    pub fn status(&self) -> Vec<String> {
        self.select("StatusCode", |node| node.attribute("Value")?.rsplit(':').next().map(str::to_owned))
    }

    /// The sorted values of all SAML attributes with this name.
    pub fn values(&self, name: &str) -> Vec<String> {
        let mut values = self.select("AttributeValue", |node| {
            (node.parent()?.attribute("Name")? == name).then(|| node.text().unwrap_or_default().to_owned())
        });
        values.sort();
        values
    }

    /// The local names of the elements that have an enveloped signature.
    pub fn signed(&self) -> Vec<String> {
        self.select("Signature", |node| Some(node.parent()?.tag_name().name().to_owned()))
    }
}

/// The parameter for a message, by the name in its first tag.
fn parameter(xml: &str) -> &'static str {
    let tag = xml.split([' ', '>']).next().unwrap_or_default();
    if tag.ends_with("Response") { "SAMLResponse" } else { "SAMLRequest" }
}

/// Returns the URL that sends a message in the redirect binding, signed if there are keys.
///
/// # Errors
/// Signing fails.
pub fn redirect_url(
    endpoint: &str,
    xml: &str,
    relay_state: Option<&str>,
    keys: Option<&Keys>,
) -> Result<String> {
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(xml.as_bytes())?;
    let message = STANDARD.encode(encoder.finish()?);
    let mut query = form_urlencoded::Serializer::new(String::new())
        .append_pair(parameter(xml), &message)
        .extend_pairs(relay_state.map(|state| ("RelayState", state)))
        .extend_pairs(keys.map(|_| ("SigAlg", RSA_SHA256)))
        .finish();
    if let Some(keys) = keys {
        let signature = keys.signature(&query)?;
        query = form_urlencoded::Serializer::new(query).append_pair("Signature", &signature).finish();
    }
    Ok(format!("{endpoint}?{query}"))
}

/// Returns the form that sends a message in the POST binding. [`Keys::sign`] signs it beforehand.
///
/// # Errors
/// The endpoint is not a URL.
pub fn post_form(endpoint: &str, xml: &str, relay_state: Option<&str>) -> Result<Form> {
    let mut fields = vec![(parameter(xml).to_owned(), STANDARD.encode(xml))];
    fields.extend(relay_state.map(|state| ("RelayState".to_owned(), state.to_owned())));
    Ok(Form { action: Url::parse(endpoint)?, fields })
}

/// Wraps a message in a SOAP envelope.
pub fn soap_envelope(xml: &str) -> String {
    format!(
        r#"<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/"><s:Body>{xml}</s:Body></s:Envelope>"#
    )
}

//! Signs SAML messages for tests.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context as _, Result};
use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{CertificateParams, KeyPair, PKCS_RSA_SHA256};
use roxmltree::{Document, Node};

pub(super) const RSA_SHA256: &str = "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256";
const DSIG: &str = "http://www.w3.org/2000/09/xmldsig#";
const EXCLUSIVE: &str = "http://www.w3.org/2001/10/xml-exc-c14n#";

/// An RSA key pair with a self-signed certificate.
#[derive(Clone, Debug)]
pub struct Keys {
    pair: Arc<RsaKeyPair>,
    private_key: String,
    certificate: String,
}

impl Keys {
    /// Returns the keys with this number, which are generated once per process. Service providers have 0, and identity
    /// providers 1.
    ///
    /// # Errors
    /// Generation fails.
    pub fn shared(number: usize) -> Result<Self> {
        static GENERATED: Mutex<Vec<Keys>> = Mutex::new(Vec::new());
        let mut generated = GENERATED.lock().unwrap_or_else(PoisonError::into_inner);
        while generated.len() <= number {
            let key = KeyPair::generate_for(&PKCS_RSA_SHA256)?;
            generated.push(Self {
                pair: Arc::new(RsaKeyPair::from_pkcs8(key.serialized_der())?),
                private_key: STANDARD.encode(key.serialized_der()),
                certificate: STANDARD.encode(CertificateParams::default().self_signed(&key)?.der()),
            });
        }
        Ok(generated[number].clone())
    }

    /// The certificate in base64.
    pub fn certificate(&self) -> &str {
        &self.certificate
    }

    /// The private key as PKCS #8 in base64.
    pub fn private_key(&self) -> &str {
        &self.private_key
    }

    /// Returns the RSA-SHA256 signature of a text in base64.
    ///
    /// # Errors
    /// Signing fails.
    pub fn signature(&self, text: &str) -> Result<String> {
        let mut signature = vec![0; self.pair.public_modulus_len()];
        self.pair.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), text.as_bytes(), &mut signature)?;
        Ok(STANDARD.encode(signature))
    }

    /// Adds an enveloped signature to the root element, after its first child.
    ///
    /// # Errors
    /// The text is not XML, or its root has no `ID` or no child.
    pub fn sign(&self, xml: &str) -> Result<String> {
        let document = Document::parse(xml)?;
        let root = document.root_element();
        let id = root.attribute("ID").context("no ID")?;
        let hash = STANDARD.encode(digest(&SHA256, canonical(root, &BTreeMap::new()).as_bytes()));
        let info = format!(
            r##"<ds:SignedInfo xmlns:ds="{DSIG}"><ds:CanonicalizationMethod Algorithm="{EXCLUSIVE}"/>
<ds:SignatureMethod Algorithm="{RSA_SHA256}"/><ds:Reference URI="#{id}"><ds:Transforms>
<ds:Transform Algorithm="{DSIG}enveloped-signature"/><ds:Transform Algorithm="{EXCLUSIVE}"/></ds:Transforms>
<ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/><ds:DigestValue>{hash}</ds:DigestValue>
</ds:Reference></ds:SignedInfo>"##
        );
        let value = self.signature(&canonical(Document::parse(&info)?.root_element(), &BTreeMap::new()))?;
        let (before, after) = xml.split_at(root.first_element_child().context("no child")?.range().end);
        Ok(format!(
            r#"{before}<ds:Signature xmlns:ds="{DSIG}">{info}<ds:SignatureValue>{value}</ds:SignatureValue></ds:Signature>{after}"#
        ))
    }
}

/// Exclusive canonicalization of the XML that tests write: one prefix for each namespace, and no control characters.
fn canonical<'a>(node: Node<'a, '_>, outer: &BTreeMap<&'a str, &'a str>) -> String {
    let escape = |text: &str| text.replace('&', "&amp;").replace('<', "&lt;");
    if !node.is_element() {
        return node
            .text()
            .filter(|_| node.is_text())
            .map_or_default(|text| escape(text).replace('>', "&gt;"));
    }
    let mut declared = outer.clone();
    let mut qualify = |namespace: Option<&'a str>, name: &str| {
        let prefix =
            node.namespaces().find(|one| Some(one.uri()) == namespace).and_then(roxmltree::Namespace::name);
        declared.extend(namespace.map(|uri| (prefix.unwrap_or_default(), uri)));
        prefix.map_or_else(|| name.to_owned(), |prefix| format!("{prefix}:{name}"))
    };
    let name = qualify(node.tag_name().namespace(), node.tag_name().name());
    let mut attributes = node.attributes().collect::<Vec<_>>();
    attributes.sort_by_key(|attribute| (attribute.namespace(), attribute.name()));
    let attributes = attributes
        .iter()
        .map(|one| {
            format!(
                r#" {}="{}""#,
                qualify(one.namespace(), one.name()),
                escape(one.value()).replace('"', "&quot;")
            )
        })
        .collect::<Vec<_>>();
    let new = declared.iter().filter(|(prefix, uri)| outer.get(*prefix) != Some(*uri));
    let namespaces = new
        .map(|(prefix, uri)| format!(r#" xmlns{}{prefix}="{uri}""#, if prefix.is_empty() { "" } else { ":" }))
        .collect::<Vec<_>>();
    let content: String = node.children().map(|child| canonical(child, &declared)).collect();
    format!("<{name}{}{}>{content}</{name}>", namespaces.concat(), attributes.concat())
}

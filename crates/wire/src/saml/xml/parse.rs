//! Decodes and parses incoming XML.

use std::{borrow::Cow, sync::Arc};

use super::{
    Attribute, Element, NONE, Name, Node, Scope, XML,
    limits::{self, Limits, SPACE, StartTag, malformed},
    scope::Binding,
    write,
};
use crate::saml::Error;

/// Parses a document and returns its root. Comments and processing instructions around the root are dropped.
pub(in crate::saml) fn document(bytes: &[u8], limits: Limits) -> Result<Element, Error> {
    tree(&decode(bytes, limits)?, limits)
}

/// Parses the output of canonicalization.
pub(in crate::saml) fn canonical(text: &str, limits: Limits) -> Result<Element, Error> {
    limits.canonical_bytes.check(text.len())?;
    tree(text, limits)
}

/// Parses one element that may use the namespaces of its surroundings (XML Encryption, section 4.5).
pub(in crate::saml) fn fragment(bytes: &[u8], scope: &Scope, limits: Limits) -> Result<Arc<Element>, Error> {
    let text = decode(bytes, limits)?;
    let mut wrapped = "<fragment".to_owned();
    for binding in &scope.namespaces {
        write::declaration(&mut wrapped, binding);
    }
    wrapped.extend([">", split_declaration(&text).1, "</fragment>"]);
    let wrapper = tree(&wrapped, limits)?;
    let mut elements = wrapper.shared_elements();
    match (elements.next(), elements.next()) {
        (Some(only), None) if wrapper.text().trim_matches(SPACE).is_empty() => Ok(Arc::clone(only)),
        _ => Err(malformed("the content is not one element")),
    }
}

/// Decodes a document and normalizes its line ends (XML 1.0, section 2.11), which the parser does only in part.
fn decode(bytes: &[u8], limits: Limits) -> Result<Cow<'_, str>, Error> {
    limits.bytes.check(bytes.len())?;
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] if limits.allows_utf16 => utf16(rest, u16::from_le_bytes).map(Cow::Owned),
        [0xfe, 0xff, rest @ ..] if limits.allows_utf16 => utf16(rest, u16::from_be_bytes).map(Cow::Owned),
        [0, ..] | [_, 0, ..] => None,
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => str::from_utf8(rest).ok().map(Cow::Borrowed),
    };
    let not_utf8 = || malformed("the XML is not encoded in UTF-8");
    let text = text.ok_or_else(not_utf8)?;
    let declared = split_declaration(&text).0.split_once("encoding");
    let declared = declared.and_then(|(_, rest)| limits::quoted_value(rest));
    let is_readable = match declared.map(|(name, _)| name.to_ascii_lowercase()).as_deref() {
        None | Some("utf-8" | "utf8") => true,
        Some("us-ascii" | "iso-8859-1") => text.is_ascii(),
        // Metadata keeps this declaration when it is pasted as text.
        Some("utf-16") => limits.allows_utf16,
        Some(_) => false,
    };
    if !is_readable {
        return Err(not_utf8());
    }
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n").into() } else { text })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (pairs, []) = bytes.as_chunks() else { return None };
    char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<_, _>>().ok()
}

/// Returns the content of the XML declaration, which is empty if there is none, and the text after it.
fn split_declaration(text: &str) -> (&str, &str) {
    text.strip_prefix("<?xml ").and_then(|rest| rest.split_once("?>")).unwrap_or(("", text))
}

fn tree(text: &str, limits: Limits) -> Result<Element, Error> {
    limits::check(text, limits)?;
    let options = roxmltree::ParsingOptions { allow_dtd: false, ..Default::default() };
    let document = roxmltree::Document::parse_with_options(text, options).map_err(|error| {
        // The parser's own message can quote any amount of the input.
        let roxmltree::TextPos { row, col } = error.pos();
        Error::Malformed(format!("the XML is not well-formed at line {row}, column {col}"))
    })?;
    let none = Binding::of(NONE);
    Converter { text, declared: vec![Binding::of(XML), Arc::clone(&none)], none, used_namespace_bytes: 0 }
        .element(document.root_element())
}

/// Converts the parser's tree into one that keeps prefixes.
struct Converter<'a> {
    text: &'a str,
    /// The bindings in scope, outermost first.
    declared: Vec<Arc<Binding>>,
    none: Arc<Binding>,
    used_namespace_bytes: usize,
}

impl Converter<'_> {
    fn element(&mut self, node: roxmltree::Node<'_, '_>) -> Result<Element, Error> {
        let tag = StartTag::read(&self.text[node.range().start + 1..])?;
        let outer = self.declared.len();
        for &(prefix, _) in tag.declarations.iter().filter(|(prefix, _)| *prefix != XML.prefix) {
            let uri = node.lookup_namespace_uri(Some(prefix).filter(|prefix| !prefix.is_empty()));
            let (prefix, uri) = (prefix.to_owned().into(), uri.unwrap_or_default().to_owned().into());
            self.declared.push(Arc::new(Binding { prefix, uri }));
        }
        let element = Element {
            name: self.name(tag.name)?,
            declarations: self.declared[outer..].to_vec(),
            attributes: node.attributes().map(|found| self.attribute(&found)).collect::<Result<_, _>>()?,
            content: node.children().map(|child| self.node(child)).collect::<Result<_, _>>()?,
        };
        self.declared.truncate(outer);
        Ok(element)
    }

    fn attribute(&mut self, attribute: &roxmltree::Attribute<'_, '_>) -> Result<Attribute, Error> {
        let written = &self.text[attribute.range_qname()];
        let name = if written.contains(':') {
            self.name(written)?
        } else {
            Name { namespace: Arc::clone(&self.none), local: written.to_owned() }
        };
        Ok(Attribute { name, value: attribute.value().to_owned() })
    }

    fn name(&mut self, written: &str) -> Result<Name, Error> {
        let (prefix, local) = written.split_once(':').unwrap_or(("", written));
        let binding = self.declared.iter().rfind(|binding| binding.prefix == prefix);
        let namespace = Arc::clone(binding.ok_or_else(|| malformed("a prefix has no namespace"))?);
        self.used_namespace_bytes += namespace.uri.len();
        limits::used_namespace_bytes(self.text).check(self.used_namespace_bytes)?;
        Ok(Name { namespace, local: local.to_owned() })
    }

    fn node(&mut self, node: roxmltree::Node<'_, '_>) -> Result<Node, Error> {
        let text = || node.text().unwrap_or_default().to_owned();
        Ok(match node.pi() {
            Some(roxmltree::PI { target, value: Some(data) }) => {
                Node::Instruction(format!("{target} {data}"))
            }
            Some(roxmltree::PI { target, value: None }) => Node::Instruction(target.to_owned()),
            None if node.is_element() => Node::Element(Arc::new(self.element(node)?)),
            None if node.is_comment() => Node::Comment(text()),
            None => Node::Text(text()),
        })
    }
}

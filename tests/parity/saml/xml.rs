//! Reads an XML document as facts, independent of prefixes, attribute order and indentation.
//!
//! An element is an object: `@NAME` for each attribute, `@xmlns` if its namespace is not its parent's, `#text`, one
//! field for each child by local name, and `#order` for the sequence of the children's names.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use roxmltree::{Attribute, Document, Node};
use serde_json::{Map, Value, json};

use super::labels::Labels;

/// The elements that Keycloak repeats in no fixed order. Other repeated elements are numbered.
const SETS: [&str; 4] = ["Attribute", "AttributeValue", "Audience", "RequestedAttribute"];
/// The seconds by which a message may be older than the moment at which it is read.
const MAX_AGE: u64 = 30;
const SCHEMA_INSTANCE: &str = "http://www.w3.org/2001/XMLSchema-instance";

/// Returns the facts of a document, or the reason why it is not well formed.
pub(crate) fn facts(xml: &str, labels: &mut Labels) -> Value {
    let document = match Document::parse(xml) {
        Ok(document) => document,
        Err(error) => return json!({ "malformed": error.to_string() }),
    };
    let root = document.root_element();
    json!({ root.tag_name().name(): element(root, labels) })
}

/// Returns the first attribute or element text with this local name.
pub(crate) fn find(xml: &str, name: &str) -> Option<String> {
    let document = Document::parse(xml).ok()?;
    let found = document.descendants().find_map(|node| {
        node.attribute(name).or_else(|| node.text().filter(|_| node.tag_name().name() == name))
    });
    found.map(str::to_owned)
}

fn element(node: Node<'_, '_>, labels: &mut Labels) -> Value {
    let mut facts = Map::new();
    let namespace = node.tag_name().namespace();
    if namespace != node.parent_element().and_then(|parent| parent.tag_name().namespace()) {
        facts.insert("@xmlns".into(), json!(namespace));
    }
    for found in node.attributes() {
        let name = match found.namespace() {
            None => format!("@{}", found.name()),
            Some(SCHEMA_INSTANCE) => format!("@xsi:{}", found.name()),
            Some(namespace) => format!("@{{{namespace}}}{}", found.name()),
        };
        facts.insert(name, json!(attribute(node, &found, labels)));
    }
    let content: String = node.children().filter(Node::is_text).filter_map(|child| child.text()).collect();
    if !content.trim().is_empty() {
        facts.insert("#text".into(), json!(text(node, content.trim(), labels)));
    }
    let mut order = Vec::new();
    for child in node.children().filter(Node::is_element) {
        order.push(child.tag_name().name());
        insert(&mut facts, child, element(child, labels));
    }
    order.dedup();
    if order.len() > 1 {
        facts.insert("#order".into(), json!(order.join(" ")));
    }
    Value::Object(facts)
}

fn insert(facts: &mut Map<String, Value>, child: Node<'_, '_>, value: Value) {
    let name = child.tag_name().name();
    if SETS.contains(&name) {
        let key = child.attribute("Name").map_or(name.to_owned(), |own| format!("{name}[{own}]"));
        if let Value::Array(set) = facts.entry(key).or_insert(json!([])) {
            set.push(value);
            // Sorted, so that a report shows the members that differ side by side.
            set.sort_by_key(Value::to_string);
        }
        return;
    }
    let position = child.prev_siblings().filter(|sibling| sibling.tag_name().name() == name).count();
    facts.insert(if position > 1 { format!("{name}[{position}]") } else { name.to_owned() }, value);
}

fn attribute(node: Node<'_, '_>, attribute: &Attribute<'_, '_>, labels: &mut Labels) -> String {
    let value = attribute.value();
    match attribute.name() {
        "ID" | "InResponseTo" if value.starts_with(|c: char| c == '_' || c.is_ascii_alphabetic()) => {
            labels.of("id", value)
        }
        "SessionIndex" => labels.of("session index", value),
        "URI" if node.tag_name().name() == "Reference" => {
            let signed = node.ancestors().nth(3).and_then(|signed| signed.attribute("ID"));
            let is_enveloped = signed.is_some() && signed == value.strip_prefix('#');
            if is_enveloped { "(id of the signature's parent)" } else { value }.to_owned()
        }
        "type" if attribute.namespace() == Some(SCHEMA_INSTANCE) => {
            let (prefix, name) = value.split_once(':').map_or((None, value), |(p, name)| (Some(p), name));
            format!("{{{}}}{name}", node.lookup_namespace_uri(prefix).unwrap_or_default())
        }
        "MessageSigningKeyId" => labels.of("key id", value),
        _ => offset(node, value).unwrap_or_else(|| labels.text(value)),
    }
}

fn text(node: Node<'_, '_>, text: &str, labels: &mut Labels) -> String {
    match node.tag_name().name() {
        "SignatureValue" | "DigestValue" | "Modulus" => bytes(text),
        "CipherValue" if node.ancestors().any(|a| a.tag_name().name() == "EncryptedKey") => bytes(text),
        "CipherValue" if decoded(text).is_some() => "(ciphertext)".to_owned(),
        "SessionIndex" => labels.of("session index", text),
        "KeyName" if !text.starts_with("CN=") => labels.of("key id", text),
        "NameID" if text.strip_prefix("G-").is_some_and(crate::pattern::is_uuid) => labels.of("G-UUID", text),
        _ => labels.text(text),
    }
}

/// Describes Base64 text by its length, which tells the algorithm or key size.
pub(crate) fn bytes(text: &str) -> String {
    decoded(text).map_or(text.to_owned(), |bytes| format!("({} bytes)", bytes.len()))
}

/// Decodes Base64 text that may be broken into lines.
pub(crate) fn decoded(text: &str) -> Option<Vec<u8>> {
    STANDARD.decode(text.split_whitespace().collect::<String>()).ok()
}

/// Writes a UTC time as an offset from the `IssueInstant` around it, or from the clock if that is not recent.
fn offset(node: Node<'_, '_>, value: &str) -> Option<String> {
    let millis = |text: &str| Some(text.parse::<Timestamp>().ok()?.as_millisecond());
    let time = millis(value).filter(|_| value.ends_with('Z'))?;
    let now = Timestamp::now().as_millisecond();
    let issued = node.ancestors().find_map(|node| millis(node.attribute("IssueInstant")?));
    let reference = issued.filter(|issued| issued.abs_diff(now) <= MAX_AGE * 1000).unwrap_or(now);
    Some(format!("now{:+}s", (time - reference + 500).div_euclid(1000)))
}

//! Parses the string form of filters (RFC 4515).

use keyraft_crypto::encoding::from_hex;

use super::{Node, Operator};
use crate::ldap::{
    LdapError,
    entry::{is_attribute, is_attribute_type},
};

const MAX_LENGTH: usize = 64 * 1024;
const MAX_DEPTH: usize = 32;

/// Parses a filter. As in Keycloak, white space may stand between filters.
pub(super) fn parse(text: &str) -> Result<Node, LdapError> {
    if text.len() > MAX_LENGTH {
        return Err(LdapError::Invalid(format!("a filter is longer than {MAX_LENGTH} bytes")));
    }
    match filter(text, MAX_DEPTH) {
        Some((node, "")) => Ok(node),
        _ => Err(LdapError::Invalid(format!("not a filter of RFC 4515 with at most {MAX_DEPTH} levels"))),
    }
}

/// Reads the filter at the start of `text`, and returns it with the remaining text.
fn filter(text: &str, depth: usize) -> Option<(Node, &str)> {
    let depth = depth.checked_sub(1)?;
    let text = text.trim_start().strip_prefix('(')?.trim_start();
    let (node, rest) = if let Some(rest) = text.strip_prefix('&') {
        list(rest, depth).map(|(nodes, rest)| (Node::And(nodes), rest))?
    } else if let Some(rest) = text.strip_prefix('|') {
        list(rest, depth).map(|(nodes, rest)| (Node::Or(nodes), rest))?
    } else if let Some(rest) = text.strip_prefix('!') {
        filter(rest, depth).map(|(node, rest)| (Node::Not(Box::new(node)), rest))?
    } else {
        let (text, rest) = text.split_at(text.find(['(', ')'])?);
        (item(text)?, rest)
    };
    Some((node, rest.strip_prefix(')')?.trim_start()))
}

fn list(mut text: &str, depth: usize) -> Option<(Vec<Node>, &str)> {
    let mut nodes = Vec::new();
    while nodes.is_empty() || text.starts_with('(') {
        let (node, rest) = filter(text, depth)?;
        nodes.push(node);
        text = rest;
    }
    Some((nodes, text))
}

fn item(text: &str) -> Option<Node> {
    let (left, right) = text.split_once('=')?;
    let mut parts = right.split('*').map(unescape).collect::<Option<Vec<_>>>()?;
    if parts.len() > 1 {
        return is_attribute(left).then(|| Node::substrings(left, parts));
    }
    let value = parts.pop()?;
    if let Some(left) = left.strip_suffix(':') {
        return extensible(left, value);
    }
    let (attribute, operator) =
        [('>', Operator::AtLeast), ('<', Operator::AtMost), ('~', Operator::Approximate)]
            .into_iter()
            .find_map(|(sign, operator)| Some((left.strip_suffix(sign)?, operator)))
            .unwrap_or((left, Operator::Equal));
    is_attribute(attribute).then(|| Node::Compare(attribute.to_owned(), operator, value))
}

fn extensible(left: &str, value: Vec<u8>) -> Option<Node> {
    let mut fields = left.split(':').peekable();
    let attribute = fields.next().filter(|attribute| !attribute.is_empty());
    let in_dn = fields.next_if(|field| field.eq_ignore_ascii_case("dn")).is_some();
    let rule = fields.next();
    let is_valid = fields.next().is_none()
        && attribute.or(rule).is_some()
        && attribute.is_none_or(is_attribute)
        && rule.is_none_or(is_attribute_type);
    let (attribute, rule) = (attribute.map(str::to_owned), rule.map(str::to_owned));
    is_valid.then_some(Node::Extensible { attribute, rule, in_dn, value })
}

fn unescape(mut text: &str) -> Option<Vec<u8>> {
    let mut value = Vec::new();
    while let Some((plain, rest)) = text.split_once('\\') {
        value.extend(plain.as_bytes());
        if let Some(byte) = rest.get(..2).and_then(from_hex) {
            value.extend(byte);
            text = rest.get(2..)?;
        } else if rest.starts_with([',', '+', ';', '"', '<', '>', '#', '=', ' ']) {
            // Keycloak keeps the escapes of a DN that was pasted into a filter.
            value.push(b'\\');
            text = rest;
        } else {
            return None;
        }
    }
    value.extend(text.as_bytes());
    Some(value)
}

//! Finds the text that a regex policy tests.

use keyraft_model::{MultiAttributes, claim_path};
use serde_json::Value;

use crate::requester::scalar_text;

/// Returns the first value of an attribute or, for a name with dots, a value within the JSON of that attribute.
///
/// Fails if the attribute at the start of a path is not JSON.
pub(super) fn target(attributes: &MultiAttributes, name: &str) -> Result<Option<String>, serde_json::Error> {
    let first = |name: &str| attributes.get(name).and_then(|values| values.first());
    let path = claim_path::split(name);
    // Keycloak removes the backslashes only from a name that is a path.
    let Some((root, fields)) = path.split_first().filter(|(_, fields)| !fields.is_empty()) else {
        return Ok(first(name).cloned());
    };
    let Some(json) = first(root) else { return Ok(None) };
    // Keycloak splits the rest a second time, so a dot in a field's name needs two levels of escaping.
    Ok(find(&serde_json::from_str(json)?, &claim_path::split(&fields.join("."))))
}

/// Follows `fields`, each of which may have an index as in `roles[0]`. An array or scalar ends the path early.
fn find(mut node: &Value, fields: &[String]) -> Option<String> {
    for field in fields {
        node = match field.strip_suffix(']') {
            Some(indexed) => {
                let (name, index) = indexed.split_once('[')?;
                let found = node.get(name.trim())?;
                let index = index.trim().parse::<usize>().ok()?;
                if found.is_array() { found.get(index)? } else { found }
            }
            None => node.get(field)?,
        };
        match node {
            Value::Object(_) => {}
            Value::Null => return None,
            Value::Array(items) => {
                let text = |item: &Value| item.as_str().map_or_else(|| item.to_string(), str::to_owned);
                let items: Vec<_> = items.iter().map(text).collect();
                return (!items.is_empty()).then(|| format!("[{}]", items.join(", ")));
            }
            _ => return Some(scalar_text(node).trim().to_owned()).filter(|text| !text.is_empty()),
        }
    }
    Some(node.to_string())
}

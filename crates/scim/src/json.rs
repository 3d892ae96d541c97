//! Reads SCIM's JSON, whose names ignore case (RFC 7643 section 2.1).

use keyraft_model::JsonObject;
use serde_json::Value;

/// Returns the field with that name in any case.
pub(crate) fn field<'a>(object: &'a JsonObject, name: &str) -> Option<&'a Value> {
    object.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

/// Returns a string, number or boolean as text.
pub(crate) fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

/// Parses a boolean in any case. Entra ID sends `"False"`.
pub(crate) fn boolean(text: &str) -> Option<bool> {
    text.to_ascii_lowercase().parse().ok()
}

/// Returns the elements of an array, nothing for `null`, and any other value as the only element.
pub(crate) fn elements(value: &Value) -> &[Value] {
    match value {
        Value::Null => &[],
        Value::Array(elements) => elements,
        single => std::slice::from_ref(single),
    }
}

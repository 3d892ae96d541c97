//! Converts JSON to the shape that the admin API accepts. An import keeps unknown fields, but a request with one is
//! rejected.

use std::sync::LazyLock;

use keyraft_core::admin::realms::MASKED;
use serde_json::{Map, Value, json};

/// The class of a realm.
pub(super) const REALM: &str = "RealmRepresentation";

static SCHEMAS: LazyLock<Value> = LazyLock::new(|| keyraft_admin::body_schemas().into());

/// Whether a class has that field.
pub(super) fn has_field(class: &str, name: &str) -> bool {
    SCHEMAS[class]["properties"].get(name).is_some()
}

/// Removes `null` and unknown fields, and gives scalars the type of their field. Returns the paths of the unknown fields.
pub(super) fn conform(value: &mut Value, class: &str) -> Vec<String> {
    let mut unknown = Vec::new();
    visit(value, &SCHEMAS[class], "$", &mut unknown);
    unknown.sort();
    unknown.dedup();
    unknown
}

fn visit(value: &mut Value, schema: &Value, path: &str, unknown: &mut Vec<String>) {
    let class = schema["$ref"].as_str().and_then(|reference| reference.rsplit('/').next());
    let schema = class.map_or(schema, |class| &SCHEMAS[class]);
    match (schema["type"].as_str(), &mut *value) {
        (Some("object"), Value::Object(fields)) => visit_fields(fields, schema, path, unknown),
        (Some("array"), Value::Array(items)) => {
            items.retain(|item| !item.is_null());
            let path = format!("{path}[]");
            for item in items {
                visit(item, &schema["items"], &path, unknown);
            }
        }
        (Some("array"), Value::String(_) | Value::Bool(_) | Value::Number(_)) => {
            *value = json!([value.take()]);
            visit(value, schema, path, unknown);
        }
        (Some("string"), Value::Bool(_) | Value::Number(_)) => *value = value.to_string().into(),
        (Some("boolean" | "integer"), Value::String(text)) => {
            if let Ok(parsed @ (Value::Bool(_) | Value::Number(_))) = serde_json::from_str(text) {
                *value = parsed;
            }
        }
        _ => {}
    }
}

fn visit_fields(fields: &mut Map<String, Value>, schema: &Value, path: &str, unknown: &mut Vec<String>) {
    fields.retain(|name, value| {
        if value.is_null() {
            return false;
        }
        let path = format!("{path}.{name}");
        let field = schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]);
        if *field == false {
            unknown.push(path);
            return false;
        }
        visit(value, field, &path, unknown);
        true
    });
}

/// Removes masked secrets, so that the mask never becomes a password. Returns their number.
pub(super) fn remove_masks(value: &mut Value) -> usize {
    let mut removed = 0;
    let mut keep = |value: &mut Value, is_mask: bool| {
        removed += if is_mask { 1 } else { remove_masks(value) };
        !is_mask
    };
    match value {
        Value::Object(fields) => fields.retain(|_, field| {
            let is_mask = *field == MASKED || field[0] == MASKED;
            keep(field, is_mask)
        }),
        // A credential without its secret is removed whole.
        Value::Array(items) => items.retain_mut(|item| {
            let is_mask = item["value"] == MASKED || item["secretData"] == MASKED;
            keep(item, is_mask)
        }),
        _ => {}
    }
    removed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_fields_are_removed_and_scalars_get_their_type() {
        let mut realm = json!({
            "realm": "r", "note": 1, "enabled": "true", "displayName": null,
            "clients": [{ "clientId": 7, "note": 2, "attributes": { "on": false } }],
            "users": [{ "attributes": { "floor": 3 } }],
        });

        assert_eq!(conform(&mut realm, REALM), ["$.clients[].note", "$.note"]);
        let expected = json!({
            "realm": "r", "enabled": true, "clients": [{ "clientId": "7", "attributes": { "on": "false" } }],
            "users": [{ "attributes": { "floor": ["3"] } }],
        });
        assert_eq!(realm, expected);
    }

    #[test]
    fn masks_are_removed_with_their_field_or_credential() {
        let mut file = json!({
            "secret": MASKED, "config": { "bindCredential": [MASKED], "url": ["u"] },
            "credentials": [{ "type": "password", "value": MASKED }, { "value": "kept" }],
        });

        assert_eq!(remove_masks(&mut file), 3);
        assert_eq!(file, json!({ "config": { "url": ["u"] }, "credentials": [{ "value": "kept" }] }));
    }
}

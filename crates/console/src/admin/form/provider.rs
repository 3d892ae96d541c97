//! Builds the fields of a provider's configuration from its description in a registry.

use serde_json::Value;

use super::{Choice, Field, field::Control};

/// Returns the field for one `ConfigPropertyRepresentation`, stored as a string in the object `map`.
///
/// For a component, whose values are lists, add [`Field::in_list`].
pub(in crate::admin) fn field(map: &str, property: &Value) -> Field {
    let text = |name: &str| property[name].as_str().unwrap_or_default();
    let key = Field::key_in(map, text("name"));
    // Keycloak's labels are often the keys of messages in its own console.
    let label = if text("label").contains(' ') { text("label").to_owned() } else { words(text("name")) };
    let options =
        property["options"].as_array().into_iter().flatten().filter_map(Value::as_str).map(Choice::from);
    let field = match text("type") {
        "boolean" => Field::toggle(key, label),
        "Integer" => Field::integer(key, label),
        "List" => Field::select(key, label, options),
        "MultivaluedList" => Field::checkboxes(key, label, options),
        "MultivaluedString" => Field::lines(key, label),
        "Text" | "Script" | "File" | "Map" => Field::paragraph(key, label),
        _ => Field::text(key, label),
    };
    let hint = Some(text("helpText")).filter(|help| help.contains(' ')).unwrap_or_default();
    let default = match &property["defaultValue"] {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().filter_map(Value::as_str).collect::<Vec<_>>().join("\n"),
        other => other.to_string(),
    };
    let is_text = matches!(field.control, Control::Text | Control::Paragraph);
    Field {
        is_required: property["required"] == true && field.control != Control::Toggle,
        is_secret: is_text && (property["secret"] == true || text("type") == "Password"),
        ..field.hint(hint).default(default).joined_by("##").read_only(property["readOnly"] == true)
    }
}

/// Turns a name such as `claim.name` or `keySize` into a label.
pub(in crate::admin) fn words(name: &str) -> String {
    let mut label = String::new();
    let mut is_after_lowercase = false;
    for letter in name.chars() {
        if letter.is_uppercase() && is_after_lowercase {
            label.push(' ');
        }
        is_after_lowercase = letter.is_lowercase();
        match letter {
            '.' | '-' | '_' => label.push(' '),
            _ if label.is_empty() => label.extend(letter.to_uppercase()),
            _ => label.extend(letter.to_lowercase()),
        }
    }
    label
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn property_becomes_a_field_with_its_default_and_secrecy() {
        let size =
            field("config", &json!({"name": "keySize", "type": "List", "options": ["1"], "defaultValue": 1}));
        assert_eq!((size.key.as_str(), size.label.as_str()), ("config/keySize", "Key size"));
        assert_eq!(size.read(&json!({})), "1");
        assert!(field("config", &json!({"name": "key", "type": "File", "secret": true})).is_secret);
    }
}

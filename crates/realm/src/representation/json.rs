//! Reads Keycloak's representations, for the admin API and for realm files alike.
//!
//! A document is read once, against its class (`json/shapes.txt`): a wrong type or broken syntax ends the reading at
//! that byte, and so does an unknown field in a request body. Scalars are coerced the way Jackson coerces them
//! (`"true"` to a boolean, `5` to a string). Nesting is limited, so that a document cannot exhaust the stack.

mod coerce;
pub mod file;
mod scan;
pub mod shape;

use serde_json::{Map, Value};

/// A JSON object that was read against a class.
pub type ClassObject = Map<String, Value>;

/// The reason why a body was rejected.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum JsonFault {
    /// A field that its class does not have. Columns count bytes from 1, as in Jackson.
    #[error("unknown member {field:?} of {class} at line {line} column {column}")]
    Unrecognized {
        /// The class of the object.
        class: String,
        /// The unknown field.
        field: String,
        /// The line, from 1.
        line: usize,
        /// The column at which reading stopped.
        column: usize,
    },
    /// Valid JSON of the wrong type.
    #[error("a value of the wrong type")]
    Mismatch,
    /// A number that its type cannot hold.
    #[error("a number that is too large")]
    TooLarge,
    /// Not JSON, or nested too deeply.
    #[error("not JSON")]
    Broken,
    /// Nothing, or `null`, where an object is needed.
    #[error("no body")]
    Empty,
}

impl JsonFault {
    /// Returns `error` and `error_description` of Keycloak's 400 response.
    pub fn response_fields(&self) -> (String, Option<&'static str>) {
        let cannot_parse = |error: &str| (error.to_owned(), Some("Cannot parse the JSON"));
        match self {
            Self::Unrecognized { class, field, line, column } => {
                let place = format!("at line {line} column {column}");
                (
                    format!(
                        "Invalid json representation for {class}. Unrecognized field \"{field}\" {place}."
                    ),
                    None,
                )
            }
            Self::Mismatch => cannot_parse("unknown_error"),
            Self::TooLarge => cannot_parse("HTTP 400 Bad Request"),
            Self::Broken | Self::Empty => cannot_parse("invalid_request"),
        }
    }
}

/// Reads an object of `class`, a name in `json/shapes.txt`.
///
/// # Errors
/// The first fault in reading order.
pub fn object(bytes: &[u8], class: &str) -> Result<ClassObject, JsonFault> {
    match read(bytes, class)? {
        Value::Object(fields) => Ok(fields),
        Value::Null => Err(JsonFault::Empty),
        _ => Err(JsonFault::Mismatch),
    }
}

/// Reads a list of `element`s: a class name, or a type such as `t`.
///
/// # Errors
/// The first fault in reading order.
pub fn list(bytes: &[u8], element: &str) -> Result<Vec<Value>, JsonFault> {
    match read(bytes, &format!("[{element}]"))? {
        Value::Array(elements) => Ok(elements),
        Value::Null => Err(JsonFault::Empty),
        _ => Err(JsonFault::Mismatch),
    }
}

/// Reads an object of `class` and drops its unknown top-level fields, as Keycloak's `client-scopes` does. Nested
/// objects stay strict.
///
/// # Errors
/// The first fault in reading order.
pub fn lenient_object(bytes: &[u8], class: &str) -> Result<ClassObject, JsonFault> {
    match scan::Scanner::lenient(bytes).document(&shape::parse(class).ok_or(JsonFault::Mismatch)?)? {
        Value::Object(fields) => Ok(fields),
        Value::Null => Err(JsonFault::Empty),
        _ => Err(JsonFault::Mismatch),
    }
}

/// Reads a value of any shape.
///
/// # Errors
/// The first fault in reading order.
pub fn value(bytes: &[u8], shape: &str) -> Result<Value, JsonFault> {
    read(bytes, shape)
}

fn read(bytes: &[u8], shape: &str) -> Result<Value, JsonFault> {
    scan::Scanner::strict(bytes).document(&shape::parse(shape).ok_or(JsonFault::Mismatch)?)
}

/// Returns a body with its fields in the order of its class and without nulls. `change` is called with each object's
/// class and fields before they are ordered.
pub fn ordered(body: &Value, class: &str, change: &mut dyn FnMut(&str, &mut Map<String, Value>)) -> Value {
    shape::parse(class).map_or(Value::Null, |shape| shape::ordered(body, &shape, change))
}

/// Removes every `null` from an object, at any depth and from lists too.
pub fn strip_nulls(object: &mut ClassObject) {
    object.retain(|_, value| keep_without_nulls(value));
}

fn keep_without_nulls(value: &mut Value) -> bool {
    match value {
        Value::Object(object) => strip_nulls(object),
        Value::Array(items) => items.retain_mut(keep_without_nulls),
        _ => {}
    }
    !value.is_null()
}

/// JSON without the byte order mark that editors on Windows put before it (RFC 8259 section 8.1).
pub fn without_bom(json: &[u8]) -> &[u8] {
    json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unrecognized(class: &str, field: &str, column: usize) -> JsonFault {
        JsonFault::Unrecognized { class: class.to_owned(), field: field.to_owned(), line: 1, column }
    }

    #[test]
    fn unknown_field_is_reported_with_its_position() {
        let cases: [(&str, &str, &str, usize); 5] = [
            (r#"{"username": "unk", "nope": 1}"#, "UserRepresentation", "nope", 30),
            (r#"{"nope": 1}"#, "RealmRepresentation", "nope", 11),
            (r#"{"name": "g9", "x": 1}"#, "GroupRepresentation", "x", 22),
            (r#"{"clientId": "cx", "nope": 1}"#, "ClientRepresentation", "nope", 29),
            (r#"{"type": "password", "value": "x", "nope": 1}"#, "CredentialRepresentation", "nope", 45),
        ];

        for (body, class, field, column) in cases {
            assert_eq!(object(body.as_bytes(), class), Err(unrecognized(class, field, column)), "{body}");
        }
    }

    #[test]
    fn nested_unknown_field_is_reported_with_its_own_class() {
        let body = br#"{"username":"u","credentials":[{"nope":1}]}"#;

        let fault = object(body, "UserRepresentation");

        assert!(
            matches!(fault, Err(JsonFault::Unrecognized { class, .. }) if class == "CredentialRepresentation")
        );
    }

    #[test]
    fn wrong_types_are_distinguished_from_syntax_errors() {
        let read = |body: &str| object(body.as_bytes(), "UserRepresentation");

        assert_eq!(read(r#"{"username": "unk", "enabled": "maybe"}"#), Err(JsonFault::Mismatch));
        assert_eq!(read(r#"{"username": {"a": 1}}"#), Err(JsonFault::Mismatch));
        assert_eq!(read(r#"{"notBefore": 2147483648}"#), Err(JsonFault::TooLarge));
        assert_eq!(read(r#"{"notBefore": "2147483648"}"#), Err(JsonFault::Mismatch));
        assert!(read(r#"{"createdTimestamp": 2147483648}"#).is_ok(), "it has 64 bits");
        assert_eq!(read("[]"), Err(JsonFault::Mismatch));
        assert_eq!(read("null"), Err(JsonFault::Empty));
        assert_eq!(read(""), Err(JsonFault::Empty));
        assert_eq!(read(r#"{"username":"#), Err(JsonFault::Broken));
        assert_eq!(read("{"), Err(JsonFault::Broken));
        assert!(read(r#"{"username":"a"} x"#).is_ok(), "what stands behind the value is not looked at");
    }

    #[test]
    fn scalars_are_coerced_as_jackson_does() {
        let body =
            br#"{"username":5,"enabled":"true","createdTimestamp":"7","attributes":{"a":"b","c":["d"]}}"#;

        let user = object(body, "UserRepresentation").expect("it reads");

        let expected = serde_json::json!({"username":"5","enabled":true,"createdTimestamp":7,"attributes":{"a":["b"],"c":["d"]}});
        assert_eq!(Value::Object(user), expected);
    }

    #[test]
    fn invalid_attribute_values_are_ignored() {
        let read = |body: &str| object(body.as_bytes(), "UserRepresentation").expect("it reads");

        assert_eq!(read(r#"{"attributes":"x","totp":"null"}"#)["attributes"], serde_json::json!({}));
        let body = r#"{"attributes":{"a":{"x":[1]},"b":[{},"c",1.50],"d":"null"}}"#;
        let expected = serde_json::json!({"a": [null], "b": [null, "c", "1.50"], "d": ["null"]});
        assert_eq!(read(body)["attributes"], expected);
    }

    #[test]
    fn json_nesting_is_limited() {
        let body = format!("{{\"annotations\":{{\"a\":{}1{}}}}}", "[".repeat(5000), "]".repeat(5000));

        assert_eq!(object(body.as_bytes(), "UPAttribute"), Err(JsonFault::Broken));
    }

    #[test]
    fn escapes_and_surrogate_pairs_are_decoded() {
        let body = br#"{"username":"\u00fc\ud83d\ude00\n\"\/"}"#;

        let user = object(body, "UserRepresentation").expect("it reads");

        assert_eq!(user["username"], "ü😀\n\"/");
        assert_eq!(object(br#"{"username":"\ud83d"}"#, "UserRepresentation"), Err(JsonFault::Broken));
    }
}

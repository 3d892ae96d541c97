//! Fuzzes the JSON scanner of admin requests and realm files, and compares it with `serde_json`.

#![no_main]

#[path = "../../crates/realm/src/representation"]
mod representation {
    pub mod json;
}

use libfuzzer_sys::fuzz_target;
use serde::Deserialize as _;
use serde_json::{Deserializer, Value};

use self::representation::json::{
    self,
    file::{self, JsonDialect, PathStep},
    shape::Shape,
};

const REALM: &str = "RealmRepresentation";
/// The scanner's limit on nesting, which is below that of `serde_json`.
const MAX_DEPTH: usize = 100;

fuzz_target!(|data: &[u8]| {
    let _ = (json::object(data, REALM), json::lenient_object(data, "UserRepresentation"));
    let dialect = JsonDialect { is_yaml: true, substitute: Some(&substitute) };
    if let Err(misread) = file::read(data, 0, &Shape::Class(REALM), dialect) {
        assert!(misread.at <= data.len());
        assert!(file::locate(data, 0, &file::path("", &misread.path)) <= data.len());
    }
    // `serde_json` gives a meaning of its own to fields with this prefix.
    if !String::from_utf8_lossy(data).contains("$serde_json") {
        compare(data);
    }
});

fn compare(data: &[u8]) {
    let scanned = json::value(data, "*").ok();
    if scanned.is_some() {
        // Neither of these looks at what follows the value.
        assert_eq!(scanned, Value::deserialize(&mut Deserializer::from_slice(json::without_bom(data))).ok());
    }
    let is_shallow = data.iter().filter(|byte| matches!(**byte, b'[' | b'{')).count() <= MAX_DEPTH;
    if is_shallow && let Ok(expected) = serde_json::from_slice::<Value>(data) {
        assert_eq!(scanned.as_ref(), Some(&expected));
        assert_eq!(file::read(data, 0, &Shape::Any, JsonDialect::default()).unwrap(), expected);
    }
}

/// Replaces a placeholder with its own name, so that the input chooses the value.
fn substitute(text: &str, _: &[PathStep]) -> Result<String, String> {
    Ok(text.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')).unwrap_or(text).to_owned())
}

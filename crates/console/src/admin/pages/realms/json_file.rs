//! Reads an uploaded JSON file, and explains why it cannot be read.

use keyraft_realm::representation::json::{self, JsonFault};
use serde::de::IgnoredAny;

use crate::admin::prelude::*;

/// Passes the upload in the field `file` to one of the admin API's readers.
pub(in crate::admin::pages) fn read_upload<T>(
    submission: &Submission,
    read: impl FnOnce(&[u8]) -> Result<T, JsonFault>,
) -> Result<T, Error> {
    let bytes = json::without_bom(submission.file("file").map_or(&[][..], |bytes| &bytes[..]));
    read(bytes).map_err(|fault| invalid("file", describe(&fault, bytes)))
}

fn describe(fault: &JsonFault, bytes: &[u8]) -> String {
    match (fault, serde_json::from_slice::<IgnoredAny>(bytes)) {
        (JsonFault::Unrecognized { class, field, .. }, _) => {
            let field: String = field.chars().take(100).collect();
            format!("The file has the field {field:?}, which a {class} does not have. Remove or correct it.")
        }
        (_, Err(error)) => format!("The file is not JSON: {error}."),
        (JsonFault::Broken, _) => "The file is nested too deeply, or has a broken character.".to_owned(),
        (JsonFault::TooLarge, _) => "A number in the file is too large for its field.".to_owned(),
        (JsonFault::Mismatch, _) if bytes.trim_ascii_start().starts_with(b"{") => {
            "A value in the file has the wrong type, such as a word where a number or a list belongs."
                .to_owned()
        }
        (JsonFault::Mismatch | JsonFault::Empty, _) => "The file must hold one JSON object.".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreadable_file_is_explained() {
        let cases = [
            ("{\n  \"realm\": \"a\"\n  \"enabled\": true}", "at line 3 column 3"),
            ("realm: a", "not JSON"),
            (r#"{"relm": "a"}"#, "\"relm\", which a RealmRepresentation"),
            (r#"{"enabled": "maybe"}"#, "wrong type"),
            (r#"{"notBefore": 2147483648}"#, "too large"),
            (r#"[{"realm": "a"}]"#, "one JSON object"),
        ];
        for (file, expected) in cases {
            let fault = json::object(file.as_bytes(), "RealmRepresentation").unwrap_err();
            let message = describe(&fault, file.as_bytes());
            assert!(message.contains(expected), "{file}: {message}");
        }
    }
}

//! Fuzzes `.properties` files, `MessageFormat` texts, the HTML in messages, and CSV.

#![no_main]

#[path = "../../crates/spreadsheet/src/csv.rs"]
mod csv;
#[path = "../../crates/web/src"]
mod web {
    pub(crate) mod markup;
}
#[path = "../../crates/web/src/messages/format.rs"]
mod message_format;
#[path = "../../crates/web/src/messages/properties.rs"]
mod properties;
#[path = "../../crates/spreadsheet/src/records.rs"]
mod records;

use std::collections::BTreeMap;

use libfuzzer_sys::fuzz_target;

use self::{records::Records, web::markup};

fuzz_target!(|data: &[u8]| {
    let entries = entries_of(data);
    assert_eq!(entries_of(properties::encode(&entries).as_bytes()), entries);

    let Ok(text) = str::from_utf8(data) else { return };
    let unchanged = |part: &str| part.to_owned();
    let formatted = message_format::format(text, &["1", "2.5", "{0}'"], &unchanged, &unchanged);
    assert!(!message_format::is_literal(text) || formatted == text);

    let Html(sanitized) = markup::sanitize_with_classes(text);
    for tag in sanitized.split('<').skip(1) {
        let (tag, _) = tag.split_once('>').expect("the tag ends");
        let attributes = tag.split_once(' ').unwrap_or_default().1;
        match attributes.split('"').collect::<Vec<_>>()[..] {
            [""] | ["class=", _, ""] => {}
            ["href=", url, " target=", _, " rel=", _, ""] => {
                assert!(matches!(url.split_once(':'), Some(("http" | "https" | "mailto", _))), "{tag}");
            }
            _ => panic!("unexpected attributes: {tag}"),
        }
    }

    let _ = markup::sanitize_marked(text);

    for separator in [',', '\t'] {
        let _ = Records::new(text, separator).count();
    }
    let line = csv::line([text, "last"]);
    let rows: Vec<_> = Records::new(&line, ',').collect();
    assert!(matches!(rows.as_slice(), [Ok(row)] if row.cells.len() == 2 && row.cell(1) == "last"));
});

fn entries_of(file: &[u8]) -> BTreeMap<String, String> {
    properties::decode(file).into_iter().collect()
}

/// Stands in for the type that `records` imports.
struct Unreadable(String);

/// Stands in for the limit that `records` imports.
const MAX_CELL: usize = 32_767;

/// Stands in for the function that `records` imports.
fn column_letters(index: usize) -> String {
    index.to_string()
}

/// Stands in for the function that `markup` imports.
mod context {
    pub(crate) mod inert {
        pub(crate) fn marked(text: &str) -> keyraft_freemarker::Text {
            keyraft_freemarker::Text::untrusted(text)
        }
    }
}

/// Stands in for the type that `markup` imports.
struct Html(String);

impl Html {
    fn escaped(text: &str) -> Self {
        Self(text.replace(['<', '>', '"'], "_"))
    }

    fn trusted(markup: String) -> Self {
        Self(markup)
    }

    fn into_string(self) -> String {
        self.0
    }
}

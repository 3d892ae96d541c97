//! Fuzzes SCIM filters and PATCH paths.

#![no_main]

#[path = "../../crates/scim/src"]
mod source {
    pub mod filter;
    pub mod json;
}

use keyraft_model::filter::Filter;
use libfuzzer_sys::fuzz_target;
use serde_json::Value;

use self::{
    mapping::{Field, Kind, ScimMapping},
    source::{
        filter::{self, Path, conditions},
        json,
    },
};

/// The parser's limit on the length of a filter.
const MAX_LENGTH: usize = 2048;

fuzz_target!(|text: &str| {
    if let Ok(parsed) = filter::parse(text) {
        for kind in [Kind::Text, Kind::Created, Kind::Active, Kind::Emails] {
            let field = Field { kind, attribute: String::new() };
            let _ = conditions::of_users(&ScimMapping { field, alias: Some("alias".into()) }, &parsed);
        }
    }
    if let Ok(Path { selector: Some(selector), .. }) = Path::parse(text) {
        let _ = (selector.values(), selector.template().map(|element| selector.matches(&element)));
    }
    let quoted = format!("userName eq {}", Value::from(text));
    if quoted.len() <= MAX_LENGTH {
        assert!(matches!(filter::parse(&quoted), Ok(Filter::Is(term)) if term.test.as_equal() == Some(text)));
    }
});

/// Stands in for the crate's module, which depends on the server.
mod error {
    #[derive(Debug, thiserror::Error)]
    #[error("{0}")]
    pub struct Error(String);

    impl Error {
        pub fn filter(detail: impl Into<String>) -> Self {
            Self(detail.into())
        }

        pub fn path(detail: impl Into<String>) -> Self {
            Self(detail.into())
        }
    }
}

/// Stands in for the crate's module, and maps every path to one field.
mod mapping {
    pub const GROUP_NAME: &str = "name";

    #[derive(Clone, Copy)]
    pub enum Kind {
        Id,
        Created,
        Modified,
        Active,
        Text,
        Texts,
        List(()),
        Emails,
        Memberships,
    }

    pub struct Field {
        pub kind: Kind,
        pub attribute: String,
    }

    pub struct ScimMapping {
        pub field: Field,
        pub alias: Option<String>,
    }

    impl ScimMapping {
        pub fn find(&self, _: &str) -> Option<(&Field, Option<&'static str>)> {
            Some((&self.field, None))
        }

        pub fn find_value(&self, path: &str) -> Option<(&Field, Option<&'static str>)> {
            self.find(path)
        }
    }
}

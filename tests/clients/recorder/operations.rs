//! The operations of the admin API, as the server describes them itself.

use http::Method;
use serde_json::Value;

/// All of them.
#[derive(Debug)]
pub(super) struct Operations(Vec<Operation>);

#[derive(Debug)]
struct Operation {
    /// Method and path: `GET ~/users/{user-id}`.
    name: String,
    method: String,
    segments: Vec<String>,
}

impl Operations {
    /// Reads the `OpenAPI` document.
    pub(super) fn of(description: &Value) -> Self {
        let paths = description["paths"].as_object().into_iter().flat_map(|paths| paths.values());
        let named = paths.filter_map(Value::as_object).flat_map(|path| path.values());
        Self(named.filter_map(|operation| Operation::read(operation["operationId"].as_str()?)).collect())
    }

    /// Finds the operation of a request: among those that match, the one with the most literal segments.
    pub(super) fn find(&self, method: &Method, path: &str) -> Option<&str> {
        let segments: Vec<&str> = path.split('/').collect();
        let fitting = self.0.iter().filter(|operation| operation.method == method.as_str());
        let best = fitting.filter_map(|operation| Some((operation.fits(&segments)?, operation)));
        best.max_by_key(|(words, _)| *words).map(|(_, operation)| &*operation.name)
    }
}

impl Operation {
    fn read(name: &str) -> Option<Self> {
        let (method, path) = name.split_once(' ')?;
        let path = path.replacen('~', "/admin/realms/{realm}", 1);
        Some(Self {
            name: name.to_owned(),
            method: method.to_owned(),
            segments: path.split('/').map(str::to_owned).collect(),
        })
    }

    /// Returns the number of literal segments, or `None` if the path does not match.
    fn fits(&self, segments: &[&str]) -> Option<usize> {
        let mut words = 0;
        for (place, own) in self.segments.iter().enumerate() {
            let given = segments.get(place)?;
            if own.ends_with("*}") {
                return Some(words);
            }
            if own == given {
                words += 1;
            } else if !own.starts_with('{') {
                return None;
            }
        }
        (segments.len() == self.segments.len()).then_some(words)
    }
}

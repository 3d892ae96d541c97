//! Follows the `parent` and `import` of a theme.

use std::collections::HashMap;

use keyraft_model::branding::{ThemeKind, is_built_in_theme};

use super::folder::{Files, Library, STYLESHEET};
use crate::messages::properties;

/// The longest chain of a theme and its parents.
const MAX_CHAIN: usize = 8;

/// One kind of a theme and everything that it inherits.
#[derive(Debug, Default)]
pub(super) struct Chain<'a> {
    /// In Keycloak's order of precedence: the theme, its import, its parent, the parent's import, and so on.
    pub(super) layers: Vec<&'a Files>,
    /// The names of the parents and imports that are not installed, circular or too deep.
    pub(super) missing: Vec<String>,
    /// The built-in theme that the chain ends in.
    pub(super) base: Option<String>,
}

/// Returns the `theme.properties` of one layer.
pub(super) fn properties_of(layer: &Files) -> HashMap<String, String> {
    layer.get("theme.properties").map(|bytes| properties::decode(bytes)).unwrap_or_default()
}

impl<'a> Chain<'a> {
    /// Returns `None` if the theme does not have this kind.
    pub(super) fn of(library: &'a Library, kind: ThemeKind, name: &str) -> Option<Self> {
        let find = |kind: &str, name: &str| library.get(name)?.kinds.get(kind);
        let mut chain = Self::default();
        let mut names = vec![name.to_owned()];
        let mut next = Some(find(kind.name(), name)?);
        while let Some(layer) = next.take() {
            chain.push(layer);
            let properties = properties_of(layer);
            let value = |key: &str| Some(properties.get(key)?.trim()).filter(|value| !value.is_empty());
            if let Some(import) = value("import") {
                let (kind, name) = import.split_once('/').unwrap_or(("", import));
                match find(&kind.to_ascii_lowercase(), name) {
                    Some(imported) => chain.push(imported),
                    None if is_built_in_theme(name) => {}
                    None => chain.missing.push(name.to_owned()),
                }
            }
            match value("parent").map(str::to_owned) {
                Some(parent) if !is_built_in_theme(&parent) => {
                    next = find(kind.name(), &parent)
                        .filter(|_| !names.contains(&parent) && names.len() < MAX_CHAIN);
                    if next.is_some() { &mut names } else { &mut chain.missing }.push(parent);
                }
                base => chain.base = base,
            }
        }
        Some(chain)
    }

    fn push(&mut self, layer: &'a Files) {
        if !self.layers.iter().any(|known| std::ptr::eq(*known, layer)) {
            self.layers.push(layer);
        }
    }

    pub(super) fn properties(&self) -> HashMap<String, String> {
        self.layers.iter().rev().copied().flat_map(properties_of).collect()
    }

    /// Lays each theme's files over those that it inherits. Its stylesheet is appended to theirs.
    pub(super) fn files(&self) -> Files {
        let mut files = Files::new();
        for (path, bytes) in self.layers.iter().rev().copied().flatten() {
            let bytes = match files.get(path).filter(|_| path.strip_prefix("resources/") == Some(STYLESHEET))
            {
                Some(inherited) => [&inherited[..], &b"\n"[..], &bytes[..]].concat().into(),
                None => bytes.clone(),
            };
            files.insert(path.clone(), bytes);
        }
        files
    }
}

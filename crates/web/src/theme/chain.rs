//! Follows the `parent` and `import` of a theme.

use std::{collections::HashMap, sync::Arc};

use keyraft_model::branding::{ThemeKind, is_built_in_theme};

use super::{
    folder::{self, Files, Library, STYLESHEET},
    keycloakify, parents,
    resources::DeferredFiles,
};
use crate::messages::properties;

/// The longest chain of a theme and its parents.
const MAX_CHAIN: usize = 8;

/// One kind of a theme and everything that it inherits.
#[derive(Debug, Default)]
pub(super) struct Chain<'a> {
    /// In Keycloak's order of precedence: the theme, its import, its parent, the parent's import, and so on.
    pub(super) layers: Vec<&'a Files>,
    /// The name of the theme and of the kind of each layer.
    pub(super) origins: Vec<[String; 2]>,
    /// The names of the parents and imports that are not installed, circular or too deep.
    pub(super) missing: Vec<String>,
    /// The built-in theme that the chain ends in.
    pub(super) base: Option<String>,
}

/// Returns the `theme.properties` of one layer.
pub(super) fn properties_of(layer: &Files) -> HashMap<String, String> {
    layer.get("theme.properties").map_or_default(|bytes| properties::decode(bytes))
}

impl<'a> Chain<'a> {
    /// Returns `None` if the theme does not have this kind. The chain ends before Keycloak's own themes.
    pub(super) fn of(library: &'a Library, kind: ThemeKind, name: &str) -> Option<Self> {
        Self::follow(library, kind, name, &is_built_in_theme)
    }

    /// Returns the chain with Keycloak's own themes, if they are installed and the theme is written for them.
    pub(super) fn for_freemarker(library: &'a Library, kind: ThemeKind, name: &str) -> Option<Self> {
        let is_absent = |name: &str| is_built_in_theme(name) && !library.contains_key(name);
        let applies =
            library.contains_key(parents::BASE) && Self::of(library, kind, name)?.is_freemarker(kind);
        Self::follow(library, kind, name, &is_absent).filter(|_| applies)
    }

    /// Whether the theme is written for Keycloak's `FreeMarker` templates, given a chain that ends before those.
    pub(super) fn is_freemarker(&self, kind: ThemeKind) -> bool {
        let files = || self.layers.iter().copied().flatten();
        let is_keycloakify = files().any(|(path, bytes)| path == "login.ftl" && keycloakify::is_page(bytes));
        let is_for_keyraft = files()
            .any(|(path, _)| folder::is_markup(path) || path.strip_prefix("resources/") == Some(STYLESHEET));
        let extends_keycloak = self.base.as_deref().is_some_and(|base| parents::NAMES.contains(&base));
        let has_templates = files().any(|(path, _)| folder::extension(path) == "ftl");
        let has_styles = self.properties().contains_key("styles");
        kind != ThemeKind::Account
            && !is_keycloakify
            && (has_templates || (extends_keycloak && (has_styles || !is_for_keyraft)))
    }

    /// Follows parents and imports up to those that `is_built_in`.
    fn follow(
        library: &'a Library,
        kind: ThemeKind,
        name: &str,
        is_built_in: &dyn Fn(&str) -> bool,
    ) -> Option<Self> {
        let find = |kind: &str, name: &str| library.get(name)?.kinds.get(kind);
        let mut chain = Self::default();
        let mut names = vec![name.to_owned()];
        let mut next = Some(find(kind.name(), name)?);
        while let Some(layer) = next.take() {
            chain.push(layer, names.last()?, kind.name());
            let properties = properties_of(layer);
            let value = |key: &str| Some(properties.get(key)?.trim()).filter(|value| !value.is_empty());
            if let Some(import) = value("import") {
                let (kind, name) = import.split_once('/').unwrap_or(("", import));
                let kind = kind.to_ascii_lowercase();
                match find(&kind, name) {
                    _ if is_built_in(name) => {}
                    Some(imported) => chain.push(imported, name, &kind),
                    None => chain.missing.push(name.to_owned()),
                }
            }
            match value("parent").map(str::to_owned) {
                Some(parent) if !is_built_in(&parent) => {
                    next = find(kind.name(), &parent)
                        .filter(|_| !names.contains(&parent) && names.len() < MAX_CHAIN);
                    if next.is_some() { &mut names } else { &mut chain.missing }.push(parent);
                }
                base => chain.base = base,
            }
        }
        Some(chain)
    }

    fn push(&mut self, layer: &'a Files, name: &str, kind: &str) {
        if !self.layers.iter().any(|known| std::ptr::eq(*known, layer)) {
            self.layers.push(layer);
            self.origins.push([name.to_owned(), kind.to_owned()]);
        }
    }

    /// Returns the resources of all layers that are read on request.
    pub(super) fn deferred(&self, library: &Library) -> Vec<Arc<DeferredFiles>> {
        let of_layers = self.origins.iter().filter_map(|[name, kind]| library.get(name)?.deferred.get(kind));
        of_layers.flatten().cloned().collect()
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

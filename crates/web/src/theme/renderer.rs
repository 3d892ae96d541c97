//! Chooses who draws a page or email: a Keycloakify theme, a theme's templates, or the built-in template alone.

use std::collections::BTreeMap;

use bytes::Bytes;
use keyraft_model::branding::ThemeKind;
use serde_json::{Value, json};

use super::{
    Appearance,
    catalog::Theme,
    keycloakify::{self, Document},
    templates::Templates,
};
use crate::{LoginPage, Messages, PageContext, mail::RenderedEmail};

/// The markup that a theme has of its own.
#[derive(Debug, Default)]
pub(super) struct Renderer {
    keycloakify: BTreeMap<String, Document>,
    templates: Option<Templates>,
}

impl Renderer {
    /// Reads and checks the files of one kind of a theme. An error names the file and line.
    pub(super) fn new(kind: ThemeKind, name: &str, files: &BTreeMap<String, Bytes>) -> Result<Self, String> {
        let keycloakify =
            if kind == ThemeKind::Login { keycloakify::read(name, files) } else { BTreeMap::new() };
        Ok(Self { keycloakify, templates: Templates::read(kind, name, files)? })
    }

    /// Whether the theme has markup of its own, which may refer to any of its resources and texts.
    pub(super) fn draws_pages(&self) -> bool {
        !self.keycloakify.is_empty() || self.templates.is_some()
    }
}

impl Appearance {
    /// Whether the theme was built with Keycloakify.
    pub fn is_keycloakify(&self) -> bool {
        self.theme.as_deref().is_some_and(|theme| !theme.renderer.keycloakify.is_empty())
    }

    /// Whether the theme overrides any template.
    pub fn has_templates(&self) -> bool {
        self.templates().is_some()
    }

    /// Returns the page as a Keycloakify theme draws it; `None` if the theme has no such page.
    pub(crate) fn keycloakify_page(&self, page: &impl LoginPage) -> Option<String> {
        let theme = self.theme.as_deref()?;
        let root = page.frame().root;
        let document = theme.renderer.keycloakify.get(page.page_id())?;
        let mut context = with_theme(PageContext::of(page).into_markup_value(), theme, root);
        // These take precedence over the texts in the theme's scripts, so the theme's own must keep their markup.
        for (key, text) in context["x-keycloakify"]["messages"].as_object_mut().into_iter().flatten() {
            if let Some(markup) = page.frame().t.markup_of_theme(key) {
                *text = json!(markup);
            }
        }
        Some(document.render(context, &format!("{root}{}", theme.url)))
    }

    /// Applies the theme's templates to the `built_in` markup of a page; `None` if none applies, or if one fails.
    pub(crate) fn overridden_page(&self, page: &impl LoginPage, built_in: &str) -> Option<String> {
        let (theme, templates) = self.templates()?;
        let context = || with_theme(PageContext::of(page).into_value(), theme, page.frame().root);
        templates.page(page.page_id(), page.frame(), built_in, &context)
    }

    fn templates(&self) -> Option<(&Theme, &Templates)> {
        let theme = self.theme.as_deref()?;
        Some((theme, theme.renderer.templates.as_ref()?))
    }
}

impl RenderedEmail {
    /// Applies the templates of the email theme. `base_url` is the realm's.
    pub(crate) fn overridden(self, t: &Messages, base_url: &str, context: &dyn Fn() -> Value) -> Self {
        match t.appearance().templates() {
            Some((theme, templates)) => templates.email(self, t, &with_theme(context(), theme, base_url)),
            None => self,
        }
    }
}

/// Adds the fields that describe the theme. `root` comes before `/resources`.
fn with_theme(mut context: Value, theme: &Theme, root: &str) -> Value {
    context["themeName"] = json!(theme.name);
    context["properties"] = json!(theme.properties);
    context["url"]["resourcesPath"] = json!(format!("{root}{}", theme.url));
    context
}

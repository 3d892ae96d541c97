//! Combines the files of each theme with those of its parents.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use keyraft_model::branding::{ThemeKind, is_built_in_theme};

use super::folder::{self, Files, STYLESHEET};
use crate::{extract::segment, markup, messages::properties};

/// The longest chain of a theme and its parents.
const MAX_CHAIN: usize = 8;

/// The installed themes.
#[derive(Debug)]
pub(super) struct Catalog {
    themes: BTreeMap<ThemeKind, BTreeMap<String, Theme>>,
    default: Option<String>,
}

/// A file that is served.
#[derive(Debug)]
pub(super) struct File {
    pub(super) media_type: &'static str,
    pub(super) bytes: Bytes,
}

/// One kind of one theme, with everything that it inherits.
#[derive(Debug, Default)]
pub(crate) struct Theme {
    /// The texts by normalized locale and key.
    texts: HashMap<String, HashMap<String, String>>,
    properties: HashMap<String, String>,
    /// The files by their path below `resources`.
    pub(super) files: BTreeMap<String, File>,
    pub(super) hash: String,
    /// The path of the files below the server's root, without a trailing slash.
    pub(super) url: String,
    pub(super) header: Option<String>,
    pub(super) footer: Option<String>,
    pub(super) has_fonts: bool,
}

impl Catalog {
    pub(super) fn new(folders: &BTreeMap<String, Files>, default: Option<&str>) -> Self {
        let of_kind = |kind| {
            let themes =
                folders.keys().filter_map(|name| Some((name.clone(), Theme::new(folders, kind, name)?)));
            (kind, themes.collect())
        };
        if let Some(name) = default.filter(|name| !folders.contains_key(*name) && !is_built_in_theme(name)) {
            tracing::warn!(theme = ?name, "the default theme is not installed; using the built-in one");
        }
        Self { themes: ThemeKind::ALL.map(of_kind).into(), default: default.map(str::to_owned) }
    }

    pub(super) fn find(&self, kind: ThemeKind, name: &str) -> Option<&Theme> {
        self.themes.get(&kind)?.get(name)
    }

    pub(super) fn default(&self, kind: ThemeKind) -> Option<&Theme> {
        self.find(kind, self.default.as_deref()?)
    }

    pub(super) fn names(&self, kind: ThemeKind) -> impl Iterator<Item = &str> {
        self.themes.get(&kind).into_iter().flat_map(BTreeMap::keys).map(String::as_str)
    }
}

/// The files of one kind of a theme, by their path in that kind's folder.
type Layer<'a> = BTreeMap<&'a str, &'a Bytes>;

fn layer<'a>(folders: &'a BTreeMap<String, Files>, kind: ThemeKind, name: &str) -> Option<Layer<'a>> {
    let files = folders.get(name)?.iter();
    let layer: Layer<'a> = files
        .filter_map(|(path, bytes)| Some((path.strip_prefix(kind.name())?.strip_prefix('/')?, bytes)))
        .collect();
    (!layer.is_empty()).then_some(layer)
}

/// Returns the layers of a theme and its parents, the theme's own first.
fn chain<'a>(folders: &'a BTreeMap<String, Files>, kind: ThemeKind, name: &str) -> Option<Vec<Layer<'a>>> {
    let (mut layers, mut names) = (vec![layer(folders, kind, name)?], vec![name.to_owned()]);
    let parent_of = |layer: &Layer<'_>| {
        let parent = properties::decode(layer.get("theme.properties")?).remove("parent")?;
        Some(parent.trim().to_owned()).filter(|parent| !parent.is_empty() && !is_built_in_theme(parent))
    };
    while let Some(parent) = layers.last().and_then(parent_of) {
        let may_follow = !names.contains(&parent) && layers.len() < MAX_CHAIN;
        let Some(next) = layer(folders, kind, &parent).filter(|_| may_follow) else {
            let kind = kind.name();
            tracing::warn!(theme = ?name, kind, ?parent, "parent theme is not installed, circular or too deep");
            break;
        };
        layers.push(next);
        names.push(parent);
    }
    Some(layers)
}

/// Returns one spelling for a language tag and Keycloak's name of its bundle.
fn normalized(tag: &str) -> String {
    match tag.to_ascii_lowercase().replace('_', "-").as_str() {
        "zh-hans" => "zh-cn".to_owned(),
        "zh-hant" => "zh-tw".to_owned(),
        other => other.to_owned(),
    }
}

impl Theme {
    fn new(folders: &BTreeMap<String, Files>, kind: ThemeKind, name: &str) -> Option<Self> {
        let mut theme = Self::default();
        for (path, bytes) in chain(folders, kind, name)?.into_iter().rev().flatten() {
            theme.add(kind, path, bytes);
        }
        let contents = theme.files.iter().flat_map(|(path, file)| [path.as_bytes(), &file.bytes[..]]);
        theme.hash = super::hash(contents);
        theme.url = format!("/resources/themes/{}/{}/{}", theme.hash, kind.name(), segment(name));
        theme.has_fonts = theme.files.values().any(|file| file.media_type.starts_with("font/"));
        Some(theme)
    }

    /// Adds a file over those of the parents. A stylesheet is appended to theirs.
    fn add(&mut self, kind: ThemeKind, path: &str, bytes: &Bytes) {
        if let Some(locale) = folder::locale(path) {
            let texts = properties::decode(bytes).into_iter().map(|(key, text)| {
                // Keycloak's pages print texts as HTML, so they often have entities and tags. Ours escape them.
                let keeps_markup = kind == ThemeKind::Email || key == "termsText";
                if keeps_markup {
                    return (key, text);
                }
                // A single apostrophe would start a quotation in the message format.
                let text = markup::to_text(&text.replace("&#39;", "''").replace("&apos;", "''"));
                (key, text)
            });
            self.texts.entry(normalized(locale)).or_default().extend(texts);
        } else if let Some(path) = path.strip_prefix("resources/")
            && let Some(media_type) = folder::media_type(path)
        {
            let inherited = self.files.get(path).filter(|_| path == STYLESHEET);
            let bytes = inherited.map_or_else(
                || bytes.clone(),
                |file| [&file.bytes[..], &b"\n"[..], &bytes[..]].concat().into(),
            );
            self.files.insert(path.to_owned(), File { media_type, bytes });
        } else {
            let markup = || Some(properties::text(bytes).trim().to_owned()).filter(|html| !html.is_empty());
            match path {
                "header.html" => self.header = markup(),
                "footer.html" => self.footer = markup(),
                _ => self.properties.extend(properties::decode(bytes)),
            }
        }
    }

    /// Returns the text of a key for a language tag, or else for its language.
    pub(crate) fn text(&self, tag: &str, key: &str) -> Option<&str> {
        let tag = normalized(tag);
        let find = |tag: &str| self.texts.get(tag)?.get(key).map(String::as_str);
        find(&tag).or_else(|| find(tag.split_once('-')?.0))
    }

    /// Returns the URL of the image that a property names, or else of `img/{stem}` with a usual extension.
    pub(super) fn image(&self, property: &str, stem: &str) -> Option<String> {
        let named = self.properties.get(property).map(|path| path.trim().to_owned());
        let usual = ["svg", "png", "webp", "jpg", "ico"]
            .into_iter()
            .map(|extension| format!("img/{stem}.{extension}"));
        let path = named.into_iter().chain(usual).find(|path| self.files.contains_key(path))?;
        Some(path.split('/').fold(self.url.clone(), |url, part| format!("{url}/{}", segment(part))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn catalog(files: &[(&str, &str, &'static str)]) -> Catalog {
        let mut folders = BTreeMap::<String, Files>::new();
        for (theme, path, text) in files {
            folders.entry((*theme).to_owned()).or_default().insert(format!("login/{path}"), (*text).into());
        }
        Catalog::new(&folders, Some("child"))
    }

    #[test]
    fn theme_inherits_from_its_parents_and_survives_a_cycle() {
        let catalog = catalog(&[
            ("child", "theme.properties", "parent=brand"),
            ("child", "messages/messages_pt_BR.properties", "a=child"),
            ("child", "resources/css/keyraft.css", "b{}"),
            ("brand", "theme.properties", "parent=child\nlogo=img/a b.png"),
            ("brand", "messages/messages_pt_BR.properties", "a=parent\nb=parent"),
            ("brand", "messages/messages_pt.properties", "c=&laquo; <b>language</b>"),
            ("brand", "messages/messages_zh_Hans.properties", "a=simplified"),
            ("brand", "resources/css/keyraft.css", "a{}"),
            ("brand", "resources/img/a b.png", ""),
        ]);
        let theme = catalog.default(ThemeKind::Login).unwrap();

        let texts = ["a", "b", "c", "d"].map(|key| theme.text("pt-BR", key));
        assert_eq!(texts, [Some("child"), Some("parent"), Some("« language"), None]);
        assert_eq!([theme.text("zh-CN", "a"), theme.text("zh-TW", "a")], [Some("simplified"), None]);
        assert_eq!(theme.files[STYLESHEET].bytes, "a{}\nb{}");
        assert!(theme.image("logo", "logo").unwrap().ends_with("/login/child/img/a%20b.png"));
        assert!(catalog.default(ThemeKind::Email).is_none());
    }

    #[test]
    fn hash_changes_with_any_served_file() {
        let hash = |text| {
            let catalog = catalog(&[("child", "resources/img/logo.svg", text)]);
            catalog.default(ThemeKind::Login).unwrap().hash.clone()
        };
        assert_eq!(hash("one"), hash("one"));
        assert_ne!(hash("one"), hash("two"));
    }
}

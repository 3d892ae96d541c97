//! Reads the usable files of theme folders into memory, within limits.
//!
//! Symbolic links are followed as long as they stay inside the themes folder, because Kubernetes mounts every file of a
//! `ConfigMap` as a link into a hidden folder. Hidden names themselves are skipped.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use keyraft_model::branding::{ThemeKind, is_built_in_theme};

/// The largest file.
const MAX_FILE_BYTES: u64 = 2 * 1024 * 1024;
/// The largest total size of the files of all themes.
const MAX_TOTAL_BYTES: u64 = 64 * 1024 * 1024;
/// The number of files and folders that are looked at in one theme.
const MAX_ENTRIES: usize = 2_000;
/// The deepest folder in a theme.
const MAX_DEPTH: usize = 8;
/// The number of unused files that the log names for one theme.
const MAX_LOGGED: usize = 50;

/// The stylesheet, below `resources`. It has a name of its own, because Keycloak's are written for other markup.
pub(super) const STYLESHEET: &str = "css/keyraft.css";

/// The usable files of one theme, by their path in its folder.
pub(super) type Files = BTreeMap<String, Bytes>;

/// Returns the media type of a file below `resources`; `None` if it is not served.
pub(super) fn media_type(path: &str) -> Option<&'static str> {
    Some(match path.rsplit_once('.')?.1.to_ascii_lowercase().as_str() {
        "css" if path == STYLESHEET => "text/css; charset=utf-8",
        "avif" => "image/avif",
        "gif" => "image/gif",
        "ico" => "image/x-icon",
        "jpeg" | "jpg" => "image/jpeg",
        "png" => "image/png",
        "svg" => "image/svg+xml",
        "webp" => "image/webp",
        "otf" => "font/otf",
        "ttf" => "font/ttf",
        "woff" => "font/woff",
        "woff2" => "font/woff2",
        _ => return None,
    })
}

/// Returns the locale in the path of a message bundle.
pub(super) fn locale(path: &str) -> Option<&str> {
    path.strip_prefix("messages/messages_")?.strip_suffix(".properties")
}

/// Whether a file or folder, given by its path in a theme, is read.
fn is_used(path: &str, is_folder: bool) -> bool {
    let (kind, rest) = path.split_once('/').unwrap_or((path, ""));
    let resource = rest.strip_prefix("resources/");
    let is_known = if is_folder {
        matches!(rest, "" | "messages" | "resources")
            || resource.is_some_and(|_| !rest.ends_with("/node_modules"))
    } else {
        matches!(rest, "theme.properties" | "header.html" | "footer.html")
            || locale(rest).is_some()
            || resource.and_then(media_type).is_some()
    };
    is_known && ThemeKind::ALL.iter().any(|known| known.name() == kind)
}

/// Reads every theme in a folder, by name.
pub(super) fn read(folder: &Path) -> BTreeMap<String, Files> {
    let listed = folder.canonicalize().and_then(|root| Ok((entries(&root)?, root)));
    let (names, root) = match listed {
        Ok(listed) => listed,
        Err(error) => {
            tracing::warn!(folder = %folder.display(), %error, "failed to read the themes folder");
            return BTreeMap::new();
        }
    };
    let (mut themes, mut bytes_left) = (BTreeMap::new(), MAX_TOTAL_BYTES);
    for (name, path) in names.into_iter().filter(|(_, path)| path.is_dir()) {
        if is_built_in_theme(&name) {
            tracing::warn!(theme = ?name, "theme folder is not used, because its name means the built-in theme");
            continue;
        }
        let mut walk = Walk { root: &root, bytes_left, entries: 0, files: Files::new(), unused: Vec::new() };
        if let Err(reason) = walk.resolve(&path).and_then(|path| walk.folder(&path, "")) {
            tracing::warn!(theme = ?name, %reason, "failed to read a theme; it is not installed");
            continue;
        }
        if !walk.unused.is_empty() {
            let count = walk.unused.len();
            walk.unused.truncate(MAX_LOGGED);
            tracing::warn!(theme = ?name, count, files = ?walk.unused, "some files of a theme are not used");
        }
        tracing::info!(theme = ?name, files = walk.files.len(), "loaded a theme");
        bytes_left = walk.bytes_left;
        themes.insert(name, walk.files);
    }
    themes
}

/// Lists a folder without its hidden entries, sorted by name.
fn entries(folder: &Path) -> std::io::Result<Vec<(String, PathBuf)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        found.push((entry.file_name().to_string_lossy().into_owned(), entry.path()));
    }
    found.retain(|(name, _)| !name.starts_with('.'));
    found.sort();
    Ok(found)
}

/// The reading of one theme.
struct Walk<'a> {
    /// The canonical path of the themes folder.
    root: &'a Path,
    bytes_left: u64,
    entries: usize,
    files: Files,
    /// The paths that were skipped, with the reason unless Keyraft has no use for such a file.
    unused: Vec<String>,
}

impl Walk<'_> {
    fn resolve(&self, path: &Path) -> Result<PathBuf, String> {
        let resolved = path.canonicalize().map_err(|error| error.to_string())?;
        if resolved.starts_with(self.root) {
            Ok(resolved)
        } else {
            Err("links out of the themes folder".into())
        }
    }

    fn folder(&mut self, folder: &Path, prefix: &str) -> Result<(), String> {
        if prefix.matches('/').count() > MAX_DEPTH {
            return Err(format!("more than {MAX_DEPTH} folders deep"));
        }
        for (name, path) in entries(folder).map_err(|error| error.to_string())? {
            self.entries += 1;
            if self.entries > MAX_ENTRIES {
                return Err(format!("the theme has more than {MAX_ENTRIES} files and folders"));
            }
            let name = format!("{prefix}{name}");
            if !is_used(&name, path.is_dir()) {
                self.unused.push(name);
            } else if let Err(reason) = self.entry(&path, &name) {
                self.unused.push(format!("{name} ({reason})"));
            }
        }
        Ok(())
    }

    #[expect(clippy::disallowed_methods, reason = "it runs at startup, before any request is served")]
    fn entry(&mut self, path: &Path, name: &str) -> Result<(), String> {
        let path = self.resolve(path)?;
        let metadata = path.metadata().map_err(|error| error.to_string())?;
        if metadata.is_dir() {
            return self.folder(&path, &format!("{name}/"));
        }
        if !metadata.is_file() || metadata.len() > MAX_FILE_BYTES {
            return Err(format!("not a regular file of at most {} MiB", MAX_FILE_BYTES >> 20));
        }
        let too_large = || format!("all themes together may have {} MiB", MAX_TOTAL_BYTES >> 20);
        self.bytes_left = self.bytes_left.checked_sub(metadata.len()).ok_or_else(too_large)?;
        self.files.insert(name.to_owned(), fs::read(&path).map_err(|error| error.to_string())?.into());
        Ok(())
    }
}

//! Export files: one realm, an array of realms, or a folder of `<realm>-realm.json` and `<realm>-users-N.json`.
//!
//! `${NAME}` in a text is replaced from the environment for variables that the operator lists by name, and for
//! those alone; `${NAME:default}` falls back to its default where the variable is not set. Keycloak replaces any
//! variable: a file from somebody else then reads the server's secrets (CVE-2024-11736). Everything else between
//! braces stays as it is, so message keys such as `${client_account}` survive. Representations that come over the
//! admin API are never replaced, nor are files that are read without placeholders, as a backup wants it.
//!
//! No default is taken in silence, and none in the place of a variable that is set and merely not listed.

use std::{
    collections::{HashMap, HashSet},
    fs,
    path::Path,
};

use serde_json::Value;

use super::{build, literals, shape::wrong};
use crate::{Error, image::Representation};

/// Larger files are refused; a realm of that size comes in several users files.
const MAX_FILE: u64 = 1 << 30;

/// What to do about a text that only looks like a placeholder.
pub const LITERALLY: &str = "--import-literally=true takes all texts as they stand";

/// Variables that files may name.
#[derive(Clone, Debug, Default)]
pub struct Placeholders(HashMap<String, String>);

impl Placeholders {
    /// The variables of these names, with the values that they have now.
    pub fn of_environment<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let set = |name: &str| std::env::var(name).ok().map(|value| (name.to_owned(), value));
        Self(names.into_iter().filter_map(set).collect())
    }

    /// Replaces what a file names, and warns of each default that it takes.
    fn fill(&self, file: &Path, value: &mut Value) -> Result<(), Error> {
        let mut defaults = literals::with_defaults(value);
        defaults.retain(|(_, name)| !self.0.contains_key(name));
        for (place, name) in defaults {
            // Whoever set it believes that it counts, and the default is known to all who have seen the file.
            if std::env::var_os(&name).is_some() {
                let rule = format!(
                    "names the variable {name}, which is set and not listed: list it in KEYRAFT_IMPORT_VARIABLES, \
                     or unset it to have the default; {LITERALLY}"
                );
                return Err(wrong(&place, &rule));
            }
            tracing::warn!(
                "{}: {place}: {name} is not set, its default is taken; {LITERALLY}",
                file.display()
            );
        }
        self.replace_in(value);
        literals::refuse_secrets(value)
    }

    /// Replaces what a text names.
    fn replace(&self, text: &str) -> String {
        let mut out = String::with_capacity(text.len());
        let mut rest = text;
        while let Some(start) = rest.find("${") {
            let (before, from) = rest.split_at(start);
            let Some(end) = from.find('}') else { break };
            out.push_str(before);
            let inside = &from[2..end];
            let (name, default) = inside.split_once(':').unwrap_or((inside, ""));
            match self.0.get(name.strip_prefix("env.").unwrap_or(name)) {
                Some(value) => out.push_str(value),
                None if inside.contains(':') && is_variable(name) => out.push_str(default),
                None => out.push_str(&from[..=end]),
            }
            rest = &from[end + 1..];
        }
        out.push_str(rest);
        out
    }

    fn replace_in(&self, value: &mut Value) {
        match value {
            Value::String(text) if text.contains("${") => *text = self.replace(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.replace_in(item)),
            Value::Object(members) => members.values_mut().for_each(|value| self.replace_in(value)),
            _ => {}
        }
    }
}

pub(super) fn is_variable(name: &str) -> bool {
    let name = name.strip_prefix("env.").unwrap_or(name);
    !name.is_empty()
        && name
            .chars()
            .all(|character| character.is_ascii_uppercase() || character.is_ascii_digit() || character == '_')
}

/// Whether an import with placeholders would change or refuse a file, even where no variable is listed.
pub fn needs_literal_import(contents: &Value) -> bool {
    !literals::with_defaults(contents).is_empty() || literals::refuse_secrets(contents).is_err()
}

/// Reads the realms of a file or folder; without `placeholders` every text is taken as it stands.
///
/// # Errors
/// [`Error::Invalid`] with the file, and line and column, of what cannot be read.
pub fn read(path: &Path, placeholders: Option<&Placeholders>) -> Result<Vec<Representation>, Error> {
    let found = if path.is_dir() { read_folder(path, placeholders) } else { read_file(path, placeholders) }?;
    let mut seen = HashSet::new();
    for name in found.iter().filter_map(|realm| realm.get("realm")?.as_str()) {
        // Its name alone tells it from a realm of nothing but users, which would replace the one that is there.
        if realm_of_users(path) == Some(name) {
            return Err(of_file(
                path,
                "is named as a file of users, not of a realm: import its folder with --dir",
            ));
        }
        if !seen.insert(name) {
            return Err(of_file(path, &format!("the realm {name:?} stands here twice")));
        }
    }
    Ok(found)
}

fn read_folder(folder: &Path, placeholders: Option<&Placeholders>) -> Result<Vec<Representation>, Error> {
    let entries = fs::read_dir(folder).map_err(|error| of_file(folder, &error.to_string()))?;
    let mut paths: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "json"));
    // `x-users-10.json` after `x-users-9.json`.
    paths.sort_by_key(|path| (path.as_os_str().len(), path.clone()));
    let (users, realms): (Vec<_>, Vec<_>) =
        paths.into_iter().partition(|path| realm_of_users(path).is_some());
    let mut found = Vec::new();
    for path in realms {
        found.extend(read_file(&path, placeholders)?);
    }
    for path in users {
        let of = realm_of_users(&path).unwrap_or_default();
        let realm = found.iter_mut().find(|realm| realm.get("realm").and_then(Value::as_str) == Some(of));
        let realm = realm
            .ok_or_else(|| of_file(&path, &format!("there is no file of the realm {of:?} beside it")))?;
        for more in read_file(&path, placeholders)? {
            build::append_users(realm, more, &path.display().to_string())?;
        }
    }
    Ok(found)
}

/// The realm whose users a file holds, by the file's name; none for other files.
pub fn realm_of_users(path: &Path) -> Option<&str> {
    let name = path.file_name()?.to_str()?;
    let realm = users_of(name)?;
    // A realm's own name may end in `-federated`.
    let (longer, _) = name.rsplit_once("-users-")?;
    Some(if path.with_file_name(format!("{longer}-realm.json")).exists() { longer } else { realm })
}

/// The realm of a users file: `<realm>-users-N.json`, or `<realm>-federated-users-N.json`.
fn users_of(name: &str) -> Option<&str> {
    let (front, number) = name.strip_suffix(".json")?.rsplit_once('-')?;
    let is_number = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
    let realm = front.strip_suffix("-federated-users").or_else(|| front.strip_suffix("-users"))?;
    is_number.then_some(realm)
}

/// JSON without the byte order mark that editors on Windows put before it (RFC 8259 section 8.1).
pub fn without_mark(json: &[u8]) -> &[u8] {
    json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json)
}

#[expect(clippy::disallowed_methods, reason = "an import runs before the server serves")]
fn read_file(path: &Path, placeholders: Option<&Placeholders>) -> Result<Vec<Representation>, Error> {
    let size = fs::metadata(path).map_err(|error| of_file(path, &error.to_string()))?.len();
    if size > MAX_FILE {
        return Err(of_file(path, "is larger than 1 GiB"));
    }
    let text = fs::read(path).map_err(|error| of_file(path, &error.to_string()))?;
    let mut value: Value =
        serde_json::from_slice(without_mark(&text)).map_err(|error| of_file(path, &error.to_string()))?;
    let filled = placeholders.map_or(Ok(()), |placeholders| placeholders.fill(path, &mut value));
    filled.map_err(|error| match error {
        Error::Invalid { field, rule } => of_file(path, &format!("{field} {rule}")),
        other => other,
    })?;
    let items = match value {
        Value::Array(items) => items,
        single => vec![single],
    };
    let object = |item| match item {
        Value::Object(members) => Ok(members),
        _ => Err(of_file(path, "holds something that is not a realm")),
    };
    items.into_iter().map(object).collect()
}

fn of_file(path: &Path, rule: &str) -> Error {
    wrong(&path.display().to_string(), rule)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_listed_variables_are_read() {
        let placeholders = Placeholders([("HOST".to_owned(), "x.org".to_owned())].into());

        assert_eq!(placeholders.replace("https://${HOST}/${env.HOST}"), "https://x.org/x.org");
        assert_eq!(
            placeholders.replace("${PATH} ${client_account} ${role_x:y}"),
            "${PATH} ${client_account} ${role_x:y}"
        );
        assert_eq!(placeholders.replace("${PORT:8080}"), "8080");
        assert_eq!(placeholders.replace("${HOST"), "${HOST");
        assert_eq!(placeholders.replace("${HOST}ab${cd"), "x.orgab${cd");
    }

    #[test]
    fn users_files_name_their_realm() {
        assert_eq!(users_of("my-realm-users-0.json"), Some("my-realm"));
        assert_eq!(users_of("my-federated-users-12.json"), Some("my"));
        assert_eq!(users_of("my-realm.json"), None);
        assert_eq!(users_of("my-users-x.json"), None);
    }
}

//! Collects the licence texts and notices of the libraries in the server, including the C code that they bundle.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};
use serde::Deserialize;

use crate::{
    command::{cargo, host, output, root},
    sbom,
};

/// The folder of texts that packages were published without, with a subfolder for each.
const SUPPLIED: &str = "packaging/licenses";

const HEADING: &str =
    "Keyraft contains the Rust standard library (Apache-2.0), htmx (0BSD) and the packages below, unchanged.
Their source code is available from the Rust package registry and from their repositories.
";

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Default, Deserialize)]
struct Package {
    name: String,
    version: String,
    license: Option<String>,
    repository: Option<String>,
    /// `None` for a crate of this workspace.
    source: Option<String>,
    manifest_path: PathBuf,
    #[serde(skip)]
    texts: Vec<String>,
}

/// Returns each distinct text once, below the packages that have it.
pub(crate) fn text() -> Result<String> {
    let linked = sbom::names_and_versions()?;
    let arguments = ["metadata", "--locked", "--format-version=1", "--filter-platform", &host()?];
    let Metadata { mut packages } = serde_json::from_str(&output(&mut cargo(arguments))?)?;
    packages.retain(|it| it.source.is_some() && linked.contains(&(it.name.clone(), it.version.clone())));
    for package in &mut packages {
        let folder = package.manifest_path.with_file_name("");
        read_texts(&folder, false, &mut package.texts)?;
        let supplied = root().join(SUPPLIED).join(&package.name);
        if supplied.exists() {
            read_texts(&supplied, true, &mut package.texts)?;
        }
        if package.name == "libsodium-sys-stable" {
            let member = ["-xzOf", "LATEST.tar.gz", "libsodium-stable/LICENSE"];
            package.texts.push(output(Command::new("tar").args(member).current_dir(&folder))?);
        }
    }
    render(&packages, &fs::read_to_string(root().join("LICENSE"))?)
}

fn read_texts(folder: &Path, is_folder_of_texts: bool, texts: &mut Vec<String>) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let path = entry.path();
        let name = entry.file_name().to_string_lossy().to_uppercase();
        let starts = ["LICENSE", "LICENCE", "UNLICENSE", "COPYING", "COPYRIGHT", "NOTICE"];
        let is_text = is_folder_of_texts || starts.iter().any(|start| name.starts_with(start));
        if path.is_dir() {
            read_texts(&path, is_text, texts)?;
        } else if is_text && path.extension().is_none_or(|extension| extension != "rs") {
            texts.push(String::from_utf8_lossy(&fs::read(path)?).replace("\r\n", "\n"));
        }
    }
    Ok(())
}

fn render(packages: &[Package], apache: &str) -> Result<String> {
    let mut holders: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for package in packages {
        let Package { name, version, license, repository, .. } = package;
        let [license, repository] = [license, repository].map(|text| text.as_deref().unwrap_or_default());
        let texts = texts_of(package, packages, apache);
        for text in texts.with_context(|| {
            format!("found no text for the licence of {name} ({license}); add it to {SUPPLIED}")
        })? {
            holders
                .entry(text.trim_end())
                .or_default()
                .insert(format!("{name} {version} ({license}) {repository}"));
        }
    }
    let mut all = HEADING.to_owned();
    for (names, text) in holders.into_iter().map(|(text, names)| (names, text)).collect::<BTreeSet<_>>() {
        writeln!(all, "\n{:=<100}\n{}\n{:-<100}\n{text}", "", Vec::from_iter(names).join("\n"), "")?;
    }
    Ok(all)
}

/// A package that was published without a text takes that of its repository, or a standard one that names no holder.
fn texts_of<'a>(package: &'a Package, all: &'a [Package], apache: &'a str) -> Option<Vec<&'a str>> {
    let licence = package.license.as_deref().unwrap_or_default();
    let alike = all.iter().filter(|other| {
        let is_sibling = package.repository.is_some() && other.repository == package.repository;
        other.license == package.license && (is_sibling || licence == "MPL-2.0")
    });
    match [package].into_iter().chain(alike).find(|found| !found.texts.is_empty()) {
        Some(found) => Some(found.texts.iter().map(String::as_str).collect()),
        None => licence.split(" OR ").any(|choice| choice == "Apache-2.0").then(|| vec![apache]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(name: &str, licence: &str, repository: &str, text: Option<&str>) -> Package {
        Package {
            name: name.into(),
            version: "1".into(),
            license: Some(licence.into()),
            repository: Some(repository.into()),
            texts: text.into_iter().map(str::to_owned).collect(),
            ..Package::default()
        }
    }

    #[test]
    fn package_without_a_text_never_gets_another_holders() -> Result<()> {
        let mut packages = vec![
            package("a", "MIT", "one", Some("Copyright A")),
            package("a-core", "MIT", "one", None),
            package("b", "MIT OR Apache-2.0", "two", None),
        ];
        let all = render(&packages, "Apache License")?;
        assert!(all.contains("a 1 (MIT) one\na-core 1 (MIT) one\n-") && all.ends_with("Apache License\n"));
        assert_eq!(all.matches("Copyright A").count(), 1);

        packages.push(package("c", "MIT", "three", None));
        assert!(render(&packages, "").is_err_and(|error| error.to_string().contains("of c (MIT)")));
        Ok(())
    }
}

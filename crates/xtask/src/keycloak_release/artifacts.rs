//! Downloads and unpacks Keycloak's JARs with Maven, whose settings choose the repository, mirror and proxy.

use std::{
    collections::BTreeMap,
    fs,
    path::{self, Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};

use super::version::Version;
use crate::command::target;

/// The artifacts of a release that Maven serves.
pub(super) struct Release {
    pub(super) version: Version,
    /// The folder of each unpacked artifact, by artifact id.
    pub(super) folders: BTreeMap<&'static str, PathBuf>,
}

impl Release {
    /// Unpacks the artifacts that the target folder does not have yet. Fails if none is served.
    pub(super) fn download(
        version: Version,
        artifacts: impl IntoIterator<Item = &'static str>,
    ) -> Result<Self> {
        let mut folders = BTreeMap::new();
        let mut missing = Vec::new();
        for artifact in artifacts {
            let folder = path::absolute(target())?.join(format!("keycloak/{artifact}-{version}"));
            if folder.exists() || unpack(&format!("org.keycloak:{artifact}:{version}"), &folder)? {
                folders.insert(artifact, folder);
            } else {
                missing.push(artifact);
            }
        }
        ensure!(
            !folders.is_empty(),
            "Keycloak {version} is not available: Maven finds none of {}",
            missing.join(", ")
        );
        Ok(Self { version, folders })
    }
}

/// Returns whether the artifact is served. `folder` appears only when it is complete.
fn unpack(coordinates: &str, folder: &Path) -> Result<bool> {
    eprintln!("downloading {coordinates}");
    let partial = folder.with_added_extension("partial");
    let _ = fs::remove_dir_all(&partial);
    fs::create_dir_all(&partial).with_context(|| format!("cannot create {}", partial.display()))?;
    let mut maven = Command::new("mvn");
    // Without -U, Maven remembers for a day that an artifact was not published yet.
    maven.args(["-q", "-B", "-U", "dependency:unpack", "-DoutputDirectory=.", "-Dproject.basedir=."]);
    maven.arg(format!("-Dartifact={coordinates}")).current_dir(&partial);
    let output = maven.output().context("cannot run mvn")?;
    if output.status.success() {
        fs::rename(&partial, folder).with_context(|| format!("cannot create {}", folder.display()))?;
        return Ok(true);
    }
    let _ = fs::remove_dir_all(&partial);
    let log = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    ensure!(is_not_served(&log), "mvn cannot download {coordinates}: {}\n{}", output.status, log.trim());
    Ok(false)
}

/// Whether Maven failed because the repository lacks Keycloak's artifact, and not because of the network or a plugin.
fn is_not_served(log: &str) -> bool {
    log.contains("Could not find artifact org.keycloak:")
}

/// Returns the files below `folder`, at any depth, whose names `is_wanted` accepts.
pub(super) fn files(folder: &Path, is_wanted: fn(&str) -> bool) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| format!("cannot list {}", folder.display()))? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files(&path, is_wanted)?);
        } else if is_wanted(&file_name(&path)) {
            found.push(path);
        }
    }
    Ok(found)
}

/// Returns the last part of a path.
pub(super) fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_keycloak_artifact_counts_as_not_served() {
        for (log, expected) in [
            ("Could not find artifact org.keycloak:keycloak-model-jpa:jar:26.8.2 in central", true),
            ("Could not transfer artifact org.keycloak:keycloak-core:jar:26.8.2 from/to central", false),
            ("Could not find artifact org.apache.maven.plugins:maven-dependency-plugin:jar:2.8", false),
        ] {
            assert_eq!(is_not_served(log), expected, "{log}");
        }
    }
}

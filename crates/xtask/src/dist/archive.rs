//! Packs the server with everything that an installation needs.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};

use crate::{
    command::{self, output, root, target},
    licences, sbom,
};

/// Files of the repository, and their names in the archive.
const COPIED: [(&str, &str); 4] = [
    ("LICENSE", "LICENSE"),
    ("CHANGELOG.md", "CHANGELOG.md"),
    ("packaging/keyraft.service", "keyraft.service"),
    ("packaging/keyraft.toml", "keyraft.toml"),
];

/// Shells, and where each looks for a completion script below `share`.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "bash-completion/completions/keyraft"),
    ("fish", "fish/vendor_completions.d/keyraft.fish"),
    ("zsh", "zsh/site-functions/_keyraft"),
];

/// Writes `keyraft-VERSION-TARGET.tar.gz` and its checksum file, and returns the archive's path.
pub(super) fn pack(server: &Path, host: &str) -> Result<PathBuf> {
    let name = format!("keyraft-{}-{host}", env!("CARGO_PKG_VERSION"));
    let dist = target().join("dist");
    let folder = dist.join(&name);
    let archive = format!("{name}.tar.gz");
    let _ = fs::remove_dir_all(&folder);
    fill(&folder, server)?;

    let mut tar = Command::new("tar");
    // Extracted by root, the files would otherwise belong to whoever has the builder's user id.
    command::run(tar.args(["--owner=0", "--group=0", "-czf", &archive, &name]).current_dir(&dist))?;
    fs::remove_dir_all(&folder)?;
    let checksum = output(Command::new("sha256sum").arg(&archive).current_dir(&dist))
        .or_else(|_| output(Command::new("shasum").args(["-a", "256", &archive]).current_dir(&dist)))?;
    fs::write(dist.join(format!("{archive}.sha256")), checksum)?;
    Ok(dist.join(archive))
}

fn fill(folder: &Path, server: &Path) -> Result<()> {
    fs::create_dir_all(folder)?;
    command::run(Command::new("strip").arg("-o").arg(folder.join("keyraft")).arg(server))?;
    for (source, name) in COPIED {
        fs::copy(root().join(source), folder.join(name)).with_context(|| format!("cannot copy {source}"))?;
    }
    fs::write(folder.join("THIRD-PARTY-LICENSES"), licences::text()?)?;
    fs::write(folder.join("sbom.json"), sbom::text()?)?;
    for (shell, path) in COMPLETIONS {
        let file = folder.join("share").join(path);
        fs::create_dir_all(file.with_file_name(""))?;
        fs::write(file, output(Command::new(server).args(["tools", "completion", shell]))?)?;
    }
    command::run(Command::new(server).args(["tools", "man"]).arg(folder.join("share/man/man1")))
}

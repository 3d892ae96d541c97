//! Finds or installs the programs that the test suites and linters need.
//!
//! On a Debian machine that is ours to change (we are root) missing packages are installed, and that is said;
//! elsewhere the one command that installs them is told at the end.

use std::{
    path::{Path, PathBuf},
    process::Command,
    sync::Once,
};

use crate::command::{self, say};

/// Programs that tests drive, and the Debian packages that bring them.
struct Need {
    what: &'static str,
    packages: &'static [&'static str],
    is_there: fn() -> bool,
}

const POSTGRES: Need = Need {
    what: "PostgreSQL's initdb",
    packages: &["postgresql"],
    is_there: || postgres_binaries().is_some(),
};
const PGBOUNCER: Need = Need {
    what: "pgbouncer",
    packages: &["pgbouncer"],
    is_there: || program("pgbouncer") || Path::new("/usr/sbin/pgbouncer").exists(),
};
const CHROMIUM: Need = Need {
    what: "chromium and chromedriver",
    packages: &["chromium", "chromium-driver"],
    is_there: || program("chromedriver") && (program("chromium") || program("google-chrome")),
};
const NODE: Need = Need {
    what: "node and npm",
    packages: &["nodejs", "npm"],
    is_there: || program("node") && program("npm"),
};
const APACHE: Need = Need {
    what: "Apache's mod_auth_openidc",
    packages: &["apache2", "libapache2-mod-auth-openidc"],
    is_there: || Path::new("/usr/lib/apache2/modules/mod_auth_openidc.so").exists(),
};
const PYTHON: Need = Need {
    what: "python3 with venv",
    packages: &["python3", "python3-venv"],
    is_there: || {
        let mut command = Command::new("python3");
        command.args(["-c", "import ensurepip"]).output().is_ok_and(|output| output.status.success())
    },
};
const JAVA: Need = Need {
    what: "java and mvn",
    packages: &["default-jre-headless", "maven"],
    is_there: || program("java") && program("mvn"),
};
const SHELLCHECK: Need =
    Need { what: "shellcheck", packages: &["shellcheck"], is_there: || program("shellcheck") };

/// The folder with PostgreSQL's server programs.
pub(crate) fn postgres() -> Result<PathBuf, String> {
    POSTGRES.bring()?;
    postgres_binaries().ok_or_else(|| POSTGRES.missing())
}

fn postgres_binaries() -> Option<PathBuf> {
    let debian = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let mut folders: Vec<PathBuf> = debian.map(|version| version.path().join("bin")).collect();
    folders.sort();
    folders.reverse();
    folders.extend(path());
    folders.into_iter().find(|folder| folder.join("initdb").exists() && folder.join("postgres").exists())
}

/// The connection pooler.
pub(crate) fn pgbouncer() -> Result<(), String> {
    PGBOUNCER.bring()
}

/// A browser and its driver.
pub(crate) fn chromium() -> Result<(), String> {
    CHROMIUM.bring()
}

/// Node and its package manager; the packages themselves are fetched by the tests.
pub(crate) fn node() -> Result<(), String> {
    NODE.bring()
}

/// Apache with its OpenID Connect module, as Debian ships them.
pub(crate) fn apache() -> Result<(), String> {
    APACHE.bring()
}

/// Python that can make an environment of its own; the packages in it are fetched by the tests.
pub(crate) fn python() -> Result<(), String> {
    PYTHON.bring()
}

/// Java and Maven; the tools themselves are fetched by the tests.
pub(crate) fn java() -> Result<(), String> {
    JAVA.bring()
}

/// The linter for shell scripts.
pub(crate) fn shellcheck() -> Result<(), String> {
    SHELLCHECK.bring()
}

/// The Go toolchain. Debian's own is too old before Debian 13, so it is not installed from there.
pub(crate) fn go() -> Result<(), String> {
    if program("go") { Ok(()) } else { Err("Go 1.23 or newer is missing (https://go.dev/dl)".to_owned()) }
}

/// Whether this is a run whose verdict others rely on: there a suite that lacks something has failed.
pub(crate) fn is_ci() -> bool {
    std::env::var_os("CI").is_some()
}

/// The one command that brings what is still missing.
pub(crate) fn remedy() -> Option<String> {
    let missing =
        [POSTGRES, PGBOUNCER, CHROMIUM, NODE, APACHE, PYTHON].into_iter().filter(|need| !(need.is_there)());
    let packages: Vec<&str> = missing.flat_map(|need| need.packages).copied().collect();
    (!packages.is_empty()).then(|| format!("apt-get install --no-install-recommends {}", packages.join(" ")))
}

impl Need {
    /// Installs it where it is missing and may be installed.
    fn bring(&self) -> Result<(), String> {
        if !(self.is_there)() {
            install(self);
        }
        if (self.is_there)() { Ok(()) } else { Err(self.missing()) }
    }

    fn missing(&self) -> String {
        format!("{} is missing (on Debian: {})", self.what, self.packages.join(" "))
    }
}

fn program(name: &str) -> bool {
    path().into_iter().any(|folder| folder.join(name).exists())
}

fn path() -> Vec<PathBuf> {
    std::env::var_os("PATH").map(|path| std::env::split_paths(&path).collect()).unwrap_or_default()
}

fn install(need: &Need) {
    static UPDATE: Once = Once::new();
    if !program("apt-get") || !is_root() {
        return;
    }
    say(&format!("{} is missing and gets installed: {}", need.what, need.packages.join(" ")));
    let apt = |arguments: &[&str]| {
        let mut command = Command::new("apt-get");
        command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive");
        // What cannot be installed shows as missing right after.
        let _ = command::run(&mut command);
    };
    UPDATE.call_once(|| apt(&["update", "-q"]));
    let mut arguments = vec!["install", "-q", "-y", "--no-install-recommends"];
    arguments.extend(need.packages);
    apt(&arguments);
}

/// Whether this process may change the machine.
pub(crate) fn is_root() -> bool {
    command::output(Command::new("id").arg("-u")).is_ok_and(|id| id.trim() == "0")
}

//! Finds or installs the programs that the test suites and linters need.
//!
//! When running as root on Debian, missing packages are installed and reported. Elsewhere, the command that installs
//! them is printed at the end.

use std::{
    fs::OpenOptions,
    io::Write as _,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    process::Command,
    sync::Once,
};

use crate::command::{self, print_line};

/// Programs that tests run, and the Debian packages that provide them.
struct Prerequisite {
    description: &'static str,
    packages: &'static [&'static str],
    is_installed: fn() -> bool,
}

const POSTGRES: Prerequisite = Prerequisite {
    description: "PostgreSQL's initdb",
    packages: &["postgresql"],
    is_installed: || postgres_binaries().is_some(),
};
const PGBOUNCER: Prerequisite = Prerequisite {
    description: "pgbouncer",
    packages: &["pgbouncer"],
    is_installed: || program("pgbouncer") || Path::new("/usr/sbin/pgbouncer").exists(),
};
const OPENLDAP: Prerequisite = Prerequisite {
    description: "OpenLDAP's slapd and ldapmodify",
    packages: &["slapd", "ldap-utils"],
    is_installed: || program("ldapmodify") && Path::new("/usr/sbin/slapd").exists(),
};
const DIRECTORY_SERVERS: Prerequisite = Prerequisite {
    description: "Samba and 389 DS",
    packages: &[
        "samba",
        "samba-ad-provision",
        "samba-dsdb-modules",
        "samba-vfs-modules",
        "winbind",
        "389-ds-base",
        "iproute2",
    ],
    is_installed: || {
        ["/usr/sbin/samba", "/usr/share/samba/setup", "/usr/sbin/dscreate", "/usr/sbin/ip"]
            .iter()
            .all(|path| Path::new(path).exists())
    },
};
const CHROMIUM: Prerequisite = Prerequisite {
    description: "chromium and chromedriver",
    packages: &["chromium", "chromium-driver"],
    is_installed: || program("chromedriver") && (program("chromium") || program("google-chrome")),
};
const NODE: Prerequisite = Prerequisite {
    description: "node and npm",
    packages: &["nodejs", "npm"],
    is_installed: || program("node") && program("npm"),
};
const APACHE: Prerequisite = Prerequisite {
    description: "Apache's mod_auth_openidc",
    packages: &["apache2", "libapache2-mod-auth-openidc"],
    is_installed: || Path::new("/usr/lib/apache2/modules/mod_auth_openidc.so").exists(),
};
const NGINX: Prerequisite = Prerequisite {
    description: "nginx",
    packages: &["nginx-light"],
    is_installed: || program("nginx") || Path::new("/usr/sbin/nginx").exists(),
};
const XMLSEC: Prerequisite =
    Prerequisite { description: "xmlsec1", packages: &["xmlsec1"], is_installed: || program("xmlsec1") };
const SAML_SERVERS: Prerequisite = Prerequisite {
    description: "mod_auth_mellon, Shibboleth SP and SimpleSAMLphp",
    packages: &[
        "apache2",
        "libapache2-mod-auth-mellon",
        "libapache2-mod-shib",
        "simplesamlphp",
        "php-cgi",
        "php-cli",
        "php-curl",
        "php-mbstring",
        "php-xml",
    ],
    is_installed: || {
        let modules = Path::new("/usr/lib/apache2/modules");
        ["mod_auth_mellon.so", "mod_shib.so"].iter().all(|module| modules.join(module).exists())
            && Path::new("/usr/share/simplesamlphp/www").exists()
            && program("php")
    },
};
const PYTHON: Prerequisite = Prerequisite {
    description: "python3 with venv",
    packages: &["python3", "python3-venv"],
    is_installed: || {
        let mut command = Command::new("python3");
        command.args(["-c", "import ensurepip"]).output().is_ok_and(|output| output.status.success())
    },
};
const JAVA: Prerequisite = Prerequisite {
    description: "java and mvn",
    packages: &["default-jre-headless", "maven"],
    is_installed: || program("java") && program("mvn"),
};
const KERBEROS: Prerequisite = Prerequisite {
    description: "MIT Kerberos and curl",
    packages: &["krb5-kdc", "krb5-admin-server", "krb5-user", "curl"],
    is_installed: || program("kinit") && program("curl") && Path::new("/usr/sbin/kadmin.local").exists(),
};
const SHELLCHECK: Prerequisite = Prerequisite {
    description: "shellcheck",
    packages: &["shellcheck"],
    is_installed: || program("shellcheck"),
};

/// Returns the folder with PostgreSQL's server programs.
pub(crate) fn postgres() -> Result<PathBuf, String> {
    POSTGRES.ensure_installed()?;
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

/// Ensures that the connection pooler is installed.
pub(crate) fn pgbouncer() -> Result<(), String> {
    PGBOUNCER.ensure_installed()
}

/// Ensures that an LDAP server and its clients are installed.
pub(crate) fn openldap() -> Result<(), String> {
    OPENLDAP.ensure_installed()
}

/// Ensures that the directory servers of the slow tests are installed.
pub(crate) fn directory_servers() -> Result<(), String> {
    DIRECTORY_SERVERS.ensure_installed()
}

/// Ensures that a browser and its driver are installed.
pub(crate) fn chromium() -> Result<(), String> {
    CHROMIUM.ensure_installed()
}

/// Ensures that Node and its package manager are installed. The tests fetch their own packages.
pub(crate) fn node() -> Result<(), String> {
    NODE.ensure_installed()
}

/// Ensures that Debian's Apache and its OpenID Connect module are installed.
pub(crate) fn apache() -> Result<(), String> {
    APACHE.ensure_installed()
}

/// Ensures that nginx is installed.
pub(crate) fn nginx() -> Result<(), String> {
    NGINX.ensure_installed()
}

/// Checks for Traefik and Caddy, or for `micromamba`, with which the tests fetch them from conda-forge.
pub(crate) fn proxies() -> Result<(), String> {
    if program("micromamba") || (program("traefik") && program("caddy")) {
        return Ok(());
    }
    Err("traefik and caddy are missing, and so is micromamba, which would fetch them".to_owned())
}

/// Ensures that the command-line tool for XML signature and encryption is installed.
pub(crate) fn xmlsec() -> Result<(), String> {
    XMLSEC.ensure_installed()
}

/// Ensures that the SAML service providers and identity providers of the slow tests are installed.
pub(crate) fn saml_servers() -> Result<(), String> {
    SAML_SERVERS.ensure_installed()
}

/// Ensures that Python with `venv` is installed. The tests fetch their own packages.
pub(crate) fn python() -> Result<(), String> {
    PYTHON.ensure_installed()
}

/// Ensures that Java and Maven are installed. The tests fetch their own tools.
pub(crate) fn java() -> Result<(), String> {
    JAVA.ensure_installed()
}

/// Ensures that a KDC and its clients are installed.
pub(crate) fn kerberos() -> Result<(), String> {
    KERBEROS.ensure_installed()
}

/// Ensures that the linter for shell scripts is installed.
pub(crate) fn shellcheck() -> Result<(), String> {
    SHELLCHECK.ensure_installed()
}

/// Checks for the Go toolchain. Debian's own is too old before Debian 13, so it is not installed from there.
pub(crate) fn go() -> Result<(), String> {
    if program("go") { Ok(()) } else { Err("Go 1.23 or newer is missing (https://go.dev/dl)".to_owned()) }
}

/// Whether this is a CI run, in which a missing prerequisite fails its suite.
pub(crate) fn is_ci() -> bool {
    std::env::var_os("CI").is_some()
}

/// Returns the command that installs the missing prerequisites.
pub(crate) fn remedy() -> Option<String> {
    let missing = [POSTGRES, PGBOUNCER, OPENLDAP, CHROMIUM, NODE, APACHE, NGINX, PYTHON, XMLSEC]
        .into_iter()
        .filter(|prerequisite| !(prerequisite.is_installed)());
    let packages: Vec<&str> = missing.flat_map(|prerequisite| prerequisite.packages).copied().collect();
    (!packages.is_empty()).then(|| format!("apt-get install --no-install-recommends {}", packages.join(" ")))
}

impl Prerequisite {
    /// Installs the prerequisite if it is missing and installing is allowed.
    fn ensure_installed(&self) -> Result<(), String> {
        if !(self.is_installed)() {
            install(self);
        }
        if (self.is_installed)() { Ok(()) } else { Err(self.missing()) }
    }

    fn missing(&self) -> String {
        format!("{} is missing (on Debian: {})", self.description, self.packages.join(" "))
    }
}

fn program(name: &str) -> bool {
    path().into_iter().any(|folder| folder.join(name).exists())
}

fn path() -> Vec<PathBuf> {
    std::env::var_os("PATH").map(|path| std::env::split_paths(&path).collect()).unwrap_or_default()
}

fn install(prerequisite: &Prerequisite) {
    static UPDATE: Once = Once::new();
    if !program("apt-get") || !is_root() {
        return;
    }
    print_line(&format!(
        "{} is missing; installing {}",
        prerequisite.description,
        prerequisite.packages.join(" ")
    ));
    let apt = |arguments: &[&str]| {
        let mut command = Command::new("apt-get");
        command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive");
        // A failed installation is reported as a missing prerequisite afterwards.
        let _ = command::run(&mut command);
    };
    UPDATE.call_once(|| apt(&["update", "-q"]));
    let mut arguments = vec!["install", "-q", "-y", "--no-install-recommends"];
    arguments.extend(prerequisite.packages);
    without_starting_services(|| apt(&arguments));
}

/// Keeps Debian from starting the services that are installed meanwhile, which would listen on every address.
fn without_starting_services(install: impl FnOnce()) {
    const POLICY: &str = "/usr/sbin/policy-rc.d";
    // An existing policy is the machine's own, and stays as it is.
    let created = OpenOptions::new().write(true).create_new(true).mode(0o755).open(POLICY);
    let written = created.map(|mut file| file.write_all(b"#!/bin/sh\nexit 101\n"));
    install();
    if written.is_ok()
        && let Err(error) = std::fs::remove_file(POLICY)
    {
        print_line(&format!("failed to remove {POLICY}: {error}"));
    }
}

/// Whether this process runs as root and may install packages.
pub(crate) fn is_root() -> bool {
    command::output(Command::new("id").arg("-u")).is_ok_and(|id| id.trim() == "0")
}

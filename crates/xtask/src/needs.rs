//! Finds or installs the programs that the test suites and linters need.
//!
//! Packages can be installed only on Debian and as root. `cargo xtask test` does so only with `--install`; the tasks that
//! can do nothing without a program install it themselves.

use std::{
    collections::BTreeSet,
    fs::OpenOptions,
    io::Write as _,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    process::Command,
    sync::Once,
};

use crate::command::{self, print_line};

/// Programs that tests run, and the Debian packages that provide them.
pub(crate) struct Prerequisite {
    description: &'static str,
    packages: &'static [&'static str],
    is_installed: fn() -> bool,
}

pub(crate) static POSTGRES: Prerequisite = Prerequisite {
    description: "PostgreSQL's initdb",
    packages: &["postgresql"],
    is_installed: || postgres_binaries().is_some(),
};
pub(crate) static PSQL: Prerequisite = Prerequisite {
    description: "PostgreSQL's psql",
    packages: &["postgresql-client"],
    is_installed: || program("psql"),
};
pub(crate) static PGBOUNCER: Prerequisite = Prerequisite {
    description: "pgbouncer",
    packages: &["pgbouncer"],
    is_installed: || program("pgbouncer") || Path::new("/usr/sbin/pgbouncer").exists(),
};
pub(crate) static OPENLDAP: Prerequisite = Prerequisite {
    description: "OpenLDAP's slapd and ldapmodify",
    packages: &["slapd", "ldap-utils"],
    is_installed: || program("ldapmodify") && Path::new("/usr/sbin/slapd").exists(),
};
pub(crate) static DIRECTORY_SERVERS: Prerequisite = Prerequisite {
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
pub(crate) static CHROMIUM: Prerequisite = Prerequisite {
    description: "chromium and chromedriver",
    packages: &["chromium", "chromium-driver"],
    is_installed: || program("chromedriver") && (program("chromium") || program("google-chrome")),
};
pub(crate) static NODE: Prerequisite = Prerequisite {
    description: "node and npm",
    packages: &["nodejs", "npm"],
    is_installed: || program("node") && program("npm"),
};
pub(crate) static APACHE: Prerequisite = Prerequisite {
    description: "Apache's mod_auth_openidc",
    packages: &["apache2", "libapache2-mod-auth-openidc"],
    is_installed: || Path::new("/usr/lib/apache2/modules/mod_auth_openidc.so").exists(),
};
pub(crate) static NGINX: Prerequisite = Prerequisite {
    description: "nginx",
    packages: &["nginx-light"],
    is_installed: || program("nginx") || Path::new("/usr/sbin/nginx").exists(),
};
pub(crate) static DNSMASQ: Prerequisite = Prerequisite {
    description: "dnsmasq",
    packages: &["dnsmasq-base"],
    is_installed: || program("dnsmasq") || Path::new("/usr/sbin/dnsmasq").exists(),
};
pub(crate) static XMLSEC: Prerequisite =
    Prerequisite { description: "xmlsec1", packages: &["xmlsec1"], is_installed: || program("xmlsec1") };
pub(crate) static SAML_SERVERS: Prerequisite = Prerequisite {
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
pub(crate) static PYTHON: Prerequisite = Prerequisite {
    description: "python3 with venv",
    packages: &["python3", "python3-venv"],
    is_installed: || {
        let mut command = Command::new("python3");
        command.args(["-c", "import ensurepip"]).output().is_ok_and(|output| output.status.success())
    },
};
pub(crate) static DATEFUDGE: Prerequisite = Prerequisite {
    description: "datefudge",
    packages: &["datefudge"],
    is_installed: || program("datefudge"),
};
pub(crate) static JAVA: Prerequisite = Prerequisite {
    description: "java and mvn",
    packages: &["default-jre-headless", "maven"],
    is_installed: || program("java") && program("mvn"),
};
pub(crate) static JDK: Prerequisite = Prerequisite {
    description: "javap and mvn",
    packages: &["default-jdk-headless", "maven"],
    is_installed: || program("javap") && program("mvn"),
};
pub(crate) static KERBEROS: Prerequisite = Prerequisite {
    description: "MIT Kerberos and curl",
    packages: &["krb5-kdc", "krb5-admin-server", "krb5-user", "curl"],
    is_installed: || program("kinit") && program("curl") && Path::new("/usr/sbin/kadmin.local").exists(),
};
pub(crate) static SHELLCHECK: Prerequisite = Prerequisite {
    description: "shellcheck",
    packages: &["shellcheck"],
    is_installed: || program("shellcheck"),
};
pub(crate) static PROMTOOL: Prerequisite =
    Prerequisite { description: "promtool", packages: &["prometheus"], is_installed: || program("promtool") };
pub(crate) static CURL: Prerequisite =
    Prerequisite { description: "curl", packages: &["curl"], is_installed: || program("curl") };
/// Debian's own Go is too old.
pub(crate) static GO: Prerequisite = Prerequisite {
    description: "Go 1.27 or newer (https://go.dev/dl)",
    packages: &[],
    is_installed: || program("go"),
};
pub(crate) static PROXIES: Prerequisite = Prerequisite {
    description: "micromamba, which fetches Traefik and Caddy",
    packages: &[],
    is_installed: || program("micromamba") || (program("traefik") && program("caddy")),
};

/// Returns the folder with PostgreSQL's server programs.
pub(crate) fn postgres() -> Result<PathBuf, String> {
    POSTGRES.ensure_installed()?;
    postgres_binaries().ok_or_else(|| POSTGRES.missing())
}

/// Returns the same without installing anything.
pub(crate) fn postgres_binaries() -> Option<PathBuf> {
    let debian = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let mut folders: Vec<PathBuf> = debian.map(|version| version.path().join("bin")).collect();
    folders.sort();
    folders.reverse();
    folders.extend(path());
    folders.into_iter().find(|folder| folder.join("initdb").exists() && folder.join("postgres").exists())
}

/// Whether this is a CI run, in which a missing prerequisite fails its suite.
pub(crate) fn is_ci() -> bool {
    std::env::var_os("CI").is_some()
}

impl Prerequisite {
    /// Fails with the way to get the prerequisite if it is missing.
    pub(crate) fn check(&self) -> Result<(), String> {
        if (self.is_installed)() { Ok(()) } else { Err(self.missing()) }
    }

    /// Like [`Prerequisite::check`], but first installs it where that is possible.
    pub(crate) fn ensure_installed(&self) -> Result<(), String> {
        install([self]);
        self.check()
    }

    fn missing(&self) -> String {
        match self.packages {
            [] => format!("missing {}", self.description),
            packages => {
                format!("missing {} (on Debian: apt-get install {})", self.description, packages.join(" "))
            }
        }
    }
}

fn program(name: &str) -> bool {
    path().into_iter().any(|folder| folder.join(name).exists())
}

fn path() -> Vec<PathBuf> {
    std::env::var_os("PATH").map_or_default(|path| std::env::split_paths(&path).collect())
}

/// Installs the prerequisites that are missing, where that is possible.
pub(crate) fn install<'a>(prerequisites: impl IntoIterator<Item = &'a Prerequisite>) {
    static UPDATE: Once = Once::new();
    let missing = prerequisites.into_iter().filter(|prerequisite| !(prerequisite.is_installed)());
    let packages: BTreeSet<&str> = missing.flat_map(|prerequisite| prerequisite.packages).copied().collect();
    if packages.is_empty() {
        return;
    }
    if !program("apt-get") || !is_root() {
        return print_line("installing packages needs apt-get and root");
    }
    let apt = |arguments: &[&str]| {
        let mut command = Command::new("apt-get");
        command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive");
        // A failed installation is reported as a missing prerequisite afterwards.
        let _ = command::run(&mut command);
    };
    UPDATE.call_once(|| apt(&["update", "-q"]));
    let mut arguments = vec!["install", "-q", "-y", "--no-install-recommends"];
    arguments.extend(packages);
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

//! The options of the commands that import, apply, export and repair realms.

use std::path::PathBuf;

use clap::Args;

use super::{Connection, Settings};

/// Options of `repair`.
#[derive(Debug, Args)]
pub(crate) struct RepairRealms {
    /// The realm to repair (default: all realms).
    #[arg(long)]
    pub(crate) realm: Option<String>,
    /// The Keycloak version that wrote the imported file (default: detected from the realm's contents).
    #[arg(long, value_name = "VERSION", requires = "realm")]
    pub(crate) from: Option<keyraft_transfer::import::complete::KeycloakVersion>,
    /// Print the changes without making them.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// Options of `import`.
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("from").required(true).args(["file", "dir"]))]
pub(crate) struct Import {
    /// File with one realm or an array of realms.
    #[arg(long)]
    pub(crate) file: Option<PathBuf>,
    /// Directory with `<realm>-realm.json` and `<realm>-users-N.json`.
    #[arg(long)]
    pub(crate) dir: Option<PathBuf>,
    /// Whether to replace an existing realm, including its users, instead of skipping it (default: true, after a
    /// question at a terminal).
    #[arg(long = "override", value_name = "BOOLEAN")]
    pub(crate) overwrite: Option<bool>,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// Options of `apply`.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct Apply {
    /// Realm file or export directory; anything that it does not mention is left unchanged.
    #[arg(long, short)]
    pub(crate) file: PathBuf,
    /// Do not substitute `${NAME}` placeholders.
    #[arg(long, env = "KEYRAFT_IMPORT_LITERALLY", value_name = "BOOL", default_value_t = false)]
    #[arg(action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub(crate) import_literally: bool,
    /// Print the changes without making them.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Delete objects that are missing from the file, in the sections that the file contains.
    #[arg(long)]
    pub(crate) prune: bool,
    /// Also send the secrets that the server does not reveal, such as an identity provider's. Use it after changing one.
    #[arg(long)]
    pub(crate) send_secrets: bool,
    /// Enable the file's enabled users even if an administrator, SCIM, a workflow, an end date or a lockout disabled them.
    #[arg(long)]
    pub(crate) lift_blocks: bool,
    /// Add the recommended settings that neither the file nor the realm has.
    #[arg(long)]
    pub(crate) recommended: bool,
    /// Wait up to this long for the server to start answering.
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    pub(crate) wait: u32,
    /// The server and the administrator.
    #[command(flatten)]
    pub(crate) connection: Connection,
}

/// Options of `export`.
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("to").required(true).args(["file", "dir"]))]
#[command(group = clap::ArgGroup::new("login").multiple(true).requires("server")
    .args(["connect_to", "login_realm", "username", "password_env", "client_id", "secret_env"]))]
#[command(mut_arg("server", |server| server.help("Read this running server through its admin API, without users or secrets")))]
pub(crate) struct Export {
    /// Realm to export (default: all realms).
    #[arg(long)]
    pub(crate) realm: Option<String>,
    /// File to write, with one realm or an array of all realms.
    #[arg(long)]
    pub(crate) file: Option<PathBuf>,
    /// Directory to write `<realm>-realm.json` and `<realm>-users-N.json` to.
    #[arg(long)]
    pub(crate) dir: Option<PathBuf>,
    /// Destination of users (default: `different_files` with --dir, `realm_file` with --file).
    #[arg(long)]
    pub(crate) users: Option<Users>,
    /// Number of users per file with `different_files`.
    #[arg(long, default_value_t = 50)]
    pub(crate) users_per_file: usize,
    /// Write the export for this release of Keycloak, and warn of each rule that it cannot hold.
    #[arg(long, value_name = "RELEASE")]
    pub(crate) keycloak_version: Option<ExportRelease>,
    /// The running server to read instead of the database.
    #[command(flatten)]
    pub(crate) connection: Connection,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// The release of Keycloak that is to read an export.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum ExportRelease {
    /// Link each identity provider to one organization at most.
    #[value(name = "26.7")]
    Keycloak26_7,
    /// Write everything as it is stored.
    #[value(name = "26.8")]
    Keycloak26_8,
}

/// The destination of users in an export, with Keycloak's names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "snake_case")]
pub(crate) enum Users {
    /// Do not export users.
    Skip,
    /// Write users to the realm file.
    RealmFile,
    /// Write users to one separate file.
    SameFile,
    /// Write users to several separate files.
    DifferentFiles,
}

//! Defines the command line, with Keycloak's command and option names where they exist.
//!
//! Every setting in the settings table is a flag of every command that reads the configuration, so that a flag can
//! neither be missing nor differ from its setting.

pub(crate) mod import_users;
mod keycloak;
pub(crate) mod migrate;
pub(crate) mod theme;
pub(crate) mod tools;

use std::{io::Write as _, path::PathBuf, sync::LazyLock};

use clap::{Arg, ArgMatches, Args, FromArgMatches, Parser, Subcommand, builder::ValueParser};

use crate::config::{Sources, section::Field, sources::fields};

/// The text of `--version`. The storage format is the newest in `tests/fixtures`.
const LONG_VERSION: &str =
    concat!(env!("CARGO_PKG_VERSION"), " (commit ", env!("BUILT_FROM"), ", storage format 10)");

/// A Keycloak-compatible single sign-on server for OpenID Connect, OAuth 2 and SAML 2.0.
#[derive(Debug, Parser)]
#[command(
    name = "keyraft",
    version,
    long_version = LONG_VERSION,
    propagate_version = true,
    max_term_width = 110,
    args_override_self = true
)]
pub(crate) struct Cli {
    /// The command to run.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start in development mode, with plain HTTP, an embedded database and no required settings.
    StartDev(Start),
    /// Start in production mode, which rejects unsafe settings.
    Start(Start),
    /// Check that the server using this data directory is ready, for container health checks.
    Health {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Run scripts for the server that started this process.
    #[command(name = keyraft_script::WORKER_COMMAND, hide = true)]
    ScriptWorker,
    /// Do nothing, for scripts that run `kc.sh build`: Keyraft has no build step.
    Build {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Print the configuration, like `config show`.
    ShowConfig {
        /// Keycloak's filter; every setting is printed.
        #[arg(hide = true, value_parser = ["all", "none", "current"])]
        filter: Option<String>,
        /// The options.
        #[command(flatten)]
        look: InspectOptions,
    },
    /// Inspect the configuration without starting the server.
    Config {
        /// The subcommand.
        #[command(subcommand)]
        verb: ConfigCommand,
    },
    /// Create an admin user or service account in the master realm, for example to recover access.
    BootstrapAdmin {
        /// The subcommand.
        #[command(subcommand)]
        verb: BootstrapCommand,
    },
    /// Inspect or migrate the database schema, which `start` migrates automatically.
    Db {
        /// The subcommand.
        #[command(subcommand)]
        verb: DbCommand,
    },
    /// Check everything that a node depends on, and report problems with their fixes.
    Doctor(DoctorOptions),
    /// Inspect and manage the cluster, from the machine of one of its nodes.
    Cluster {
        /// The subcommand.
        #[command(subcommand)]
        verb: ClusterCommand,
    },
    /// Import realms exported by Keycloak or Keyraft, while the server is stopped.
    Import(Import),
    /// Import users from a CSV file into a running server, through the admin API.
    ImportUsers(import_users::ImportUsers),
    /// Move realms from Keycloak, with their sessions and tokens.
    Migrate {
        /// The subcommand.
        #[command(subcommand)]
        verb: migrate::MigrateCommand,
    },
    /// Update a realm on a running server to match a file, through the admin API.
    Apply(Apply),
    /// Export realms to files with secrets in clear text, for backup or for migration to Keycloak.
    Export(Export),
    /// Run Keycloak's migrations on realms that were imported without them. The server may keep running.
    Repair(RepairRealms),
    /// Convert a theme that was written for Keycloak.
    Theme {
        /// The subcommand.
        #[command(subcommand)]
        verb: theme::ThemeCommand,
    },
    /// Generate shell completions and man pages.
    Tools {
        /// The subcommand.
        #[command(subcommand)]
        verb: tools::ToolsCommand,
    },
}

/// Options of `start` and `start-dev`.
#[derive(Debug, Args)]
pub(crate) struct Start {
    /// Import the realms in the import directory (--import-dir), skipping those that already exist.
    #[arg(long)]
    pub import_realm: bool,
    /// Check the settings and exit, like `config check`.
    #[arg(long, hide = true)]
    pub dry_run: bool,
    /// The settings.
    #[command(flatten)]
    pub settings: Settings,
}

/// The subcommands of `config`.
#[derive(Debug, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Check whether `start` would accept these settings, and report any problems.
    Check(InspectOptions),
    /// Print every setting with its value and source, hiding secrets.
    Show(InspectOptions),
    /// Print the description of every setting.
    Reference {
        /// Print a Markdown table.
        #[arg(long)]
        markdown: bool,
    },
}

/// Options of `doctor`.
#[derive(Debug, Args)]
pub(crate) struct DoctorOptions {
    /// Also fail if a realm has a protection that an earlier release would ignore (default: 0.2.0).
    #[arg(long, value_name = "RELEASE", num_args = 0..=1, default_missing_value = "0.2.0")]
    pub rollback: Option<RollbackTarget>,
    /// The mode and the settings.
    #[command(flatten)]
    pub inspect: InspectOptions,
}

/// The values of `doctor --rollback`.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(crate) enum RollbackTarget {
    /// The previous release.
    #[value(name = "0.2.0")]
    Previous,
    /// A release with storage format 6, 7 or 8.
    Older,
}

/// Options of `config check`, `config show` and `doctor`.
#[derive(Debug, Args)]
pub(crate) struct InspectOptions {
    /// Validate with the rules of `start-dev`.
    #[arg(long)]
    pub dev: bool,
    /// The settings.
    #[command(flatten)]
    pub settings: Settings,
}

/// The subcommands of `bootstrap-admin`.
#[derive(Debug, Subcommand)]
pub(crate) enum BootstrapCommand {
    /// Create an admin user with a password.
    User(NewUser),
    /// Create an admin service account with a client secret, for automation.
    Service(NewService),
}

/// Options of `bootstrap-admin user`.
#[derive(Debug, Args)]
pub(crate) struct NewUser {
    /// Username (default: temp-admin).
    #[arg(long)]
    pub(crate) username: Option<String>,
    /// Environment variable that holds the username.
    #[arg(long = "username:env", value_name = "VARIABLE")]
    pub(crate) username_env: Option<String>,
    /// Environment variable that holds the password (default: prompt for it).
    #[arg(long = "password:env", value_name = "VARIABLE")]
    pub(crate) password_env: Option<String>,
    /// Fail instead of prompting.
    #[arg(long)]
    pub(crate) no_prompt: bool,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// Options of `bootstrap-admin service`.
#[derive(Debug, Args)]
pub(crate) struct NewService {
    /// Client ID (default: temp-admin).
    #[arg(long)]
    pub(crate) client_id: Option<String>,
    /// Environment variable that holds the client ID.
    #[arg(long = "client-id:env", value_name = "VARIABLE")]
    pub(crate) client_id_env: Option<String>,
    /// Environment variable that holds the client secret (default: prompt for it).
    #[arg(long = "client-secret:env", value_name = "VARIABLE")]
    pub(crate) secret_env: Option<String>,
    /// Fail instead of prompting.
    #[arg(long)]
    pub(crate) no_prompt: bool,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// The subcommands of `db`.
#[derive(Debug, Subcommand)]
pub(crate) enum DbCommand {
    /// Print the pending migration steps without running them.
    Plan {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Run the pending migration steps.
    Migrate {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
}

/// The subcommands of `cluster`.
#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show the state of each node, how many are healthy and how many may fail.
    Status {
        /// Print JSON.
        #[arg(long)]
        json: bool,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Add ADDRESS to the seeds of a waiting node, or, without ADDRESS, move a stopped node's old cluster data aside so
    /// that it joins as a new member.
    Join {
        /// `host:port` of a member.
        address: Option<String>,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Remove this node from the cluster permanently (not needed to stop it).
    Leave {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Remove an unreachable member that will not return.
    Remove {
        /// Name of the member.
        name: String,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Transfer leadership to another member.
    Transfer {
        /// Name of the new leader (default: the best candidate).
        #[arg(long)]
        to: Option<String>,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Form a new cluster from the waiting nodes without data, after the disks of all members were lost.
    Reform {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Start a new epoch from one stopped survivor's data after a permanent loss of quorum; run on its machine.
    Recover {
        /// Name of the surviving node.
        #[arg(long)]
        from: String,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Skip a log entry that no node can apply; run on every node while it is stopped.
    Skip {
        /// The entry as `INDEX-HASH`, as the node reported it when it stopped.
        entry: String,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Write a snapshot of the sessions now, so that the next start replays less of the log.
    Snapshot {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
}

/// Options of `repair`.
#[derive(Debug, Args)]
pub(crate) struct RepairRealms {
    /// The realm to repair (default: all realms).
    #[arg(long)]
    pub(crate) realm: Option<String>,
    /// The Keycloak version that wrote the imported file (default: detected from the realm's contents).
    #[arg(long, value_name = "VERSION", requires = "realm")]
    pub(crate) from: Option<keyraft_core::transfer::import::complete::Version>,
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
    /// Whether to replace an existing realm, including its users, instead of skipping it.
    #[arg(long = "override", value_name = "BOOLEAN", default_value_t = true, action = clap::ArgAction::Set)]
    pub(crate) overwrite: bool,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// Options of `apply`.
#[derive(Debug, Args)]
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
    /// The server and the administrator.
    #[command(flatten)]
    pub(crate) connection: Connection,
}

/// Options of the commands that call the admin API.
#[derive(Debug, Args)]
pub(crate) struct Connection {
    /// Base URL of the server.
    #[arg(long, value_name = "URL", default_value = "http://localhost:8080")]
    pub(crate) server: String,
    /// Host to connect to instead of the one in --server, which the certificate must still name.
    #[arg(long, value_name = "HOST")]
    pub(crate) connect_to: Option<String>,
    /// Realm to sign in to.
    #[arg(long, default_value = "master")]
    pub(crate) login_realm: String,
    /// Admin user to sign in as.
    #[arg(long, default_value = "admin", conflicts_with = "client_id")]
    pub(crate) username: String,
    /// Environment variable that holds the admin's password (default: prompt for it).
    #[arg(long = "password:env", value_name = "VARIABLE")]
    pub(crate) password_env: Option<String>,
    /// Client whose service account to sign in as, instead of an admin user.
    #[arg(long, requires = "secret_env")]
    pub(crate) client_id: Option<String>,
    /// Environment variable that holds the client secret.
    #[arg(long = "client-secret:env", value_name = "VARIABLE")]
    pub(crate) secret_env: Option<String>,
}

/// Options of `export`.
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("to").required(true).args(["file", "dir"]))]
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
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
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

/// The settings that were given as flags, and the file to read.
#[derive(Default)]
pub(crate) struct Settings {
    flags: Vec<(String, String)>,
    keycloak_arguments: Vec<String>,
    file: Option<PathBuf>,
}

keyraft_model::redacted_debug!(Settings: file);

impl Settings {
    /// Returns all configuration sources: these flags, the process's environment and the file.
    ///
    /// A variable whose name or value is not Unicode counts as absent.
    pub(crate) fn sources(self) -> Sources {
        let environment = std::env::vars_os()
            .filter_map(|(name, text)| Some((name.into_string().ok()?, text.into_string().ok()?)))
            .collect();
        let file = self.file.or_else(|| std::env::var_os("KEYRAFT_CONFIG_FILE").map(PathBuf::from));
        let file = file.filter(|path| !path.as_os_str().is_empty());
        Sources { flags: self.flags, keycloak_arguments: self.keycloak_arguments, environment, file }
    }
}

/// A flag and the setting behind it.
struct Flag {
    name: String,
    field: &'static Field,
    help: String,
}

static FLAGS: LazyLock<Vec<Flag>> = LazyLock::new(|| {
    let flag = |field: &'static Field| {
        let text = field.text();
        let sentence = text.split("\n\n").next().unwrap_or_default().trim_end_matches('.');
        let default = field.stated_default().map_or_else(|| "none".to_owned(), |text| text.replace('`', ""));
        Flag {
            name: field.flag(),
            field,
            help: format!("{sentence} [default: {default}] [env: {}]", field.variable()),
        }
    };
    fields().map(flag).collect()
});

impl Args for Settings {
    fn augment_args(command: clap::Command) -> clap::Command {
        let file = Arg::new("config-file")
            .long("config-file")
            .value_name("FILE")
            .value_parser(ValueParser::path_buf())
            .help("TOML file with settings, or a keycloak.conf [env: KEYRAFT_CONFIG_FILE]");
        let keycloak =
            Arg::new(keycloak::ARGUMENT).long(keycloak::ARGUMENT).action(clap::ArgAction::Append).hide(true);
        FLAGS.iter().fold(command.arg(file).arg(keycloak), |command, flag| {
            let arg = Arg::new(flag.name.as_str())
                .long(flag.name.as_str())
                .value_name("VALUE")
                .allow_hyphen_values(false)
                .hide_short_help(true)
                .help_heading("Settings")
                .help(flag.help.as_str());
            command.arg(arg)
        })
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for Settings {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let provided = |flag: &Flag| {
            let text = matches.get_one::<String>(&flag.name)?;
            Some((flag.field.key(), text.clone()))
        };
        Ok(Self {
            flags: FLAGS.iter().filter_map(provided).collect(),
            keycloak_arguments: matches.get_many(keycloak::ARGUMENT).into_iter().flatten().cloned().collect(),
            file: matches.get_one("config-file").cloned(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// Parses the command line. Exits the process for help, version and usage errors.
pub(crate) fn parse() -> Command {
    Cli::parse_from(keycloak::rewrite(std::env::args_os().collect())).command
}

/// Writes a line to standard output. A closed pipe is not an error.
pub(crate) fn print_line(text: &str) {
    let _ = writeln!(std::io::stdout().lock(), "{}", text.trim_end_matches('\n'));
}

/// Writes a line to standard error.
pub(crate) fn print_error(text: &str) {
    let _ = writeln!(std::io::stderr().lock(), "{}", text.trim_end_matches('\n'));
}

/// Writes a warning to standard error. Control characters are escaped, because it can quote a setting.
pub(crate) fn print_warning(text: &str) {
    print_error(&format!("warning: {}", text.escape_debug()).replace("\\'", "'"));
}

/// Returns the sources of a `start` command line, without the environment.
pub(crate) fn sources_of(line: &[&str]) -> Result<Sources, clap::Error> {
    let cli = Cli::try_parse_from(keycloak::rewrite(line.iter().map(Into::into).collect()))?;
    let Command::Start(Start { settings: Settings { flags, keycloak_arguments, file }, .. }) = cli.command
    else {
        return Err(clap::Error::new(clap::error::ErrorKind::InvalidSubcommand));
    };
    Ok(Sources { flags, keycloak_arguments, file, environment: Vec::new() })
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn cli_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn help_names_saml_and_states_the_default_of_every_setting() {
        assert!(Cli::command().render_help().to_string().contains("SAML"));
        for Flag { name, field, help } in FLAGS.iter() {
            let stated = help.split_once("[default: ").expect("a default").1;
            assert!(stated.contains(field.default), "{name}: {help}");
            assert!(stated.contains(field.dev_default), "{name}: {help}");
        }
    }

    #[test]
    fn keycloak_command_line_parses_with_options_before_the_command() {
        let line = "kc.sh -v -cf my.conf --debug 5005 start --optimized --hostname=a --http-enabled true --hostname b \
                    -Dkc.x=1 --spi-theme--static-max-age -1 --features=a,b --import-realm";

        let sources = sources_of(&line.split_whitespace().collect::<Vec<_>>()).expect("a command line");

        let flags: Vec<_> = sources.flags.iter().map(|(key, text)| (key.as_str(), text.as_str())).collect();
        assert_eq!(flags, [("hostname.url", "b"), ("http.enabled", "true")]);
        assert_eq!(
            sources.keycloak_arguments,
            ["-v", "--debug", "--optimized", "-Dkc.x=1", "--spi-theme--static-max-age=-1", "--features=a,b"]
        );
        assert_eq!(sources.file, Some("my.conf".into()));
    }

    #[test]
    fn unknown_flags_and_missing_values_are_errors() {
        for wrong in [&["--http-prot=1"][..], &["--features"], &["--http-port", "--import-realm"]] {
            assert!(sources_of(&[&["keyraft", "start"], wrong].concat()).is_err(), "{wrong:?}");
        }
    }
}

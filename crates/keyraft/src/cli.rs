//! The command line: Keycloak's commands and option names where there are such.
//!
//! Every setting of the table is a flag of every command that reads the configuration, so a flag can neither
//! be forgotten nor differ from its setting.

mod keycloak;

use std::{io::Write as _, path::PathBuf, sync::LazyLock};

use clap::{Arg, ArgMatches, Args, FromArgMatches, Parser, Subcommand, builder::ValueParser};

use crate::config::{Sources, section::Field, sources::fields};

/// A single sign-on identity server: OpenID Connect and OAuth 2 on Keycloak's wire.
#[derive(Debug, Parser)]
#[command(
    name = "keyraft",
    version,
    propagate_version = true,
    max_term_width = 110,
    args_override_self = true
)]
pub(crate) struct Cli {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start for development: no settings needed, plain http, an embedded database.
    StartDev(Start),
    /// Start for production: refuses settings that are unsafe.
    Start(Start),
    /// Check that the server on this data folder is ready, for container health checks.
    Health {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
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
        look: Look,
    },
    /// Look at the configuration without starting.
    Config {
        /// What to look at.
        #[command(subcommand)]
        verb: ConfigVerb,
    },
    /// Make an administrator of the realm master, for who has lost every one.
    BootstrapAdmin {
        /// What kind.
        #[command(subcommand)]
        verb: BootstrapVerb,
    },
    /// Look at the database's schema or bring it up to date. `start` does so by itself.
    Db {
        /// What to do.
        #[command(subcommand)]
        verb: DbVerb,
    },
    /// Look at everything that a node depends on, and say what is wrong and what to do about it.
    Doctor(Look),
    /// Look at the cluster and govern it, from the machine of one of its nodes.
    Cluster {
        /// What to do.
        #[command(subcommand)]
        verb: ClusterVerb,
    },
    /// Import realms from files that Keycloak or this server exported. Stop the server first.
    Import(Import),
    /// Bring a realm of a running server to what a file says, over its admin API.
    Apply(Apply),
    /// Export realms to files, secrets in clear: a backup, or a way to Keycloak.
    Export(Export),
    /// Run Keycloak's migrations on realms that were imported without them. The server may keep running.
    Repair(RepairRealms),
}

/// Options of `start` and `start-dev`.
#[derive(Debug, Args)]
pub(crate) struct Start {
    /// Import the realms in the import folder (--import-dir); those that exist already are left alone.
    #[arg(long)]
    pub import_realm: bool,
    /// Check the settings and exit, like `config check`.
    #[arg(long, hide = true)]
    pub dry_run: bool,
    /// The settings.
    #[command(flatten)]
    pub settings: Settings,
}

/// What to look at.
#[derive(Debug, Subcommand)]
pub(crate) enum ConfigVerb {
    /// Say whether `start` would take these settings, and what is wrong with them.
    Check(Look),
    /// Print every setting, its value and where the value comes from; secrets are hidden.
    Show(Look),
    /// Print what every setting means.
    Reference {
        /// As a table in Markdown.
        #[arg(long)]
        markdown: bool,
    },
}

/// Options of `config check`, `config show` and `doctor`.
#[derive(Debug, Args)]
pub(crate) struct Look {
    /// Judge by the rules of `start-dev`.
    #[arg(long)]
    pub dev: bool,
    /// The settings.
    #[command(flatten)]
    pub settings: Settings,
}

/// What kind of administrator.
#[derive(Debug, Subcommand)]
pub(crate) enum BootstrapVerb {
    /// Somebody with a password.
    User(NewUser),
    /// A client with a secret, for automation.
    Service(NewService),
}

/// Options of `bootstrap-admin user`.
#[derive(Debug, Args)]
pub(crate) struct NewUser {
    /// User name; temp-admin when it is left away.
    #[arg(long)]
    pub(crate) username: Option<String>,
    /// Variable that holds the user name.
    #[arg(long = "username:env", value_name = "VARIABLE")]
    pub(crate) username_env: Option<String>,
    /// Variable that holds the password; without it the terminal is asked.
    #[arg(long = "password:env", value_name = "VARIABLE")]
    pub(crate) password_env: Option<String>,
    /// Fail instead of asking the terminal.
    #[arg(long)]
    pub(crate) no_prompt: bool,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// Options of `bootstrap-admin service`.
#[derive(Debug, Args)]
pub(crate) struct NewService {
    /// Client id; temp-admin when it is left away.
    #[arg(long)]
    pub(crate) client_id: Option<String>,
    /// Variable that holds the client id.
    #[arg(long = "client-id:env", value_name = "VARIABLE")]
    pub(crate) client_id_env: Option<String>,
    /// Variable that holds the secret; without it the terminal is asked.
    #[arg(long = "client-secret:env", value_name = "VARIABLE")]
    pub(crate) secret_env: Option<String>,
    /// Fail instead of asking the terminal.
    #[arg(long)]
    pub(crate) no_prompt: bool,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// What to do with the schema.
#[derive(Debug, Subcommand)]
pub(crate) enum DbVerb {
    /// Print the steps that are missing; changes nothing.
    Plan {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Run the steps that are missing.
    Migrate {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
}

/// What to do with the cluster.
#[derive(Debug, Subcommand)]
pub(crate) enum ClusterVerb {
    /// Say how many nodes are healthy, how many may be lost, and how each one is.
    Status {
        /// As JSON.
        #[arg(long)]
        json: bool,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Have a node that waits look for others at ADDRESS as well; or, without one and with the node stopped, set the data
    /// of an earlier membership aside, so that its next start joins as a new member.
    Join {
        /// `host:port` of a member.
        address: Option<String>,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Take this node out of the cluster for good. Stopping it needs no such thing.
    Leave {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Take a member out that does not answer and will not come back.
    Remove {
        /// Its name.
        name: String,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Hand the leadership over.
    Transfer {
        /// Name of the member that should lead; the best when it is left away.
        #[arg(long)]
        to: Option<String>,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Form the cluster anew with the nodes that wait without data: the disks of all members are lost.
    Reform {
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Begin a new epoch with what one survivor holds: a majority is lost for good. Run on its machine, stopped.
    Recover {
        /// Name of the survivor.
        #[arg(long)]
        from: String,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Pass over an entry of the log that no node can apply. Run on every node, stopped.
    Skip {
        /// The entry's name, `INDEX-HASH`, as the node said it when it stopped.
        entry: String,
        /// The settings.
        #[command(flatten)]
        settings: Settings,
    },
    /// Write the sessions down now, so that the next start has less to replay.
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
    /// The Keycloak version that wrote the imported file (default: judge by the realm's contents).
    #[arg(long, value_name = "VERSION", requires = "realm")]
    pub(crate) from: Option<keyraft_core::import::complete::Version>,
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
    /// File with a realm, or with an array of them.
    #[arg(long)]
    pub(crate) file: Option<PathBuf>,
    /// Folder with `<realm>-realm.json` and `<realm>-users-N.json`.
    #[arg(long)]
    pub(crate) dir: Option<PathBuf>,
    /// Whether a realm that is there is replaced, users and all, or left as it is.
    #[arg(long = "override", value_name = "BOOLEAN", default_value_t = true, action = clap::ArgAction::Set)]
    pub(crate) overwrite: bool,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// Options of `apply`.
#[derive(Debug, Args)]
pub(crate) struct Apply {
    /// Realm file or export folder. Anything that it does not mention is left unchanged.
    #[arg(long, short)]
    pub(crate) file: PathBuf,
    /// Do not substitute `${NAME}` placeholders.
    #[arg(long, env = "KEYRAFT_IMPORT_LITERALLY", value_name = "BOOL", default_value_t = false)]
    #[arg(action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub(crate) import_literally: bool,
    /// Say what would change, and change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Delete what the realm has and the file has not, in the parts that the file has.
    #[arg(long)]
    pub(crate) prune: bool,
    /// Where the server is.
    #[arg(long, value_name = "URL", default_value = "http://localhost:8080")]
    pub(crate) server: String,
    /// Realm to sign in at.
    #[arg(long, default_value = "master")]
    pub(crate) login_realm: String,
    /// Administrator to sign in as.
    #[arg(long, default_value = "admin", conflicts_with = "client_id")]
    pub(crate) username: String,
    /// Variable that holds the administrator's password; without it the terminal is asked.
    #[arg(long = "password:env", value_name = "VARIABLE")]
    pub(crate) password_env: Option<String>,
    /// Client to sign in as, by its service account, instead of an administrator.
    #[arg(long, requires = "secret_env")]
    pub(crate) client_id: Option<String>,
    /// Variable that holds the client's secret.
    #[arg(long = "client-secret:env", value_name = "VARIABLE")]
    pub(crate) secret_env: Option<String>,
}

/// Options of `export`.
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("to").required(true).args(["file", "dir"]))]
pub(crate) struct Export {
    /// Name of the realm; every one when it is left away.
    #[arg(long)]
    pub(crate) realm: Option<String>,
    /// File to write: one realm, or an array of all.
    #[arg(long)]
    pub(crate) file: Option<PathBuf>,
    /// Folder to write into: `<realm>-realm.json` and `<realm>-users-N.json`.
    #[arg(long)]
    pub(crate) dir: Option<PathBuf>,
    /// Where users go; `different_files` with --dir, `realm_file` with --file.
    #[arg(long)]
    pub(crate) users: Option<Users>,
    /// Users in each of the different files.
    #[arg(long, default_value_t = 50)]
    pub(crate) users_per_file: usize,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
}

/// Where an export puts users; the names are Keycloak's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "snake_case")]
pub(crate) enum Users {
    /// Nowhere.
    Skip,
    /// Into the realm's own file.
    RealmFile,
    /// Into one file beside it.
    SameFile,
    /// Into several files beside it.
    DifferentFiles,
}

/// The settings that were given as flags, and the file to read.
#[derive(Debug, Default)]
pub(crate) struct Settings {
    flags: Vec<(String, String)>,
    keycloak_arguments: Vec<String>,
    file: Option<PathBuf>,
}

impl Settings {
    /// All sources: these flags, the process's environment, the file.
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
        Flag { name: field.flag(), field, help: format!("{sentence} [env: {}]", field.variable()) }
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
        let given = |flag: &Flag| {
            let text = matches.get_one::<String>(&flag.name)?;
            Some((flag.field.key(), text.clone()))
        };
        Ok(Self {
            flags: FLAGS.iter().filter_map(given).collect(),
            keycloak_arguments: matches.get_many(keycloak::ARGUMENT).into_iter().flatten().cloned().collect(),
            file: matches.get_one("config-file").cloned(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// Reads the command line; help, version and mistakes end the process here.
pub(crate) fn parse() -> Command {
    Cli::parse_from(keycloak::rewrite(std::env::args_os().collect())).command
}

/// Writes to standard output. A reader that has gone away is no failure.
pub(crate) fn say(text: &str) {
    let _ = writeln!(std::io::stdout().lock(), "{}", text.trim_end_matches('\n'));
}

/// Writes to standard error.
pub(crate) fn complain(text: &str) {
    let _ = writeln!(std::io::stderr().lock(), "{}", text.trim_end_matches('\n'));
}

/// The sources that a command line of `start` names, without the environment.
#[cfg(test)]
pub(crate) fn sources_of(line: &[&str]) -> Result<Sources, clap::Error> {
    let cli = Cli::try_parse_from(keycloak::rewrite(line.iter().map(Into::into).collect()))?;
    let Command::Start(Start { settings: Settings { flags, keycloak_arguments, file }, .. }) = cli.command
    else {
        panic!("another command")
    };
    Ok(Sources { flags, keycloak_arguments, file, environment: Vec::new() })
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn keycloaks_command_line_parses_with_options_before_the_command() {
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

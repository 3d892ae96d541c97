//! The options of `keyraft bootstrap-admin`.

use clap::{Args, Subcommand};

use super::Settings;

/// The subcommands of `bootstrap-admin`.
#[derive(Debug, Subcommand)]
pub(crate) enum BootstrapCommand {
    /// Create an admin user with a password.
    User(NewUser),
    /// Create an admin service account with a client secret, for automation.
    Service(NewService),
    /// Print a link that signs an administrator in to the console once, whatever the sign-in flow does.
    Link(NewLink),
}

/// Options of `bootstrap-admin link`.
#[derive(Debug, Args)]
pub(crate) struct NewLink {
    /// User to sign in (default: the only administrator).
    #[arg(long)]
    pub(crate) username: Option<String>,
    /// Realm of that user.
    #[arg(long, default_value = "master")]
    pub(crate) realm: String,
    /// Base URL at which your browser reaches the server (default: from the settings).
    #[arg(long, value_name = "URL")]
    pub(crate) server: Option<String>,
    /// Change the settings that would keep the link from working, such as a disabled console client.
    #[arg(long)]
    pub(crate) repair: bool,
    /// The settings.
    #[command(flatten)]
    pub(crate) settings: Settings,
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

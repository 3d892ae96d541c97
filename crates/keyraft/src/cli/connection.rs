//! The options that name a running server and its administrator.

use clap::Args;

/// Options of the commands that call the admin API.
#[derive(Debug, Args)]
pub(crate) struct Connection {
    /// Base URL of the server (default: <http://localhost:8080>; `export` reads the database instead).
    #[arg(long, value_name = "URL", help = "Base URL of the server [default: http://localhost:8080]")]
    pub(crate) server: Option<String>,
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

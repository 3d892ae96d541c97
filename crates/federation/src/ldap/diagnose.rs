//! Tests a provider's settings step by step, for the console and the admin API.

use std::sync::Arc;

use keyraft_model::Component;

use super::LdapError;
use crate::network::Network;

/// The last step of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Depth {
    /// Connects, with TLS if configured: Keycloak's `testConnection`.
    Connection,
    /// Also binds as the service account: Keycloak's `testAuthentication`.
    Bind,
    /// Also reads the users DN and a first user.
    Users,
}

/// A step of a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Reading `connectionUrl` and the other connection settings.
    Url,
    /// Opening a TCP connection.
    Connection,
    /// The TLS handshake. It is left out if the connection is not encrypted.
    Tls,
    /// The bind of the service account.
    Bind,
    /// Reading the entry `usersDn`.
    UsersDn,
    /// Reading one user.
    FirstUser,
}

/// The reason why a step failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// Keycloak's name for the error, such as `AuthenticationFailure`.
    pub name: &'static str,
    /// The cause, for an administrator.
    pub message: String,
}

/// The result of one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepResult {
    /// The step.
    pub step: Step,
    /// The object of the step: a URL or a DN.
    pub subject: String,
    /// The reason why it failed, if it did.
    pub failure: Option<Failure>,
    /// The attributes of the first user that are text.
    pub attributes: Vec<(String, Vec<String>)>,
}

/// A control, extended operation or feature that a server's root DSE lists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Capability {
    /// Its object identifier.
    pub oid: String,
    /// Keycloak's name for its kind: `CONTROL`, `EXTENSION` or `FEATURE`.
    pub kind: &'static str,
}

/// Tests each server of a provider up to `depth`. The steps of a server end with its first failure.
pub async fn diagnose(provider: &Component, network: Arc<dyn Network>, depth: Depth) -> Vec<StepResult> {
    todo!()
}

/// Reads the capabilities of the first server that answers.
///
/// # Errors
/// [`LdapError`].
pub async fn capabilities(
    provider: &Component,
    network: Arc<dyn Network>,
) -> Result<Vec<Capability>, LdapError> {
    todo!()
}

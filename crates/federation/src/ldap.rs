//! The client of LDAP directories and Active Directory.

mod diagnose;
mod directory;
mod dn;
mod entry;
mod filter;
pub mod users;

pub use self::{
    diagnose::{Capability, Depth, Failure, Step, StepResult, capabilities, diagnose},
    directory::{Change, Directory, Pages, Scope, Search},
    dn::Dn,
    entry::Entry,
    filter::Filter,
};

/// The reason why a directory operation failed. The texts contain no password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LdapError {
    /// The provider's settings are incomplete, or ask for something that this release does not run.
    #[error("the LDAP provider is misconfigured: {0}")]
    Misconfigured(String),
    /// No server answered in time. The result is unknown.
    #[error("the directory is unreachable: {0}")]
    Unreachable(String),
    /// The server answered with a result code other than success.
    #[error("the directory answered with result {code}: {message}")]
    Result {
        /// The result code of RFC 4511.
        code: u16,
        /// The diagnostic message.
        message: String,
    },
    /// The directory's password policy refuses a new password. The text is the server's diagnostic message.
    #[error("the directory refused the password: {0}")]
    PasswordRefused(String),
    /// A name, a filter or an entry is malformed or exceeds a limit.
    #[error("invalid LDAP data: {0}")]
    Invalid(String),
}

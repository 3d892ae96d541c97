//! The client of LDAP directories and Active Directory.

mod connection;
mod diagnose;
mod directory;
mod dn;
mod entry;
mod filter;
mod message;
mod pool;
mod referral;
mod search;
mod settings;
#[cfg(test)]
mod tests;
pub mod users;

pub use self::{
    diagnose::{Capability, Depth, Failure, Step, StepResult, capabilities, diagnose},
    directory::{Change, Directory},
    dn::Dn,
    entry::Entry,
    filter::Filter,
    search::{Pages, Scope, Search},
    settings::{configured_dn, expects_referrals, referral_urls},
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
    /// The directory refuses a new password, usually by its policy. The text is the server's diagnostic message.
    #[error("the directory refused the password: {0}")]
    PasswordRefused(String),
    /// A name, a filter or an entry is malformed or exceeds a limit.
    #[error("invalid LDAP data: {0}")]
    Invalid(String),
    /// The directory's groups do not form a tree.
    #[error("invalid LDAP data: group inheritance cannot be preserved: {0}")]
    NotATree(String),
}

/// The result codes of RFC 4511 that decide something here.
mod code {
    pub(super) const SIZE_LIMIT_EXCEEDED: u16 = 4;
    pub(super) const CONSTRAINT_VIOLATION: u16 = 19;
    pub(super) const NO_SUCH_OBJECT: u16 = 32;
    pub(super) const INVALID_DN_SYNTAX: u16 = 34;
    pub(super) const INAPPROPRIATE_AUTHENTICATION: u16 = 48;
    pub(super) const INVALID_CREDENTIALS: u16 = 49;
    pub(super) const BUSY: u16 = 51;
    pub(super) const UNAVAILABLE: u16 = 52;
    pub(super) const UNWILLING_TO_PERFORM: u16 = 53;
    pub(super) const ENTRY_ALREADY_EXISTS: u16 = 68;
}

/// The seeded configuration of property tests.
#[cfg(test)]
fn seeded() -> proptest::test_runner::Config {
    use proptest::test_runner::{Config, RngSeed};
    Config { cases: 1_000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() }
}

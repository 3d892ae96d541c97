//! The client of LDAP directories and Active Directory.

mod code;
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
    code::describe as describe_result,
    diagnose::{
        Capability, LdapTestDepth, LdapTestFailure, LdapTestStep, StepResult, capabilities, diagnose,
    },
    directory::{Directory, LdapChange},
    dn::Dn,
    entry::LdapEntry,
    filter::SearchFilter,
    search::{LdapSearch, Pages, SearchScope},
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
    #[error("{}", describe_result(*code, message))]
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

/// The seeded configuration of property tests.
#[cfg(test)]
fn seeded() -> proptest::test_runner::Config {
    use proptest::test_runner::{Config, RngSeed};
    Config { cases: 1_000, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() }
}

//! Users and their accounts: the account pages and API, profiles, passwords and emails.

pub(crate) mod change_emails;
pub(crate) mod disabling_and_deleting;
pub(crate) mod email_as_username;
pub(crate) mod email_links;
pub(crate) mod end_dates;
pub(crate) mod imported_hashes;
pub(crate) mod keycloak_hashes;
pub(crate) mod pages;
pub(crate) mod password_blacklist;
pub(crate) mod required_actions;
pub(crate) mod reset_links;
pub(crate) mod rest_api;
pub(crate) mod safe_accounts;
pub(crate) mod user_profile;
pub(crate) mod weak_passwords;
pub(crate) mod welcome_email;

//! The credentials, tokens and responses that `tests/fixtures/record_format.py` saves with a fixture.
//!
//! Old manifests never change, so a field added for a later format needs a default.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

/// Names and values.
pub(super) type Strings = BTreeMap<String, String>;

#[derive(Deserialize)]
pub(super) struct Manifest {
    /// The environment variables that the stored state depends on.
    pub(super) settings: Strings,
    pub(super) accounts: Accounts,
    /// `None` in format 1.
    pub(super) revisions: Option<Revisions>,
    /// `None` before format 4.
    pub(super) brokered: Option<Brokered>,
    /// `None` before format 5.
    pub(super) resource_server: Option<ResourceServer>,
    /// `None` before format 7.
    pub(super) migrated: Option<Migrated>,
    /// The predicted outcomes of user jobs by path; empty before format 8.
    #[serde(default)]
    pub(super) dry_runs: BTreeMap<String, Vec<String>>,
    /// `None` before format 9.
    pub(super) scim: Option<Scim>,
    /// The realm `customers`, with the responses of the account API; `None` before format 12.
    pub(super) customer: Option<Scim>,
    pub(super) states: Vec<State>,
    /// Response bodies by path.
    pub(super) admin_answers: BTreeMap<String, Value>,
    /// The output of `keyraft export` by realm.
    pub(super) exports: BTreeMap<String, Value>,
}

/// An organization's SCIM token, and the responses that were recorded in its realm.
#[derive(Deserialize)]
pub(super) struct Scim {
    pub(super) token: String,
    /// Response bodies by path below the base URL.
    pub(super) answers: BTreeMap<String, Value>,
}

/// A login to the realm `broker` through its identity provider `up`.
#[derive(Deserialize)]
pub(super) struct Brokered {
    pub(super) tokens: Strings,
    pub(super) cookies: Strings,
    pub(super) upstream_id_token: String,
}

/// The export of the resource server `api` in the realm `documents`.
#[derive(Deserialize)]
pub(super) struct ResourceServer {
    pub(super) path: String,
    pub(super) settings: Value,
}

/// The rotating refresh tokens of the realm `strict`, which came from Keycloak, by the name of their session.
#[derive(Deserialize)]
pub(super) struct Migrated {
    pub(super) current: Strings,
    pub(super) spent: Strings,
}

/// Credentials that are stored in the database. All users share one password, all clients one secret.
#[derive(Deserialize)]
pub(super) struct Accounts {
    pub(super) password: String,
    pub(super) client_secret: String,
    pub(super) redirect_uri: String,
    pub(super) otp_secret: String,
    /// One user for each password hash algorithm.
    pub(super) password_users: Vec<String>,
    pub(super) next_hotp_counter: u64,
    /// A token with one use left.
    pub(super) initial_access_token: String,
    pub(super) registered_client: RegisteredClient,
}

#[derive(Deserialize)]
pub(super) struct RegisteredClient {
    pub(super) client_id: String,
    pub(super) client_secret: String,
    pub(super) registration_access_token: String,
}

/// Changes that were made in the admin console, in the realm `shop`.
#[derive(Deserialize)]
pub(super) struct Revisions {
    /// The stored texts that a History page must show, by its path below the realm.
    pub(super) histories: BTreeMap<String, Vec<String>>,
    /// A role with one edit that can be reverted.
    pub(super) role_id: String,
    /// The role's description before that edit.
    pub(super) earlier_description: String,
}

/// One of each kind of replicated state.
#[derive(Deserialize)]
pub(super) struct State {
    /// Its location on disk: `snapshot` or `log`.
    pub(super) name: String,
    pub(super) browser: BrowserSession,
    pub(super) live_grants: Vec<Grant>,
    pub(super) ended_grants: Vec<Grant>,
    /// The cookies of a browser that has signed out since.
    pub(super) ended_cookies: Strings,
    pub(super) rotation: Rotation,
    pub(super) revoked_access_token: String,
    pub(super) locked_user: String,
    pub(super) pending: Pending,
    pub(super) links: Links,
}

#[derive(Deserialize)]
pub(super) struct BrowserSession {
    pub(super) username: String,
    pub(super) cookies: Strings,
    pub(super) grants: Vec<Grant>,
}

/// A token response.
#[derive(Deserialize)]
pub(super) struct Grant {
    /// A description for failure messages.
    pub(super) what: String,
    pub(super) realm: String,
    pub(super) client_id: String,
    pub(super) access_token: String,
    pub(super) refresh_token: Option<String>,
    pub(super) id_token: Option<String>,
}

/// Two sessions that were refreshed once: the spent token of one, and the current tokens of the other.
#[derive(Deserialize)]
pub(super) struct Rotation {
    pub(super) spent: String,
    pub(super) current: Grant,
}

/// Requests that were under way.
#[derive(Deserialize)]
pub(super) struct Pending {
    pub(super) spent_code: String,
    pub(super) unused_code: String,
    pub(super) waiting_device_code: String,
    pub(super) approved_device_code: String,
    pub(super) request_uri: String,
}

/// Links that were sent by email.
#[derive(Deserialize)]
pub(super) struct Links {
    pub(super) spent: String,
    pub(super) unused: String,
    pub(super) invitation: String,
    /// The admin API path that exists once the invitation is accepted.
    pub(super) invited_member: String,
}

//! The admin console without scripts: each test uses its pages, and checks the result through the admin API.

mod admin_protections;
pub(crate) mod agent;
mod authentication;
mod authorization;
mod branding;
mod client_policies;
mod client_scopes;
mod client_setup;
mod clients;
mod coverage;
mod events;
mod first_hour;
mod forms;
mod groups;
mod help_desk;
mod history;
mod inspector;
mod keys;
mod lockout;
mod many_sessions;
mod navigation;
mod organizations;
mod provider_connection;
mod provider_set_up;
mod providers;
mod realms;
mod refusals;
mod roles;
mod saml;
mod settings;
mod sign_in;
mod sweep;
mod test_sign_in;
#[path = "../fixtures/console_tour.rs"]
mod tour;
mod user_profile;
mod users;
mod webauthn_policy;
mod workflows;

use anyhow::Result;
use keyraft_harness::{Person, Realm};
use serde_json::json;

pub(crate) use self::agent::Console;
use self::tour::MARKUP;
/// Creates a user with these roles of `realm-management`.
pub(crate) async fn administrator(realm: &Realm<'_>, name: &str, roles: &[&str]) -> Result<Person> {
    let person = realm.person(name).await?;
    let keyraft = realm.keyraft();
    let clients = keyraft.read(&realm.path("/clients?clientId=realm-management")).await?;
    let client = clients[0]["id"].as_str().unwrap_or_default();
    let roles = roles.iter().map(|name| json!({"name": name})).collect();
    let path = realm.path(&format!("/users/{}/role-mappings/clients/{client}", person.id));
    keyraft.admin(http::Method::POST, &path, Some(roles)).await?;
    Ok(person)
}

//! Parses the policies and profiles that a realm stores in Keycloak's JSON form.

use std::sync::LazyLock;

use keyraft_model::Rest;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;

/// The most policies, and the most profiles, of a realm.
const MAX_ENTRIES: usize = 500;
/// The most conditions in all policies, and the most executors in all profiles.
const MAX_PROVIDERS: usize = 1000;

/// The profiles that every realm has.
pub(super) static GLOBAL_PROFILES: LazyLock<Vec<Profile>> = LazyLock::new(|| {
    // If this did not parse, policies that name a global profile would refuse.
    serde_json::from_str(include_str!("global_profiles.json")).unwrap_or_default()
});

pub(super) fn is_global_profile(name: &str) -> bool {
    GLOBAL_PROFILES.iter().any(|profile| profile.name == name)
}

/// The rule for counting the votes of a policy's conditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// The policy applies if no condition votes no and at least one votes yes.
    Default,
    /// The policy applies if every condition votes yes.
    Strict,
    /// The policy never applies.
    Permissive,
}

impl Mode {
    /// Reads Keycloak's values, and `ENFORCING` and `PERMISSIVE`, which earlier releases stored.
    pub(super) fn parse(text: &str) -> Option<Self> {
        match text {
            "DEFAULT" | "ENFORCING" => Some(Self::Default),
            "STRICT" => Some(Self::Strict),
            "PERMISSIVE" => Some(Self::Permissive),
            _ => None,
        }
    }
}

/// Keycloak's `ClientPolicyRepresentation`.
#[derive(Debug, Deserialize)]
pub(super) struct Policy {
    pub(super) name: String,
    pub(super) enabled: Option<bool>,
    pub(super) mode: Option<String>,
    pub(super) conditions: Option<Vec<Reference>>,
    pub(super) profiles: Option<Vec<String>>,
}

/// Keycloak's `ClientProfileRepresentation`.
#[derive(Debug, Deserialize)]
pub(super) struct Profile {
    pub(super) name: String,
    pub(super) executors: Option<Vec<Reference>>,
}

/// A provider id with its configuration.
#[derive(Debug, Deserialize)]
pub(super) struct Reference {
    #[serde(alias = "condition", alias = "executor")]
    pub(super) id: String,
    pub(super) configuration: Option<Rest>,
}

/// Parses a realm's `clientPolicies`. The error says what is wrong.
pub(super) fn policies(stored: Option<&Value>) -> Result<Vec<Policy>, String> {
    list(stored, "policies", |policy: &Policy| policy.conditions.as_ref().map_or(0, Vec::len))
}

/// Parses a realm's `clientProfiles`. The error says what is wrong.
pub(super) fn profiles(stored: Option<&Value>) -> Result<Vec<Profile>, String> {
    list(stored, "profiles", |profile: &Profile| profile.executors.as_ref().map_or(0, Vec::len))
}

fn list<T: DeserializeOwned>(
    stored: Option<&Value>,
    field: &str,
    providers: fn(&T) -> usize,
) -> Result<Vec<T>, String> {
    let entries = match stored {
        None | Some(Value::Null) => None,
        Some(Value::Object(stored)) => stored.get(field).filter(|entries| !entries.is_null()),
        Some(_) => return Err(format!("the client {field} are not a JSON object")),
    };
    let Some(entries) = entries else { return Ok(Vec::new()) };
    let entries: Vec<T> = serde_path_to_error::deserialize(entries)
        .map_err(|error| format!("the client {field} do not parse at {}", error.path()))?;
    if entries.len() > MAX_ENTRIES || entries.iter().map(providers).sum::<usize>() > MAX_PROVIDERS {
        return Err(format!("the client {field} exceed {MAX_ENTRIES} entries or {MAX_PROVIDERS} providers"));
    }
    Ok(entries)
}

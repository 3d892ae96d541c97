//! Validates and stores the client profiles and policies that the admin API receives.

use keyraft_model::{
    ClientPolicy, ClientProfile, JsonObject,
    client_policy::{PolicyCondition, ProfileExecutor},
};
use serde::{Deserialize, Serialize};

use super::{
    conditions::{self, Voter},
    executors,
    provider::Config,
    stored::{self, Mode},
    unenforced,
};
use crate::{
    Core, Error, RealmView,
    admin::{
        actor::{Actor, Permission, Resource},
        input::{Input, List},
        merge::invalid,
    },
};

/// The input that replaces a realm's client profiles.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientProfilesInput {
    /// All of the realm's own profiles.
    pub profiles: Option<List<ClientProfileInput>>,
}

impl Input for ClientProfilesInput {
    const CLASS: &'static str = "ClientProfilesRepresentation";
}

/// One client profile.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientProfileInput {
    /// The name, which is required and unique.
    pub name: Option<String>,
    /// The description.
    pub description: Option<String>,
    /// The executors, in the order in which they run.
    pub executors: Option<List<ExecutorInput>>,
}

/// One executor of a profile.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ExecutorInput {
    /// The provider id.
    pub executor: Option<String>,
    /// The configuration, which is required. The provider defines its keys and their types.
    pub configuration: Option<JsonObject>,
}

/// The input that replaces a realm's client policies.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientPoliciesInput {
    /// All of the realm's policies.
    pub policies: Option<List<ClientPolicyInput>>,
}

impl Input for ClientPoliciesInput {
    const CLASS: &'static str = "ClientPoliciesRepresentation";
}

/// One client policy.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientPolicyInput {
    /// The name, which is required and unique.
    pub name: Option<String>,
    /// The description.
    pub description: Option<String>,
    /// Whether the policy runs; it does not by default.
    pub enabled: Option<bool>,
    /// The rule for counting the votes of the conditions.
    pub mode: Option<String>,
    /// The conditions.
    pub conditions: Option<List<ConditionInput>>,
    /// The names of the profiles to apply.
    pub profiles: Option<List<String>>,
}

/// One condition of a policy.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ConditionInput {
    /// The provider id.
    pub condition: Option<String>,
    /// The configuration. The provider defines its keys and their types.
    pub configuration: Option<JsonObject>,
}

fn refuse<T>(rule: impl Into<String>) -> Result<T, Error> {
    Err(invalid("client policies", rule))
}

/// The names of a list's entries, which must be present and unique.
fn names<'a>(
    list: impl Iterator<Item = Option<&'a str>>,
    nameless: &str,
    twice: &str,
) -> Result<Vec<&'a str>, Error> {
    let mut names: Vec<&str> = Vec::new();
    for name in list {
        let Some(name) = name.filter(|name| !name.is_empty()) else { return refuse(nameless) };
        if names.contains(&name) {
            return refuse(twice);
        }
        names.push(name);
    }
    Ok(names)
}

fn profile(input: &ClientProfileInput) -> Result<ClientProfile, Error> {
    let executors = input.executors.as_ref().map(|list| list.iter().map(executor).collect());
    Ok(ClientProfile {
        name: input.name.clone().unwrap_or_default(),
        description: input.description.clone(),
        executors: executors.transpose()?,
        extra: JsonObject::new(),
    })
}

fn executor(input: &ExecutorInput) -> Result<ProfileExecutor, Error> {
    let id = input.executor.clone().unwrap_or_default();
    let config = Config::new(input.configuration.as_ref());
    if executors::find(&id).is_none_or(|provider| (provider.build)(config).is_err()) {
        return refuse(
            "proposed client profile contains the executor, which does not have valid provider, or has \
             invalid configuration.",
        );
    }
    if input.configuration.is_none() {
        return Err(Error::Internal("an executor without configuration".into()));
    }
    Ok(ProfileExecutor { id, configuration: input.configuration.clone() })
}

fn policy(input: &ClientPolicyInput, profiles: &[&str]) -> Result<ClientPolicy, Error> {
    let name = input.name.clone().unwrap_or_default();
    if input.mode.as_deref().is_some_and(|mode| Mode::parse(mode).is_none()) {
        return refuse(format!("Policy {name} has invalid mode"));
    }
    let mut conditions = Vec::new();
    for condition in input.conditions.as_deref().unwrap_or_default() {
        let id = condition.condition.clone().unwrap_or_default();
        let Some(known) = conditions::find(&id) else {
            return refuse(format!("Policy {name} contains invalid condition {id}"));
        };
        let configuration = condition.configuration.clone().unwrap_or_default();
        if let Err(invalid) = Voter::new(known, Config::new(Some(&configuration))) {
            return refuse(format!("Invalid {id} configuration - {invalid}"));
        }
        conditions.push(PolicyCondition { id, configuration: Some(configuration) });
    }
    let named = input.profiles.clone().unwrap_or_default().0;
    let is_known = |name: &str| profiles.contains(&name) || stored::is_global_profile(name);
    if let Some(unknown) = named.iter().find(|name| !is_known(name)) {
        return refuse(format!("Policy {name} contains invalid profile {unknown}"));
    }
    Ok(ClientPolicy {
        name,
        description: input.description.clone(),
        enabled: Some(input.enabled.unwrap_or(false)),
        mode: input.mode.clone(),
        conditions: Some(conditions),
        profiles: Some(named),
        extra: JsonObject::new(),
    })
}

impl Core {
    /// Replaces a realm's client profiles. It writes no admin event.
    ///
    /// # Errors
    /// [`Error::Denied`]; [`Error::Invalid`] with Keycloak's message; [`Error::Internal`] where Keycloak answers 500.
    pub async fn set_client_profiles(
        &self,
        actor: &Actor,
        realm: &RealmView,
        input: &ClientProfilesInput,
    ) -> Result<(), Error> {
        actor.require(realm, Permission::ManageRealm, Resource::Realm)?;
        let proposed = input.profiles.as_deref().unwrap_or_default();
        let named = names(
            proposed.iter().map(|profile| profile.name.as_deref()),
            "client profile without its name not allowed.",
            "proposed client profile name duplicated.",
        )?;
        if let Some(name) = named.iter().find(|name| stored::is_global_profile(name)) {
            return refuse(format!("Proposed profile name '{name}' is duplicated as a global profile"));
        }
        let profiles = proposed.iter().map(profile).collect::<Result<Vec<_>, _>>()?;
        self.change_realm(&actor.without_event(realm), realm, |realm| {
            realm.set_client_profiles(&profiles);
            stored::profiles(realm).map(drop).or_else(refuse)
        })
        .await
    }

    /// Replaces a realm's client policies. It writes no admin event.
    ///
    /// # Errors
    /// As [`Core::set_client_profiles`].
    pub async fn set_client_policies(
        &self,
        actor: &Actor,
        realm: &RealmView,
        input: &ClientPoliciesInput,
    ) -> Result<(), Error> {
        actor.require(realm, Permission::ManageRealm, Resource::Realm)?;
        let proposed = input.policies.as_deref().unwrap_or_default();
        names(
            proposed.iter().map(|policy| policy.name.as_deref()),
            "client policy without name not allowed",
            "proposed client policy name duplicated",
        )?;
        let profiles = realm.client_profile_names();
        let policies =
            proposed.iter().map(|input| policy(input, &profiles)).collect::<Result<Vec<_>, _>>()?;
        self.change_realm(&actor.without_event(realm), realm, |realm| {
            realm.set_client_policies(&policies);
            stored::policies(realm).or_else(refuse)?;
            for problem in unenforced(realm) {
                tracing::warn!(realm = realm.name, problem, "part of a client policy is not built");
            }
            Ok(())
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn representation<T: serde::de::DeserializeOwned>(value: &Value) -> T {
        T::deserialize(value).unwrap()
    }

    #[test]
    fn profiles_may_name_only_known_executors() {
        let with = |name: &str| {
            profile(&representation(
                &json!({"name": "p", "executors": [{"executor": name, "configuration": {}}]}),
            ))
        };

        assert!(with("pkce-enforcer").is_ok());
        assert!(matches!(with("nope"), Err(Error::Invalid { .. })));
    }

    #[test]
    fn policies_may_name_only_known_profiles_and_conditions() {
        let read = |body: Value| policy(&representation(&body), &["mine"]);

        let kept = read(json!({"name": "q", "profiles": ["mine", "fapi-ciba"]})).expect("it is right");
        assert_eq!(
            json!(kept),
            json!({"name": "q", "enabled": false, "conditions": [], "profiles": ["mine", "fapi-ciba"]})
        );
        assert!(read(json!({"name": "q", "profiles": ["nope"]})).is_err());
        assert!(read(json!({"name": "q", "conditions": [{"condition": "nope"}]})).is_err());
        assert!(read(json!({"name": "q", "mode": "x"})).is_err());
    }
}

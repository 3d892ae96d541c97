//! Validates and stores the client profiles and policies that the admin API receives.

use keyraft_model::Rest;
use serde_json::{Value, json};

use super::{
    conditions::{self, Voter},
    executors,
    provider::Config,
    stored::{self, Mode},
    unenforced,
};
use crate::{
    Core, Error, RealmView,
    overlay::{flag, invalid, objects, text, texts},
};

fn refuse<T>(rule: impl Into<String>) -> Result<T, Error> {
    Err(invalid("client policies", rule))
}

/// The names of a list's entries, which must be present and unique.
fn names<'a>(
    list: impl Iterator<Item = &'a Rest>,
    nameless: &str,
    twice: &str,
) -> Result<Vec<&'a str>, Error> {
    let mut names: Vec<&str> = Vec::new();
    for entry in list {
        let Some(name) = text(entry, "name").filter(|name| !name.is_empty()) else { return refuse(nameless) };
        if names.contains(&name) {
            return refuse(twice);
        }
        names.push(name);
    }
    Ok(names)
}

fn profile(given: &Rest) -> Result<Value, Error> {
    let mut kept = Rest::new();
    for name in ["name", "description"] {
        kept.extend(text(given, name).map(|value| (name.to_owned(), json!(value))));
    }
    let mut executors = Vec::new();
    for executor in objects(given, "executors") {
        let name = text(executor, "executor").unwrap_or_default();
        let configuration = executor.get("configuration").filter(|value| value.is_object());
        let config = Config::new(configuration.and_then(Value::as_object));
        if executors::find(name).is_none_or(|provider| (provider.build)(config).is_err()) {
            return refuse(
                "proposed client profile contains the executor, which does not have valid provider, or has \
                 invalid configuration.",
            );
        }
        let configuration =
            configuration.ok_or_else(|| Error::Internal("an executor without configuration".into()))?;
        executors.push(json!({"executor": name, "configuration": configuration}));
    }
    if given.contains_key("executors") {
        kept.insert("executors".into(), executors.into());
    }
    Ok(kept.into())
}

fn policy(given: &Rest, profiles: &[String]) -> Result<Value, Error> {
    let name = text(given, "name").unwrap_or_default();
    if text(given, "mode").is_some_and(|mode| Mode::parse(mode).is_none()) {
        return refuse(format!("Policy {name} has invalid mode"));
    }
    let mut conditions = Vec::new();
    for condition in objects(given, "conditions") {
        let provider = text(condition, "condition").unwrap_or_default();
        let Some(known) = conditions::find(provider) else {
            return refuse(format!("Policy {name} contains invalid condition {provider}"));
        };
        let configuration = condition.get("configuration").cloned().unwrap_or_else(|| json!({}));
        if let Err(invalid) = Voter::new(known, Config::new(configuration.as_object())) {
            return refuse(format!("Invalid {provider} configuration - {invalid}"));
        }
        conditions.push(json!({"condition": provider, "configuration": configuration}));
    }
    let named = texts(given, "profiles").unwrap_or_default();
    let is_known = |name: &&String| profiles.contains(name) || stored::is_global_profile(name);
    if let Some(unknown) = named.iter().find(|name| !is_known(name)) {
        return refuse(format!("Policy {name} contains invalid profile {unknown}"));
    }
    let mut kept = Rest::new();
    for member in ["name", "description"] {
        kept.extend(text(given, member).map(|value| (member.to_owned(), json!(value))));
    }
    kept.insert("enabled".into(), json!(flag(given, "enabled").unwrap_or(false)));
    kept.extend(text(given, "mode").map(|mode| ("mode".to_owned(), json!(mode))));
    kept.insert("conditions".into(), conditions.into());
    kept.insert("profiles".into(), json!(named));
    Ok(kept.into())
}

impl Core {
    /// Replaces a realm's client profiles.
    ///
    /// # Errors
    /// [`Error::Invalid`] with Keycloak's message; [`Error::Internal`] where Keycloak answers 500.
    pub async fn set_client_profiles(&self, view: &RealmView, given: &Rest) -> Result<(), Error> {
        let named = names(
            objects(given, "profiles"),
            "client profile without its name not allowed.",
            "proposed client profile name duplicated.",
        )?;
        if let Some(name) = named.iter().find(|name| stored::is_global_profile(name)) {
            return refuse(format!("Proposed profile name '{name}' is duplicated as a global profile"));
        }
        let profiles = objects(given, "profiles").map(profile).collect::<Result<Vec<_>, _>>()?;
        let kept = json!({"profiles": profiles});
        stored::profiles(Some(&kept)).map_err(|why| invalid("client policies", why))?;
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            realm.rest.insert("clientProfiles".into(), kept.clone());
            Ok(())
        })
        .await
    }

    /// Replaces a realm's client policies.
    ///
    /// # Errors
    /// As [`Core::set_client_profiles`].
    pub async fn set_client_policies(&self, view: &RealmView, given: &Rest) -> Result<(), Error> {
        names(
            objects(given, "policies"),
            "client policy without name not allowed",
            "proposed client policy name duplicated",
        )?;
        let profiles: Vec<String> = view
            .realm
            .rest
            .get("clientProfiles")
            .and_then(Value::as_object)
            .into_iter()
            .flat_map(|kept| objects(kept, "profiles").filter_map(|profile| text(profile, "name")))
            .map(str::to_owned)
            .collect();
        let policies = objects(given, "policies")
            .map(|given| policy(given, &profiles))
            .collect::<Result<Vec<_>, _>>()?;
        let kept = json!({"policies": policies});
        stored::policies(Some(&kept)).map_err(|why| invalid("client policies", why))?;
        self.change_realm(&crate::audit::Audit::default() /* TODO-AUDIT */, view, |realm| {
            realm.rest.insert("clientPolicies".into(), kept.clone());
            for problem in unenforced(realm) {
                tracing::warn!(realm = realm.realm, problem, "part of a client policy is not built");
            }
            Ok(())
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn given(value: &Value) -> Rest {
        value.as_object().cloned().unwrap_or_default()
    }

    #[test]
    fn profiles_name_executors_that_are_there() {
        let with = |name: &str| {
            profile(&given(&json!({"name": "p", "executors": [{"executor": name, "configuration": {}}]})))
        };

        assert!(with("pkce-enforcer").is_ok());
        assert!(matches!(with("nope"), Err(Error::Invalid { .. })));
    }

    #[test]
    fn policies_name_profiles_and_conditions_that_are_there() {
        let read = |body: Value| policy(&given(&body), &["mine".to_owned()]);

        let kept = read(json!({"name": "q", "profiles": ["mine", "fapi-ciba"]})).expect("it is right");
        assert_eq!(
            kept,
            json!({"name": "q", "enabled": false, "conditions": [], "profiles": ["mine", "fapi-ciba"]})
        );
        assert!(read(json!({"name": "q", "profiles": ["nope"]})).is_err());
        assert!(read(json!({"name": "q", "conditions": [{"condition": "nope"}]})).is_err());
        assert!(read(json!({"name": "q", "mode": "x"})).is_err());
    }
}

//! Holds a realm's identity providers in parsed form, so that a login page costs only those that it shows.

use std::collections::BTreeSet;

use keyraft_model::{IdentityProvider, Realm, setting::broker_config};

/// The identity providers of one version of a realm's settings.
#[derive(Debug)]
pub struct Providers {
    /// All of them, by alias.
    pub all: Vec<IdentityProvider>,
    /// Those that are enabled and not hidden on the login page, by alias.
    pub visible: Vec<IdentityProvider>,
    /// The names of the request parameters that any enabled one forwards.
    pub forwarded: BTreeSet<String>,
}

impl Providers {
    /// Parses the providers of a realm.
    pub fn of(realm: &Realm) -> Self {
        let mut all: Vec<_> = realm.identity_providers().collect();
        all.sort_by(|a, b| a.alias.cmp(&b.alias));
        let (mut visible, mut forwarded) = (Vec::new(), BTreeSet::new());
        for provider in all.iter().filter(|provider| provider.is_enabled()) {
            let listed =
                provider.config(broker_config::FORWARD_PARAMETERS.key).unwrap_or_default().split(',');
            forwarded.extend(listed.map(str::trim).chain(["prompt", "acr_values"]).map(str::to_owned));
            if provider.hide_on_login != Some(true) {
                visible.push(provider.clone());
            }
        }
        Self { all, visible, forwarded }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn hidden_provider_is_not_visible_but_forwards_its_parameters() {
        let realm = json!({"identityProviders": [
            {"alias": "c", "enabled": true},
            {"alias": "b", "enabled": false, "config": {"forwardParameters": "off"}},
            {"alias": "a", "enabled": true, "hideOnLogin": true, "config": {"forwardParameters": "tenant"}},
        ]});

        let Providers { all, visible, forwarded } = Providers::of(&serde_json::from_value(realm).unwrap());

        let aliases = |list: &[IdentityProvider]| list.iter().map(|one| &*one.alias).collect::<String>();
        assert_eq!([aliases(&all), aliases(&visible)], ["abc", "c"]);
        assert!(forwarded.contains("tenant") && !forwarded.contains("off"));
    }
}

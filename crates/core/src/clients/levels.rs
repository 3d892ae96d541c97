//! Levels of authentication that a client's settings name: ones that the realm's sign-in can reach.

use std::collections::BTreeMap;

use keyraft_model::{Client, Flow, client_attribute, realm_attribute};
use serde_json::Value;

use super::rules::{Judged, refuse};
use crate::{RealmView, flows::walk};

/// Which names stand for which levels; a client without such a map has its realm's.
const MAP: &str = client_attribute::ACR_LOA_MAP;
/// The step that reaches a level, and where its configuration says which.
const STEP: &str = "conditional-level-of-authentication";
const LEVEL: &str = "loa-condition-level";

/// Judges a map that is none, and levels that nobody can reach, in Keycloak's sentences.
pub(super) fn judge(realm: &RealmView, client: &Client) -> Vec<Judged> {
    let own = client.attribute(MAP).unwrap_or_default();
    let Some(own) = read(own) else {
        return vec![refuse(MAP, "Invalid client configuration (ACR-LOA map) for client")];
    };
    let of_realm = || {
        realm.realm.attributes.get(realm_attribute::ACR_LOA_MAP).and_then(|map| read(map)).unwrap_or_default()
    };
    let names = if own.is_empty() { of_realm() } else { own };
    let mut steps = vec!["1".to_owned()];
    if let Some(flow) = realm.flows.iter().find(|flow| flow.alias == realm.realm.browser_flow) {
        let found = levels(realm, flow);
        steps = if found.is_empty() { steps } else { found };
    }
    let is_known =
        |value: &str| value.is_empty() || names.contains_key(value) || steps.iter().any(|s| s == value);
    let mut judged = Vec::new();
    let defaults = client.attribute(client_attribute::DEFAULT_ACR_VALUES).unwrap_or_default();
    if !defaults.split("##").all(is_known) {
        let rule = "Default ACR values need to contain values specified in the ACR-To-Loa mapping or number levels \
                    from set realm browser flow";
        judged.push(refuse("default.acr.values", rule));
    }
    if !is_known(client.attribute(client_attribute::MINIMUM_ACR_VALUE).unwrap_or_default()) {
        let rule = "Minimum ACR value needs to be value specified in the ACR-To-Loa mapping or number level from set \
                    realm browser flow";
        judged.push(refuse("minimum.acr.value", rule));
    }
    judged
}

/// A map of names to levels; an empty text is an empty one, and what is no map is none.
fn read(text: &str) -> Option<BTreeMap<String, Value>> {
    if text.is_empty() {
        return Some(BTreeMap::new());
    }
    let map: BTreeMap<String, Value> = serde_json::from_str(text).ok()?;
    let is_level =
        |level: &Value| level.is_i64() || level.as_str().is_some_and(|text| text.parse::<i32>().is_ok());
    map.values().all(is_level).then_some(map)
}

/// The levels that a flow's steps reach, those in its sub-flows among them.
fn levels(realm: &RealmView, flow: &Flow) -> Vec<String> {
    let steps = walk(realm, flow).into_iter().map(|step| step.execution);
    let configs = steps
        .filter(|step| step.authenticator.as_deref() == Some(STEP))
        .filter_map(|step| realm.configs.iter().find(|config| Some(&config.id) == step.config.as_ref()));
    configs.filter_map(|config| config.config.get(LEVEL)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_names_whole_levels() {
        assert_eq!(read("").map(|map| map.len()), Some(0));
        assert_eq!(read(r#"{"gold": 2, "silver": "1"}"#).map(|map| map.len()), Some(2));
        for bad in ["x", "[]", r#"{"gold": "x"}"#, r#"{"gold": 1.5}"#] {
            assert_eq!(read(bad), None, "{bad}");
        }
    }
}

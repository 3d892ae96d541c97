//! Validates that the realm's browser flow can reach the levels of authentication in a client's settings.

use std::collections::BTreeMap;

use keyraft_model::{Client, client_attribute, realm_attribute};
use serde_json::Value;

use super::rules::{RuleResult, is_uri, refuse};
use crate::{RealmView, admin::flows::walk};

/// The attribute that maps ACR values to levels. A client without it uses the realm's map.
const MAP: &str = client_attribute::ACR_LOA_MAP;
/// The realm attribute that maps ACR values to the URIs of SAML.
const URI_MAP: &str = "acr.uri.map";
/// The authenticator that sets a level, and the configuration key with that level.
const STEP: &str = "conditional-level-of-authentication";
const LEVEL: &str = "loa-condition-level";

/// Checks for a malformed map and for unreachable levels, with Keycloak's messages.
pub(super) fn validate(realm: &RealmView, client: &Client) -> Vec<RuleResult> {
    let own = client.attribute(MAP).unwrap_or_default();
    let Some(own) = read(own) else {
        return vec![refuse(MAP, "Invalid client configuration (ACR-LOA map) for client")];
    };
    if client.is_saml() {
        return validate_saml(realm, client, &own);
    }
    let of_realm =
        || realm.attributes.get(realm_attribute::ACR_LOA_MAP).and_then(|map| read(map)).unwrap_or_default();
    let names = if own.is_empty() { of_realm() } else { own };
    let found = browser_levels(realm);
    let steps = if found.is_empty() { vec!["1".to_owned()] } else { found };
    let is_known =
        |value: &str| value.is_empty() || names.contains_key(value) || steps.iter().any(|s| s == value);
    let mut results = Vec::new();
    let defaults = client.attribute(client_attribute::DEFAULT_ACR_VALUES).unwrap_or_default();
    if !defaults.split("##").all(is_known) {
        let rule = "Default ACR values need to contain values specified in the ACR-To-Loa mapping or number levels \
                    from set realm browser flow";
        results.push(refuse("default.acr.values", rule));
    }
    if !is_known(client.attribute(client_attribute::MINIMUM_ACR_VALUE).unwrap_or_default()) {
        let rule = "Minimum ACR value needs to be value specified in the ACR-To-Loa mapping or number level from set \
                    realm browser flow";
        results.push(refuse("minimum.acr.value", rule));
    }
    results
}

/// Validates the levels of a SAML client, which names them by URI: in its own map, or through the realm's two maps.
fn validate_saml(realm: &RealmView, client: &Client, own: &BTreeMap<String, Value>) -> Vec<RuleResult> {
    let stray = own.keys().find(|name| !is_uri(name));
    let mut results: Vec<_> =
        stray.map(|name| refuse(MAP, &format!("Invalid URI for ACR-LOA map: {name}"))).into_iter().collect();
    let Some(minimum) = client.attribute(client_attribute::MINIMUM_ACR_VALUE) else { return results };
    let of_realm = |name: &str| realm.attributes.get(name).map_or("", String::as_str);
    let is_known = if own.is_empty() {
        let levels = read(of_realm(realm_attribute::ACR_LOA_MAP)).unwrap_or_default();
        let uris: BTreeMap<String, String> = serde_json::from_str(of_realm(URI_MAP)).unwrap_or_default();
        uris.iter().any(|(name, uri)| uri == minimum && levels.contains_key(name))
    } else {
        own.contains_key(minimum)
    };
    if !is_known {
        let rule = "Minimum ACR value needs to be a URI specified in the ACR-To-Loa mapping";
        results.push(refuse("minimum.acr.value", rule));
    }
    results
}

/// Parses a map of ACR values to levels. An empty string is an empty map; a malformed one gives `None`.
fn read(text: &str) -> Option<BTreeMap<String, Value>> {
    if text.is_empty() {
        return Some(BTreeMap::new());
    }
    let map: BTreeMap<String, Value> = serde_json::from_str(text).ok()?;
    let is_level =
        |level: &Value| level.is_i64() || level.as_str().is_some_and(|text| text.parse::<i32>().is_ok());
    map.values().all(is_level).then_some(map)
}

/// Returns the levels that the executions of the realm's browser flow and its sub-flows reach.
pub fn browser_levels(realm: &RealmView) -> Vec<String> {
    let Some(flow) = realm.flows.iter().find(|flow| flow.alias == realm.browser_flow) else {
        return Vec::new();
    };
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
    fn acr_map_accepts_only_integer_levels() {
        assert_eq!(read("").map(|map| map.len()), Some(0));
        assert_eq!(read(r#"{"gold": 2, "silver": "1"}"#).map(|map| map.len()), Some(2));
        for bad in ["x", "[]", r#"{"gold": "x"}"#, r#"{"gold": 1.5}"#] {
            assert_eq!(read(bad), None, "{bad}");
        }
    }
}

//! Names a level of authentication as an `AuthnContextClassRef`.

use std::collections::BTreeMap;

use keyraft_model::{Client, Realm, client_attribute, realm_attribute};
use serde_json::Value;

/// Returns the first of a level's names: from the client's map, or else from the realm's maps to levels and to URIs.
pub(super) fn of_level(realm: &Realm, client: &Client, level: i64) -> Option<String> {
    let parse = |text: Option<&str>| -> BTreeMap<String, Value> {
        text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    };
    let names = |levels: BTreeMap<String, Value>| {
        let is_level =
            move |value: &Value| value.as_i64().or_else(|| value.as_str()?.parse().ok()) == Some(level);
        levels.into_iter().filter(move |(_, value)| is_level(value)).map(|(name, _)| name)
    };
    let own = parse(client.attribute(client_attribute::ACR_LOA_MAP));
    if !own.is_empty() {
        return names(own).min();
    }
    let uris = parse(realm.attribute("acr.uri.map"));
    let of_realm = names(parse(realm.attribute(realm_attribute::ACR_LOA_MAP)));
    of_realm.filter_map(|name| Some(uris.get(&name)?.as_str()?.to_owned())).min()
}

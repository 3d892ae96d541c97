//! Builds Keycloak's `RoleRepresentation`, for the admin API and for admin events.

use keyraft_core::RealmView;
use keyraft_model::{JsonObject, Role};
use serde_json::{Value, json};

/// One role, with its attributes unless `brief` is set.
pub fn role(realm: &RealmView, role: &Role, brief: bool) -> Value {
    let container = role.client.as_ref().map_or(realm.id.as_str(), |client| client.as_str());
    let fields = [
        ("id", Some(json!(role.id))),
        ("name", Some(json!(role.name))),
        ("description", role.description.as_ref().map(|description| json!(description))),
        ("composite", Some(json!(!role.composites.is_empty()))),
        ("clientRole", Some(json!(role.client.is_some()))),
        ("containerId", Some(json!(container))),
        ("attributes", (!brief).then(|| json!(role.attributes))),
    ];
    fields
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), value?)))
        .collect::<JsonObject>()
        .into()
}

/// A list of roles, sorted by name.
pub fn roles<'a>(realm: &RealmView, list: impl IntoIterator<Item = &'a Role>, brief: bool) -> Value {
    let mut list: Vec<&Role> = list.into_iter().collect();
    list.sort_by(|a, b| (&a.name, &a.id).cmp(&(&b.name, &b.id)));
    list.into_iter().map(|one| role(realm, one, brief)).collect()
}

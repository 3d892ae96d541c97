//! Reports fields that Keyraft does not know, and only stores and exports.

use crate::{
    realm_data::RealmImage,
    settings::{Settings, realm::FIELDS},
};

/// Adds the JSON path of each such field.
pub(super) fn unread(image: &RealmImage, kept: &mut Vec<String>) {
    for name in image.parts.realm.rest.keys() {
        if Settings::find(FIELDS, name).is_none() {
            kept.push(format!("$.{name}"));
        }
    }
    let mut note = |place: &str, rest: &keyraft_model::Rest| {
        kept.extend(rest.keys().map(|name| format!("{place}.{name}")));
    };
    for entry in &image.clients {
        let place = format!("$.clients[{:?}]", entry.client.client_id);
        note(&place, &entry.client.rest);
        for mapper in &entry.client.protocol_mappers {
            note(&format!("{place}.protocolMappers[{:?}]", mapper.name), &mapper.rest);
        }
    }
    for scope in &image.parts.client_scopes {
        let place = format!("$.clientScopes[{:?}]", scope.name);
        note(&place, &scope.rest);
        for mapper in &scope.protocol_mappers {
            note(&format!("{place}.protocolMappers[{:?}]", mapper.name), &mapper.rest);
        }
    }
    for group in &image.parts.groups {
        note(&format!("$.groups[{:?}]", group.name), &group.rest);
    }
    for role in &image.parts.roles {
        let client = image.clients.iter().find(|entry| role.client.as_ref() == Some(&entry.client.id));
        let list = client.map_or("realm".to_owned(), |entry| format!("client.{}", entry.client.client_id));
        note(&format!("$.roles.{list}[{:?}]", role.name), &role.rest);
    }
    for flow in &image.parts.flows {
        let place = format!("$.authenticationFlows[{:?}]", flow.alias);
        note(&place, &flow.rest);
        for (at, execution) in flow.executions.iter().enumerate() {
            note(&format!("{place}.authenticationExecutions[{at}]"), &execution.rest);
        }
    }
    for config in &image.parts.configs {
        note(&format!("$.authenticatorConfig[{:?}]", config.alias), &config.rest);
    }
    for action in &image.parts.required_actions {
        note(&format!("$.requiredActions[{:?}]", action.alias), &action.rest);
    }
    for component in &image.parts.components {
        let name = component.name.as_deref().unwrap_or(&component.provider_id);
        note(&format!("$.components[{:?}][{name:?}]", component.provider_type), &component.rest);
    }
}

//! Reports clients whose protocol or authenticator is not built.

use std::collections::HashMap;

use crate::{
    admin::flows::providers::{self, Kind},
    auth::client_access,
    realm::group_index::Groups,
    transfer::realm_data::RealmData,
};

pub(super) fn clients(data: &RealmData, unbuilt: &mut Vec<String>) {
    for entry in &data.clients {
        let (client, name) = (&entry.client, &entry.client.client_id);
        let way = client.client_authenticator_type.as_str();
        let is_built =
            providers::find(way).is_some_and(|provider| provider.kind == Kind::ClientAuthenticator);
        if client.is_confidential() && !is_built {
            unbuilt.push(format!("client {name:?}: the client authenticator {way:?} is not built"));
        }
        if !client.is_openid_connect() {
            let protocol = client.protocol.as_deref().unwrap_or_default();
            unbuilt.push(format!("client {name:?}: the protocol {protocol:?} is not built"));
        }
    }
}

/// Reports the admitted roles and groups that the realm does not have.
pub(super) fn access(data: &RealmData, unbuilt: &mut Vec<String>) {
    let clients = || data.clients.iter().map(|entry| &entry.client);
    if !clients().any(client_access::is_restricted) {
        return;
    }
    let groups = Groups::new(data.parts.groups.clone());
    let ids: HashMap<_, _> = clients().map(|client| (&client.id, client.client_id.as_str())).collect();
    for client in clients().filter(|client| client_access::is_restricted(client)) {
        let unknown =
            client_access::unknown_names(client, data.parts.roles.iter(), &groups, |id| ids.get(id).copied());
        let id = &client.client_id;
        unbuilt.extend(
            unknown.iter().map(|name| format!("client {id:?}: there is no {name}; that name admits nobody")),
        );
    }
}

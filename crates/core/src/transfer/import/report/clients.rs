//! Reports clients whose protocol, authenticator or authorization services are not built.

use crate::{
    admin::flows::providers::{self, Kind},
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
        if client.authorization_services_enabled == Some(true) {
            unbuilt.push(format!("client {name:?}: authorization services are not built"));
        }
    }
}

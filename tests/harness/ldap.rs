//! Directory servers on loopback.

mod client;
mod ds389;
mod namespace;
mod openldap;
mod samba;

pub use self::{
    client::{Attributes, LdapClient},
    ds389::Ds389,
    openldap::OpenLdap,
    samba::Samba,
};

use serde_json::{Value, json};

/// Returns an LDAP provider's component with the `defaults` and then the `settings`, both flat objects of strings. A
/// `null` removes a key.
pub(crate) fn component(defaults: &Value, settings: &Value) -> Value {
    let mut config = serde_json::Map::new();
    for (key, value) in [defaults, settings].into_iter().filter_map(Value::as_object).flatten() {
        match value {
            Value::Null => config.remove(key),
            Value::Array(_) => config.insert(key.clone(), value.clone()),
            Value::String(_) => config.insert(key.clone(), json!([value])),
            other => config.insert(key.clone(), json!([other.to_string()])),
        };
    }
    json!({
        "name": "directory",
        "providerId": "ldap",
        "providerType": "org.keycloak.storage.UserStorageProvider",
        "config": config,
    })
}

/// Returns the component of a mapper of the provider with the id `parent`. `settings` is a flat object of strings.
pub fn mapper(parent: &str, name: &str, provider_id: &str, settings: &Value) -> Value {
    let mut mapper = component(&Value::Null, settings);
    mapper["name"] = name.into();
    mapper["parentId"] = parent.into();
    mapper["providerId"] = provider_id.into();
    mapper["providerType"] = "org.keycloak.storage.ldap.mappers.LDAPStorageMapper".into();
    mapper
}

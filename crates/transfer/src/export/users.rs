//! Exports users with their credentials, roles, groups and consents.

use keyraft_core::{Error, auth::consent_screen::stored_value, directory::groups::local_memberships};
use keyraft_model::{Credential, credential_type};
use serde_json::{Value, json};

use super::{Labels, Options, object, parts::held};
use crate::realm_data::{RealmData, UserData};

pub(super) fn user(data: &UserData, labels: &Labels<'_>) -> Result<Value, Error> {
    let mut fields = object(data.user.with_exported_blocker().as_ref().unwrap_or(&data.user))?;
    if let Some((name, email)) = data.user.typed_email_attribute() {
        fields.entry("attributes").or_insert(Value::Null)[name] = json!([email]);
    }
    let client = fields.shift_remove("serviceAccountClient");
    if let Some(client) = client.as_ref().and_then(Value::as_str).and_then(|id| labels.client(id)) {
        fields.insert("serviceAccountClientId".into(), json!(client));
    }
    let has_codes = data.credentials.iter().any(|credential| credential.kind == credential_type::OTP);
    fields.insert("totp".into(), json!(has_codes));
    let credentials = data.credentials.iter().map(credential).collect::<Result<Vec<_>, _>>()?;
    fields.insert("credentials".into(), Value::Array(credentials));
    fields.insert("disableableCredentialTypes".into(), json!([]));
    let (groups, roles) = local_memberships(&data.user, &data.groups, &data.roles);
    let (realm, client) = held(&roles, labels);
    if !realm.is_empty() {
        fields.insert("realmRoles".into(), json!(realm));
    }
    if !client.is_empty() {
        fields.insert("clientRoles".into(), Value::Object(client));
    }
    let consents: Vec<_> = data
        .consents
        .iter()
        .filter_map(|consent| {
            let names = consent.scopes.iter().filter_map(|id| labels.scope(id)).map(str::to_owned);
            let values = consent.scopes.iter().filter_map(stored_value);
            let values = values.filter_map(|(id, value)| Some(format!("{}:{value}", labels.scope(&id)?)));
            let scopes: Vec<_> = names.chain(values).collect();
            Some(json!({
                "clientId": labels.client(consent.client.as_str())?,
                "grantedClientScopes": scopes,
                "createdDate": consent.created,
                "lastUpdatedDate": consent.updated
            }))
        })
        .collect();
    if !consents.is_empty() {
        fields.insert("clientConsents".into(), Value::Array(consents));
    }
    let groups: Vec<_> = groups.iter().filter_map(|id| labels.group(id)).collect();
    fields.insert("groups".into(), json!(groups));
    Ok(Value::Object(fields))
}

/// Returns the service accounts if clients are exported, with roles and groups only if those are exported too.
pub(super) fn accounts(data: &RealmData, labels: &Labels<'_>, options: Options) -> Result<Vec<Value>, Error> {
    let is_account = |person: &&UserData| options.clients && person.user.service_account_client.is_some();
    let accounts = data.users.iter().filter(is_account).map(|person| {
        let mut shown = user(person, labels)?;
        if let Some(fields) = shown.as_object_mut() {
            fields.shift_remove("credentials");
            if !options.roles_and_groups {
                for name in ["realmRoles", "clientRoles", "groups"] {
                    fields.shift_remove(name);
                }
            }
        }
        Ok(shown)
    });
    accounts.collect()
}

/// Exports a credential. Its position in the list replaces its priority.
fn credential(credential: &Credential) -> Result<Value, Error> {
    let mut fields = object(credential)?;
    fields.shift_remove("priority");
    Ok(Value::Object(fields))
}

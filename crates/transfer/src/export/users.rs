//! Exports users with their credentials, roles, groups and consents.

use keyraft_core::{Error, auth::consent_screen::stored_value, directory::groups::local_memberships};
use keyraft_model::{Consent, Credential, credential_type};
use keyraft_realm::representation::user::{ExportedConsent, ExportedUserDetails, UserRepresentation};
use serde_json::{Value, json};

use super::{ExportOptions, Labels, object};
use crate::realm_data::{RealmData, UserData};

pub(super) fn user(data: &UserData, labels: &Labels<'_>) -> Result<Value, Error> {
    let mut shown = without_credentials(data, labels);
    shown.details.credentials = Some(data.credentials.iter().map(credential).collect::<Result<_, _>>()?);
    Ok(json!(shown))
}

/// Returns the service accounts if clients are exported, with roles and groups only if those are exported too.
pub(super) fn accounts(data: &RealmData, labels: &Labels<'_>, options: ExportOptions) -> Vec<Value> {
    let is_account = |person: &&UserData| options.clients && person.user.service_account_client.is_some();
    let accounts = data.users.iter().filter(is_account).map(|person| {
        let mut shown = without_credentials(person, labels);
        if !options.roles_and_groups {
            shown.details.realm_roles.clear();
            shown.details.client_roles.clear();
            shown.details.groups = None;
        }
        json!(shown)
    });
    accounts.collect()
}

fn without_credentials<'a>(
    data: &'a UserData,
    labels: &'a Labels<'a>,
) -> UserRepresentation<'a, ExportedUserDetails<'a>> {
    let (groups, roles) = local_memberships(&data.user, &data.groups, &data.roles);
    let roles = labels.role_names(&roles);
    let mut shown = UserRepresentation::exported(&data.user);
    let details = &mut shown.details;
    details.service_account_client_id =
        data.user.service_account_client.as_ref().and_then(|id| labels.client(id.as_str()));
    details.totp = data.credentials.iter().any(|credential| credential.kind == credential_type::OTP);
    details.realm_roles = roles.realm;
    details.client_roles = roles.client;
    details.client_consents = data.consents.iter().filter_map(|stored| consent(stored, labels)).collect();
    details.groups = Some(groups.iter().filter_map(|id| labels.group(id)).collect());
    shown
}

/// Exports a consent, unless its client is gone.
fn consent<'a>(consent: &Consent, labels: &Labels<'a>) -> Option<ExportedConsent<'a>> {
    let names = labels.scope_names(&consent.scopes).into_iter().map(str::to_owned);
    let values = consent.scopes.iter().filter_map(stored_value);
    let values = values.filter_map(|(id, value)| Some(format!("{}:{value}", labels.scope(&id)?)));
    Some(ExportedConsent {
        client_id: labels.client(consent.client.as_str())?,
        granted_client_scopes: names.chain(values).collect(),
        created_date: consent.created,
        last_updated_date: consent.updated,
    })
}

/// Exports a credential. Its position in the list replaces its priority.
fn credential(credential: &Credential) -> Result<Value, Error> {
    let mut fields = object(credential)?;
    fields.shift_remove("priority");
    Ok(Value::Object(fields))
}

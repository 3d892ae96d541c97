//! Keycloak's `ClientRepresentation`.

use keyraft_model::{Client, JsonObject, ScopeId};
use serde::{Serialize, Serializer};
use serde_json::json;

use super::{merge_patch, without_internal_fields};
use crate::view::RealmView;

/// The fields that follow from the caller's permissions, the client's storage provider and the realm's default role.
pub const DERIVED: &[&str] = &["access", "origin", "defaultRoles"];

/// The fields that list other entities. The admin API changes them through endpoints of their own.
pub const RELATIONS: &[&str] = &["protocolMappers", DEFAULT_SCOPES, OPTIONAL_SCOPES, AUTHORIZATION_SETTINGS];

/// The fields of old Keycloak releases, which the admin API accepts but does not store.
pub const OBSOLETE: &[&str] =
    &["clientTemplate", "directGrantsOnly", "useTemplateConfig", "useTemplateMappers", "useTemplateScope"];

/// The field with the names of the default client scopes.
pub const DEFAULT_SCOPES: &str = "defaultClientScopes";
/// The field with the names of the optional client scopes.
pub const OPTIONAL_SCOPES: &str = "optionalClientScopes";
/// The field with the resources and policies of a resource server.
pub const AUTHORIZATION_SETTINGS: &str = "authorizationSettings";

/// A client in a response, an admin event or an export. Mask the client's secrets first where that is required.
///
/// [`Client`] already has Keycloak's fields in Keycloak's order, so this type declares only the differences.
#[derive(Debug)]
pub struct ClientRepresentation<'a> {
    client: &'a Client,
    is_export: bool,
    /// The names that replace the stored ids; `None` hides the scopes from the caller.
    pub scopes: Option<ClientScopeNames<'a>>,
    /// The caller's permissions, in a response.
    pub access: Option<ClientAccess>,
}

impl<'a> ClientRepresentation<'a> {
    /// Returns the admin API's form.
    pub fn for_admin(realm: &'a RealmView, client: &'a Client) -> Self {
        let names = |ids: &'a [ScopeId]| realm.scopes_of(ids).map(|scope| scope.name.as_str()).collect();
        let scopes = ClientScopeNames {
            default: names(&client.default_client_scopes),
            optional: names(&client.optional_client_scopes),
        };
        Self { client, is_export: false, scopes: Some(scopes), access: None }
    }

    /// Returns the form of a realm file.
    pub fn exported(client: &'a Client, scopes: ClientScopeNames<'a>) -> Self {
        Self { client, is_export: true, scopes: Some(scopes), access: None }
    }

    /// Returns the serialized fields.
    pub fn to_object(&self) -> JsonObject {
        let mut fields = merge_patch::fields(self.client).unwrap_or_default();
        if self.is_export {
            fields = without_internal_fields(fields);
        } else {
            // As in Keycloak, only an export has the policies. An earlier release may have stored them with the client.
            fields.shift_remove(AUTHORIZATION_SETTINGS);
            if self.client.registered_nodes().next().is_none() {
                fields.shift_remove(Client::REGISTERED_NODES);
            }
        }
        if let Some(scopes) = &self.scopes {
            fields.insert(DEFAULT_SCOPES.to_owned(), json!(scopes.default));
            fields.insert(OPTIONAL_SCOPES.to_owned(), json!(scopes.optional));
        } else {
            fields.shift_remove(DEFAULT_SCOPES);
            fields.shift_remove(OPTIONAL_SCOPES);
        }
        if let Some(access) = &self.access {
            fields.insert("access".to_owned(), json!(access));
        }
        fields
    }
}

impl Serialize for ClientRepresentation<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.to_object().serialize(serializer)
    }
}

/// The names of a client's scopes.
#[derive(Debug, Default)]
pub struct ClientScopeNames<'a> {
    /// The scopes that always apply.
    pub default: Vec<&'a str>,
    /// The scopes that apply on request.
    pub optional: Vec<&'a str>,
}

/// A caller's permissions on a client.
#[derive(Debug, Default, Serialize)]
#[expect(missing_docs, reason = "the fields are Keycloak's by name")]
pub struct ClientAccess {
    pub view: bool,
    pub configure: bool,
    pub manage: bool,
}

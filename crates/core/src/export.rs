//! Exports realms in the format of Keycloak's export files, which the import reads.
//!
//! An operator's export is a backup and, like Keycloak's, contains every secret in clear text. An export through the
//! admin API is [`Masked`](Secrets::Masked).

use keyraft_model::{Realm, RealmId, Rest};
use keyraft_store::{
    Db, Error as StoreError, RealmParts, RolesOf, Tx, clients as client_rows, realm_parts, role_lists,
    users as user_rows,
};
use serde_json::{Value, json};

use crate::{
    Core, Error, RealmView,
    actor::{Actor, Permission, Resource},
    realm_data::{ClientImage, RealmImage, Representation, UserImage},
};

mod clients;
mod labels;
mod pages;
mod parts;
mod people;

use labels::Labels;
pub use pages::Pages;

/// The Keycloak version whose export format is written.
pub const VERSION: &str = "26.7.3";

/// The field order of Keycloak's files. Other fields follow in their stored order.
const ORDER: &str = include_str!("export/order.txt");

/// The treatment of secrets in an export.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Secrets {
    /// In clear text, for a backup.
    Clear,
    /// As ten asterisks. Private keys are omitted.
    Masked,
}

/// The contents of an export beyond the realm's own settings.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Users with credentials.
    pub users: bool,
    /// Clients.
    pub clients: bool,
    /// Roles and groups.
    pub roles_and_groups: bool,
    /// The treatment of secrets.
    pub secrets: Secrets,
}

impl Options {
    /// Everything, with secrets in clear text.
    pub const BACKUP: Self =
        Self { users: true, clients: true, roles_and_groups: true, secrets: Secrets::Clear };
}

/// The optional parts of a partial export.
#[derive(Clone, Copy, Debug, Default)]
pub struct PartialExport {
    /// Clients and their service accounts. This also requires the permission to view clients.
    pub clients: bool,
    /// Roles and groups.
    pub roles_and_groups: bool,
}

impl Core {
    /// Exports a realm without its users, and with its secrets masked.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::NotFound`], [`Error::Unavailable`].
    pub async fn export_partially(
        &self,
        actor: &Actor,
        realm: &RealmView,
        parts: PartialExport,
    ) -> Result<Representation, Error> {
        actor.require(realm, Permission::ManageRealm, Resource::Realm)?;
        let PartialExport { clients, roles_and_groups } = parts;
        if clients {
            actor.require(realm, Permission::ViewClients, Resource::Realm)?;
        }
        let image = read_without_users(&self.store, &realm.realm.realm).await?;
        // The name may belong to another realm by now.
        let image = image.filter(|image| image.parts.realm.id == realm.realm.id);
        let options = Options { users: false, clients, roles_and_groups, secrets: Secrets::Masked };
        representation(&image.ok_or(Error::NotFound("realm"))?, options)
    }
}

/// Reads a whole realm into memory, from one snapshot. [`Pages`] reads users without holding them all.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn read(store: &Db, name: &str) -> Result<Option<RealmImage>, Error> {
    read_with(store, name, People::All).await
}

/// As [`read`], but without users other than service accounts.
///
/// # Errors
/// [`Error::Unavailable`].
pub(crate) async fn read_without_users(store: &Db, name: &str) -> Result<Option<RealmImage>, Error> {
    read_with(store, name, People::Clients).await
}

/// Reads a realm with no users but its service accounts, in a transaction from which [`Pages`] then reads the users.
///
/// # Errors
/// [`Error::Unavailable`].
pub async fn read_in(tx: &Tx, name: &str) -> Result<Option<RealmImage>, Error> {
    Ok(read_realm(tx, name, People::Clients).await?)
}

/// The users to read.
#[derive(Clone, Copy)]
enum People {
    All,
    Clients,
}

async fn read_with(store: &Db, name: &str, whose: People) -> Result<Option<RealmImage>, Error> {
    Ok(store.read(async |tx| read_realm(&tx, name, whose).await).await?)
}

async fn read_realm(tx: &Tx, name: &str, whose: People) -> Result<Option<RealmImage>, StoreError> {
    let Some(parts) = realm_parts::load_by_name(tx, name).await? else { return Ok(None) };
    Ok(Some(read_rest(tx, parts, whose).await?))
}

async fn read_rest(tx: &Tx, parts: RealmParts, whose: People) -> Result<RealmImage, StoreError> {
    let realm = &parts.realm.id;
    let mut images: Vec<_> = client_rows::list(tx, realm, None, 0, None)
        .await?
        .into_iter()
        .map(|client| ClientImage { client: client.value, scope_mappings: Vec::new() })
        .collect();
    for (client, role) in client_rows::all_scope_mappings(tx, realm).await? {
        if let Some(image) = images.iter_mut().find(|image| image.client.id == client) {
            image.scope_mappings.push(role);
        }
    }
    let people = match whose {
        People::All => everybody(tx, realm).await?,
        People::Clients => accounts(tx, realm, &images).await?,
    };
    Ok(RealmImage { parts, clients: images, users: people })
}

async fn everybody(tx: &Tx, realm: &RealmId) -> Result<Vec<UserImage>, StoreError> {
    let (mut people, mut after) = (Vec::new(), String::new());
    loop {
        let page = pages::users_after(tx, realm, &mut after).await?;
        if page.is_empty() {
            return Ok(people);
        }
        people.extend(page);
    }
}

/// Reads the service accounts of clients, without credentials and consents.
async fn accounts(tx: &Tx, realm: &RealmId, of: &[ClientImage]) -> Result<Vec<UserImage>, StoreError> {
    let mut accounts = Vec::new();
    for client in of.iter().map(|image| &image.client).filter(|client| client.service_accounts_enabled) {
        if let Some(found) = user_rows::find_service_account(tx, realm, &client.id).await? {
            let (roles, groups) = (
                role_lists::list(tx, realm, RolesOf::User(&found.value.id)).await?,
                user_rows::groups(tx, realm, &found.value.id).await?,
            );
            accounts.push(UserImage { user: found.value, roles, groups, ..UserImage::default() });
        }
    }
    Ok(accounts)
}

/// Returns the representation of a realm.
///
/// # Errors
/// [`Error::Internal`] when an entity does not serialise.
pub fn representation(image: &RealmImage, options: Options) -> Result<Representation, Error> {
    let labels = Labels::of(image);
    let mut members = parts::settings(image, options.secrets)?;
    if !options.users {
        // They are users too, and contain OTP secrets.
        members.shift_remove(Realm::FEDERATED_USERS);
    }
    members.insert("requiredActions".into(), parts::values(&image.parts.required_actions)?);
    members.extend(parts::flows(image, &labels, options.secrets)?);
    members.insert("components".into(), parts::components(image, options.secrets)?);
    members.extend(parts::client_scopes(image, &labels)?);
    members.insert("defaultRole".into(), parts::default_role(image));
    if options.roles_and_groups {
        members.insert("roles".into(), parts::roles(image, &labels, options.clients));
        members.insert("groups".into(), parts::groups(image, &labels));
    }
    let of_groups = image.parts.realm.default_groups.iter().filter_map(|id| labels.group(id));
    let default_groups: Vec<_> = of_groups.collect();
    if !default_groups.is_empty() {
        members.insert("defaultGroups".into(), json!(default_groups));
    }
    // Keycloak's partial export has none; a backup needs them even without their members.
    if !matches!(options.secrets, Secrets::Masked) && !image.parts.organizations.is_empty() {
        members.insert("organizations".into(), parts::organizations(image, &labels, options.users)?);
    }
    if options.clients {
        members.insert("clients".into(), clients::clients(image, &labels, options.secrets)?);
    }
    members.extend(clients::scope_mappings(image, &labels, options.clients));
    let people =
        if options.users { users(image, &labels)? } else { people::accounts(image, &labels, options)? };
    if !people.is_empty() {
        members.insert("users".into(), Value::Array(people));
    }
    members.insert("keycloakVersion".into(), json!(VERSION));
    Ok(ordered(members))
}

/// The representation of a backup with an empty `users` and without organization members, for [`Pages`] to fill.
///
/// # Errors
/// As [`representation`].
pub fn outline(image: &RealmImage) -> Result<Representation, Error> {
    let mut realm = representation(image, Options::BACKUP)?;
    realm.insert("users".into(), json!([]));
    let organizations = realm.get_mut("organizations").and_then(Value::as_array_mut);
    for organization in organizations.into_iter().flatten().filter_map(Value::as_object_mut) {
        organization.shift_remove("members");
    }
    Ok(ordered(realm))
}

/// Returns the representations of a realm's users, sorted by username.
fn users(image: &RealmImage, labels: &Labels) -> Result<Vec<Value>, Error> {
    image.users.iter().map(|user| people::user(user, labels)).collect()
}

fn ordered(mut members: Rest) -> Rest {
    let mut out = Rest::new();
    for name in ORDER.lines() {
        if let Some(value) = members.shift_remove(name) {
            out.insert(name.to_owned(), value);
        }
    }
    out.extend(members);
    out
}

/// Serializes an entity to a JSON object.
fn object<T: serde::Serialize>(entity: &T) -> Result<Rest, Error> {
    match serde_json::to_value(entity) {
        Ok(Value::Object(mut members)) => {
            // Fields that begin with an underscore are internal.
            members.retain(|name, _| !name.starts_with('_'));
            Ok(members)
        }
        Ok(_) => Err(Error::Internal("an entity is not a JSON object".into())),
        Err(error) => Err(Error::Internal(format!("failed to serialize an entity: {error}"))),
    }
}

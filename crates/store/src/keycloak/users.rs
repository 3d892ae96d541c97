//! Reads users with all their rows.
//!
//! Keycloak has a second set of tables, the federated storage, for what it knows of users who live in a directory and
//! are not imported. Their ids begin with `f:`.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use keyraft_model::{ClientUuid, GroupId, OrganizationId, RealmId, RoleId, ScopeId};
use serde::Serialize;

use super::{KeycloakRelease, KeycloakSnapshot};
use crate::{
    Error, Sql,
    source::{Row, args},
    sql::statements,
};

/// Selects the rows of the listed users.
macro_rules! of_users {
    ($columns:literal, $table:literal) => {
        concat!("SELECT user_id, ", $columns, " FROM ", $table, " WHERE user_id = ANY($1)")
    };
}

/// A password that was not used since Keycloak 8 still has its salt in a column, and a marker in its place.
macro_rules! credentials {
    ($table:literal) => {
        of_users!(
            "CAST(COALESCE(priority, 0) AS BIGINT), id, COALESCE(type, ''), COALESCE(user_label, ''), \
             COALESCE(created_date, 0), COALESCE(credential_data, ''), \
             COALESCE(replace(secret_data, '__SALT__', replace(encode(salt, 'base64'), chr(10), '')), secret_data, '')",
            $table
        )
    };
}

#[rustfmt::skip]
macro_rules! consents {
    ($table:literal, $scopes:literal, $parameter:literal) => {
        concat!(
            "SELECT c.user_id, COALESCE(c.client_id, ''), COALESCE(c.created_date, 0), COALESCE(c.last_updated_date, 0), \
             COALESCE(s.scope_id, ''), COALESCE(NULLIF(", $parameter, ", '#N A#'), '') FROM ", $table, " c LEFT JOIN ",
            $scopes, " s ON s.user_consent_id = c.id WHERE c.user_id = ANY($1)"
        )
    };
}

statements! {
    IDS = "SELECT id FROM user_entity WHERE realm_id = $1 AND id > $2 ORDER BY id LIMIT $3";
    COUNT = "SELECT count(*) FROM user_entity WHERE realm_id = $1";
    /// `|| ''` keeps the statement off the indexes of the whole realm.
    USERS = "SELECT id, COALESCE(username, ''), COALESCE(email, ''), COALESCE(first_name, ''), COALESCE(last_name, ''), \
             enabled, email_verified, COALESCE(created_timestamp, 0), CAST(not_before AS BIGINT), \
             COALESCE(federation_link, ''), COALESCE(service_account_client_link, '') \
             FROM user_entity WHERE realm_id || '' = $1 AND id = ANY($2)";
    /// Keycloak stores no order of an attribute's values, and reads them without one too.
    ATTRIBUTES = "SELECT user_id, name, COALESCE(value, long_value) FROM user_attribute \
                  WHERE user_id = ANY($1) AND COALESCE(value, long_value) IS NOT NULL";
    CREDENTIALS = credentials!("credential");
    ACTIONS = of_users!("required_action", "user_required_action");
    ROLES = of_users!("role_id", "user_role_mapping");
    GROUPS = "SELECT m.user_id, m.group_id, COALESCE(o.id, ''), COALESCE(m.membership_type = 'MANAGED', false) \
              FROM user_group_membership m LEFT JOIN org o ON o.group_id = m.group_id WHERE m.user_id = ANY($1)";
    LINKS = of_users!(
        "identity_provider, COALESCE(federated_user_id, ''), COALESCE(federated_username, '')", "federated_identity"
    );
    CONSENTS = consents!("user_consent", "user_consent_client_scope", "s.parameter");
    OLDER_CONSENTS = consents!("user_consent", "user_consent_client_scope", "''");

    FEDERATED_IDS = "SELECT id FROM federated_user WHERE realm_id = $1 AND id > $2 ORDER BY id LIMIT $3";
    FEDERATED_COUNT = "SELECT count(*) FROM federated_user WHERE realm_id = $1";
    FEDERATED_USERS = "SELECT id, id, '', '', '', true, false, CAST(0 AS BIGINT), CAST(0 AS BIGINT), \
                       COALESCE(storage_provider_id, ''), '' FROM federated_user WHERE realm_id = $1 AND id = ANY($2)";
    FEDERATED_ATTRIBUTES = "SELECT user_id, name, COALESCE(value, long_value) FROM fed_user_attribute \
                            WHERE user_id = ANY($1) AND COALESCE(value, long_value) IS NOT NULL";
    FEDERATED_CREDENTIALS = credentials!("fed_user_credential");
    FEDERATED_ACTIONS = of_users!("required_action", "fed_user_required_action");
    FEDERATED_ROLES = of_users!("role_id", "fed_user_role_mapping");
    FEDERATED_GROUPS = "SELECT m.user_id, m.group_id, COALESCE(o.id, ''), false FROM fed_user_group_membership m \
                        LEFT JOIN org o ON o.group_id = m.group_id WHERE m.user_id = ANY($1)";
    FEDERATED_LINKS = of_users!(
        "identity_provider, COALESCE(broker_user_id, ''), COALESCE(broker_username, '')", "broker_link"
    );
    FEDERATED_CONSENTS = consents!("fed_user_consent", "fed_user_consent_cl_scope", "s.parameter");
    OLDER_FEDERATED_CONSENTS = consents!("fed_user_consent", "fed_user_consent_cl_scope", "''");
}

/// The release that added a scope's parameter to consents.
const SCOPE_PARAMETERS: KeycloakRelease = KeycloakRelease(26, 7);
/// The statements that only releases before that need.
pub(super) const OF_OLDER_RELEASES: [Sql; 2] = [OLDER_CONSENTS, OLDER_FEDERATED_CONSENTS];
/// The attribute in which the federated storage keeps a user's not-before time.
const FEDERATED_NOT_BEFORE: &str = "fedNotBefore";

/// The set of tables that holds a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UserTables {
    /// Keycloak's own users, and those imported from a directory.
    Local,
    /// Users who are not imported.
    Federated,
}

impl UserTables {
    /// Both sets.
    pub const ALL: [Self; 2] = [Self::Local, Self::Federated];

    /// Returns the storage of the user with this id.
    pub fn of(id: &str) -> Self {
        if id.starts_with("f:") { Self::Federated } else { Self::Local }
    }

    fn pick(self, local: Sql, federated: Sql) -> Sql {
        if self == Self::Local { local } else { federated }
    }
}

/// A user with their rows, which are sorted so that equal users serialize alike. NULL is an empty text or 0.
#[derive(Default, Serialize)]
#[expect(missing_docs, reason = "the fields are Keycloak's columns and tables by name")]
pub struct KeycloakUser {
    pub id: String,
    pub username: String,
    pub email: String,
    pub first_name: String,
    pub last_name: String,
    pub enabled: bool,
    pub email_verified: bool,
    pub created_timestamp: i64,
    pub not_before: i64,
    pub federation_link: String,
    pub service_account_client: String,
    pub attributes: BTreeMap<String, Vec<String>>,
    pub credentials: Vec<Credential>,
    pub required_actions: BTreeSet<String>,
    pub roles: BTreeSet<RoleId>,
    pub groups: BTreeSet<GroupId>,
    /// The user's organizations, and whether each manages them.
    pub organizations: BTreeMap<OrganizationId, bool>,
    /// The user's id and name at each identity provider.
    pub links: BTreeMap<String, (String, String)>,
    pub consents: BTreeMap<ClientUuid, Consent>,
}

/// A credential, with its secret in clear text. The preferred one sorts first.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[expect(missing_docs, reason = "the fields are Keycloak's columns by name")]
pub struct Credential {
    pub priority: i64,
    pub id: String,
    pub kind: String,
    pub user_label: String,
    pub created_date: i64,
    pub credential_data: String,
    pub secret_data: String,
}

/// A consent to one client.
#[derive(Debug, Default, Serialize)]
pub struct Consent {
    /// The time of the first grant, in milliseconds.
    pub created: i64,
    /// The time of the last one.
    pub updated: i64,
    /// The granted client scopes, each with its parameter. The client's own id may be among them.
    pub scopes: BTreeSet<(ScopeId, String)>,
}

/// Returns the number of ids that [`ids`] lists in both sets of tables.
pub async fn count(snapshot: &KeycloakSnapshot, realm: &RealmId) -> Result<u64, Error> {
    let mut count = 0;
    for sql in [COUNT, FEDERATED_COUNT] {
        for row in snapshot.rows(sql, args![realm.as_str()]).await? {
            count += row.int(sql, 0)?.unsigned_abs();
        }
    }
    Ok(count)
}

/// Returns up to `limit` ids of a realm's users that follow `after`.
pub async fn ids(
    snapshot: &KeycloakSnapshot,
    realm: &RealmId,
    storage: UserTables,
    after: &str,
    limit: i64,
) -> Result<Vec<String>, Error> {
    let sql = storage.pick(IDS, FEDERATED_IDS);
    snapshot
        .rows(sql, args![realm.as_str(), after, limit])
        .await?
        .iter()
        .map(|row| row.text(sql, 0))
        .collect()
}

/// Loads those of these users that the realm has, in the order of `ids`.
pub async fn load(
    snapshot: &KeycloakSnapshot,
    realm: &RealmId,
    ids: &[String],
) -> Result<Vec<KeycloakUser>, Error> {
    let mut users = HashMap::with_capacity(ids.len());
    for storage in UserTables::ALL {
        let ids: Vec<String> = ids.iter().filter(|id| UserTables::of(id) == storage).cloned().collect();
        if ids.is_empty() {
            continue;
        }
        let sql = storage.pick(USERS, FEDERATED_USERS);
        for row in snapshot.rows_among(sql, args![realm.as_str()], &ids).await? {
            users.insert(row.text(sql, 0)?, KeycloakUser::from_row(sql, &row)?);
        }
        for (sql, add) in parts(storage, snapshot.version()) {
            for row in snapshot.rows_among(sql, args![], &ids).await? {
                if let Some(user) = users.get_mut(&row.text(sql, 0)?) {
                    add(user, sql, &row)?;
                }
            }
        }
    }
    Ok(ids.iter().filter_map(|id| users.remove(id)).collect())
}

/// Adds a row to its user.
type Add = fn(&mut KeycloakUser, Sql, &Row) -> Result<(), Error>;

fn parts(storage: UserTables, version: KeycloakRelease) -> [(Sql, Add); 7] {
    let consents = if version >= SCOPE_PARAMETERS {
        storage.pick(CONSENTS, FEDERATED_CONSENTS)
    } else {
        storage.pick(OLDER_CONSENTS, OLDER_FEDERATED_CONSENTS)
    };
    [
        (storage.pick(ATTRIBUTES, FEDERATED_ATTRIBUTES), KeycloakUser::add_attribute),
        (storage.pick(CREDENTIALS, FEDERATED_CREDENTIALS), KeycloakUser::add_credential),
        (storage.pick(ACTIONS, FEDERATED_ACTIONS), KeycloakUser::add_action),
        (storage.pick(ROLES, FEDERATED_ROLES), KeycloakUser::add_role),
        (storage.pick(GROUPS, FEDERATED_GROUPS), KeycloakUser::add_group),
        (storage.pick(LINKS, FEDERATED_LINKS), KeycloakUser::add_link),
        (consents, KeycloakUser::add_consent),
    ]
}

impl KeycloakUser {
    fn from_row(sql: Sql, row: &Row) -> Result<Self, Error> {
        Ok(Self {
            id: row.text(sql, 0)?,
            username: row.text(sql, 1)?,
            email: row.text(sql, 2)?,
            first_name: row.text(sql, 3)?,
            last_name: row.text(sql, 4)?,
            enabled: row.bool(sql, 5)?,
            email_verified: row.bool(sql, 6)?,
            created_timestamp: row.int(sql, 7)?,
            not_before: row.int(sql, 8)?,
            federation_link: row.text(sql, 9)?,
            service_account_client: row.text(sql, 10)?,
            ..Self::default()
        })
    }

    fn add_attribute(&mut self, sql: Sql, row: &Row) -> Result<(), Error> {
        let name = row.text(sql, 1)?;
        let value = row.text(sql, 2)?;
        if name == FEDERATED_NOT_BEFORE && UserTables::of(&self.id) == UserTables::Federated {
            self.not_before = value.parse().unwrap_or(self.not_before);
        }
        self.attributes.entry(name).or_default().push(value);
        Ok(())
    }

    fn add_credential(&mut self, sql: Sql, row: &Row) -> Result<(), Error> {
        self.credentials.push(Credential {
            priority: row.int(sql, 1)?,
            id: row.text(sql, 2)?,
            kind: row.text(sql, 3)?,
            user_label: row.text(sql, 4)?,
            created_date: row.int(sql, 5)?,
            credential_data: row.text(sql, 6)?,
            secret_data: row.text(sql, 7)?,
        });
        self.credentials.sort();
        Ok(())
    }

    fn add_action(&mut self, sql: Sql, row: &Row) -> Result<(), Error> {
        self.required_actions.insert(row.text(sql, 1)?);
        Ok(())
    }

    fn add_role(&mut self, sql: Sql, row: &Row) -> Result<(), Error> {
        self.roles.insert(row.id(sql, 1)?);
        Ok(())
    }

    /// An organization's members are those of a hidden group.
    fn add_group(&mut self, sql: Sql, row: &Row) -> Result<(), Error> {
        let organization: OrganizationId = row.id(sql, 2)?;
        if organization.is_empty() {
            self.groups.insert(row.id(sql, 1)?);
        } else {
            self.organizations.insert(organization, row.bool(sql, 3)?);
        }
        Ok(())
    }

    fn add_link(&mut self, sql: Sql, row: &Row) -> Result<(), Error> {
        self.links.insert(row.text(sql, 1)?, (row.text(sql, 2)?, row.text(sql, 3)?));
        Ok(())
    }

    fn add_consent(&mut self, sql: Sql, row: &Row) -> Result<(), Error> {
        let consent = self.consents.entry(row.id(sql, 1)?).or_default();
        (consent.created, consent.updated) = (row.int(sql, 2)?, row.int(sql, 3)?);
        let scope: ScopeId = row.id(sql, 4)?;
        if !scope.is_empty() {
            consent.scopes.insert((scope, row.text(sql, 5)?));
        }
        Ok(())
    }
}

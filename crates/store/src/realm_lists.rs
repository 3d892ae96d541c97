//! Lists many realms without loading their parts.

use std::collections::HashMap;

use keyraft_model::{ClientUuid, Realm, RealmId, Role};

use crate::{Error, ReadSource, RealmParts, Versioned, doc, realms, source::args, sql::statements};

statements! {
    VERSIONS = "SELECT id, name, ver FROM realm WHERE id > $1 ORDER BY id LIMIT $2";
    SUMMARIES = "SELECT id, doc FROM realm WHERE id > $1 ORDER BY id LIMIT $2";
    SETTINGS = "SELECT id, doc, ver, 'realm' FROM realm WHERE name >= $1 AND name <= $2 \
        UNION ALL SELECT r.id, x.doc, 0, 'role' FROM realm r JOIN role x ON x.realm_id = r.id \
        WHERE r.name >= $1 AND r.name <= $2 \
        AND x.client_id = '' AND x.name >= 'default-roles-' AND x.name < 'default-roles.' \
        UNION ALL SELECT r.id, c.child_id, 0, 'composite:' || x.id FROM realm r JOIN role x ON x.realm_id = r.id \
        JOIN role_composite c ON c.realm_id = x.realm_id AND c.role_id = x.id WHERE r.name >= $1 AND r.name <= $2 \
        AND x.client_id = '' AND x.name >= 'default-roles-' AND x.name < 'default-roles.'";
}

/// The number of realms that one statement reads.
const PAGE: u16 = 500;

/// The few settings by which a realm is listed and administered.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RealmSummary {
    /// The realm's id.
    pub id: RealmId,
    /// The realm's name.
    pub realm: String,
    /// The name that users see.
    pub display_name: Option<String>,
    /// The same as HTML.
    pub display_name_html: Option<String>,
    /// Whether the realm is enabled.
    pub enabled: bool,
    /// The client `<realm>-realm` in `master`; empty if there is none.
    #[serde(rename = "_masterAdminClient")]
    pub master_admin_client: ClientUuid,
}

impl From<&Realm> for RealmSummary {
    fn from(realm: &Realm) -> Self {
        Self {
            id: realm.id.clone(),
            realm: realm.name.clone(),
            display_name: realm.display_name.clone(),
            display_name_html: realm.display_name_html.clone(),
            enabled: realm.enabled,
            master_admin_client: realm.master_admin_client.clone(),
        }
    }
}

/// Returns the summaries of all realms, ordered by name.
pub async fn summaries(on: &impl ReadSource) -> Result<Vec<RealmSummary>, Error> {
    let mut all = Vec::<RealmSummary>::new();
    let mut after = String::new();
    loop {
        // Paged by id, so that a realm that is renamed meanwhile is listed exactly once.
        let rows = on.rows(SUMMARIES, args![&after, i64::from(PAGE)]).await?;
        for row in &rows {
            all.push(doc::read(SUMMARIES, row, 1)?);
        }
        match rows.last().filter(|_| rows.len() >= PAGE.into()) {
            Some(last) => after = last.text(SUMMARIES, 0)?,
            None => break,
        }
    }
    all.sort_by(|a, b| a.realm.cmp(&b.realm));
    Ok(all)
}

/// Returns the ids and names of the next realms after that id, with their versions. The empty id precedes all.
pub async fn versions(
    on: &impl ReadSource,
    after: &RealmId,
) -> Result<Vec<Versioned<(RealmId, String)>>, Error> {
    let sql = VERSIONS;
    let rows = on.rows(sql, args![after.as_str(), i64::from(PAGE)]).await?;
    rows.iter()
        .map(|row| Ok(Versioned { value: (row.id(sql, 0)?, row.text(sql, 1)?), ver: row.int(sql, 2)? }))
        .collect()
}

/// Returns the settings of the realms whose names are from `first` to `last`. Their only parts are the roles
/// `default-roles-*`.
pub async fn settings(
    on: &impl ReadSource,
    first: &str,
    last: &str,
) -> Result<HashMap<RealmId, RealmParts>, Error> {
    let sql = SETTINGS;
    let mut found = HashMap::<RealmId, RealmParts>::new();
    let mut composites = Vec::new();
    for row in on.rows(sql, args![first, last]).await? {
        let id: RealmId = row.id(sql, 0)?;
        let kind = row.text(sql, 3)?;
        if let Some(role) = kind.strip_prefix("composite:") {
            composites.push((id, role.to_owned(), row.id(sql, 1)?));
        } else if kind == "role" {
            found.entry(id).or_default().roles.push(doc::read::<Role>(sql, &row, 1)?);
        } else {
            let parts = found.entry(id).or_default();
            let realm = realms::from_row(on, sql, &row)?;
            (parts.realm, parts.ver) = (realm.value, realm.ver);
        }
    }
    for (realm, parent, child) in composites {
        let mut roles = found.get_mut(&realm).into_iter().flat_map(|parts| &mut parts.roles);
        if let Some(role) = roles.find(|role| role.id.as_str() == parent) {
            role.composites.push(child);
        }
    }
    Ok(found)
}

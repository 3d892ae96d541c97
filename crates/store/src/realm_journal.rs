//! Records which roles, groups, organizations and identity providers each version of a realm changed, so that a copy of
//! the realm can be updated by reading only those.
//!
//! The journal is a ring of rows in `server_state`, which earlier releases neither read nor write. A version without a
//! usable row may have changed anything.

use std::collections::{BTreeMap, BTreeSet};

use keyraft_model::{Group, Organization, ProviderEntries, RealmId, Role, RoleId};
use serde::{Deserialize, Serialize};

use crate::{
    Db, EntityChange, Error, ReadSource, RealmParts, Tx, doc, realm_parts::Rows, source::args,
    sql::statements,
};

/// Joins selects, each of which ends with a column that must be one of [`BATCH`] arguments.
macro_rules! among {
    ($first:literal $(, $next:literal)*) => {
        concat!($first, " IN ($2, $3, $4, $5, $6, $7, $8, $9)" $(, " UNION ALL ", among!($next))*)
    };
}

statements! {
    PUT = "INSERT INTO server_state (name, doc, ver) VALUES ($1, $2, $3) \
           ON CONFLICT (name) DO UPDATE SET doc = excluded.doc, ver = excluded.ver";
    /// The realm's version, without a `doc`, and [`BATCH`] rows. For `IN`, SQLite would read the whole table.
    FIND_STEPS = "SELECT ver, '' FROM realm WHERE id = $1 \
                  UNION ALL SELECT ver, doc FROM server_state WHERE name = $2 \
                  UNION ALL SELECT ver, doc FROM server_state WHERE name = $3 \
                  UNION ALL SELECT ver, doc FROM server_state WHERE name = $4 \
                  UNION ALL SELECT ver, doc FROM server_state WHERE name = $5 \
                  UNION ALL SELECT ver, doc FROM server_state WHERE name = $6 \
                  UNION ALL SELECT ver, doc FROM server_state WHERE name = $7 \
                  UNION ALL SELECT ver, doc FROM server_state WHERE name = $8 \
                  UNION ALL SELECT ver, doc FROM server_state WHERE name = $9";
    /// The columns are those of `realm_parts`.
    FIND_ENTITIES = among!(
        "SELECT id, doc, ver, 'role', '', '' FROM role WHERE realm_id = $1 AND id",
        "SELECT role_id, child_id, 0, 'composite', '', '' FROM role_composite WHERE realm_id = $1 AND role_id",
        "SELECT id, doc, 0, 'group', '', '' FROM grp WHERE realm_id = $1 AND id",
        "SELECT grp_id, role_id, 0, 'group-role', '', '' FROM grp_role WHERE realm_id = $1 AND grp_id",
        "SELECT id, doc, 0, 'organization', '', '' FROM org WHERE realm_id = $1 AND id"
    );
    DELETE = "DELETE FROM server_state WHERE name >= $1 AND name < $2";
}

/// The number of versions in the ring. The statements of `realm_parts` repeat it, and the names of the rows.
const VERSIONS: i64 = 1_024;
/// The most entities in a row of the journal, and in a delta that is read.
const MAX_IDS: usize = 1_024;
/// The most bytes of identity providers and mappers in a row.
const MAX_PROVIDER_BYTES: usize = 32 * 1_024;
/// The number of rows or entities that one statement asks for.
const BATCH: u8 = 8;

/// The row of one version. A row with a field of a later release is unusable.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Step {
    mark: String,
    /// The changed roles, groups and organizations; `None` if the row does not describe the whole change.
    ids: Option<BTreeSet<String>>,
    /// The changed identity providers, sealed as in the realm's row. They have no rows of their own to be read from.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    providers: Vec<ProviderEntries>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    composites: Vec<CompositeChange>,
}

/// A composite that a role gained or lost. `admin` in `master` has too many to read them all for each new or deleted realm.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CompositeChange {
    /// The including role.
    pub parent: RoleId,
    /// The included role.
    pub child: RoleId,
    /// Whether it was added rather than removed.
    pub is_added: bool,
}

/// One state of a realm.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalPosition {
    /// The version of the realm's row.
    pub ver: i64,
    /// A random text. A database that was restored, or lost commits in a failover, uses versions again, but no mark.
    mark: String,
}

impl JournalPosition {
    /// Reads the position from the row of that version.
    pub(crate) fn of(ver: i64, step: &str) -> Option<Self> {
        serde_json::from_str(step).ok().map(|Step { mark, .. }| Self { ver, mark })
    }
}

/// The difference between two states of a realm. To apply it, remove every entity with one of `ids`, then add the lists.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JournalDelta {
    /// The later state.
    pub to: JournalPosition,
    /// The roles, groups and organizations that may differ.
    pub ids: BTreeSet<String>,
    /// The roles that have such an id in the later state.
    pub roles: Vec<Role>,
    /// The groups that do.
    pub groups: Vec<Group>,
    /// The organizations that do.
    pub organizations: Vec<Organization>,
    /// The changes of identity providers, in the order in which they apply.
    #[serde(default)]
    pub providers: Vec<ProviderEntries>,
    /// The changes of composites, which apply in order after the lists.
    #[serde(default)]
    pub composites: Vec<CompositeChange>,
}

impl JournalDelta {
    /// The number of changed entities.
    pub fn size(&self) -> usize {
        self.ids.len().max(self.composites.len()) + self.providers.len()
    }

    /// Adds the delta that begins where this one ends.
    pub fn append(&mut self, next: Self) {
        self.roles.retain(|role| !next.ids.contains(role.id.as_str()));
        self.groups.retain(|group| !next.ids.contains(group.id.as_str()));
        self.organizations.retain(|organization| !next.ids.contains(organization.id.as_str()));
        self.composites.retain(|change| !next.ids.contains(change.parent.as_str()));
        self.composites.extend(next.composites);
        self.roles.extend(next.roles);
        self.groups.extend(next.groups);
        self.organizations.extend(next.organizations);
        self.providers.extend(next.providers);
        self.ids.extend(next.ids);
        self.to = next.to;
    }
}

/// Writes the row for a change of a realm, whose own row this transaction has locked.
pub(crate) async fn record(
    tx: &Tx,
    change: &EntityChange,
    ids: Option<BTreeSet<String>>,
    providers: Vec<ProviderEntries>,
    composites: Vec<CompositeChange>,
) -> Result<(), Error> {
    let fits = ids.as_ref().is_some_and(|ids| ids.len().max(composites.len()) <= MAX_IDS)
        && doc::write(&providers)?.len() <= MAX_PROVIDER_BYTES;
    let (ids, providers, composites) =
        if fits { (ids, providers, composites) } else { (None, Vec::new(), Vec::new()) };
    let step = Step { mark: change.id.clone(), ids, providers, composites };
    tx.exec(PUT, args![name(&change.realm, change.ver), doc::write(&step)?, change.ver]).await.map(drop)
}

/// Deletes a realm's journal. The range may include another realm's, which then costs that realm a reload.
pub(crate) async fn delete(tx: &Tx, realm: &str) -> Result<(), Error> {
    tx.exec(DELETE, args![format!("realm-journal/{realm}/"), format!("realm-journal/{realm}/a")])
        .await
        .map(drop)
}

/// Reads, from one snapshot, what has changed in a realm since `from`. `None` means that the whole realm must be read.
pub async fn since(db: &Db, realm: &RealmId, from: &JournalPosition) -> Result<Option<JournalDelta>, Error> {
    db.read(|tx| async move {
        let Some(mut delta) = changed_ids(&tx, realm, from).await? else { return Ok(None) };
        // A role that is read has its latest composites.
        delta.composites.retain(|change| !delta.ids.contains(change.parent.as_str()));
        let ids = delta.ids.iter().collect::<Vec<_>>();
        let mut rows = Vec::new();
        for some in ids.chunks(BATCH.into()) {
            let mut args = args![realm.as_str()];
            args.extend(some.iter().cycle().take(BATCH.into()).map(|id| id.as_str().into()));
            rows.extend(tx.rows(FIND_ENTITIES, args).await?);
        }
        let RealmParts { roles, groups, organizations, .. } =
            Rows::by_part(FIND_ENTITIES, rows)?.entities()?;
        (delta.roles, delta.groups, delta.organizations) = (roles, groups, organizations);
        Ok(Some(delta))
    })
    .await
}

/// Returns a delta without its roles, groups and organizations, if the journal has `from` and describes every version
/// after it.
async fn changed_ids(
    tx: &Tx,
    realm: &RealmId,
    from: &JournalPosition,
) -> Result<Option<JournalDelta>, Error> {
    let mut ids = BTreeSet::new();
    let mut providers = Vec::new();
    let mut composites = Vec::new();
    for first in (from.ver..from.ver + VERSIONS).step_by(BATCH.into()) {
        let versions = first..first + i64::from(BATCH);
        let mut args = args![realm.as_str()];
        args.extend(versions.clone().map(|ver| name(realm.as_str(), ver).into()));
        let mut latest = None;
        let mut steps = BTreeMap::new();
        for row in tx.rows(FIND_STEPS, args).await? {
            let ver = row.int(FIND_STEPS, 0)?;
            let doc = row.text(FIND_STEPS, 1)?;
            if doc.is_empty() {
                latest = Some(ver);
            } else if let Ok(step) = serde_json::from_str::<Step>(&doc) {
                steps.insert(ver, step);
            }
        }
        for ver in versions {
            let Some(step) = steps.remove(&ver) else { return Ok(None) };
            match step.ids {
                _ if ver == from.ver && step.mark == from.mark => {}
                Some(more) if ver > from.ver && ids.len().max(composites.len()) + more.len() <= MAX_IDS => {
                    ids.extend(more);
                    composites.extend(step.composites);
                    for sealed in step.providers {
                        let Ok(opened) = doc::open(tx.sealer(), "realm", realm.as_str(), sealed) else {
                            return Ok(None);
                        };
                        providers.push(opened);
                    }
                }
                _ => return Ok(None),
            }
            if latest == Some(ver) {
                return Ok(Some(JournalDelta {
                    to: JournalPosition { ver, mark: step.mark },
                    ids,
                    providers,
                    composites,
                    ..JournalDelta::default()
                }));
            }
        }
    }
    Ok(None)
}

fn name(realm: &str, ver: i64) -> String {
    format!("realm-journal/{realm}/{}", ver % VERSIONS)
}

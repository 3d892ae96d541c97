//! Moves the temporary lockouts. Permanent ones are part of their users.

use keyraft_core::Error;
use keyraft_model::EntityKind;
use keyraft_store::{keycloak::lockouts, realms};

use super::{Counts, MigrationContext};

/// The most lockouts of a realm. They are part of its settings, which every node holds in memory.
const MAX_LOCKOUTS: u16 = 5_000;

/// Stores those that have not ended. Replacing the realm's settings has removed those of an earlier run.
pub(super) async fn copy(cx: &MigrationContext<'_>) -> Result<Counts, Error> {
    let mut counts = Counts::default();
    let Some(snapshot) = cx.snapshot.filter(|_| cx.realm.brute_force_protected) else { return Ok(counts) };
    let found = &lockouts::list(snapshot, &cx.realm.id, cx.now, MAX_LOCKOUTS).await?;
    if found.longest.is_empty() {
        return Ok(counts);
    }
    let written = cx.db.write(async |tx| {
        let mut realm = realms::find(&tx, &cx.realm.id).await?.ok_or(Error::NotFound(EntityKind::Realm))?;
        realm.value.set_migrated_lockouts(&found.longest);
        realms::update(&tx, &realm.value, realm.ver).await?;
        Ok::<_, Error>(())
    });
    written.await?;
    counts.written = found.longest.len();
    if found.count > counts.written {
        counts.skipped.insert("too many; these end first", found.count - counts.written);
    }
    Ok(counts)
}

//! Reports what stays in Keycloak's database.

use keyraft_core::Error;
use keyraft_store::keycloak::left_behind;

use super::{Counts, MigrationContext};

/// Counts as skipped the rows for which Keyraft has no place.
pub(super) async fn count(cx: &MigrationContext<'_>) -> Result<Counts, Error> {
    let mut counts = Counts::default();
    let Some(snapshot) = cx.snapshot else {
        cx.note(
            "Only Keycloak's database has these, so they were not moved: registration and initial access tokens, \
             stored provider tokens, invitations, permission tickets, user-managed permissions, the ids of \
             authorization resources, scheduled workflow steps, and events.",
        );
        return Ok(counts);
    };
    for (what, rows) in left_behind::count(snapshot, &cx.realm.id).await? {
        if rows > 0 {
            *counts.skipped.entry(what).or_default() += rows;
        }
    }
    Ok(counts)
}

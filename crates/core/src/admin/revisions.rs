//! Records and lists revisions: the changes made in the admin console.
//!
//! The console stages a revision on the [`Actor`], and the first audited write of the operation inserts it in its own
//! transaction. Any administrator of the realm may read revisions here. The console must hide the contents of one
//! whose form the caller may not open (`docs/decisions/0042-console-revisions.md`).

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use keyraft_model::{AdminEvent, DurationMs, RealmId, UnixMs};
pub use keyraft_store::revisions::{Author, FieldChange, Number, Revision};
use keyraft_store::{Error as StoreError, admin_events, events::Cursor, revisions};

use crate::{
    Core, Error, RealmView,
    admin::actor::{Actor, Permission, Resource},
};

/// The number of days for which a revision is kept.
pub const RETENTION_DAYS: i64 = 90;

/// The maximum size of the values in a revision, in bytes.
const MAX_VALUES: usize = 128 * 1024;

/// The maximum length of a revision's sentence, result and reason, in characters.
pub const MAX_TEXT: usize = 500;

/// The maximum number of admin events that a revision names.
const MAX_EVENTS: usize = 200;

/// The number of admin events in one read, and the number of reads for one page of a history.
const EVENT_PAGE: i64 = 500;
const EVENT_PAGES: usize = 10;

/// The revision of an actor's request. The actor's clones and audits share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stage(Arc<Mutex<Staged>>);

#[derive(Debug, Default)]
struct Staged {
    /// The revision, until a transaction takes it.
    pending: Option<Revision>,
    /// The revision as a transaction committed it.
    written: Option<Revision>,
    /// The ids of the admin events that were committed since it was staged.
    events: Vec<String>,
}

impl Stage {
    fn lock(&self) -> MutexGuard<'_, Staged> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the revision for a transaction with these events, so that no concurrent transaction writes it too.
    pub(crate) fn take(&self, events: &[AdminEvent]) -> Option<Revision> {
        let revision = self.lock().pending.take()?;
        Some(Revision { events: ids(events).collect(), ..revision })
    }

    /// Notes a committed transaction.
    pub(crate) fn commit(&self, taken: Option<Revision>, events: &[AdminEvent]) {
        let mut staged = self.lock();
        staged.written = taken.or(staged.written.take());
        staged.events.extend(ids(events));
        staged.events.truncate(MAX_EVENTS);
    }

    /// Returns the revision of a failed transaction.
    pub(crate) fn roll_back(&self, taken: Option<Revision>) {
        if taken.is_some() {
            self.lock().pending = taken;
        }
    }
}

fn ids(events: &[AdminEvent]) -> impl Iterator<Item = String> {
    events.iter().take(MAX_EVENTS).map(|event| event.id.clone())
}

/// Cuts a revision to its limits. A change that does not fit loses its texts first, and then its lines.
fn within_limits(mut revision: Revision) -> Revision {
    for text in [&mut revision.sentence, &mut revision.result, &mut revision.reason] {
        *text = text.chars().take(MAX_TEXT).collect();
    }
    let mut left = MAX_VALUES;
    let mut fits = |size: usize| left.checked_sub(size).map(|rest| left = rest).is_some();
    for change in &mut revision.changes {
        if !fits(change.removed.iter().chain(&change.added).map(|line| line.len() + 3).sum()) {
            (change.removed, change.added, change.texts) = (Vec::new(), Vec::new(), None);
        }
        change.texts.take_if(|(before, after)| !fits(before.len() + after.len()));
    }
    revision
}

impl Actor {
    /// Stages a revision, which the next audited write in the actor's realm commits with its change.
    pub fn stage_revision(&self, revision: Revision) {
        *self.stage.lock() = Staged { pending: Some(within_limits(revision)), ..Staged::default() };
    }
}

/// The admin events of some resources, newest first.
#[derive(Debug, Default)]
pub struct ResourceEvents {
    /// The events.
    pub events: Vec<AdminEvent>,
    /// The time at which the search stopped, if older events remain.
    pub searched_to: Option<UnixMs>,
}

/// Whether an event is at or below a resource path. The empty path is the realm itself.
fn concerns(event: &AdminEvent, resource: &str) -> bool {
    let rest = event.resource_path.as_deref().unwrap_or_default().strip_prefix(resource);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl Core {
    /// Stores the final form of a revision after its operation succeeded, whether or not a transaction wrote it.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn record_revision(
        &self,
        actor: &Actor,
        realm: &RealmView,
        revision: Revision,
    ) -> Result<(), Error> {
        actor.require(realm, Permission::AnyAdmin, Resource::Realm)?;
        let Staged { written, events, .. } = std::mem::take(&mut *actor.stage.lock());
        let (of, revision) = (&realm.id, &Revision { events, ..within_limits(revision) });
        match written {
            Some(written) if written == *revision => Ok(()),
            Some(_) => Ok(self.write(async |tx| revisions::update(&tx, of, revision).await).await?),
            None => match self.insert_revision(of, revision).await {
                // The change is stored, so it must be listed although another edit took its number.
                Err(StoreError::Conflict { .. }) => {
                    Ok(self.insert_revision(of, &Revision { number: None, ..revision.clone() }).await?)
                }
                inserted => Ok(inserted?),
            },
        }
    }

    async fn insert_revision(&self, realm: &RealmId, revision: &Revision) -> Result<(), StoreError> {
        self.write(async |tx| revisions::insert(&tx, realm, revision).await).await
    }

    /// Returns the revision with that id.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn revision(
        &self,
        actor: &Actor,
        realm: &RealmView,
        id: &str,
    ) -> Result<Option<Revision>, Error> {
        actor.require(realm, Permission::AnyAdmin, Resource::Realm)?;
        Ok(revisions::find(&self.store, &realm.id, id).await?)
    }

    /// Returns the last edit of an object.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn last_edit(
        &self,
        actor: &Actor,
        realm: &RealmView,
        object: &str,
    ) -> Result<Option<Revision>, Error> {
        actor.require(realm, Permission::AnyAdmin, Resource::Realm)?;
        Ok(revisions::last_edit(&self.store, &realm.id, object).await?)
    }

    /// Returns the newest revisions older than `before`: those at or below a console path, or all if it is empty.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn list_revisions(
        &self,
        actor: &Actor,
        realm: &RealmView,
        path: &str,
        before: UnixMs,
        limit: u8,
    ) -> Result<Vec<Revision>, Error> {
        actor.require(realm, Permission::AnyAdmin, Resource::Realm)?;
        Ok(revisions::list(&self.store, &realm.id, path, before, limit.into()).await?)
    }

    /// Searches the 5,000 admin events before a time for those at or below some resource paths, until it has `wanted`.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn list_resource_events(
        &self,
        actor: &Actor,
        realm: &RealmView,
        resources: &[String],
        before: UnixMs,
        wanted: usize,
    ) -> Result<ResourceEvents, Error> {
        actor.require(realm, Permission::ViewEvents, Resource::Realm)?;
        let (mut found, mut after) = (ResourceEvents::default(), Cursor::start(false));
        let times = (i64::MIN, before.0.saturating_sub(1));
        for _ in 0..EVENT_PAGES {
            let (page, next) =
                admin_events::list(&self.store, &realm.id, times, false, &after, EVENT_PAGE).await?;
            found.searched_to = next.as_ref().and(page.last()).map(|event| event.time);
            let is_wanted = |event: &AdminEvent| resources.iter().any(|resource| concerns(event, resource));
            found.events.extend(page.into_iter().filter(is_wanted));
            let Some(next) = next.filter(|_| found.events.len() < wanted) else { break };
            after = next;
        }
        Ok(found)
    }
}

/// Deletes the expired revisions of all realms, including any that an earlier release left behind a deleted realm.
pub(crate) async fn prune(core: &Core, now: UnixMs) -> Result<(), Error> {
    let retention = DurationMs::from_secs(RETENTION_DAYS * 24 * 3_600);
    revisions::delete_before(&core.store, UnixMs(now.0.saturating_sub(retention.0))).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oversized_change_keeps_its_label_and_the_others_keep_their_values() {
        let change = |size: usize| FieldChange {
            label: "Field".into(),
            texts: Some((String::new(), "x".repeat(size))),
            added: vec!["x".repeat(size)],
            ..FieldChange::default()
        };
        let changes = vec![change(MAX_VALUES), change(MAX_VALUES / 2 + 1), change(1)];

        let kept = within_limits(Revision { changes, ..Revision::default() }).changes;

        let kept: Vec<_> = kept.iter().map(|kept| (kept.added.len(), kept.texts.is_some())).collect();
        assert_eq!(kept, [(0, false), (1, false), (1, true)]);
    }
}

//! Writing events behind the queue, reading them, and deleting what is old.

use std::time::Duration;

use keyraft_model::{AdminEvent, Event, EventType, Operation, Realm, ResourceType, UnixMs, realm_attribute};
use keyraft_store::{
    admin_events,
    events::{self, Filter, Place, Stored},
};
use tokio::time::Instant;

use crate::{
    Core, Error, RealmView,
    actor::{Actor, Permission, Resource},
    loops::Pulse,
};

/// Events written in one transaction.
const BATCH: usize = 200;
/// How long after a failed write the next is tried.
const AGAIN: Duration = Duration::from_millis(500);
/// How long a reader waits for what was recorded here before he asked.
const PATIENCE: Duration = Duration::from_secs(1);
/// Events read at once while a page is put together.
const PAGE: i64 = 500;

/// Events in an answer at most where no number is asked for.
pub const LONGEST_PAGE: usize = 100;

/// Whether a realm keeps events of that kind.
pub(super) fn keeps(realm: &Realm, kind: &str) -> bool {
    realm.events_enabled && realm.event_settings().enabled_event_types.contains(&kind)
}

/// Which of an administrator's events to read; an empty list or text is no condition.
#[derive(Clone, Debug, Default)]
pub struct AdminFilter {
    /// `CREATE`, `UPDATE`, `DELETE`, `ACTION`.
    pub operations: Vec<Operation>,
    /// Kinds of resources.
    pub resources: Vec<ResourceType>,
    /// A path with `*` or `%` for any text and `_` for any sign.
    pub path: String,
    /// The caller's realm, by id.
    pub realm: String,
    /// The caller's client, by id.
    pub client: String,
    /// The caller, by id.
    pub user: String,
    /// The caller's address.
    pub ip: String,
    /// Not before, in Unix milliseconds.
    pub from: Option<i64>,
    /// Not after, in Unix milliseconds.
    pub to: Option<i64>,
    /// Whether the oldest come first.
    pub ascending: bool,
}

impl AdminFilter {
    fn fits(&self, event: &AdminEvent) -> bool {
        let is = |wanted: &str, held: &str| wanted.is_empty() || wanted == held;
        let by = &event.auth_details;
        is_among(&self.operations, Operation::from_name(&event.operation_type))
            && is_among(&self.resources, ResourceType::from_name(&event.resource_type))
            && is(&self.realm, by.realm_id.as_str())
            && is(&self.client, by.client_id.as_str())
            && is(&self.user, by.user_id.as_str())
            && is(&self.ip, &by.ip_address)
            && (self.path.is_empty()
                || event.resource_path.as_ref().is_some_and(|path| is_like(&self.path, path)))
    }
}

/// Whether a stored value passes a filter. An empty filter also passes a value that this release does not know.
fn is_among<T: PartialEq>(wanted: &[T], stored: Option<T>) -> bool {
    wanted.is_empty() || stored.is_some_and(|stored| wanted.contains(&stored))
}

/// Whether a text fits a pattern: `*` and `%` stand for any text, `_` for any sign.
fn is_like(pattern: &str, text: &str) -> bool {
    let (pattern, text): (Vec<char>, Vec<char>) = (pattern.chars().collect(), text.chars().collect());
    // Where to go on when what was taken so far does not fit: behind the last sign for any text.
    let (mut p, mut t, mut back) = (0, 0, None);
    while t < text.len() {
        match pattern.get(p) {
            Some('*' | '%') => {
                back = Some((p, t));
                p += 1;
            }
            Some(sign) if *sign == '_' || *sign == text[t] => (p, t) = (p + 1, t + 1),
            _ => match &mut back {
                Some((star, taken)) => {
                    *taken += 1;
                    (p, t) = (*star + 1, *taken);
                }
                None => return false,
            },
        }
    }
    pattern[p..].iter().all(|sign| matches!(sign, '*' | '%'))
}

impl Core {
    /// A page of the user events that match `filter` and have one of the types `kinds`, or any type if it is empty.
    /// Events that this node emitted before the call are included.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn list_events(
        &self,
        actor: &Actor,
        realm: &RealmView,
        filter: Filter,
        kinds: &[EventType],
        (first, max): (usize, usize),
    ) -> Result<Vec<Stored>, Error> {
        actor.require(realm, Permission::ViewEvents, Resource::Realm)?;
        self.events_written().await;
        let filter = match kinds {
            [kind] => Filter { kind: kind.to_string(), ..filter },
            _ => filter,
        };
        let (mut found, mut place) = (Vec::new(), Some(Place::start(filter.ascending)));
        let wanted = first.saturating_add(max);
        while let Some(after) = place.filter(|_| found.len() < wanted) {
            let (page, end) = events::list(&self.store, &realm.realm.id, &filter, &after, PAGE).await?;
            let fits = |stored: &Stored| is_among(kinds, EventType::from_name(&stored.event.kind));
            found.extend(page.into_iter().filter(fits));
            place = end;
        }
        Ok(found.into_iter().skip(first).take(max).collect())
    }

    /// A page of the admin events that match `filter`.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn list_admin_events(
        &self,
        actor: &Actor,
        realm: &RealmView,
        filter: &AdminFilter,
        (first, max): (usize, usize),
    ) -> Result<Vec<AdminEvent>, Error> {
        actor.require(realm, Permission::ViewEvents, Resource::Realm)?;
        let times = (filter.from.unwrap_or(i64::MIN), filter.to.unwrap_or(i64::MAX));
        let (mut found, mut place) = (Vec::new(), Some(Place::start(filter.ascending)));
        let wanted = first.saturating_add(max);
        while let Some(after) = place.filter(|_| found.len() < wanted) {
            let (page, end) =
                admin_events::list(&self.store, &realm.realm.id, times, filter.ascending, &after, PAGE)
                    .await?;
            found.extend(page.into_iter().filter(|event| filter.fits(event)));
            place = end;
        }
        Ok(found.into_iter().skip(first).take(max).collect())
    }

    /// Deletes all user events of a realm.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn clear_events(&self, actor: &Actor, realm: &RealmView) -> Result<(), Error> {
        actor.require(realm, Permission::ManageEvents, Resource::Realm)?;
        self.events_written().await;
        events::delete_before(&self.store, &realm.realm.id, UnixMs(i64::MAX)).await?;
        Ok(())
    }

    /// Deletes all admin events of a realm.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn clear_admin_events(&self, actor: &Actor, realm: &RealmView) -> Result<(), Error> {
        actor.require(realm, Permission::ManageEvents, Resource::Realm)?;
        admin_events::delete_before(&self.store, &realm.realm.id, UnixMs(i64::MAX)).await?;
        Ok(())
    }

    /// Waits, a second at most, until the events of this node are written.
    pub async fn events_written(&self) {
        let _ = tokio::time::timeout(PATIENCE, self.events.queue.written()).await;
    }
}

/// Writes queued events, until the store is closed. While the database is away they wait.
pub async fn write_behind(core: Core, pulse: Pulse) {
    while !core.store.is_closed() {
        let next = tokio::select! {
            next = core.events.queue.next(BATCH) => next,
            () = tokio::time::sleep(AGAIN) => {
                pulse.tick();
                continue;
            }
        };
        let count = next.len();
        // Ids are given once, so that a batch whose answer was lost is not written twice.
        let batch = match settled(&core, next).await {
            Ok(batch) => batch,
            Err(error) => {
                tracing::debug!(%error, "events wait");
                tokio::time::sleep(AGAIN).await;
                pulse.tick();
                continue;
            }
        };
        if insert(&core, &batch, &pulse).await.is_err() {
            // One that can never be written must not hold up the others, of all realms.
            for one in batch.chunks(1) {
                if let Err(error) = insert(&core, one, &pulse).await {
                    tracing::warn!(%error, "an event cannot be stored");
                }
            }
        }
        core.events.queue.settle(count);
        pulse.tick();
    }
}

/// Waits for a database that is away; fails where asking again would not help.
async fn insert(core: &Core, batch: &[Stored], pulse: &Pulse) -> Result<(), keyraft_store::Error> {
    use keyraft_store::Error::{OutcomeUnknown, Unavailable};
    while !batch.is_empty() && !core.store.is_closed() {
        match events::insert(&core.store, batch).await {
            Err(error @ (Unavailable { .. } | OutcomeUnknown)) => {
                tracing::debug!(%error, "events wait for the database");
            }
            done => return done,
        }
        tokio::time::sleep(AGAIN).await;
        pulse.tick();
    }
    Ok(())
}

/// Events that their realms keep, with ids and times.
async fn settled(core: &Core, next: Vec<(Instant, Event)>) -> Result<Vec<Stored>, Error> {
    let now = core.sessions.view().await?.now();
    let mut batch = Vec::with_capacity(next.len());
    for (came, mut event) in next {
        let view = core.realm_by_id(&event.realm_id).await?;
        if view.is_some_and(|view| keeps(&view.realm, &event.kind)) {
            if event.time.0 == 0 {
                let waited = i64::try_from(came.elapsed().as_millis()).unwrap_or(i64::MAX);
                event.time = UnixMs(now.0.saturating_sub(waited));
            }
            batch.push(Stored { id: keyraft_crypto::random::uuid(), event });
        }
    }
    Ok(batch)
}

/// How long a realm keeps events, in seconds; none: for ever.
fn expiration(realm: &Realm) -> Option<i64> {
    realm.event_settings().events_expiration.filter(|secs| *secs > 0)
}

/// How long a realm keeps what administrators changed, in seconds; none: for ever.
fn admin_expiration(realm: &Realm) -> Option<i64> {
    realm.attribute(realm_attribute::ADMIN_EVENTS_EXPIRATION)?.parse().ok().filter(|secs| *secs > 0)
}

/// Deletes events that are older than their realms keep them.
pub(crate) async fn prune(core: Core) -> Result<(), Error> {
    let now = core.cluster.view().await?.now();
    let mut outcome = Ok(());
    // Both `eventsExpiration` and `adminEventsExpiration`.
    for realm in core.list_realms_mentioning("ventsExpiration").await? {
        // One that fails each round must not keep the events of those behind it for ever.
        if let Err(error) = prune_realm(&core, &realm, now).await {
            tracing::debug!(realm = %realm.id, %error, "old events were not deleted");
            outcome = Err(error);
        }
    }
    outcome
}

async fn prune_realm(core: &Core, realm: &Realm, now: UnixMs) -> Result<(), Error> {
    let before = |secs: i64| UnixMs(now.0.saturating_sub(secs.saturating_mul(1_000)));
    let mut pruned = 0;
    if let Some(secs) = expiration(realm) {
        pruned += events::delete_before(&core.store, &realm.id, before(secs)).await?;
    }
    if let Some(secs) = admin_expiration(realm) {
        pruned += admin_events::delete_before(&core.store, &realm.id, before(secs)).await?;
    }
    metrics::counter!("keyraft_events_pruned_total").increment(pruned);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_realm_keeps_the_kinds_that_it_names_or_the_usual_ones() {
        let mut realm = Realm { events_enabled: true, ..Realm::default() };
        assert!(keeps(&realm, "LOGIN") && !keeps(&realm, "REFRESH_TOKEN"));

        realm.rest.insert("enabledEventTypes".into(), serde_json::json!(["REFRESH_TOKEN"]));
        assert!(!keeps(&realm, "LOGIN") && keeps(&realm, "REFRESH_TOKEN"));

        realm.events_enabled = false;
        assert!(!keeps(&realm, "REFRESH_TOKEN"));
    }

    #[test]
    fn paths_fit_patterns() {
        for (pattern, text, fits) in [
            ("users/*", "users/1", true),
            ("users", "users/1", false),
            ("*", "", true),
            ("us%s/_", "users/1", true),
            ("*/groups/*", "users/1/groups/2", true),
            ("*a*b", "aab", true),
            ("*a*b", "aabc", false),
        ] {
            assert_eq!(is_like(pattern, text), fits, "{pattern} {text}");
        }
    }
}

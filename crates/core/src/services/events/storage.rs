//! Writes queued events to the database, lists them and deletes expired ones.

use std::time::Duration;

use keyraft_model::{AdminEvent, Event, EventType, Operation, Realm, ResourceType, UnixMs, realm_attribute};
use keyraft_store::{
    admin_events,
    events::{self, Cursor, Filter, Stored},
    webhook_messages::Message,
};
use tokio::time::Instant;

use crate::{
    Core, Error, RealmView,
    admin::actor::{Actor, Permission, Resource},
    services::{supervised_tasks::TaskHeartbeat, webhooks},
};

/// The number of events per transaction.
const BATCH: usize = 200;
/// The delay before a failed write is retried.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// The longest that a reader waits for the events that this node recorded before the read.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// The number of events per database read while a page is assembled.
const PAGE: i64 = 500;

/// The page size if a request specifies none.
pub const LONGEST_PAGE: usize = 100;

/// Whether a realm stores events of that type.
pub(super) fn is_stored(realm: &Realm, kind: &str) -> bool {
    realm.events_enabled && realm.event_settings().enabled_event_types.contains(&kind)
}

/// Whether an event is stored, or sent to a webhook.
pub(super) fn is_written(realm: &RealmView, event: &Event) -> bool {
    is_stored(&realm.settings, &event.kind) || webhooks::is_wanted(realm, event)
}

/// The rows of one event.
struct Rows {
    /// The event, if its realm stores it.
    stored: Option<Stored>,
    messages: Vec<Message>,
}

/// A filter for admin events. An empty list or string matches everything.
#[derive(Clone, Debug, Default)]
pub struct AdminFilter {
    /// `CREATE`, `UPDATE`, `DELETE`, `ACTION`.
    pub operations: Vec<Operation>,
    /// The resource types.
    pub resources: Vec<ResourceType>,
    /// A resource path, where `*` and `%` match any string and `_` any character.
    pub path: String,
    /// The id of the caller's realm.
    pub realm: String,
    /// The id of the caller's client.
    pub client: String,
    /// The caller's user id.
    pub user: String,
    /// The caller's IP address.
    pub ip: String,
    /// The earliest time, in Unix milliseconds.
    pub from: Option<i64>,
    /// The latest time, in Unix milliseconds.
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

/// Whether a string matches a pattern, where `*` and `%` match any string and `_` any character.
fn is_like(pattern: &str, text: &str) -> bool {
    let (pattern, text): (Vec<char>, Vec<char>) = (pattern.chars().collect(), text.chars().collect());
    // The backtracking point after a mismatch: just behind the last `*` or `%`.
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
    /// Events that this node emitted before the call are included. Users may list the events of their own account.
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
        if filter.user_id.is_empty() || !actor.is_self(realm, &filter.user_id.as_str().into()) {
            actor.require(realm, Permission::ViewEvents, Resource::Realm)?;
        }
        self.events_written().await;
        let filter = match kinds {
            [kind] => Filter { kind: kind.to_string(), ..filter },
            _ => filter,
        };
        let (mut found, mut place) = (Vec::new(), Some(Cursor::start(filter.ascending)));
        let wanted = first.saturating_add(max);
        while let Some(after) = place.filter(|_| found.len() < wanted) {
            let (page, end) = events::list(&self.store, &realm.id, &filter, &after, PAGE).await?;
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
        let (mut found, mut place) = (Vec::new(), Some(Cursor::start(filter.ascending)));
        let wanted = first.saturating_add(max);
        while let Some(after) = place.filter(|_| found.len() < wanted) {
            let (page, end) =
                admin_events::list(&self.store, &realm.id, times, filter.ascending, &after, PAGE).await?;
            found.extend(page.into_iter().filter(|event| filter.fits(event)));
            place = end;
        }
        Ok(found.into_iter().skip(first).take(max).collect())
    }

    /// Finds a user event by id.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn find_event(
        &self,
        actor: &Actor,
        realm: &RealmView,
        id: &str,
    ) -> Result<Option<Stored>, Error> {
        actor.require(realm, Permission::ViewEvents, Resource::Realm)?;
        Ok(events::find(&self.store, &realm.id, id).await?)
    }

    /// Finds an admin event by id.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn find_admin_event(
        &self,
        actor: &Actor,
        realm: &RealmView,
        id: &str,
    ) -> Result<Option<AdminEvent>, Error> {
        actor.require(realm, Permission::ViewEvents, Resource::Realm)?;
        Ok(admin_events::find(&self.store, &realm.id, id).await?)
    }

    /// Deletes all user events of a realm.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn clear_events(&self, actor: &Actor, realm: &RealmView) -> Result<(), Error> {
        actor.require(realm, Permission::ManageEvents, Resource::Realm)?;
        self.events_written().await;
        events::delete_before(&self.store, &realm.id, UnixMs(i64::MAX)).await?;
        Ok(())
    }

    /// Deletes all admin events of a realm.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Unavailable`].
    pub async fn clear_admin_events(&self, actor: &Actor, realm: &RealmView) -> Result<(), Error> {
        actor.require(realm, Permission::ManageEvents, Resource::Realm)?;
        admin_events::delete_before(&self.store, &realm.id, UnixMs(i64::MAX)).await?;
        Ok(())
    }

    /// Waits, a second at most, until the events of this node are written.
    pub async fn events_written(&self) {
        let _ = tokio::time::timeout(FLUSH_TIMEOUT, self.events.queue.written()).await;
    }
}

/// Writes queued events until the store is closed. They stay queued while the database is unavailable.
pub async fn write_behind(core: Core, heartbeat: TaskHeartbeat) {
    while !core.store.is_closed() {
        let next = tokio::select! {
            next = core.events.queue.next(BATCH) => next,
            () = tokio::time::sleep(RETRY_DELAY) => {
                heartbeat.tick();
                continue;
            }
        };
        let count = next.len();
        // Ids are assigned once, so that a batch whose commit response was lost is not written twice.
        let batch = match prepare_batch(&core, next).await {
            Ok(batch) => batch,
            Err(error) => {
                tracing::debug!(%error, "failed to prepare events; will retry");
                tokio::time::sleep(RETRY_DELAY).await;
                heartbeat.tick();
                continue;
            }
        };
        if insert(&core, &batch, &heartbeat).await.is_err() {
            // An event that can never be written must not block those of all realms.
            for one in batch.chunks(1) {
                if let Err(error) = insert(&core, one, &heartbeat).await {
                    tracing::warn!(%error, "failed to store an event; dropping it");
                }
            }
        }
        core.events.queue.settle(count);
        heartbeat.tick();
    }
}

/// Inserts a batch. Retries while the database is unavailable, and fails on any other error.
async fn insert(core: &Core, batch: &[Rows], heartbeat: &TaskHeartbeat) -> Result<(), keyraft_store::Error> {
    use keyraft_store::Error::{OutcomeUnknown, Unavailable};
    let stored: Vec<Stored> = batch.iter().filter_map(|rows| rows.stored.clone()).collect();
    let messages: Vec<Message> = batch.iter().flat_map(|rows| rows.messages.clone()).collect();
    while !batch.is_empty() && !core.store.is_closed() {
        match events::insert(&core.store, &stored, &messages).await {
            Err(error @ (Unavailable { .. } | OutcomeUnknown)) => {
                tracing::debug!(%error, "failed to store events; will retry");
            }
            done => return done.inspect(|()| webhooks::count_queued(&messages)),
        }
        tokio::time::sleep(RETRY_DELAY).await;
        heartbeat.tick();
    }
    Ok(())
}

/// Selects the events that their realms store or send, and assigns their ids and times.
async fn prepare_batch(core: &Core, next: Vec<(Instant, Event)>) -> Result<Vec<Rows>, Error> {
    let now = core.sessions.view().await?.now();
    let mut batch = Vec::with_capacity(next.len());
    for (came, mut event) in next {
        let view = core.realm_by_id(&event.realm_id).await?;
        if let Some(view) = view.filter(|view| is_written(view, &event)) {
            if event.time.0 == 0 {
                let waited = i64::try_from(came.elapsed().as_millis()).unwrap_or(i64::MAX);
                event.time = UnixMs(now.0.saturating_sub(waited));
            }
            let is_kept = is_stored(&view.settings, &event.kind);
            let stored = Stored { id: keyraft_crypto::random::uuid(), event };
            let messages = webhooks::of_user_event(&view, &stored);
            batch.push(Rows { stored: is_kept.then_some(stored), messages });
        }
    }
    Ok(batch)
}

/// Returns a realm's event expiration in seconds, or `None` if events never expire.
fn expiration(realm: &Realm) -> Option<i64> {
    realm.event_settings().events_expiration.filter(|secs| *secs > 0)
}

/// Returns a realm's admin event expiration in seconds, or `None` if they never expire.
fn admin_expiration(realm: &Realm) -> Option<i64> {
    realm.attribute(realm_attribute::ADMIN_EVENTS_EXPIRATION)?.parse().ok().filter(|secs| *secs > 0)
}

/// Deletes expired events and revisions.
pub(crate) async fn prune(core: Core) -> Result<(), Error> {
    let now = core.cluster.view().await?.now();
    let mut outcome = crate::admin::revisions::prune(&core, now).await;
    // Both `eventsExpiration` and `adminEventsExpiration`.
    for realm in core.list_realms_mentioning("ventsExpiration").await? {
        // A realm that fails in every round must not block the realms after it.
        if let Err(error) = prune_realm(&core, &realm, now).await {
            tracing::debug!(realm = %realm.id, %error, "failed to delete expired events");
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
    fn realm_stores_the_event_types_that_it_names_or_the_defaults() {
        let mut realm = Realm { events_enabled: true, ..Realm::default() };
        assert!(is_stored(&realm, "LOGIN") && !is_stored(&realm, "REFRESH_TOKEN"));

        realm.extra.insert("enabledEventTypes".into(), serde_json::json!(["REFRESH_TOKEN"]));
        assert!(!is_stored(&realm, "LOGIN") && is_stored(&realm, "REFRESH_TOKEN"));

        realm.events_enabled = false;
        assert!(!is_stored(&realm, "REFRESH_TOKEN"));
    }

    #[test]
    fn resource_paths_match_wildcard_patterns() {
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

//! Writing events behind the queue, reading them, and deleting what is old.

use std::time::Duration;

use keyraft_model::{AdminEvent, Event, Realm, RealmId, UnixMs};
use keyraft_store::{
    admin_events,
    events::{self, Filter, Place, Stored},
};
use serde_json::Value;
use tokio::time::Instant;

use crate::{Core, Error, loops::Pulse};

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
    if !realm.events_enabled {
        return false;
    }
    match realm.rest.get("enabledEventTypes").and_then(Value::as_array) {
        Some(kinds) if !kinds.is_empty() => kinds.iter().any(|named| named == kind),
        _ => super::usual_kinds().any(|usual| usual == kind),
    }
}

/// Which of an administrator's events to read; an empty list or text is no condition.
#[derive(Clone, Debug, Default)]
pub struct AdminFilter {
    /// `CREATE`, `UPDATE`, `DELETE`, `ACTION`.
    pub operations: Vec<String>,
    /// Kinds of resources.
    pub resources: Vec<String>,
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
        let among = |wanted: &[String], held: &String| wanted.is_empty() || wanted.contains(held);
        let by = &event.auth_details;
        among(&self.operations, &event.operation_type)
            && among(&self.resources, &event.resource_type)
            && is(&self.realm, by.realm_id.as_str())
            && is(&self.client, by.client_id.as_str())
            && is(&self.user, by.user_id.as_str())
            && is(&self.ip, &by.ip_address)
            && (self.path.is_empty()
                || event.resource_path.as_ref().is_some_and(|path| is_like(&self.path, path)))
    }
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
    /// Events of a realm that fit, `kinds` among them (none: every kind), the first `first` left out, at most `max`.
    /// What this node recorded before is among them.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn list_events(
        &self,
        realm: &RealmId,
        filter: Filter,
        kinds: &[String],
        first: usize,
        max: usize,
    ) -> Result<Vec<Stored>, Error> {
        self.events_written().await;
        let filter = match kinds {
            [kind] => Filter { kind: kind.clone(), ..filter },
            _ => filter,
        };
        let (mut found, mut place) = (Vec::new(), Some(Place::start(filter.ascending)));
        let wanted = first.saturating_add(max);
        while let Some(after) = place.filter(|_| found.len() < wanted) {
            let (page, end) = events::list(&self.store, realm, &filter, &after, PAGE).await?;
            let fits = |stored: &Stored| kinds.is_empty() || kinds.contains(&stored.event.kind);
            found.extend(page.into_iter().filter(fits));
            place = end;
        }
        Ok(found.into_iter().skip(first).take(max).collect())
    }

    /// What administrators changed in a realm, as far as it fits.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn list_admin_events(
        &self,
        realm: &RealmId,
        filter: &AdminFilter,
        first: usize,
        max: usize,
    ) -> Result<Vec<AdminEvent>, Error> {
        let times = (filter.from.unwrap_or(i64::MIN), filter.to.unwrap_or(i64::MAX));
        let (mut found, mut place) = (Vec::new(), Some(Place::start(filter.ascending)));
        let wanted = first.saturating_add(max);
        while let Some(after) = place.filter(|_| found.len() < wanted) {
            let (page, end) =
                admin_events::list(&self.store, realm, times, filter.ascending, &after, PAGE).await?;
            found.extend(page.into_iter().filter(|event| filter.fits(event)));
            place = end;
        }
        Ok(found.into_iter().skip(first).take(max).collect())
    }

    /// Deletes all events of a realm.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn clear_events(&self, realm: &RealmId) -> Result<(), Error> {
        self.events_written().await;
        events::delete_before(&self.store, realm, UnixMs(i64::MAX)).await?;
        Ok(())
    }

    /// Deletes what is kept of administrators' changes in a realm.
    ///
    /// # Errors
    /// [`Error::Unavailable`].
    pub async fn clear_admin_events(&self, realm: &RealmId) -> Result<(), Error> {
        admin_events::delete_before(&self.store, realm, UnixMs(i64::MAX)).await?;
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
    realm.rest.get("eventsExpiration").and_then(Value::as_i64).filter(|secs| *secs > 0)
}

/// How long a realm keeps what administrators changed, in seconds; none: for ever.
fn admin_expiration(realm: &Realm) -> Option<i64> {
    realm.attribute("adminEventsExpiration")?.parse().ok().filter(|secs| *secs > 0)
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

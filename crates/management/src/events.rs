//! Lists and clears stored events.

pub mod activity;
mod changes;
pub mod refusals;
pub mod settings;
pub mod usage;

use keyraft_core::{
    Error, RealmView,
    identity::actor::{Actor, AdminResource},
};
use keyraft_macros::checked_operations;
use keyraft_model::{AdminEvent, EventType, OperationType, ResourceType, UnixMs};
use keyraft_realm::admin_roles::Permission;
use keyraft_store::{
    admin_events,
    events::{self, EventCursor, EventFilter, StoredEvent},
};

use super::Administration;

/// The number of events per database read while a page is assembled.
const PAGE: i64 = 500;

/// The page size if a request specifies none.
pub const LONGEST_PAGE: usize = 100;

/// A filter for admin events. An empty list or string matches everything.
#[derive(Clone, Debug, Default)]
pub struct AdminFilter {
    /// `CREATE`, `UPDATE`, `DELETE`, `ACTION`.
    pub operations: Vec<OperationType>,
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
        is_among(&self.operations, OperationType::from_name(&event.operation_type))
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
pub(crate) fn is_like(pattern: &str, text: &str) -> bool {
    let pattern: Vec<char> = pattern.chars().collect();
    let text: Vec<char> = text.chars().collect();
    // The backtracking point after a mismatch: just behind the last `*` or `%`.
    let mut p = 0;
    let mut t = 0;
    let mut back = None;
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

#[checked_operations]
impl Administration<'_> {
    /// A page of the user events that match `filter` and have one of the types `kinds`, or any type if it is empty.
    /// Events that this node emitted before the call are included. Users may list the events of their own account.
    /// A filter by entered name reads at most [`refusals::MAX_SCANNED`] events.
    pub async fn list_events(
        &self,
        actor: &Actor,
        realm: &RealmView,
        filter: EventFilter,
        kinds: &[EventType],
        first: usize,
        max: usize,
    ) -> Result<Vec<StoredEvent>, Error> {
        let is_own_account = filter.user_id.as_ref().is_some_and(|user| actor.is_self(realm, user));
        if !is_own_account {
            actor.require(realm, Permission::ViewEvents, AdminResource::Realm)?;
        }
        self.events_written().await;
        let filter = match kinds {
            [kind] => EventFilter { kind: Some(*kind), ..filter },
            _ => filter,
        };
        let mut found = Vec::new();
        let mut place = Some(EventCursor::start(filter.ascending));
        let wanted = first.saturating_add(max);
        // Anyone can add failures, and a name that nobody entered would have all of them decoded.
        let mut budget = if filter.entered_name.is_none() { i64::MAX } else { refusals::MAX_SCANNED };
        while let Some(after) = place.filter(|_| found.len() < wanted && budget > 0) {
            let (page, end) = events::list(&self.store, &realm.id, &filter, &after, PAGE).await?;
            budget -= PAGE;
            let fits = |stored: &StoredEvent| is_among(kinds, stored.event.kind.known());
            found.extend(page.into_iter().filter(fits));
            place = end;
        }
        Ok(found.into_iter().skip(first).take(max).collect())
    }

    /// A page of the admin events that match `filter`.
    pub async fn list_admin_events(
        &self,
        actor: &Actor,
        realm: &RealmView,
        filter: &AdminFilter,
        first: usize,
        max: usize,
    ) -> Result<Vec<AdminEvent>, Error> {
        actor.require(realm, Permission::ViewEvents, AdminResource::Realm)?;
        let from = filter.from.unwrap_or(i64::MIN);
        let to = filter.to.unwrap_or(i64::MAX);
        let mut found = Vec::new();
        let mut place = Some(EventCursor::start(filter.ascending));
        let wanted = first.saturating_add(max);
        while let Some(after) = place.filter(|_| found.len() < wanted) {
            let (page, end) =
                admin_events::list(&self.store, &realm.id, from, to, filter.ascending, &after, PAGE).await?;
            found.extend(page.into_iter().filter(|event| filter.fits(event)));
            place = end;
        }
        Ok(found.into_iter().skip(first).take(max).collect())
    }

    /// Finds a user event by id.
    pub async fn find_event(
        &self,
        actor: &Actor,
        realm: &RealmView,
        id: &str,
    ) -> Result<Option<StoredEvent>, Error> {
        actor.require(realm, Permission::ViewEvents, AdminResource::Realm)?;
        Ok(events::find(&self.store, &realm.id, id).await?)
    }

    /// Finds an admin event by id.
    pub async fn find_admin_event(
        &self,
        actor: &Actor,
        realm: &RealmView,
        id: &str,
    ) -> Result<Option<AdminEvent>, Error> {
        actor.require(realm, Permission::ViewEvents, AdminResource::Realm)?;
        Ok(admin_events::find(&self.store, &realm.id, id).await?)
    }

    /// Deletes all user events of a realm.
    pub async fn clear_events(&self, actor: &Actor, realm: &RealmView) -> Result<(), Error> {
        actor.require(realm, Permission::ManageEvents, AdminResource::Realm)?;
        self.events_written().await;
        events::delete_before(&self.store, &realm.id, UnixMs(i64::MAX)).await?;
        log_clearing(actor, realm, "user");
        Ok(())
    }

    /// Deletes all admin events of a realm.
    pub async fn clear_admin_events(&self, actor: &Actor, realm: &RealmView) -> Result<(), Error> {
        actor.require(realm, Permission::ManageEvents, AdminResource::Realm)?;
        admin_events::delete_before(&self.store, &realm.id, UnixMs(i64::MAX)).await?;
        log_clearing(actor, realm, "admin");
        Ok(())
    }
}

/// Records who cleared events in the log, because clients of the admin API expect the lists to be empty afterwards.
fn log_clearing(actor: &Actor, realm: &RealmView, kind: &str) {
    let by = actor.auth_details().unwrap_or_default();
    tracing::warn!(
        realm = realm.name,
        kind,
        user = by.user_id.as_str(),
        ip = by.ip_address,
        "cleared the stored events"
    );
}

#[cfg(test)]
mod tests {
    use super::*;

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

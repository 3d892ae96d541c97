//! Selects and queues the events that the `email` listener reports to their users. `auth::event_mail` sends them.
//!
//! Each realm has two lanes: one for failures, which anybody can cause, and one for changes of credentials. Neither a
//! flood of failures nor another realm's mail server can therefore suppress the notice of a changed password.

use std::{
    collections::VecDeque,
    sync::{Mutex, OnceLock, PoisonError},
};

use keyraft_model::{Event, EventType, Realm, RealmId, UserId, credential_type};
use tokio::{sync::Notify, time::Instant};

/// The listener's id in `eventsListeners`.
pub const LISTENER: &str = "email";

/// The types that are reported unless the operator includes others.
pub const DEFAULT_TYPES: [EventType; 6] = [
    EventType::LoginError,
    EventType::UpdatePassword,
    EventType::UpdateTotp,
    EventType::RemoveTotp,
    EventType::UpdateCredential,
    EventType::RemoveCredential,
];

/// The most notices that wait in one lane.
const MAX_WAITING: usize = 1_000;
/// The most lanes of each sort that send at once. Together they take a quarter of the mailer's permits.
const MAX_SENDING: usize = 16;

/// Whether there is an email for events of that type.
pub fn has_email(kind: EventType) -> bool {
    DEFAULT_TYPES.contains(&kind) || is_failure(kind)
}

/// Whether an unauthenticated caller can cause the event.
pub(crate) fn is_failure(kind: EventType) -> bool {
    matches!(
        kind,
        EventType::LoginError
            | EventType::UserDisabledByTemporaryLockout
            | EventType::UserDisabledByPermanentLockout
    )
}

/// Whether the realm names the listener.
pub fn is_on(realm: &Realm) -> bool {
    realm.events_listeners.iter().any(|id| id == LISTENER)
}

/// Counts what became of a notice.
pub(crate) fn count(outcome: &'static str) {
    metrics::counter!("keyraft_event_emails_total", "outcome" => outcome).increment(1);
}

/// The parts of an event that its email needs.
#[derive(Debug)]
pub struct EventNotice {
    /// The event's type.
    pub kind: EventType,
    /// The type of the credential, or `unknown`.
    pub credential: String,
    /// The IP address that caused the event; empty if there is none.
    pub ip: String,
    pub(crate) user: UserId,
    pub(crate) queued: Instant,
    /// Whether its mailbox has deferred it before.
    pub(crate) is_repeated: bool,
}

/// Identifies notices that are sent one after the other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lane {
    pub(crate) realm: RealmId,
    is_for_failures: bool,
}

/// The notices that wait on this node.
#[derive(Debug, Default)]
pub(crate) struct Notices {
    /// The types to report. They are unset in a process that sends none.
    pub(super) types: OnceLock<Vec<EventType>>,
    /// The lanes that are not empty, in the order of their turns.
    lanes: Mutex<VecDeque<(Lane, VecDeque<EventNotice>)>>,
    pub(crate) arrived: Notify,
}

impl Notices {
    /// Queues the notice of an event, if it has one.
    pub(super) fn offer(&self, event: &Event) {
        if let Some(notice) = self.select(event) {
            self.push(&event.realm_id, notice);
        }
    }

    /// Queues the notice of a sign-in from a new device. It is the only one of the type `LOGIN`.
    pub(super) fn offer_new_device(&self, realm: &RealmId, user: &UserId, ip: String) {
        let credential = "device".to_owned();
        self.push(
            realm,
            EventNotice {
                kind: EventType::Login,
                credential,
                ip,
                user: user.clone(),
                queued: Instant::now(),
                is_repeated: false,
            },
        );
    }

    /// Queues a notice at the end of its lane.
    pub(crate) fn push(&self, realm: &RealmId, notice: EventNotice) {
        let lane = Lane { realm: realm.clone(), is_for_failures: is_failure(notice.kind) };
        // Without repetitions, the events of one user cannot fill a lane.
        let is_same = |it: &EventNotice| {
            it.user == notice.user && it.kind == notice.kind && it.credential == notice.credential
        };
        let mut lanes = self.lanes.lock().unwrap_or_else(PoisonError::into_inner);
        match lanes.iter_mut().find(|(known, _)| *known == lane) {
            Some((_, waiting)) if waiting.len() >= MAX_WAITING => count("dropped"),
            Some((_, waiting)) if waiting.iter().any(is_same) => count("limited"),
            Some((_, waiting)) => waiting.push_back(notice),
            None => lanes.push_back((lane, VecDeque::from([notice]))),
        }
        self.arrived.notify_one();
    }

    /// Takes the next notice that may be sent while the `busy` lanes are sending.
    pub(crate) fn take(&self, busy: &[Lane]) -> Option<(Lane, EventNotice)> {
        let mut lanes = self.lanes.lock().unwrap_or_else(PoisonError::into_inner);
        let next = lanes.iter().position(|(lane, _)| {
            let alike = busy.iter().filter(|it| it.is_for_failures == lane.is_for_failures);
            !busy.contains(lane) && alike.count() < MAX_SENDING
        })?;
        let (lane, mut waiting) = lanes.remove(next)?;
        let notice = waiting.pop_front()?;
        if !waiting.is_empty() {
            lanes.push_back((lane.clone(), waiting));
        }
        Some((lane, notice))
    }

    fn select(&self, event: &Event) -> Option<EventNotice> {
        let types = self.types.get()?;
        let kind = types.iter().copied().find(|kind| kind.as_str() == event.kind && has_email(*kind))?;
        let credential = event.details.get("credential_type").map_or("unknown", String::as_str);
        // These changes emit two events each, of which one is reported.
        let twin = match (kind, credential) {
            (EventType::UpdateCredential, credential_type::PASSWORD) => Some(EventType::UpdatePassword),
            (EventType::UpdateCredential, credential_type::OTP) => Some(EventType::UpdateTotp),
            (EventType::RemoveCredential, credential_type::OTP) => Some(EventType::RemoveTotp),
            _ => None,
        };
        if twin.is_some_and(|twin| types.contains(&twin)) {
            return None;
        }
        Some(EventNotice {
            kind,
            user: event.user_id.as_deref()?.into(),
            credential: credential.to_owned(),
            ip: event.ip_address.clone().unwrap_or_default(),
            queued: Instant::now(),
            is_repeated: false,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offered(events: impl IntoIterator<Item = (usize, EventType, usize)>) -> Notices {
        let notices = Notices { types: DEFAULT_TYPES.to_vec().into(), ..Notices::default() };
        for (realm, kind, user) in events {
            let realm_id = realm.to_string().as_str().into();
            let user_id = Some(user.to_string());
            notices.offer(&Event { kind: kind.to_string(), realm_id, user_id, ..Event::default() });
        }
        notices
    }

    #[test]
    fn event_mail_about_a_password_overtakes_a_bounded_flood_of_failures() {
        for (users, kept) in [(1, 1), (2 * MAX_WAITING, MAX_WAITING)] {
            let flood = (0..2 * MAX_WAITING).map(|number| (0, EventType::LoginError, number % users));
            let notices = offered(flood.chain([(0, EventType::UpdatePassword, 0)]));

            let sent: Vec<_> = std::iter::from_fn(|| notices.take(&[])).map(|(_, it)| it.kind).collect();

            assert_eq!((sent.len(), sent[1]), (kept + 1, EventType::UpdatePassword));
        }
    }

    #[test]
    fn event_mail_takes_one_connection_per_lane_and_few_in_all() {
        for (realms, connections) in [(1, 1), (3, 3), (100, MAX_SENDING)] {
            let flood = (0..200).map(|user| (user % realms, EventType::LoginError, user));
            let notices = offered(flood.chain([(0, EventType::UpdateTotp, 0)]));
            let mut busy = Vec::new();

            while let Some((lane, _)) = notices.take(&busy) {
                busy.push(lane);
            }

            assert_eq!(busy.len(), connections + 1);
        }
    }
}

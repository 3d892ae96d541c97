//! The words that filters of events know.

use keyraft_model::{Operation, ResourceType};

static EVENTS: &str = include_str!("kinds.txt");

/// The types of user events.
pub(crate) fn events() -> impl Iterator<Item = &'static str> {
    EVENTS.lines()
}

/// The resource types of admin events.
pub(crate) fn resources() -> impl Iterator<Item = &'static str> {
    ResourceType::ALL.iter().map(|resource| resource.as_str())
}

/// Whether an event can be of that kind.
pub(super) fn is_event(word: &str) -> bool {
    EVENTS.lines().any(|known| known == word)
}

/// Whether an administrator's event can be about that kind of thing.
pub(super) fn is_resource(word: &str) -> bool {
    ResourceType::from_name(word).is_some()
}

/// Whether an administrator's event can be of that kind.
pub(super) fn is_operation(word: &str) -> bool {
    Operation::from_name(word).is_some()
}

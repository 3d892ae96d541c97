//! The words that filters of events know.

static EVENTS: &str = include_str!("kinds.txt");
static RESOURCES: &str = include_str!("resources.txt");

/// The types of user events.
pub(crate) fn events() -> impl Iterator<Item = &'static str> {
    EVENTS.lines()
}

/// The resource types of admin events.
pub(crate) fn resources() -> impl Iterator<Item = &'static str> {
    RESOURCES.lines()
}

/// Whether an event can be of that kind.
pub(super) fn is_event(word: &str) -> bool {
    EVENTS.lines().any(|known| known == word)
}

/// Whether an administrator's event can be about that kind of thing.
pub(super) fn is_resource(word: &str) -> bool {
    RESOURCES.lines().any(|known| known == word)
}

/// Whether an administrator's event can be of that kind.
pub(super) fn is_operation(word: &str) -> bool {
    ["CREATE", "UPDATE", "DELETE", "ACTION"].contains(&word)
}

//! Explains a refusal: its cause in words, the remedy, and the place to apply it.

mod table;
#[cfg(test)]
mod tests;

use keyraft_model::{Event, EventType};

use super::fixes::{self, Fix};

/// The cause of a refusal.
pub(in crate::admin::pages) struct Cause {
    /// The signs, of which a refusal must have one.
    signs: &'static [Sign],
    pub(in crate::admin::pages) summary: &'static str,
    pub(super) remedy: &'static str,
    pub(super) fix: Fix,
}

/// A property by which a cause is recognized.
#[derive(Clone, Copy, Debug)]
enum Sign {
    /// An event's error code, or an error page's message key.
    Code(&'static str),
    CodeOfType(&'static str, EventType),
    /// A code, and the name of a detail.
    CodeWithDetail(&'static str, &'static str),
    /// The start of the detail `reason`, or of an error that is a sentence. The rest may quote the request, with
    /// which a caller could choose the advice that an administrator gets.
    Reason(&'static str),
}

impl Sign {
    fn is_in(self, refusal: &Event) -> bool {
        let (error, details) = (refusal.error.as_deref().unwrap_or_default(), &refusal.details);
        match self {
            Self::Code(code) => error == code,
            Self::CodeOfType(code, kind) => error == code && refusal.kind == kind.as_str(),
            Self::CodeWithDetail(code, name) => error == code && details.contains_key(name),
            Self::Reason(start) => {
                error.starts_with(start)
                    || details.get("reason").is_some_and(|reason| reason.starts_with(start))
            }
        }
    }
}

/// The cause of a code that the table lacks, such as one in an event from Keycloak.
const UNKNOWN: Cause = Cause {
    signs: &[],
    summary: "The request was refused.",
    remedy: "See its error code and reason.",
    fix: fixes::NONE,
};

/// Returns the first cause that matches.
pub(in crate::admin::pages) fn of(refusal: &Event) -> &'static Cause {
    table::CAUSES.iter().find(|cause| cause.signs.iter().any(|sign| sign.is_in(refusal))).unwrap_or(&UNKNOWN)
}

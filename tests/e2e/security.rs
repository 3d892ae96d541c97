//! Attacks across features: privilege escalation, races, enumeration, exhaustion and published advisories.

pub(crate) mod abuse_limits;
pub(crate) mod advisories;
pub(crate) mod anonymous_footprint;
pub(crate) mod enumeration;
pub(crate) mod escalation;
pub(crate) mod input_limits;
pub(crate) mod large_bodies;
pub(crate) mod outbound;
pub(crate) mod placeholder_secrets;
pub(crate) mod races;
pub(crate) mod realm_isolation;
pub(crate) mod token_confusion;
pub(crate) mod unauthorized;

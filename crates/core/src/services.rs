//! Services that operations use: events, webhooks, background jobs, email and outbound HTTP.

pub mod admin_urls;
pub mod events;
pub(crate) mod fallback_keys;
mod intents;
pub mod jobs;
pub(crate) mod key_rotation;
pub mod keystores;
pub mod mail;
pub mod outbound;
pub(crate) mod webhooks;

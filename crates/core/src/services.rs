//! Services that operations use: events, webhooks, hooks, background jobs, email and outbound HTTP.

pub(crate) mod access_tokens;
pub mod admin_urls;
mod dns;
pub mod events;
pub mod external_mappers;
pub mod fallback_keys;
pub mod hooks;
pub mod intents;
pub mod jobs;
pub mod key_rotation;
pub mod keystores;
pub mod mail;
pub mod outbound;
pub mod scripts;
pub(crate) mod signed_requests;
pub mod throttle;
pub mod vault;
pub mod webhooks;
pub(crate) mod workflow_events;

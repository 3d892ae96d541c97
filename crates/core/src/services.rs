//! Services that operations use: events, webhooks, background jobs, email and outbound HTTP.

pub mod admin_urls;
pub mod events;
pub mod jobs;
pub mod mail;
pub mod outbound;
pub mod spans;
pub mod supervised_tasks;
pub(crate) mod webhooks;

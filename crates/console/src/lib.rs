//! The account pages, the account REST API and the welcome page.
//!
//! Pages are rendered on the server and work without JavaScript. They call the same `core` functions as the admin API.
//! This crate stores no tokens: on every request, the identity cookie identifies the user and the session maps confirm
//! it.

pub mod account;
pub mod welcome;

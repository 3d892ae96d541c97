//! The admin console, the account pages, the account REST API, the manual and the welcome page.
//!
//! Pages are rendered on the server and work without JavaScript. They call the same `core` functions as the admin API.
//! No token reaches the browser: on every request, a cookie names a session and the session maps confirm it.

pub mod account;
pub mod admin;
pub mod manual;
pub mod spreadsheet;
pub mod welcome;

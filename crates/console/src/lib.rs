//! The admin console and the manual.
//!
//! Pages are rendered on the server and work without JavaScript. They call the same operations as the admin API.
//! No token reaches the browser: on every request, a cookie names a session and the session maps confirm it.

pub mod admin;
pub mod manual;

//! The providers of authentication flows and their configuration.

pub mod catalog;
pub mod code_options;
pub mod extensions;
pub mod levels;
pub mod providers;
pub mod walk;

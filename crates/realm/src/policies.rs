//! A realm's password policies.

pub mod blacklist;
pub mod password;

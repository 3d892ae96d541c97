//! Identity brokering: signing in through an upstream identity provider.

pub mod mappers;
mod sessions;
mod upstream;
mod users;

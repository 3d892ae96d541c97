//! Roles. Their representation is built in `core`, because admin events record it.

pub(crate) use keyraft_management::roles::representation::{role, roles};

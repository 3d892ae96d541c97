//! Conditions on the caller who creates or updates a client: how they authenticated, their groups and their roles.

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::realm::{client_policies::Context, support::Support};

pub(super) const CONTEXT: Row = Row {
    id: "client-updater-context",
    support: Support::Run,
    keys: &[NEGATIVE_LOGIC, ("update-client-source", Support::Run)],
    build: |config| Ok(Box::new(Caller::Sources(config.list("update-client-source")?))),
};

pub(super) const GROUPS: Row = Row {
    id: "client-updater-source-groups",
    support: Support::Run,
    keys: &[NEGATIVE_LOGIC, ("groups", Support::Run)],
    build: |config| Ok(Box::new(Caller::Groups(config.list("groups")?))),
};

pub(super) const ROLES: Row = Row {
    id: "client-updater-source-roles",
    support: Support::Run,
    keys: &[NEGATIVE_LOGIC, ("roles", Support::Run)],
    build: |config| Ok(Box::new(Caller::Roles(config.list("roles")?))),
};

/// The caller must match one of the listed names.
#[derive(Debug)]
enum Caller {
    Sources(Vec<String>),
    Groups(Vec<String>),
    Roles(Vec<String>),
}

impl Condition for Caller {
    fn vote(&self, cx: &Context<'_>) -> Vote {
        let is_met = cx.updater().map(|updater| match self {
            Self::Sources(names) => names.iter().any(|name| name == updater.source),
            Self::Groups(names) => names.iter().any(|name| updater.groups.contains(name)),
            Self::Roles(names) => names.iter().any(|name| updater.roles.contains(name)),
        });
        is_met.into()
    }

    fn roles(&self) -> &[String] {
        match self {
            Self::Roles(names) => names,
            Self::Sources(_) | Self::Groups(_) => &[],
        }
    }
}

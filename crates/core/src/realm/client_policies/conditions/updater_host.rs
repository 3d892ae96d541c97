//! `client-updater-source-host`: the request that creates or updates a client comes from one of the given hosts.

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::realm::{client_policies::Context, support::Support};

pub(super) const PROVIDER: Row = Row {
    id: "client-updater-source-host",
    support: Support::Run,
    keys: &[NEGATIVE_LOGIC, ("trusted-hosts", Support::Run)],
    build: |config| Ok(Box::new(SourceHost(config.list("trusted-hosts")?))),
};

/// IP addresses, host names and domains such as `*.example.com`.
#[derive(Debug)]
struct SourceHost(Vec<String>);

impl Condition for SourceHost {
    fn vote(&self, cx: &Context<'_>) -> Vote {
        cx.updater().map(|updater| self.0.iter().any(|host| updater.hosts.contains(host))).into()
    }

    fn hosts(&self) -> &[String] {
        &self.0
    }
}

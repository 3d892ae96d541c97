//! `client-updater-source-host`: the request that creates or updates a client comes from one of the given hosts.

use super::{Condition, NEGATIVE_LOGIC, Row, Vote};
use crate::realm::{client_policies::Context, support::Support};

/// Matching `*.example.com` takes a reverse DNS lookup, whose answer the caller controls.
const WILDCARD: &str = "a wildcard domain in client-updater-source-host";

pub(super) const PROVIDER: Row = Row {
    id: "client-updater-source-host",
    support: Support::Run,
    keys: &[NEGATIVE_LOGIC, ("trusted-hosts", Support::Run)],
    build: |config| {
        let (domains, hosts): (Vec<_>, Vec<_>) =
            config.list("trusted-hosts")?.into_iter().partition(|host| host.starts_with("*."));
        Ok(Box::new(SourceHost { hosts, has_wildcard: !domains.is_empty() }))
    },
};

#[derive(Debug)]
struct SourceHost {
    hosts: Vec<String>,
    has_wildcard: bool,
}

impl Condition for SourceHost {
    fn vote(&self, cx: &Context<'_>) -> Vote {
        match cx.updater().map(|updater| self.hosts.iter().any(|host| updater.hosts.contains(host))) {
            Some(false) if self.has_wildcard => Vote::Unsupported(WILDCARD),
            is_met => is_met.into(),
        }
    }

    fn hosts(&self) -> &[String] {
        &self.hosts
    }

    fn unsupported(&self) -> Option<&'static str> {
        self.has_wildcard.then_some(WILDCARD)
    }
}

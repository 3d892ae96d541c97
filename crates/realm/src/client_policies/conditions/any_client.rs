//! `any-client`: votes yes on every event.

use keyraft_model::settings;

use super::{NEGATIVE_LOGIC, ParsedCondition, Row, Vote};
use crate::client_policies::PolicyContext;

pub(super) const PROVIDER: Row = Row::with("any-client", |_| Ok(Box::new(AnyClient)))
    .help("Matches every client.")
    .settings(settings![NEGATIVE_LOGIC]);

#[derive(Debug)]
struct AnyClient;

impl ParsedCondition for AnyClient {
    fn vote(&self, _: &PolicyContext<'_>) -> Vote {
        Vote::Yes
    }
}
